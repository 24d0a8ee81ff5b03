"""What clouds/pair.yaml and its variants mean for hosts and for Pacemaker."""

from pathlib import Path
from xml.etree import ElementTree

import pytest
from edited_cloud import edited, refused

from fournines.deploy import firewall, stages
from fournines.model.resources import File, Unit
from fournines.services import catalogue, services_in
from fournines.services.pacemaker import managed

CLOUDS = Path(__file__).parents[4] / "clouds"
PAIR = CLOUDS / "pair.yaml"
CLASSIC = CLOUDS / "two-controllers.yaml"


def on_host(cloud, vault, host):
    found = [
        each for stage in stages.stages(cloud, vault) for it in stage.parts if it.host == host for each in it.resources
    ]
    return {it.path: it.content for it in found if isinstance(it, File)}, {
        it.name: it for it in found if isinstance(it, Unit)
    }


def cib(cloud, vault):
    return ElementTree.fromstring(on_host(cloud, vault, "c1")[0]["/var/lib/pacemaker/cib/cib.xml"])


def value(parent, name):
    found = parent.find(f".//nvpair[@name='{name}']")
    return None if found is None else found.get("value")


def test_a_disk_moves_only_after_fencing(vault):
    root = cib(edited(file=PAIR), vault)
    assert (value(root, "stonith-enabled"), value(root, "startup-fencing")) == ("true", "true")
    for name, daemon in (("galera", "mariadb"), ("rabbitmq", "rabbitmq-server")):
        group = root.find(f".//group[@id='{name}']")
        assert [each.get("type") for each in group.iter("primitive")] == ["Filesystem", "IPaddr2", daemon]
        assert value(group, "requires") is None
    ids = [each.get("id") for each in root.iter() if each.get("id")]
    assert len(ids) == len({*ids})


def test_the_two_hosts_never_have_the_same_priority(vault):
    root = cib(edited(file=PAIR), vault)
    priorities = [int(each.get("value")) for each in root.iterfind(".//nvpair[@name='priority']")]
    assert sum(priorities) % 2 == 1
    assert value(root.find(".//group[@id='galera']"), "priority") == str(max(priorities))
    assert 2 * max(priorities) > sum(priorities)
    assert value(root, "priority-fencing-delay") == "4s"


def test_a_tie_breaker_replaces_two_node_and_the_fence_delay(vault):
    plain, voted = edited(file=PAIR), edited("services.corosync={tie_breaker: s3}", file=PAIR)
    conf = on_host(voted, vault, "c1")[0]["/etc/corosync/corosync.conf"]
    assert "two_node" not in conf
    assert "host: 10.78.0.33" in conf
    assert (voted.timers.fence_delay, voted.timers.qdevice_timeout) == (0, 3)
    assert plain.timers.fenced_failover() == pytest.approx(plain.timers.vip_failover() + 4 + plain.timers.fence)
    assert edited("timers.fence_delay=9", file=CLOUDS / "lab.yaml").timers.fence_delay == 0


def test_only_pacemaker_starts_the_daemons_that_it_runs(vault):
    cloud = edited(file=PAIR)
    files, units = on_host(cloud, vault, "c2")
    daemons = [unit for name in cloud.services for unit in managed.daemons(cloud, services_in(cloud)[name])]
    assert {"mariadb", "rabbitmq-server", "cinder-api", "cinder-volume", "keystone", "horizon"} <= {*daemons}
    assert {f"{name}.service" for name in daemons} == {name for name, unit in units.items() if unit.managed}
    assert all((unit.enabled, unit.running) == (False, None) for unit in units.values() if unit.managed)
    assert all(f"/usr/lib/ocf/resource.d/fournines/{name}" in files for name in daemons)
    for name in ("mariadb", "rabbitmq-server"):
        assert "ExecStartPre=+/usr/bin/mountpoint" in files[f"/etc/systemd/system/{name}.service"]


