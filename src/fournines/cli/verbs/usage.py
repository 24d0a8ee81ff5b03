from __future__ import annotations

import json
import time
from typing import Annotated

import typer

from fournines.cli.options import CloudOption, JsonOption

TASK = "Serve"
_FROM = "Start, such as 2026-03, 2026-03-01 or 2026-03-01T12:00+01:00; UTC without an offset [default: of the month]."


def usage(
    since: Annotated[str | None, typer.Option("--from", metavar="TIME", help=_FROM)] = None,
    until: Annotated[
        str | None, typer.Option("--to", metavar="TIME", help="End, which is not included [default: the last poll].")
    ] = None,
    as_csv: Annotated[bool, typer.Option("--csv", help="Print CSV, with a row for each project.")] = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Report each project's hours and bytes.

    Covers guests and their traffic, volumes, snapshots, images, objects and floating IPs. Time that was not measured is
    listed, and not counted. Needs services.ceilometer.

    Exit 1: time is unmeasured that a replica which did not answer may have. Run it again before you bill.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.progress import watch
    from fournines.errors import NinesError
    from fournines.ops.usage import formats, merge, period
    from fournines.services.metering.ceilometer import interval

    if as_csv and as_json:
        raise typer.BadParameter("not with --json", param_hint="--csv")
    start, end = _time(since, "--from"), _time(until, "--to")
    if start and end and start >= end:
        raise typer.BadParameter(f"{until} is not after {since}; the end is not included", param_hint="--to")
    resolved, _, fleet = connect(cloud)
    merge.require_metering(resolved)
    latest = period.settled(time.time(), interval(resolved))
    if start and start >= latest:
        raise typer.BadParameter(f"usage is known only until {period.written(latest)}", param_hint="--from")
    if end and end > latest:
        typer.echo(f"The report ends at {period.written(latest)}: later usage is not known yet.", err=True)
    end = min(end or latest, latest)
    with watch(f"usage of {resolved.name}") as observer:
        found = merge.collect(resolved, fleet, (start or period.month_before(end), end), observer)
    if as_csv:
        typer.echo(formats.as_csv(found), nl=False)
        for line in formats.caveats(found):
            typer.echo(line, err=True)
    else:
        typer.echo(json.dumps(formats.as_json(found)) if as_json else formats.as_table(found))
    if found.gaps and found.unreachable:
        message = f"the report may be incomplete: {', '.join(found.unreachable)} may have the unmeasured time"
        raise NinesError(message, "run it again once they answer; see nines status", code="USAGE-INCOMPLETE")


def _time(text: str | None, option: str) -> int | None:
    from fournines.ops.usage.period import parse

    try:
        return None if text is None else parse(text)
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint=option) from None
