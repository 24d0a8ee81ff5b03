"""Draining network hosts and OVN gateways against a model of Neutron, while customers change their resources."""

from pathlib import Path
from types import SimpleNamespace as Record

import pytest
from edited_cloud import edited
from hypothesis import given
from hypothesis import strategies as st
from maintenance_views import GONE, cloud, member

from fournines.deploy.inspect import HostView
from fournines.errors import NinesError
from fournines.ops.maintain import _router_waits, site
from fournines.ops.maintain._routers import host_at_fault
from fournines.ops.maintain.gateway import Gateway
from fournines.ops.maintain.network import Network


class Neutron:
    """Both the site and the SDK. n3 is dead, unless a test revives it."""

    wait, note = site.Site.wait, site.Site.note

    def __init__(self, cloud):
        self.cloud, self.now, self.events, self.unreadable = cloud, 0.0, [], set()
        self.observer, self.meanwhile = self.events.append, lambda: None
        self.all, self.networks, self.dhcp_ports = {}, [], []
        self.hosts = {
            it: Record(id=it, host=it, is_alive=it != "n3", is_admin_state_up=True, description="")
            for it in ("n1", "n2", "n3")
        }
        self.router("web")

    def router(self, name, **changes):
        usual = {"is_admin_state_up": True, "is_ha": True, "external_gateway_info": {"network_id": "public"}}
        placed = {"hosts": ["n1", "n2"], "active": "n1", "broken_on": ""}
        self.all[name] = Record(id=name, name=name, project_id=name, **usual | placed | changes)

    def monotonic(self):
        return self.now

    def sleep(self, _):
        self.now += 10
        self.meanwhile()

    def running(self, host):
        own = self.agent_hosted_routers(host) if self.hosts[host].is_admin_state_up else []
        return [it.id for it in own if it.is_admin_state_up and it.broken_on != host and self.hosts[host].is_alive]

    def look(self, hosts=("n1", "n2", "n3")):
        def view(host):
            own = self.running(host)
            active = [it for it in own if self.all[it].active == host]
            found = {"ready": own, "vrrp": own, "active": active, "offered": self.hosts[host].is_admin_state_up}
            one = member(None if host in self.unreadable else found)
            return HostView(reachable=True, why="", services={"neutron-l3": one, "ovn-gateway": one})

        return {host: view(host) if self.hosts[host].is_alive else GONE for host in hosts}

    def run(self, host, command):
        moving = command.argv[3:]
        if moving[0] in ("drain", "restore"):
            moving, self.hosts[host].is_admin_state_up = self.running(host), moving[0] == "restore"
        for name in moving:
            self.all[name].active = next((it for it in self.hosts if it != host and name in self.running(it)), None)

    def wait_healthy(self, stage, host):
        assert self.hosts[host].is_alive

    def client(self):
        return Record(sdk=Record(network=self))

    def agents(self, binary):
        return self.hosts.values()

    def update_agent(self, host, **changes):
        vars(self.hosts[host]).update({key.replace("admin", "is_admin"): it for key, it in changes.items()})

    def routers(self):
        return self.all.values()

    def agent_hosted_routers(self, host):
        return [it for it in self.all.values() if host in it.hosts]

    def add_router_to_agent(self, host, router):
        self.all[router].hosts.append(host)

    def dhcp_agent_hosting_networks(self, host):
        return self.networks

    def subnets(self, is_dhcp_enabled):
        return [Record(network_id=it.id) for it in self.networks if it.dhcp]

    def ports(self, device_owner):
        own = [Record(device_id=it.id, binding_host_id=it.active, is_admin_state_up=True) for it in self.routers()]
        return self.dhcp_ports if device_owner == "network:dhcp" else own


@pytest.fixture(scope="module")
def clouds(tmp_path_factory):
    ovn = edited(file=Path(__file__).parents[4] / "clouds/ovn.yaml")
    return {"network": cloud(tmp_path_factory.mktemp("cloud")), "gateway": ovn}


@pytest.fixture
def duty():
    return Network()


both_backends = pytest.mark.parametrize("duty", [Network(), Gateway()], ids=lambda it: it.name)


@pytest.fixture
def neutron(clouds, duty, monkeypatch):
    model = Neutron(clouds[duty.name])
    for module in (_router_waits, site):
        monkeypatch.setattr(module, "time", model)
    monkeypatch.setattr("fournines.polling.time", model)
    return model


