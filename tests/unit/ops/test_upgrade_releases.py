"""Which versions an update and an upgrade accept from a suite that moves."""

from pathlib import Path

import pytest
from edited_cloud import edited

from fournines.errors import NinesError
from fournines.ops.update.onhost import package_updates
from fournines.ops.update.pending import Pending, Update, refuse_new_releases
from fournines.ops.upgrade.releases import MAJORS_2025_1, reachable, release_name
from fournines.ops.upgrade.survey import refuse_unsupported
from fournines.services import catalogue

METAL = Path(__file__).parents[3] / "clouds/metal-example.yaml"
CLOUD = edited("site.openstack={suite: forky, services: [keystone, nova]}", file=METAL)


def refusal(name, old, new, suites):
    try:
        refuse_new_releases(CLOUD, {"ctl1": Pending([Update(name, old, new, False)], False, "", {name: suites})})
    except NinesError as error:
        return error.code, error.remedy.rpartition(": ")[2]
    return None


@pytest.mark.parametrize(
    ("name", "old", "new", "suites", "refused"),
    [
        ("nova-api", "2:33.0.2-1", "2:33.1.0-1", "forky", False),
        ("python3-nova", "2:33.0.2-1", "2:33.1.0-1", "forky", False),
        ("python3-nova", "2:33.0.2-1", "2:34.0.0~rc1-1", "forky", True),
        ("python3-oslo.db", "18.0.0-1", "18.1.1-2", "forky", False),
        ("python3-oslo.db", "18.1.1-2", "19.0.0-1", "forky", True),
        ("python3", "3.13.5-1", "3.14.7-3", "forky", True),
        ("python3-eventlet", "0.40.1-1", "0.40.3-1", "forky", False),
        ("python3-new", None, "1.0-1", "forky", False),
        ("openstack-dashboard", "3:25.3.0-3", "3:25.5.0-1", "forky", True),
        ("tzdata", "2025b-4", "2026a-1", "trixie forky", False),
    ],
)
def test_an_update_stays_within_the_release(name, old, new, suites, refused):
    expected = ("UPDATE-NEW-RELEASE", f"apt-mark hold {name}") if refused else None
    assert refusal(name, old, new, suites.split()) == expected


def test_the_suite_of_an_update_is_that_of_its_version(monkeypatch):
    table = """\
   python3 |   3.14.7-3 | http://deb.debian.org/debian forky/main amd64 Packages
   python3 |   3.13.5-1 | http://deb.debian.org/debian trixie/main amd64 Packages
"""
    monkeypatch.setattr(package_updates, "program", lambda *_: table)
    assert package_updates.suites([{"name": "python3", "version": "3.14.7-3"}]) == {"python3": ["forky"]}


def test_an_upgrade_goes_as_far_as_the_next_slurp_release():
    for installed in range(20):
        first, *between, last = map(release_name, reachable(installed))
        assert (first, last[-2:]) == (release_name(installed), ".1")
        assert all(each.endswith(".2") for each in between)


@pytest.mark.parametrize(
    ("name", "old", "new", "remedy"),
    [
        ("python3-keystone", "2:27.0.0-3+deb13u6", "2:30.0.0-3", "has keystone 29"),
        ("python3-nova", "2:32.0.0-1", "2:34.0.0-1", "has nova 33"),
        ("python3-nova", "2:33.0.2-1", "2:31.0.0-6", "snapshot"),
        ("python3-neutron", "2:26.0.3-0+deb13u3", "2:28.0.1-2", "add neutron"),
    ],
)
def test_an_upgrade_refuses_long_jumps_downgrades_and_undeclared_services(name, old, new, remedy):
    with pytest.raises(NinesError) as caught:
        refuse_unsupported(CLOUD, "ctl1", [Update(name, old, new, False)])
    assert remedy in caught.value.remedy


def test_the_release_of_every_project_is_known():
    assert {name for name, each in catalogue().items() if each.upgrade} == {*MAJORS_2025_1, "horizon"}
