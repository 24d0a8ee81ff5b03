"""First contact with real hosts: no command and no secret reaches a host whose key nobody has verified."""

from __future__ import annotations

from collections.abc import Collection, Mapping

import typer

from fournines.cli.confirm import confirm
from fournines.errors import NinesError
from fournines.hosts import Fleet
from fournines.hosts.ssh import OfferedKey, SshHost
from fournines.parallel import parallel
from fournines.state import State
from fournines.state.host_keys import HostKeys


def offered_keys(fleet: Fleet, names: Collection[str]) -> dict[str, OfferedKey | None]:
    """Those of these hosts that are reached by SSH -> the key that each presents; None if it does not answer."""
    hosts = [host for name in names if isinstance(host := fleet[name], SshHost)]
    return {host.name: key for host, key in zip(hosts, parallel(SshHost.offered_key, hosts), strict=True)}


def pin(state: State, keys: Mapping[str, OfferedKey], *, yes: bool) -> None:
    """Pin the keys, after one question for those that ssh could not verify. Raises NinesError."""
    doubtful = {name: key for name, key in keys.items() if key.verdict != "known"}
    for name, key in doubtful.items():
        changed = " CHANGED" if key.verdict == "changed" else ""
        typer.echo(f"{name}: {key.fingerprint} {key.kind}{changed}", err=True)
    if doubtful:
        typer.echo("Compare on each host's console: ssh-keyscan localhost | ssh-keygen -lf -", err=True)
        confirm("Trust these SSH host keys?", yes=yes, code="HOST-KEY-UNCONFIRMED")
    # A certificate is renewed, and its authority in the operator's known_hosts keeps verifying it.
    HostKeys(state.folder).confirm({name: key.text for name, key in keys.items() if not key.certificate})


def first_contact(state: State, fleet: Fleet, only: Collection[str] | None = None) -> None:
    """Pin the keys of the hosts that have none yet. Raises NinesError.

    A host that does not answer, or whose key has changed, is left to fail where it is needed.
    """
    pinned = HostKeys(state.folder).pinned()
    offered = offered_keys(fleet, [name for name in only or fleet if name not in pinned])
    try:
        pin(state, {name: key for name, key in offered.items() if key and key.verdict != "changed"}, yes=False)
    except NinesError as error:
        error.remedy = "verify these SSH host keys, then confirm them on a terminal or with nines trust --yes"
        raise
