"""Placement, Cinder and Nova of a cloud on bare hosts go to Debian's next suite, under probes."""

import pytest
from growing_site import boot_of_the_guest, declare, installed, rack
from kills import kill_at_random
from probe_support import BESIDE_GUARD, failed_requests, probe_during
from running_lab import error_codes, status_lines, write_edited
from shared_install import shared_install

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2700)]

HOSTS = ("c1", "c2", "s1", "s2", "s3", "g1")
"""Two controllers are enough, since an upgrade stops no member of a quorum. A third overloads two cores."""
SERVICES = ["placement", "cinder", "nova"]
POINTS = (
    *("placement +c1 +installing", "placement +c2 +installing", "cinder +c1 +installing", "cinder +c1 +schema"),
    *("nova +c1 +installing", "nova +c2 +installing", " g1 +installing", " c1 +restart ", " g1 +restart ", "] apply"),
)


@pytest.fixture(scope="module")
def site(lab_state, request):
    with installed(HOSTS, request.config.getoption("--keep")) as found:
        if not found.file.exists():
            declare(found, HOSTS)
            with shared_install(rack(HOSTS), {"c1": ("c2",), "s1": ("s2", "s3")}):
                found.nines("up", timeout=2400)
        yield found


def majors(site, host):
    names = ("python3-placement", "python3-cinder", "python3-nova", "python3-keystone")
    versions = {name: site.on(host, "dpkg-query", "-Wf", "${source:Upstream-Version}", name) for name in names}
    return {name.removeprefix("python3-"): int(version.split(".")[0]) for name, version in versions.items()}


def test_declaring_the_release_installs_nothing(site):
    assert error_codes(site.nines("upgrade", exits=(1,)).stderr) == {"UPGRADE-NOT-DECLARED"}
    # A mirror may hold an old snapshot of a suite that is still in development.
    for host in HOSTS:
        site.on(host, "tee", "/etc/apt/apt.conf.d/99snapshot", stdin='Acquire::Check-Valid-Until "false";\n')
    release = f"site:\n  openstack: {{suite: forky, services: [{', '.join(SERVICES)}]}}\n"
    write_edited(site.file.read_text(), site.file, ("site:\n", release))
    assert error_codes(site.nines("upgrade", exits=(1,)).stderr) == {"ROLLOUT-NOT-APPLIED"}
    assert site.json("apply", timeout=1800)["moved"] == []
    pending = site.json("upgrade", "--dry-run")["pending"]
    assert {name: len(hosts) for name, hosts in pending.items()} == {"placement": 2, "cinder": 2, "nova": 3}
    assert majors(site, "c2") == {"placement": 13, "cinder": 26, "nova": 31, "keystone": 27}
    assert site.json("update", "c2", "--dry-run")["pending"] == {}


def test_the_upgrade_loses_no_request_also_after_kills(site, tmp_path):
    guest = boot_of_the_guest(site)

    def upgrade():
        kill_at_random(site, 6, "upgrade", after=POINTS)
        assert status_lines(site.json("status", exits=(0, 1)), "UPGRADE-UNFINISHED")
        assert site.json("upgrade", timeout=2600)["upgraded"] == SERVICES

    assert failed_requests(probe_during(site, tmp_path, upgrade, **BESIDE_GUARD)) == []
    assert boot_of_the_guest(site) == guest


def test_the_cloud_runs_the_new_release(site):
    for host in ("c1", "c2"):
        found = majors(site, host)
        assert found["keystone"] == 27
        assert all(found[name] > old for name, old in (("placement", 13), ("cinder", 26), ("nova", 31)))
    versions = "SELECT COUNT(DISTINCT version) FROM nova.services WHERE NOT deleted"
    assert site.on("c2", "mariadb", "-NBe", versions).strip() == "1"
    assert status_lines(site.wait_healthy(), "UPGRADE-UNFINISHED") == []
    assert site.json("upgrade")["upgraded"] == []
    assert site.json("plan")["empty"]
