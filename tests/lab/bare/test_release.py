"""Placement, Cinder and Nova of a cloud on bare hosts go to Debian's next suite, under probes."""

import pytest
from growing_site import boot_of_the_guest
from kills import kill_at_random
from probe_support import BESIDE_GUARD, failed_requests, probe_during
from release_support import SERVICES, assert_nothing_is_left, built, declare_release, major, service_versions
from running_lab import error_codes, status_lines

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2700)]

HOSTS = ("c1", "c2", "s1", "s2", "s3", "g1")
"""Two controllers are enough, since an upgrade stops no member of a quorum. A third overloads two cores."""
POINTS = (
    *("placement +c1 +installing", "placement +c2 +installing", "cinder +c1 +installing", "cinder +c1 +schema"),
    *("nova +c1 +installing", "nova +c2 +installing", " g1 +installing", " c1 +restart ", " g1 +restart ", "] apply"),
)


@pytest.fixture(scope="module")
def site(lab_state, request):
    with built(request, HOSTS, {"c1": ("c2",), "s1": ("s2", "s3")}) as found:
        yield found


def majors(site, host):
    return {name: major(site, host, name) for name in (*SERVICES, "keystone")}


def test_declaring_the_release_installs_nothing(site):
    assert error_codes(site.nines("upgrade", exits=(1,)).stderr) == {"UPGRADE-NOT-DECLARED"}
    declare_release(site, HOSTS)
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
    assert len(service_versions(site, "c2")) == 1
    assert_nothing_is_left(site)
