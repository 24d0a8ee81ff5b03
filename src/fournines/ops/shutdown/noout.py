"""Ceph's flag noout, which keeps it from rebalancing while a storage host is late."""

from __future__ import annotations

import contextlib
import json

from fournines.errors import HostError
from fournines.model.steps import Command
from fournines.ops.facts import MON, members
from fournines.ops.maintain.site import Site


def is_needed(site: Site) -> bool:
    """Whether the cloud has a Ceph of its own that responds, and lacks the flag."""
    with contextlib.suppress(HostError):
        return bool(_monitors(site)) and "noout" not in json.loads(_ceph(site, "dump", "--format=json"))["flags_set"]
    return False


def switch(site: Site, *, on: bool) -> None:
    """Raises HostError."""
    _ceph(site, "set" if on else "unset", "noout")


def _monitors(site: Site) -> list[str]:
    return [name for name in members(site.cloud, MON) if name not in site.cloud.away]


def _ceph(site: Site, *words: str) -> str:
    command = Command(argv=("ceph", "--connect-timeout", "20", "osd", *words), timeout=90)
    return site.run(_monitors(site)[0], command)
