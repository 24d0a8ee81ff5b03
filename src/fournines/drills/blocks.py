"""Verifies and removes the RBD images that the block probes write."""

from __future__ import annotations

import json
from typing import Any

from fournines.clients.probes._blocks import BlockProbe, on_pool
from fournines.clients.probes._remote import COMMAND, stdin_for
from fournines.drills.remote import WriteLedger
from fournines.errors import HostError
from fournines.hosts import Host, run
from fournines.model.names import PROBE_PREFIX

_VERIFY_S, _REMOVE_S = 120, 60


def verify(host: Host, books: WriteLedger) -> dict[str, Any]:
    """Read every block of the ledger from `host`. Returns the counts `looked`, `acked`, `bad`, and examples in `such`.

    Raises HostError, also on a timeout: reads block while OSDs are unavailable.
    """
    about = {key: books.request[key] for key in ("image", "run", "depth")}
    return _run_program(host, "verify", _VERIFY_S, **about, books=books.entries)


def remove(host: Host) -> dict[str, list[str]]:
    """Remove all probe images. Returns `removed`, and `busy` for those that still have a watcher. Raises HostError."""
    return _run_program(host, "remove", _REMOVE_S, prefix=f"{PROBE_PREFIX}-")


def _run_program(host: Host, do: str, limit_s: int, **more: Any) -> dict[str, Any]:
    output = run(host, COMMAND, stdin=stdin_for(BlockProbe.program, on_pool(do, limit_s, **more)), timeout=limit_s + 10)
    try:
        return json.loads(output)
    except ValueError:
        raise HostError(host.name, f"invalid JSON output: {output[:200]!r}", code="AUDIT-READ-FAILED") from None
