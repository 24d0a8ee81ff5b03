from __future__ import annotations

import json
import os
import re
import time
from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption, JsonOption, lower_case

if TYPE_CHECKING:
    from fournines.ops.logs.search import Found

TASK = "Operate"
_UUID = r"[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}"


def logs(
    host: Annotated[
        str | None,
        typer.Argument(help="A host, such as c1 [default: all].", autocompletion=completion.hosts, callback=lower_case),
    ] = None,
    service: Annotated[str | None, typer.Argument(help="A service, such as galera [default: all].")] = None,
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Keep printing one host's new lines.")] = False,
    lines: Annotated[
        int | None,
        typer.Option(
            "--lines", "-n", metavar="N", min=0, help="Print the last N lines [default: 100; in a search 2000]."
        ),
    ] = None,
    cloud: CloudOption = None,
    request: Annotated[
        str | None, typer.Option("--request", metavar="ID", help="Follow this request through all services.")
    ] = None,
    resource: Annotated[
        str | None,
        typer.Option("--resource", metavar="UUID", help="Lines about this server, volume or other resource."),
    ] = None,
    grep: Annotated[str | None, typer.Option("--grep", metavar="REGEX", help="Lines that match.")] = None,
    since: Annotated[
        str | None, typer.Option("--since", metavar="TIME", help="Such as 90m, 2d or 2027-01-31T09:00 (UTC).")
    ] = None,
    until: Annotated[str | None, typer.Option("--until", metavar="TIME", help="Likewise.")] = None,
    audit: Annotated[bool, typer.Option("--audit", help="Search the audit trail instead.")] = False,
    as_json: JsonOption = False,
) -> None:
    """Print or search the logs of all hosts, merged by time.

    A service alone means that service on all hosts. With services.logs, a dead host's lines come from the controllers.

    Exit 1: a host could not be searched.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host
    from fournines.ops.logs.search import Query, audit_trail, responds, search
    from fournines.services.logs.service import collectors

    patterns = _patterns(request, resource, grep)
    period = _time(since, "--since", 0), _time(until, "--until", time.time() + 86400)
    resolved, _, fleet = connect(cloud)
    if host in resolved.services and host not in fleet and not service:
        host, service = None, host
    searching = bool(patterns or since or until or audit)
    lines = (2000 if searching else 100) if lines is None else lines
    if follow and (searching or as_json or not host):
        raise typer.BadParameter("takes one host, and no search", param_hint="--follow")
    target = find_host(fleet, host) if host else None
    units = _units(
        service, [name for name, it in resolved.services.items() if not host or resolved.host(host) in it.hosts]
    )
    if target and not (searching or as_json) and (follow or not collectors(resolved) or responds(target)):
        options = [f"--lines={lines}", *["--follow"] * follow, *(f"--unit={unit}" for unit in units)]
        argv = target.argv(["journalctl", "--no-pager", *options])
        os.execvp(argv[0], argv)  # noqa: S606 - replaces this process on purpose
        return
    query = Query(
        patterns=patterns,
        since=period[0],
        until=period[1],
        units=units,
        limit=lines,
        tracebacks=bool(request or resource),
    )
    hosts = [host] if host else []
    found = audit_trail(resolved, fleet, hosts, query) if audit else search(resolved, fleet, hosts or fleet, query)
    _print(found, as_json=as_json, audit=audit, context=not request)
    raise typer.Exit(int(bool(found.missing)))


def _patterns(request: str | None, resource: str | None, grep: str | None) -> list[str]:
    found: list[str] = []
    for flag, given, prefix in (("--request", request, "req-"), ("--resource", resource, "")):
        if given is not None:
            if not re.fullmatch(_UUID, bare := given.strip().lower().removeprefix(prefix)):
                raise typer.BadParameter(f"{given!r} is not {prefix}UUID; use --grep for other text", param_hint=flag)
            found.append(prefix + bare)
    try:
        return [*found, re.compile(grep).pattern] if grep else found
    except re.error as error:
        raise typer.BadParameter(f"not a regular expression: {error}", param_hint="--grep") from None


def _time(given: str | None, flag: str, default: float) -> float:
    from fournines.ops.logs.text import parse_time

    try:
        return default if given is None else parse_time(given, time.time())
    except ValueError:
        raise typer.BadParameter(f"{given!r} is not like 90m, 2d or 2027-01-31T09:00", param_hint=flag) from None


def _print(found: Found, *, as_json: bool, audit: bool, context: bool) -> None:
    from fournines.ops.logs.text import audit_event, line

    if as_json:
        events = {"events": [*map(audit_event, found.entries)]} if audit else {}
        typer.echo(json.dumps(asdict(found) | events))
        return
    for entry in found.entries:
        typer.echo(line(entry, audit=audit, context=context))
    notes = ["no line matches"] * (not found.entries and not found.truncated)
    notes += ["there are older lines: raise --lines"] * found.truncated
    notes += [f"{host} does not respond; its lines are the collected ones" for host in found.collected]
    for note in (*notes, *(f"{host} was not searched: {why}" for host, why in found.missing.items())):
        typer.echo(note, err=True)


def _units(service: str | None, known: list[str]) -> list[str]:
    from fournines.deploy import base, stages
    from fournines.errors import NinesError
    from fournines.model.cells import service_of
    from fournines.model.spec.problems import suggest
    from fournines.services import catalogue

    # Errors in these stages suggest `nines logs HOST STAGE`, although they are not services.
    if service in (None, base.NAME, stages.LAST):
        return []
    service = next((name for name in known if service_of(name) == service), service)
    if service not in known:
        raise NinesError(
            f"no such service on this host: {service}{suggest(service, known)}", code="LOGS-SERVICE-UNKNOWN"
        )
    return [*catalogue()[service].log_units]
