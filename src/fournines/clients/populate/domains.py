"""The guests' libvirt domains. Nova's status is only a database row."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from fournines.clients.populate.compare import Unreadable

COMMAND = (
    "sh",
    "-ec",
    """for state in running paused; do
  ids=$(virsh -q list --uuid --state-$state)
  for id in $ids; do
    xml=$(virsh dumpxml "$id")
    echo "$id" $state $(printf '%s\\n' "$xml" | sed -n "s/.*<auth username='\\([^']*\\)'.*/\\1/p")
  done
done""",
)


@dataclass(frozen=True, slots=True)
class Domain:
    state: str
    ceph_users: frozenset[str]


def parse(output: str) -> dict[str, Domain]:
    """Guest ID -> its domain, from the output of COMMAND."""
    return {id_: Domain(state, frozenset(users)) for id_, state, *users in map(str.split, output.splitlines())}


def fields(
    guest: Mapping[str, Any],
    by_host: Mapping[str, Mapping[str, Domain] | Unreadable],
    ceph_users: Collection[str] | Unreadable | None,
) -> dict[str, Any]:
    """The state of each QEMU process of a guest, and its Ceph users that no longer exist. None skips the latter.

    QEMU's session outlives a deleted user until its ticket expires, so that damage has no symptom at first.
    """
    found = {
        host: domains[guest["id"]]
        for host, domains in by_host.items()
        if not isinstance(domains, Unreadable) and guest["id"] in domains
    }
    states = [each.state if host == guest["host"] else f"{each.state} on {host}" for host, each in found.items()]
    own = by_host.get(guest["host"])
    result: dict[str, Any] = {"domains": own if isinstance(own, Unreadable) else states}
    if isinstance(ceph_users, Unreadable):
        result["deleted_ceph_users"] = ceph_users
    elif ceph_users is not None:
        used = {user for each in found.values() for user in each.ceph_users}
        result["deleted_ceph_users"] = sorted(used.difference(ceph_users))
    return result
