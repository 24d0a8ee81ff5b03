"""What `site.openstack` means for hosts and for an upgrade."""

from pathlib import Path

import pytest
from edited_cloud import edited, refused

from fournines.deploy import package_source, stages
from fournines.deploy.driver import StageDriver
from fournines.events import silent
from fournines.model.resources import File
from fournines.ops.maintain.site import Site
from fournines.ops.upgrade.daemons import Daemons
from fournines.ops.upgrade.phases import warnings
from fournines.ops.upgrade.projects import chosen, projects
from fournines.services.openstack.common import database
from fournines.state import Vault

CLOUDS = Path(__file__).parents[3] / "clouds"
METAL = CLOUDS / "metal-example.yaml"
RELEASE = "site.openstack={suite: forky, services: [nova, cinder, placement]}"


@pytest.fixture(scope="module")
def every(tmp_path_factory):
    folder = tmp_path_factory.mktemp("upgrade")
    (folder / "bmc").write_text("password")
    text = METAL.read_text().replace("/etc/fournines/bmc-password", f"{folder}/bmc")
    (folder / "cloud.yaml").write_text(text)
    cloud = edited(RELEASE, "services.heat={}", file=folder / "cloud.yaml")
    return cloud, projects(cloud, stages.stages(cloud, Vault(folder / "vault")))


def units(cloud, project, host):
    site = Site(cloud, {}, None, silent)
    return {
        it for each in project.members[host] for it in Daemons(site, StageDriver(each.stage, {}, silent), host).units
    }


def test_every_service_with_a_database_declares_its_upgrade(every):
    cloud, found = every
    assert {project.name for project in found} == {each.service for each in database.declared(cloud)}
    assert all(next(iter(project.members)) == database.hosts(cloud)[0].name for project in found)
    for project in found:
        assert {*project.upgrade.together} <= units(cloud, project, "ctl1")


def test_called_services_go_first_and_only_their_own_packages_change(every):
    placement, cinder, nova = chosen(*every)
    assert (placement.name, cinder.name, placement.packages("ctl2")) == ("placement", "cinder", ["placement-api/forky"])
    assert nova.packages("cmp01") == ["nova-compute-kvm/forky"]
    assert "libvirtd.service" not in units(every[0], nova, "cmp01")
    assert package_source.package(every[0], "glance-api").suite == ""


@pytest.mark.parametrize(("mirror", "folder"), [("null", "sources"), ("http://mirror.example.net/debian", "fournines")])
def test_the_suite_is_pinned_below_the_hosts_own(mirror, folder):
    found = package_source.resources(edited(RELEASE, f"site.mirror={mirror}", file=METAL))
    written = {each.path: each.content for each in found if isinstance(each, File)}
    assert written[f"/etc/apt/{folder}.list.d/fournines-openstack.list"].endswith("/debian forky main\n")
    assert "Pin-Priority: 100\n" in written["/etc/apt/preferences.d/fournines-openstack"]


@pytest.mark.parametrize(
    ("change", "file", "code"),
    [
        ("site.openstack={suite: forky, services: [galera]}", METAL, "FILE-UNKNOWN-NAME"),
        ("site.openstack={suite: 'forky main'}", METAL, "FILE-BAD-VALUE"),
        (RELEASE, CLOUDS / "lab.yaml", "FILE-MISPLACED-KEY"),
    ],
)
def test_mistakes(change, file, code):
    assert refused(change, file=file).codes == (code,)


def test_warnings_of_the_upgrade_check():
    rule = "+----------------------------+"
    checks = (("Cells v2", "Success", "None"), ("Policy", "Warning", "Old format"))
    rows = (f"| Check: {name} |\n| Result: {result} |\n| Details: {why} |" for name, result, why in checks)
    assert warnings(f"\n{rule}\n".join(["", "| Upgrade Check Results |", *rows, ""])) == [
        "Check: Policy Result: Warning Details: Old format"
    ]
