"""Prints this node's view of the Pacemaker cluster as one JSON object.

    pacemaker_facts.py VIP [PUBLIC_VIP...]

See `fournines.services.pacemaker.service.Pacemaker` for the keys. Exits 1, after printing, unless this node is an
online member of a quorate partition that has a DC.
"""

import json
import subprocess
import sys
import xml.etree.ElementTree as ElementTree


def unfenced(status: ElementTree.Element, usable: "set[str]") -> "list[str]":
    """Hosts whose fence device is not running. The last usable node is exempt, as its device cannot run on itself."""
    found: set[str] = set()
    for each in status.iterfind("./resources/resource"):
        runs = each.get("role") == "Started" and each.get("failed") == "false"
        if each.get("resource_agent", "").startswith("stonith:") and not runs:
            found.add(each.get("id", "").removeprefix("fence-"))
    return sorted(found - usable if len(usable) < 2 else found)


def idle(status: ElementTree.Element) -> "list[str]":
    """Cluster options that disable recovery. A cluster without fence devices does not need STONITH."""
    options = status.find("./summary/cluster_options")
    fences = any(each.get("resource_agent", "").startswith("stonith:") for each in status.iter("resource"))
    idle = {"maintenance-mode": "true"} | ({"stonith-enabled": "false"} if fences else {})
    return [f"{name}={value}" for name, value in idle.items() if options is not None and options.get(name) == value]


def has_standby_attribute(node: str) -> bool:
    argv = ["crm_attribute", "--quiet", "--query", "--node", node, "--name", "standby"]
    value = subprocess.run(argv, capture_output=True, text=True, timeout=8, check=False).stdout
    return value.strip().lower() in ("on", "true", "yes", "y", "1")


addresses = json.loads(subprocess.run(["ip", "-j", "addr"], capture_output=True, text=True, check=True).stdout)
# Every controller has the VIP on its loopback.
local = {entry["local"] for link in addresses if link["ifname"] != "lo" for entry in link["addr_info"]}
facts: dict[str, object] = {"vip": sys.argv[1] in local, "quorate": False, "online": [], "unclean": [], "dc": None}
facts.update(public_vips=[each for each in sys.argv[2:] if each in local], standby=None, unfenced=[], idle=[], runs=[])
done = subprocess.run(
    ["crm_mon", "--one-shot", "--output-as=xml"], capture_output=True, text=True, timeout=8, check=False
)
good = False
if done.returncode == 0:
    status = ElementTree.fromstring(done.stdout)  # noqa: S314 - Pacemaker's own output
    dc = status.find("./summary/current_dc")
    if dc is not None and dc.get("present") == "true":
        facts["dc"] = dc.get("name")
        facts["quorate"] = dc.get("with_quorum") == "true"
    nodes = list(status.iterfind("./nodes/node"))
    online, standby, pending = (
        {n.get("name") or "" for n in nodes if n.get(key) == "true"} for key in ("online", "standby", "pending")
    )
    # crm_mon also shows a joining node as standby, which would look like maintenance.
    marked = [name for name in sorted(standby) if name not in pending or has_standby_attribute(name)]
    facts.update(online=sorted(online), standby=marked, idle=idle(status))
    facts["unclean"] = sorted(n.get("name") or "" for n in nodes if n.get("unclean") == "true")
    if facts["quorate"]:
        # Without quorum, no resource runs.
        facts["unfenced"] = unfenced(status, online - standby)
    myself = subprocess.run(["crm_node", "-n"], capture_output=True, text=True, check=False).stdout.strip()
    here = (each for each in status.iter("resource") if each.find(f"node[@name='{myself}']") is not None)
    facts["runs"] = sorted(
        each.get("id", "") for each in here if not each.get("resource_agent", "").startswith("stonith:")
    )
    good = bool(facts["quorate"]) and myself in online
else:
    facts["error"] = (done.stderr or done.stdout).strip()[-200:]
print(json.dumps(facts))
sys.exit(0 if good else 1)
