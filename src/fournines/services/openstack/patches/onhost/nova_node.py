"""Recovers the compute node's UUID after the host was reinstalled under its old name.

Nova stores the UUID in a file on the host. On a known host without that file, Nova 31.0 refuses to start: "No local
node identity found, but this is not our first startup". This patch looks the UUID up by host name in Nova's database,
as Nova did when it first wrote the file.
"""

from collections.abc import Callable, Sequence
from importlib import import_module
from typing import Any


def with_database_fallback(
    original: "Callable[[], str | None]", known: "Callable[[], Sequence[str]]", write: "Callable[[str], object]"
) -> "Callable[[], str | None]":
    """Wraps `read_local_node_uuid` to fall back on `known`, the UUIDs that Nova's database has for this host."""

    def read() -> "str | None":
        if stored := original():
            return stored
        found = known()
        # A new host has none, and several are ambiguous.
        if len(found) != 1:
            return None
        write(found[0])
        return found[0]

    return read


def known() -> "list[str]":
    """The UUIDs of this host's compute nodes, from nova-conductor."""
    nodes: Any = import_module("nova.objects").ComputeNodeList
    host = import_module("nova.conf").CONF.host
    try:
        return [each.uuid for each in nodes.get_all_by_host(import_module("nova.context").get_admin_context(), host)]
    except import_module("nova.exception").ComputeHostNotFound:
        return []


def recover_node_uuid() -> None:
    """Applies the patch."""
    node: Any = import_module("nova.virt.node")
    node.read_local_node_uuid = with_database_fallback(node.read_local_node_uuid, known, node.write_local_node_uuid)
