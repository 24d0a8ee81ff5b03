"""Carries OpenFlow tables across a clean restart of ovs-vswitchd, like `ovs-ctl restart`.

That script does not fit. It saves no meters, so one packet rate limit fails the restore of a whole bridge. And when
`flow-restore-wait` ends, Open vSwitch 3.5 flushes every bridge that has a controller, as those of Neutron's agent do.

A snapshot is used at most once, by the start that follows the stop within `MAX_AGE_S`. A crash writes none, and /run is
empty after a boot. Without one, Neutron's agent or ovn-controller rebuilds the tables.
"""

import json
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from fournines.atomic import write_atomic
from fournines.services.openstack.neutron.onhost.openvswitch_commands import vsctl

SAVED, CLAIMED = Path("/run/openvswitch/flows.saved"), Path("/run/openvswitch/flows.claimed")
MAX_AGE_S = 30
CANARY_TABLE = 23
"""Neutron's agent resynchronizes when this table of br-int is empty. It is left out, so that the agent catches up."""
_UNPARSABLE = {"igmp_type": "tp_src", "igmp_code": "tp_dst", "igmp": "ip,nw_proto=2"}
"""What ovs-ofctl prints, but does not read."""


def save(active_routers: "list[str]") -> None:
    """Before the switch stops. Standalone bridges need no flows."""
    found = vsctl("--format=json", "--columns=name,protocols,controller", "find", "Bridge", "fail_mode=secure")
    bridges = [_dump(*row) for row in json.loads(found)["data"]]
    write_atomic(SAVED, json.dumps({"time": time.monotonic(), "bridges": bridges, "active_routers": active_routers}))


def claim() -> "dict[str, Any] | None":
    """Before the switch starts: the snapshot that `restore` will load, if any."""
    CLAIMED.unlink(missing_ok=True)
    try:
        snapshot = json.loads(SAVED.read_text())
        if time.monotonic() - snapshot["time"] <= MAX_AGE_S:
            SAVED.rename(CLAIMED)
            return snapshot
    except (OSError, ValueError):
        pass
    SAVED.unlink(missing_ok=True)
    return None


def restore() -> None:
    """Once the switch has started: loads the claimed snapshot, and ends `flow-restore-wait` even if that fails."""
    if not CLAIMED.exists():
        return
    bridges = json.loads(CLAIMED.read_text())["bridges"]
    CLAIMED.unlink()
    # Returns when the switch has created its bridges. Until the next change, the kernel forwards by its cached flows.
    vsctl("set", "Open_vSwitch", ".", f"external_ids:flows-restored={time.monotonic_ns()}")
    for bridge in bridges:
        if not bridge["controller"]:
            _load(bridge)
    vsctl("set", "Open_vSwitch", ".", "other_config:flow-restore-wait=false")
    for bridge in bridges:
        if bridge["controller"]:
            _load(bridge)


def _dump(name: str, protocols: object, controller: object) -> "dict[str, Any]":
    bridge: dict[str, Any] = {
        "name": name,
        "protocol": max(re.findall(r"OpenFlow\d+", str(protocols)), default="OpenFlow15"),
        "controller": controller != ["set", []],
    }
    mappings = re.findall(r"^ +(0x\w+) +(\w+) +(\d+) +(\w+)$", _ofctl(bridge, "dump-tlv-map"), re.M)
    bridge["tlv"] = ",".join("{{class={},type={},len={}}}->{}".format(*each) for each in mappings)
    meters = re.findall(r"^meter=.*(?:\ntype=.*)*", _ofctl(bridge, "dump-meters"), re.M)
    bridge["meters"] = [" ".join(each.split()) for each in meters]
    bridge["groups"] = "\n".join(re.findall(r"^ group_id=.*", _ofctl(bridge, "dump-groups"), re.M))
    flows = re.sub(r"\bigmp(_type|_code)?\b", lambda it: _UNPARSABLE[it[0]], _ofctl(bridge, "dump-flows", "--no-stats"))
    if name == "br-int" and bridge["controller"]:
        flows = re.sub(rf"^ (cookie=\w+, )?table={CANARY_TABLE},.*\n", "", flows, flags=re.M)
    return bridge | {"flows": flows}


def _load(bridge: "dict[str, Any]") -> None:
    try:
        if bridge["tlv"]:
            _ofctl(bridge, "add-tlv-map", bridge["tlv"])
        for meter in bridge["meters"]:
            _ofctl(bridge, "add-meter", meter)
        if bridge["groups"]:
            _ofctl(bridge, "add-groups", "-", stdin=bridge["groups"])
        # All or none: half a firewall may admit too much.
        _ofctl(bridge, "add-flows", "-", "--bundle", stdin=bridge["flows"])
    except (subprocess.CalledProcessError, subprocess.TimeoutExpired) as error:
        print(f"the flows of {bridge['name']} were not restored: {error.stderr or error}"[:1000], file=sys.stderr)


def _ofctl(bridge: "dict[str, Any]", command: str, *arguments: str, stdin: str = "") -> str:
    argv = ["ovs-ofctl", "--no-names", "-O", bridge["protocol"], command, bridge["name"], *arguments]
    return subprocess.run(argv, input=stdin, capture_output=True, text=True, check=True, timeout=20).stdout
