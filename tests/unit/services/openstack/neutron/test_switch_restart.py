"""Restarts of Open vSwitch: the saved flows, and which routers are handed over. Outputs are those of version 3.5."""

import json
import subprocess
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.services.openstack.neutron.onhost import l3_facts, openvswitch
from fournines.services.openstack.neutron.onhost import openvswitch_flows as flows
from fournines.services.openstack.neutron.onhost.handover_rule import movable
from fournines.services.ovn.onhost import ovn_candidacy, ovn_handover

DUMPS = {
    "dump-meters": "OFPST_METER_CONFIG reply (OF1.5) (xid=0x2):\nmeter=1 pktps bands=\ntype=drop rate=10\n",
    "dump-tlv-map": " ------  ----  ------  --------------\n  0x102  0x80       4  tun_metadata0\n",
    "dump-groups": "OFPST_GROUP_DESC reply (OF1.5) (xid=0x2):\n group_id=1,type=all\n",
    "dump-flows": " cookie=0x1, table=23, priority=0 actions=drop\n igmp actions=meter:1,NORMAL\n",
}
RELEASE = "other_config:flow-restore-wait=false"


@pytest.fixture
def switch(tmp_path, monkeypatch):
    state = SimpleNamespace(calls=[], controller=["uuid", "1"], resigned=[], fails=False)

    def vsctl(*words, wait=True):
        state.calls += [word for word in words if "flow-restore-wait" in word]
        return json.dumps({"data": [["br-int", ["set", []], state.controller]]})

    def ofctl(_, command, *words, stdin=""):
        if state.fails:
            raise subprocess.CalledProcessError(1, command)
        return DUMPS.get(command) or state.calls.append(stdin or words[0])

    for router in ("active", "standby"):
        (tmp_path / f"{router}.pid.keepalived").touch()
    for name, value in {"SAVED": tmp_path / "s", "CLAIMED": tmp_path / "c", "vsctl": vsctl, "_ofctl": ofctl}.items():
        monkeypatch.setattr(flows, name, value)
    monkeypatch.setattr(openvswitch, "vsctl", vsctl)
    monkeypatch.setattr(openvswitch, "CONFIGURATIONS", tmp_path)
    monkeypatch.setattr(openvswitch, "DETECTED_CONF", str(tmp_path / "found"))
    monkeypatch.setattr(openvswitch, "has_kernel_datapath", lambda: False)
    monkeypatch.setattr(openvswitch, "primaries", lambda: ["active"])
    monkeypatch.setattr(openvswitch, "resign", state.resigned.extend)
    monkeypatch.setenv("MAINPID", "7")
    (tmp_path / "found").write_text("datapath_type = netdev")
    return state


def start():
    openvswitch.datapath({"host": "n1"})
    flows.restore()


def test_an_agents_bridge_is_loaded_after_the_flush_and_without_its_canary(switch):
    openvswitch.save({})
    start()
    assert switch.calls == [
        "other_config:flow-restore-wait=true",
        RELEASE,
        "{class=0x102,type=0x80,len=4}->tun_metadata0",
        "meter=1 pktps bands= type=drop rate=10",
        " group_id=1,type=all",
        " ip,nw_proto=2 actions=meter:1,NORMAL\n",
    ]
    assert switch.resigned == ["standby"]


@pytest.mark.parametrize("fails", [False, True])
def test_ovns_bridge_is_loaded_whole_before_the_wait_ends(switch, fails):
    switch.controller = ["set", []]
    openvswitch.save({})
    switch.fails = fails
    start()
    assert switch.calls[-1] == RELEASE
    assert ("table=23" in switch.calls[-2]) is not fails


@pytest.mark.parametrize("cause", ["crash", "old", "interrupted", "used"])
def test_stale_flows_are_never_loaded(switch, cause, monkeypatch):
    if cause == "crash":
        monkeypatch.delenv("MAINPID")
    openvswitch.save({})
    if cause == "old":
        monkeypatch.setattr(flows, "MAX_AGE_S", -1)
    elif cause == "interrupted":
        openvswitch.datapath({"host": "n1"})
    elif cause == "used":
        start()
    switch.calls.clear()
    start()
    assert switch.calls == [RELEASE]
    assert "active" in switch.resigned


def status(a, b, tunnels, ready):
    return {"level": min(a, b), "levels": {"a": a, "b": b}, "tunnels": tunnels, "ready": ready, "offered": True}


STATUS = st.builds(status, st.integers(0, 2), st.integers(0, 2), st.booleans(), st.sets(st.sampled_from("rs")))


@given(STATUS, st.lists(STATUS, max_size=3))
def test_a_router_moves_only_to_a_ready_host_that_is_no_worse(own, peers):
    fit = [it for it in peers if it["tunnels"] and all(it["levels"][key] >= own["levels"][key] for key in "ab")]
    assert movable(["r"], own, peers) == (["r"] if any("r" in it["ready"] for it in fit) else [])


@pytest.mark.parametrize(
    ("standbys", "alive", "withdraws"), [("rs", True, True), ("r", True, False), ("rs", False, False)]
)
def test_a_gateway_withdraws_only_if_every_router_has_a_standby(standbys, alive, withdraws, tmp_path, monkeypatch):
    marker = tmp_path / "restarting"
    for module in (ovn_candidacy, ovn_handover):
        monkeypatch.setattr(module, "RESTARTING", marker)
    monkeypatch.setattr(ovn_candidacy, "publish", lambda: None)
    monkeypatch.setattr(ovn_handover, "_MOVE_S", 0)
    monkeypatch.setattr(ovn_handover, "connect", lambda _: None)
    monkeypatch.setattr(ovn_handover, "scheduled", lambda *_: {it: (it, it in standbys) for it in "rs"})
    monkeypatch.setattr(ovn_handover, "active_routers", sorted)
    monkeypatch.setattr(ovn_handover, "query", lambda *_, **__: status(2, 2, True, ()) if alive else None)
    config = {"chassis": "n1", "peers": {"n2": "n2"}, "monitor": ("n1", 1)}
    ovn_handover.move(config)
    assert ovn_candidacy.offered() is not withdraws
    assert bool(ovn_handover.standing(config)) is withdraws
    ovn_handover.offer(config)
    assert ovn_candidacy.offered()


def test_an_unreadable_router_is_not_left_out_of_the_list(monkeypatch):
    monkeypatch.setattr(l3_facts, "namespaces", lambda: ["r"])
    monkeypatch.setattr(subprocess, "run", lambda *_, **__: SimpleNamespace(returncode=1, stderr="Out of memory"))
    with pytest.raises(SystemExit, match="router r: Out of memory"):
        l3_facts.main()
