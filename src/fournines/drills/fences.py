"""The `no-fence` audit, for a fault after which Pacemaker's fencing history began empty."""

from __future__ import annotations

from xml.etree import ElementTree

from fournines.drills.audits import Verdict
from fournines.errors import HostError
from fournines.hosts import Fleet, run
from fournines.model.cloud import Cloud
from fournines.ops.facts import PACEMAKER, members

_NAME = "no-fence"
_HISTORY = ("crm_mon", "--one-shot", "--output-as=xml", "--fence-history=3")


def verdict(cloud: Cloud, fleet: Fleet) -> Verdict:
    """Failed and pending fences count too. Instance HA fences through Pacemaker."""
    targets: set[str] = set()
    for name in members(cloud, PACEMAKER):
        try:
            status = ElementTree.fromstring(run(fleet[name], _HISTORY, timeout=60))  # noqa: S314 - Pacemaker's output
        except (HostError, ElementTree.ParseError):
            return Verdict(_NAME, "unknown", f"cannot read the fencing history on {name}")
        targets |= {each.get("target", "") for each in status.iter("fence_event")}
    if targets:
        return Verdict(_NAME, "fail", f"fenced: {', '.join(sorted(targets))}")
    return Verdict(_NAME, "ok", "the fencing history is empty")
