"""The base of both block storage probes."""

from __future__ import annotations

import uuid
from collections.abc import Mapping, Sequence
from typing import Any

from fournines.clients.probes import HostProbe
from fournines.model.cloud import Cloud, Host
from fournines.model.names import PROBE_PREFIX

USER, POOL = "cinder", "volumes"
LANES = 4
"""The RADOS objects, and so at most the placement groups, that one round touches."""
DEPTH = 512
"""Slots per lane: the writes that can be pending before none is free, four minutes' worth."""


class BlockProbe(HostProbe):
    """Rounds of 4 KiB blocks on an RBD image, by librbd on a client host."""

    program = "blocks"
    service = "ceph-osd"
    column = "volume-io"
    deadline_s = 2
    # Ten times the highest p90 write latency of a lab on slow cores. At half of this, a booting host looks like a
    # stall.
    stall_s = 1

    def clients(self, cloud: Cloud) -> Sequence[Host]:
        """The hosts with Cinder's key. A compute host serves when a fault hits all controllers."""
        return [*cloud.having("control"), *[it for it in cloud.having("compute") if "control" not in it.roles][:2]]


def on_pool(do: str, limit_s: float, **more: Any) -> Mapping[str, Any]:
    """A request for the program, which exits after `limit_s` seconds even if it is blocked."""
    return {"do": do, "user": USER, "pool": POOL, "limit_s": limit_s, **more}


def on_new_image(verb: str) -> Mapping[str, Any]:
    """A request to probe a new, uniquely named image."""
    run = uuid.uuid4().hex
    image = f"{PROBE_PREFIX}-{run}"
    return on_pool("probe", 3600, verb=verb, image=image, run=run, lanes=LANES, depth=DEPTH)
