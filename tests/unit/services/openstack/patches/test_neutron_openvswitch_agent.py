"""The Open vSwitch agent's patches: a router's port that is being rebound is left alone and retried."""

from __future__ import annotations

import sys
from collections.abc import Collection
from dataclasses import dataclass, field
from types import ModuleType
from typing import Any

import pytest

from fournines.services.openstack.patches.onhost.neutron_openvswitch_agent import (
    TRIES,
    Details,
    is_rebinding,
    main,
    provision_late_networks,
    retry_rebinding_ports,
)

ROUTER = "network:ha_router_replicated_interface"


@dataclass
class Port:
    device_owner: str
    binding_levels: list[str]


@dataclass
class Cache:
    """Like the agent's cache of remote resources."""

    ports: dict[str, Port]
    restarted: list[bool] = field(default_factory=list[bool])

    def get_resource_by_id(self, kind: str, port: str, agent_restarted: bool) -> Port | None:
        assert kind == "Port"
        self.restarted.append(agent_restarted)
        return self.ports.get(port)


@dataclass
class Api:
    remote_resource_cache: Cache


def original(api: Api, context: Any, devices: Collection[str], agent_id: str, host: str, restarted: bool) -> Details:
    assert (context, agent_id, host, restarted) == ("context", "agent", "n1", True)
    # One port fails, as when the agent cannot reach the server.
    known = [each for each in devices if each != "failing"]
    return {"devices": [{"device": each} for each in known], "failed_devices": [*{*devices} - {*known}]}


@pytest.mark.parametrize(
    ("owner", "levels", "rebinding"),
    [
        (ROUTER, [], True),
        ("network:router_gateway", [], True),
        ("network:router_ha_interface", [], True),
        (ROUTER, ["openvswitch"], False),
        ("network:dhcp", [], False),
        ("compute:nova", [], False),
        ("", [], False),
    ],
)
def test_only_an_unbound_router_port_is_rebinding(owner: str, levels: list[str], rebinding: bool) -> None:
    assert is_rebinding(Port(owner, levels)) == rebinding


def test_a_deleted_port_is_not_retried() -> None:
    assert not is_rebinding(None)


def test_only_rebinding_ports_are_added_to_the_failed_ones() -> None:
    ports = {"moving": Port(ROUTER, []), "bound": Port(ROUTER, ["ovs"]), "guest": Port("compute:nova", [])}
    api = Api(Cache(ports))
    get_details = retry_rebinding_ports(original, "Port")
    found = get_details(api, "context", {"moving", "bound", "guest", "gone", "failing"}, "agent", "n1", True)
    assert sorted(each["device"] for each in found["devices"]) == ["bound", "gone", "guest"]
    assert sorted(found["failed_devices"]) == ["failing", "moving"]
    assert {*api.remote_resource_cache.restarted} == {True}
    ports["moving"].binding_levels.append("ovs")
    found = get_details(api, "context", {"moving"}, "agent", "n1", True)
    assert found == {"devices": [{"device": "moving"}], "failed_devices": []}


def agent_class():
    class Agent:
        def setup_physical_bridges(self, mappings):
            self.flows = []

        def port_bound(self, port, network, kind, physical, segment, addresses, owner, provisioning_needed):
            if port == "failing":
                raise TimeoutError
            self.flows += [(network, segment)] * provisioning_needed
            return True

    return Agent


def test_after_each_restart_of_the_switch_late_ports_restore_their_segments_once():
    provision_late_networks(patched := agent_class())
    agent = patched()
    for _ in range(2):
        agent.setup_physical_bridges({})
        with pytest.raises(TimeoutError):
            agent.port_bound("failing", "b", "vxlan", None, 2, [], ROUTER, True)
        for network, segment, prompt in (("a", 1, True), ("a", 1, False), ("b", 2, False), ("b", 3, False)):
            assert agent.port_bound("port", network, "vxlan", None, segment, [], ROUTER, prompt)
        assert agent.flows == [("a", 1), ("b", 2), ("b", 3)]


def test_main_raises_port_retries_and_disables_message_retries(monkeypatch: pytest.MonkeyPatch) -> None:
    def module(name: str, **has: object) -> ModuleType:
        made = ModuleType(name)
        vars(made).update(has)
        monkeypatch.setitem(sys.modules, name, made)
        return made

    class Plugin:
        get_devices_details_list_and_failed_devices = original

    class Mixin:
        _send_msg_retry = None

    def send_msg(app: str, msg: str, reply_cls: object, reply_multi: bool) -> str:
        return f"{app} sent {msg}"

    constants = module("neutron_lib.plugins.ml2.ovs_constants", MAX_DEVICE_RETRIES=5)
    module("neutron.agent.rpc", CacheBackedPluginApi=Plugin)
    module("neutron.api.rpc.callbacks.resources", PORT="Port")
    openflow = "neutron.plugins.ml2.drivers.openvswitch.agent.openflow.native"
    module(f"{openflow}.ovs_oskenapp")
    module(f"{openflow}.ofswitch", OpenFlowSwitchMixin=Mixin)
    module("neutron.plugins.ml2.drivers.openvswitch.agent.ovs_neutron_agent", OVSNeutronAgent=agent_class())
    module("os_ken.app.ofctl.api", send_msg=send_msg)
    # Returns the value that the agent's modules would read on import.
    module("neutron.cmd.eventlet.plugins.ovs_neutron_agent", main=lambda: vars(constants)["MAX_DEVICE_RETRIES"])
    assert main() == TRIES
    assert vars(Mixin)["_send_msg_retry"]("app", "a message", None, True) == "app sent a message"
