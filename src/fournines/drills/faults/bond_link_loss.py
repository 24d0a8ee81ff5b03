"""Take down one link of each bond: the active one, if the bond has one (real hosts only).

It shows whether the other link works, with all its VLANs.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Sequence
from typing import Any

from fournines.drills.faults import Fault, undo_on
from fournines.drills.faults._timer import arm_timer, disarm_timer
from fournines.errors import DrillError
from fournines.hosts import Host, run

_UNDO_FILE = "/run/nines-bond-link-loss"
_UNDO = f"[ ! -e {_UNDO_FILE} ] || {{ ip -force -batch {_UNDO_FILE} && rm {_UNDO_FILE}; }}"


class BondLinkLoss(Fault):
    name = "bond-link-loss"
    letter = "N"
    target = "control"
    on_request = True

    def possible(self, targets: Sequence[Host]) -> None:
        for host in targets:
            _links(host)

    def inject(self, targets: Sequence[Host]) -> None:
        script = f"""printf 'link set dev %s up\\n' "$@" >{_UNDO_FILE}
{arm_timer(self.name, shlex.join(["sh", "-c", _UNDO]))}
printf 'link set dev %s down\\n' "$@" | ip -batch -"""
        for host in targets:
            run(host, ["sh", "-ec", script, "nines", *_links(host)])

    def heal(self, targets: Sequence[Host]) -> None:
        undo_on(targets, ["sh", "-ec", f"{_UNDO}\n{disarm_timer(self.name)}"])


def redundant_links(links: Sequence[Any]) -> list[str]:
    """From `ip -details -json link`: one active link of each bond. Never the last link of a bond that is up."""
    bonds: dict[str, list[tuple[bool, str]]] = {}
    for link in links:
        info = link.get("linkinfo", {})
        if info.get("info_slave_kind") == "bond" and (member := info["info_slave_data"])["mii_status"] == "UP":
            bonds.setdefault(link["master"], []).append((member["state"] != "ACTIVE", link["ifname"]))
    return [min(members)[1] for members in bonds.values() if len(members) > 1]


def _links(host: Host) -> list[str]:
    if found := redundant_links(json.loads(run(host, ["ip", "-details", "-json", "link"]))):
        return found
    raise DrillError(f"{host.name} has no bond with two links up", "see /proc/net/bonding", code="FAULT-NEEDS-BOND")
