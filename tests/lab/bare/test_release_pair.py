"""A release upgrade of daemons that Pacemaker runs on two controllers: clones, and an active/backup Cinder.

Bare hosts have no shared disk, so the database and the broker are clusters of two. An upgrade stops neither.
"""

import pytest
from growing_site import boot_of_the_guest
from kills import kill_at, kill_at_random
from probe_support import BESIDE_GUARD, failed_requests, probe_during
from release_support import SERVICES, assert_nothing_is_left, built, declare_release, major, service_versions

from fournines.ops.watch.run import watchable_probes

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

HOSTS = ("c1", "c2", "s1", "s2", "s3", "g1")
EDITS = (
    ("services:\n", "services:\n  cinder: {strategy: active-backup, moves: all}\n"),
    ("services:\n", "services:\n  pacemaker: {supervises: [placement, nova]}\n"),
    ("accept: {", "accept: {STRATEGY-BACKUP: two controllers, "),
)
POINTS = ("cinder +c1 +ban ", "cinder +c2 +installing", "nova +c1 +clear ", "nova +c2 +installing", " c1 +restart ")


@pytest.fixture(scope="module")
def site(lab_state, request):
    with built(request, HOSTS, {"c1": ("c2",), "s1": ("s2", "s3")}, *EDITS) as found:
        yield found


def test_pacemaker_does_not_start_a_daemon_whose_installation_was_interrupted(site):
    declare_release(site, HOSTS)
    site.nines("apply", timeout=1800)
    kill_at(site, "placement +c1 +installing", "upgrade")
    site.on("c2", "crm_resource", "--refresh", "--resource", "placement-api")
    site.on("c2", "crm_resource", "--wait")
    located = site.on("c2", "crm_resource", "--quiet", "--locate", "--resource", "placement-api-clone")
    assert located.split() == ["c2"]


def test_the_upgrade_fences_no_host_and_interrupts_only_cinder(site, tmp_path):
    guest, fences = boot_of_the_guest(site), site.on("c1", "stonith_admin", "--history", "*")

    def upgrade():
        kill_at_random(site, 6, "upgrade", after=POINTS)
        assert site.json("upgrade", timeout=2600)["upgraded"] == SERVICES

    seen = probe_during(site, tmp_path, upgrade, **BESIDE_GUARD)
    others = {probe.name for probe in watchable_probes(site.cloud) if probe.service != "cinder"}
    assert failed_requests([sample for sample in seen if sample.probe in others]) == []
    assert site.on("c1", "stonith_admin", "--history", "*") == fences
    assert boot_of_the_guest(site) == guest


def test_both_controllers_have_the_new_release_and_no_ban(site):
    assert all(major(site, host, "cinder") > 26 and major(site, host, "nova") > 31 for host in ("c1", "c2"))
    assert len(service_versions(site, "c2")) == 1
    assert "fournines-upgrade" not in site.on("c1", "cibadmin", "--query", "--scope", "constraints")
    assert_nothing_is_left(site)
