"""Which of Nova's hosts this one is, when its system was installed anew; joined before `nova_compute.py`.

Nova keeps its host's UUID in one file on the host. Without that file, on a host that it knows, it refuses to start, for
ever (31.0: "No local node identity found, but this is not our first startup"): so after each system that was installed
anew under the old name. Its database knows the UUID by that name, as when it first wrote that file.
"""

from collections.abc import Callable, Sequence
from importlib import import_module
from typing import Any


def found_again(
    usual: "Callable[[], str | None]", known: "Callable[[], Sequence[str]]", write: "Callable[[str], object]"
) -> "Callable[[], str | None]":
    """How Nova reads that file, with another place to look. `known`: UUIDs that its database has for this host."""

    def read() -> "str | None":
        if there := usual():
            return there
        found = known()
        # None on a host that is new. Of several nobody knows which is left.
        if len(found) != 1:
            return None
        write(found[0])
        return found[0]

    return read


def known() -> "list[str]":
    """Asked of Nova's conductor."""
    nodes: Any = import_module("nova.objects").ComputeNodeList
    host = import_module("nova.conf").CONF.host
    try:
        return [each.uuid for each in nodes.get_all_by_host(import_module("nova.context").get_admin_context(), host)]
    except import_module("nova.exception").ComputeHostNotFound:
        return []


def remember() -> None:
    """Have Nova look there too."""
    node: Any = import_module("nova.virt.node")
    node.read_local_node_uuid = found_again(node.read_local_node_uuid, known, node.write_local_node_uuid)