def test_a_service_is_admitted_after_its_other_first_steps(vault):
    found = {stage.name: stage for stage in stages.stages(edited(file=PAIR), vault)}
    for name in ("galera", "nova", "cinder"):
        assert [step.name for step in found[name].steps if step.when == "before"][-2:] == [
            f"hand {name} to Pacemaker"
        ] * 2
    assert "pacemaker" in found["galera"].after


def test_cinder_on_one_host_needs_no_etcd(vault):
    cloud = edited(file=PAIR)
    conf = on_host(cloud, vault, "c1")[0]["/etc/cinder/cinder.conf"]
    assert "etcd" not in cloud.services
    assert "backend_url = file://" in conf
    assert "\nhost = pair\n" in conf
    assert "@10.78.0.9:5671/cinder" in conf
    assert "etcd" in edited("services.cinder.moves=volume", file=PAIR).services


@pytest.mark.parametrize("name", ["keystone", "glance", "placement", "nova", "neutron", "barbican", "heat", "horizon"])
def test_every_api_can_be_active_backup(name, vault):
    cloud = edited(f"services.{name}={{strategy: active-backup}}", file=CLOUDS / "lab.yaml")
    service = catalogue()[name]
    first, *others = managed.resources(cloud, service)
    assert {f"{each.name}.service" for each in (first, *others)} == {*service.units(cloud)} - {*service.jobs}
    assert all(each.beside == first.name for each in others)
    assert cib(cloud, vault).find(f".//resources/primitive[@id='{first.name}']") is not None


def test_the_firewall_opens_the_moving_addresses_and_no_cluster_ports():
    cloud = edited(file=PAIR)
    rules = firewall.ruleset(cloud, cloud.host("c1"))
    assert "ip saddr @cluster ip daddr { 10.78.0.11, 10.78.0.8, 10.78.0.9 } tcp dport { 5671 } accept" in rules
    assert not any(str(port) in rules for port in (4567, 9200, 25672))


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ("services.galera.address=10.78.0.10", "already the address of the VIP"),
        ("services.galera.address=10.78.0.21", "already the address of n1"),
        ("services.galera.address=10.78.0.9", "already the address of rabbitmq"),
        ("services.galera.address=10.78.0.1", "already the address of the gateway"),
        ("services.galera.address=10.78.2.8", "not a host address in 10.78.0.0/24"),
        ("services.galera.address=10.78.0.255", "not a host address"),
        ("services.galera.address=db.example.net", "must be a free IPv4 address"),
        ("services.rabbitmq.disk=drbd", "cannot run DRBD"),
        ("services.rabbitmq.device=/dev/sdb", "a lab creates its own disk"),
        ("services.rabbitmq.device='/dev/sdb; reboot'", "must be a path under /dev"),
        ("services.rabbitmq.strategy=quorum", "requires `strategy: active-backup`"),
        ("services.cinder.strategy=active-active", "requires `strategy: active-backup`"),
        ("services.pacemaker.supervises=[radosgw]", "cannot supervise 'radosgw'"),
    ],
)
def test_mistakes_are_refused(change, words):
    assert words in refused(change, file=PAIR).message


def test_with_drbd_the_loss_of_either_host_is_an_outage():
    services = edited(file=CLASSIC).services
    assert [(services[name].options["disk"], services[name].failover.of) for name in ("galera", "rabbitmq")] == [
        ("drbd", "each"),
        ("shared", "active"),
    ]


def test_real_hosts_need_a_device_and_fencing():
    assert edited(file=CLASSIC).services["galera"].missing == ("address", "device")
    complete = ("services.galera.address=10.30.0.8", "services.galera.device=/dev/sdb")
    assert "add a `bmc` to ctl1, ctl2" in refused(*complete, file=CLASSIC).message
    both = (*complete, "services.rabbitmq.address=10.30.0.9", "services.rabbitmq.device=/dev/sdb")
    assert "rabbitmq uses that disk too" in refused(*both, file=CLASSIC).message
