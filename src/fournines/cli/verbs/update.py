from __future__ import annotations

import json
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import (
    AcceptProblemOption,
    CloudOption,
    JsonOption,
    TolerateOption,
    WithoutOption,
    lower_case,
)

if TYPE_CHECKING:
    from fournines.ops.update.pending import Pending, Update
    from fournines.ops.update.run import Result, Updated

TASK = "Operate"


def update(
    hosts: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[HOST]...", help="Only these hosts.", autocompletion=completion.hosts, callback=lower_case
        ),
    ] = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="List the updates instead.")] = False,
    batch: Annotated[
        int | None, typer.Option(metavar="N", min=1, help="At most this many compute hosts at once [default: a tenth].")
    ] = None,
    tolerate: TolerateOption = 0,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
    without: WithoutOption = None,
    accept: AcceptProblemOption = None,
    allow_outage: Annotated[
        list[str] | None,
        typer.Option(
            metavar="HOST",
            autocompletion=completion.hosts,
            callback=lower_case,
            help="Restart this sole controller or network host, with the outage that --dry-run states. Repeatable.",
        ),
    ] = None,
    evict: Annotated[
        bool,
        typer.Option(
            "--evict", help="Before a reboot: confirm resizes, end rescues, and shut down the guests that cannot move."
        ),
    ] = False,
) -> None:
    """Install Debian's updates on all hosts, draining each first.

    Each host is drained, updated, restarted or rebooted as needed, and returned to service. Probes watch the APIs
    meanwhile. Stops (exit 1) after the first host that leaves the cloud worse than before. Idempotent, also after an
    interrupted run.

    A host whose guests cannot all leave gets its packages, but no reboot. If it needs one, the exit status is 1.
    """
    from fournines.cli.build import build
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host
    from fournines.cli.progress import watch
    from fournines.deploy.lock import cloud_lock
    from fournines.errors import NinesError
    from fournines.model.names import some
    from fournines.ops.maintain.site import Site
    from fournines.ops.update import run

    resolved, state, fleet = connect(cloud, gather=not dry_run)
    names = [find_host(fleet, name).name for name in hosts or fleet]
    if dry_run:
        with watch(f"update {resolved.name}") as observer:
            site = Site(resolved, fleet, state.vault(), observer).without(without)
            found = run.survey(site, names)
        outages = {name: text for name in found if (text := run.outage_of(site, name))}
        data = {"pending": {name: asdict(each) for name, each in found.items()}, "outages": outages}
        notes = [textwrap.fill(f"Outage if {name} restarts: {text}", 80) for name, text in outages.items()]
        typer.echo(json.dumps({"cloud": resolved.name, **data}) if as_json else "\n".join([listing(found), *notes]))
        return
    outage = [find_host(fleet, name).name for name in allow_outage or ()]
    limits = run.Limits(batch, tolerate, accept or (), outage, evict)
    with cloud_lock(resolved, state, fleet, "update"), watch(f"update {resolved.name}") as observer:
        site = Site(resolved, fleet, state.vault(), observer).without(without)
        converge = partial(build, resolved, state, fleet, observer, always_verify=True, without=without or ())
        result = run.update(site, state, names, limits, converge)
    typer.echo(json.dumps({"cloud": resolved.name, **asdict(result)}) if as_json else summary(result))
    if result.skipped:
        raise NinesError(
            f"{some([*result.skipped])}: the packages are installed, but guests that cannot leave hold up the reboot",
            "ask their owners and run it again, or add --evict",
            code="UPDATE-REBOOT-POSTPONED",
        )


def packages(found: Mapping[str, Sequence[Update]]) -> list[str]:
    """Each update once, under the hosts that share it."""
    hosts: dict[Update, list[str]] = {}
    for name, each in found.items():
        for one in each:
            hosts.setdefault(one, []).append(name)
    groups: dict[str, list[str]] = {}
    for one in sorted(hosts, key=lambda one: (not one.security, one.name)):
        line = f"  {one.name} {one.installed or '(new)'} -> {one.version}{' (security)' * one.security}"
        groups.setdefault(", ".join(hosts[one]), []).append(line)
    return [line for names, own in groups.items() for line in (textwrap.fill(f"{names}:", 80), *own)]


def listing(found: Mapping[str, Pending]) -> str:
    lines = packages({name: each.packages for name, each in found.items()})
    notes = {
        "Pending reboots": [name for name, each in found.items() if each.reboot],
        "Unfinished updates": [name for name, each in found.items() if each.phase],
        "Order": [*found],
    }
    lines += [textwrap.fill(f"{title}: {', '.join(names)}", 80) for title, names in notes.items() if names]
    return "\n".join(lines) or "Nothing to update."


def summary(result: Result) -> str:
    from fournines.ops import guard

    def line(each: Updated) -> str:
        how = "rebooted" if each.rebooted else f"units restarted: {len(each.restarted)}"
        return f"{each.host}: packages: {each.packages}, {'drained, ' * each.drained}{how} ({each.seconds:.0f} s)"

    lines = [*map(line, result.updated)]
    for host, reasons in result.skipped.items():
        lines.append(f"{host}: NOT rebooted: these guests cannot leave it")
        lines += [textwrap.fill(each, 80, initial_indent="  ", subsequent_indent="    ") for each in reasons]
    return "\n".join([*lines, guard.summary(result.requests)]) if lines else "Nothing to update."
