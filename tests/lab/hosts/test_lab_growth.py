"""An existing lab gains packages, interfaces and hosts in place. Needs root and a Debian mirror."""

import multiprocessing
import os
import random
import socket
from dataclasses import replace

import lab_support
import pytest

from fournines.deploy.apply import apply
from fournines.deploy.plan import plan
from fournines.errors import NinesError
from fournines.events import silent
from fournines.hosts import lab, run
from fournines.hosts.fleet import fleet
from fournines.hosts.lab import network
from fournines.hosts.lab.machine import Machine
from fournines.model.resources import Package, Unit
from fournines.model.steps import HostPart, Stage
from fournines.state import State

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

NAME, NUMBER = "growth", 83
ONE, TWO = lab_support.cloud(NAME, NUMBER, hosts=1), lab_support.cloud(NAME, NUMBER, hosts=2)
MASKED = "added.service"


def on_networks(*names):
    """The cloud of one host, with only these networks."""
    (host,) = ONE.hosts
    host = replace(host, addresses={name: host.addresses[name] for name in names})
    return replace(ONE, hosts=(host,), networks={name: ONE.networks[name] for name in names})


@pytest.fixture
def state(lab_state):
    """A running host with a management address, the base packages, and a file to keep."""
    state = State(NAME)
    lab.down(NAME, state, silent)
    try:
        lab.up(on_networks("management"), lab_support.PACKAGES, (), state, silent)
        run(fleet(ONE, state)["c1"], ["sh", "-ec", "touch /var/lib/kept; systemctl start ssh"], timeout=300)
        yield state
    finally:
        lab.down(NAME, state, silent)


def stages(cloud, packages):
    resources = (*(Package(name=name) for name in packages), Unit(name=MASKED, masked=True, enabled=None, running=None))
    parts = tuple(HostPart(host=host.name, resources=resources, health=None) for host in cloud.hosts)
    return (Stage(name="added", after=(), parts=parts),)


def converge(cloud, state, *packages):
    """As `nines apply` does. Returns the events of the lab, and the packages that were installed."""
    events = []
    lab.extend(cloud, {host.name: packages for host in cloud.hosts}, state, events.append)
    changes = apply(stages(cloud, packages), fleet(cloud, state), silent, state.journal).changes
    return events, {(each.host, each.subject) for each in changes if each.kind == "package"}


def memcached_state(host):
    shown = run(host, ["systemctl", "show", "--value", "--property=ActiveState,UnitFileState", "memcached"])
    return set(shown.split())


def answers(address):
    with socket.create_connection((str(address), 22), timeout=60) as connection:
        return connection.recv(100).startswith(b"SSH-2.0")


def test_old_and_new_hosts_get_a_package_that_the_image_lacks(state):
    c1, c2 = fleet(TWO, state).values()
    leader, lower = c1.machine.leader(), c1.machine.definition().lower
    planned = plan(stages(ONE, ["memcached"]), fleet(ONE, state))
    assert ("package", "memcached") in {(each.kind, each.subject) for each in planned.changes}
    assert not (state.lab / "packages").exists()

    events, installed = converge(ONE, state, "memcached")
    assert installed == {("c1", "memcached")}
    assert {None, "c1"} == {event.host for event in events if (event.kind, event.stage) == ("done", "packages")}
    assert run(c1, ["memcached", "--version"]).startswith("memcached "), "its library is installed too"
    assert run(c1, ["id", "-un", "memcache"]) == "memcache\n"
    assert memcached_state(c1) == {"inactive", "disabled"}
    assert converge(ONE, state, "memcached") == ([], set())

    lab.up(TWO, (*lab_support.PACKAGES, "memcached"), [MASKED], state, silent)
    events, installed = converge(TWO, state, "memcached")
    assert installed == {("c2", "memcached")}
    assert {event.host for event in events} == {"c2"}, "nothing is downloaded again"
    assert c1.machine.leader() == leader
    assert c1.machine.definition().lower == c2.machine.definition().lower == lower

    c1.power_off()
    c1.power_on()
    run(c1, ["sh", "-c", "systemctl is-system-running --wait; test -e /var/lib/kept"], timeout=300)
    assert memcached_state(c1) == {"inactive", "disabled"}
    assert converge(ONE, state, "memcached", "less")[1] == {("c1", "less")}


def test_growth_converges_after_kill_at_any_moment(state):
    seed = random.randrange(2**32)
    print(f"seed {seed}")
    moments = random.Random(seed)
    for longest in (0.2, 2, 5, 10, 15):
        process = multiprocessing.get_context("fork").Process(target=converge, args=(ONE, state, "memcached"))
        process.start()
        process.join(moments.uniform(longest / 2, longest))
        process.kill()
        process.join()
    converge(ONE, state, "memcached")
    host = fleet(ONE, state)["c1"]
    assert run(host, ["dpkg", "--audit"]) == ""
    assert memcached_state(host) == {"inactive", "disabled"}
    assert answers(ONE.hosts[0].addresses["external"])
    assert converge(ONE, state, "memcached") == ([], set())


@pytest.mark.parametrize("verb", ["up", "apply"])
def test_a_running_host_gains_an_interface_and_keeps_it(state, verb):
    cloud, machine = on_networks("external", "management"), Machine.of(state, "c1")
    leader, addresses = machine.leader(), cloud.hosts[0].addresses
    # As a run leaves it that was killed before it stored the interface.
    network.ensure_fabric(machine.names, cloud.networks.values())
    network.attach(machine.names, "c1", network.nics(machine.names, cloud.networks, "c1", addresses)[:1])
    with socket.create_connection((str(addresses["management"]), 22), timeout=60) as connection:
        if verb == "up":
            lab.up(cloud, lab_support.PACKAGES, (), state, silent)
        else:
            lab.extend(cloud, {}, state, silent)
        connection.sendall(b"SSH-2.0-test\r\n")
        with connection.makefile("rb") as stream:
            assert stream.readline().startswith(b"SSH-2.0")
            assert b"curve25519" in stream.read(200)
    assert answers(addresses["external"])
    assert machine.leader() == leader
    machine.power_off()
    machine.power_on()
    run(fleet(cloud, state)["c1"], ["systemctl", "start", "ssh"], timeout=300)
    assert answers(addresses["external"])

    moved = replace(cloud.hosts[0], addresses={**addresses, "external": addresses["external"] + 1})
    for refused in (on_networks("management"), replace(cloud, hosts=(moved,))):
        with pytest.raises(NinesError) as caught:
            lab.up(refused, lab_support.PACKAGES, (), state, silent)
        assert caught.value.code == "LAB-NEEDS-REBUILD"
