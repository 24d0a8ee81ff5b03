"""A running cloud on bare hosts grows, loses a controller and shrinks. The tests run in order."""

import json

import pytest
from growing_site import boot_of_the_guest, declare, installed, rack
from kills import kill_at_random
from running_lab import error_codes
from shared_install import shared_install

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2700)]

HOSTS = ("c1", "c2", "c3", "c4", "s1", "s2", "s3", "s4", "g1", "g2")


@pytest.fixture(scope="module")
def site(lab_state, request):
    with installed(HOSTS, request.config.getoption("--keep")) as found:
        yield found


@pytest.fixture
def guest(site):
    """Fails the test if the guest rebooted."""
    before = boot_of_the_guest(site)
    yield
    assert boot_of_the_guest(site) == before


def change(site, names):
    """Edit the file, apply it, and return the status."""
    declare(site, names.split())
    site.nines("apply", timeout=2400)
    return site.wait_healthy(600)


def ceph(site, *words):
    return json.loads(site.on(site.cloud.services["ceph"].hosts[0].name, "ceph", *words, "--format=json"))


def storage_hosts(site):
    return sorted(node["name"] for node in ceph(site, "osd", "tree")["nodes"] if node["type"] == "host")


def registered(site):
    """The hosts that Nova, Neutron or Cinder know."""
    query = "SELECT host FROM nova.services WHERE NOT deleted UNION SELECT host FROM neutron.agents"
    query += " UNION SELECT SUBSTRING_INDEX(host, '@', 1) FROM cinder.services WHERE NOT deleted"
    return sorted(site.on(site.cloud.having("control")[0].name, "mariadb", "-NBe", query).split())


def test_the_cloud_starts_with_one_controller(site):
    declare(site, ("c1", "s1", "s2", "s3", "g1"))
    # The later controllers get their packages now, which saves a quarter of an hour.
    with shared_install(rack(HOSTS), {"c1": ("c2", "c3", "c4"), "s1": ("s2", "s3")}):
        site.nines("up", timeout=2400)
    assert site.json("demo", timeout=1800)["host"] == "g1"


def test_a_compute_host_and_a_storage_host_are_added(site, guest):
    change(site, "c1 s1 s2 s3 s4 g1 g2")
    assert storage_hosts(site) == ["s1", "s2", "s3", "s4"]
    assert registered(site) == ["c1", "g1", "g2"]


def test_two_controllers_are_added_at_once(site, guest):
    change(site, "c1 c2 c3 s1 s2 s3 s4 g1 g2")
    assert registered(site) == ["c1", "c2", "c3", "g1", "g2"]
    assert site.on("c3", "mariadb", "-NBe", "SHOW STATUS LIKE 'wsrep_cluster_size'").split()[1] == "3"


def test_the_dead_first_controller_is_replaced(site, guest):
    rack(HOSTS).machine("c1").cut_mains()
    site.nines("remove", "c1", "--yes")
    change(site, "c4 c2 c3 s1 s2 s3 s4 g1 g2")
    assert registered(site) == ["c2", "c3", "c4", "g1", "g2"]


def test_a_compute_host_and_a_storage_host_are_removed(site, guest):
    kill_at_random(site, 4, "remove", "s1", "--yes", after=("moving its data",) * 3 + ("draining", "shutting down"))
    site.nines("remove", "s1", "--yes", timeout=1800)
    change(site, "c4 c2 c3 s2 s3 s4 g1 g2")
    assert (
        storage_hosts(site) == sorted(each["name"] for each in ceph(site, "mon", "dump")["mons"]) == ["s2", "s3", "s4"]
    )
    kill_at_random(site, 4, "remove", "g1", "--yes", after=("draining",) * 3 + ("shutting down", "heartbeats"))
    site.nines("remove", "g1", "--yes", timeout=1800)
    change(site, "c4 c2 c3 s2 s3 s4 g2")
    assert registered(site) == ["c2", "c3", "c4", "g2"]
    assert site.json("plan")["empty"]


@pytest.mark.parametrize(("host", "code"), [("s2", "DECOMMISSION-REFUSED"), ("g2", "MAINTAIN-NO-COMPUTE-HOST")])
def test_a_host_that_is_needed_stays(site, host, code):
    assert error_codes(site.nines("remove", host, "--yes", exits=(1,)).stderr) == {code}
    assert site.json("status")["maintenance"] == {}