def drain(duty, neutron):
    duty.possible(neutron, "n1", neutron.look())
    return duty.drain(neutron, "n1")


@both_backends
def test_a_disabled_router_and_a_dead_host_delay_nothing(duty, neutron):
    neutron.router("off", is_admin_state_up=False)
    neutron.router("unrelated", hosts=["n2", "n3"], active="n3")
    assert drain(duty, neutron) == []
    assert (neutron.all["web"].active, neutron.running("n1")) == ("n2", [])
    duty.undrain(neutron, "n1")
    assert (neutron.running("n1"), neutron.hosts["n1"].description, neutron.now) == (["web"], "", 0)


@both_backends
@pytest.mark.parametrize("change", [{"is_admin_state_up": False}, {"hosts": []}, {"broken_on": ""}])
def test_a_router_may_be_disabled_deleted_or_completed_meanwhile(duty, neutron, change):
    neutron.router("new", broken_on="n2")
    neutron.meanwhile = lambda: vars(neutron.all["new"]).update(change)
    assert drain(duty, neutron) == []
    assert neutron.running("n1") == []


def test_a_stream_of_new_routers_does_not_prolong_the_end(duty, neutron):
    def create():
        for each in neutron.routers():
            each.broken_on = ""
        neutron.router(f"r{neutron.now}", broken_on="n1")

    create()
    neutron.meanwhile = create
    duty.undrain(neutron, "n1")
    assert neutron.now == 10


@both_backends
def test_a_router_that_cannot_move_is_listed(duty, neutron):
    neutron.router("odd", broken_on="n2")
    (note,) = drain(duty, neutron)
    assert "'odd'" in note
    assert neutron.all["web"].active == "n2"
    if duty.name == "network":
        assert neutron.look()["n1"].services["neutron-l3"].facts["active"] == ["odd"]


def test_a_router_that_does_not_return_is_listed(duty, neutron):
    neutron.router("odd", broken_on="n1")
    duty.undrain(neutron, "n1")
    assert "'odd'" in neutron.events[-1].text


@both_backends
def test_a_peer_that_runs_no_router_stops_the_drain(duty, neutron):
    neutron.all["web"].broken_on = "n2"
    with pytest.raises(NinesError, match="'web'"):
        drain(duty, neutron)
    assert (neutron.all["web"].active, neutron.running("n1")) == ("n1", ["web"])


def test_a_standby_on_a_dead_host_is_replaced(duty, neutron):
    neutron.router("db", hosts=["n1", "n3"])
    assert drain(duty, neutron) == []
    assert neutron.all["db"].active == "n2"


@both_backends
def test_an_unknown_router_list_is_not_an_empty_one(duty, neutron):
    neutron.unreadable.add("n1")
    with pytest.raises(NinesError) as refused:
        drain(duty, neutron)
    assert refused.value.code == "MAINTAIN-ROUTERS-UNKNOWN"
    with pytest.raises(NinesError, match="router list of n1"):
        duty.drain(neutron, "n1")
    assert neutron.running("n1") == ["web"]


@pytest.mark.parametrize(
    ("enabled", "dhcp", "other", "reasons"),
    [
        (False, True, ("n2", "DOWN", True), []),
        (True, False, ("n2", "DOWN", True), []),
        (True, True, ("n2", "ACTIVE", True), []),
        (True, True, ("n2", "DOWN", False), ["disabled"]),
        (True, True, ("n3", "ACTIVE", True), ["full"]),
    ],
)
def test_dhcp_never_blocks(duty, neutron, enabled, dhcp, other, reasons):
    neutron.networks = [Record(id="lan", name="lan", is_admin_state_up=enabled, dhcp=dhcp)]
    for host, status, up in (("n1", "ACTIVE", True), other):
        neutron.dhcp_ports.append(Record(network_id="lan", binding_host_id=host, status=status, is_admin_state_up=up))
    assert [note.split()[-1] for note in drain(duty, neutron)] == reasons


@given(st.dictionaries(st.text("rst", max_size=3), st.sampled_from("abc"), min_size=1))
def test_a_broken_host_blocks_and_one_project_among_several_does_not(projects):
    assert host_at_fault(projects, projects)
    assert not host_at_fault(["deleted"], projects)
    own = [router for router, project in projects.items() if project == "a"]
    assert host_at_fault(own, projects) == (len(own) == len(projects))
