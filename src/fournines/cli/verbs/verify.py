from __future__ import annotations

import json
import os
import sys
import textwrap
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from fournines.cli.options import CloudArgument, CloudOption, JsonOption, either

if TYPE_CHECKING:
    from fournines.clients.tempest.run import Request
    from fournines.model.cloud import Cloud

TASK = "Prove"

# Typer has no option with an optional value, so the value of --tempest arrives as an argument.
CONTEXT = {"allow_extra_args": True}


def verify(
    context: typer.Context,
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    as_json: JsonOption = False,
    seconds: Annotated[
        float, typer.Option("--within", metavar="SECONDS", min=1, help="Retry a failing API for this long.")
    ] = 60,
    tempest: Annotated[
        bool,
        typer.Option(
            "--tempest",
            help="Run Tempest instead. The next word selects the tests: smoke (the default), api, or a regular "
            "expression for test IDs.",
        ),
    ] = False,
    concurrency: Annotated[
        int | None,
        typer.Option(
            "--concurrency",
            metavar="N",
            min=1,
            max=64,
            help="Tempest runs this many test classes at once [default: 2 in a lab, else 4].",
        ),
    ] = None,
    admin: Annotated[
        bool | None,
        typer.Option(
            "--admin/--no-admin",
            show_default=False,
            help="Tempest also runs the tests that need an administrator. They change cloud-wide settings "
            "[default: only in a lab].",
        ),
    ] = None,
    junit: Annotated[
        Path | None,
        typer.Option("--junit", metavar="FILE", dir_okay=False, help="Write Tempest's results as JUnit XML."),
    ] = None,
) -> None:
    """Test each API with a round trip: create, read, delete.

    Then creates and resizes a guest, for up to 5 minutes. With --tempest, runs OpenStack's own test suite instead.

    Exit 0: no round trip or test failed. 1: at least one failed, or no test ran.
    """
    from fournines.cli.clouds import load
    from fournines.cli.progress import watch
    from fournines.clients.verify.run import Verified, verify
    from fournines.state import State

    def mark(each: Verified) -> str:
        return {True: "ok", False: "FAILED", None: "?"}[each.ok]

    arguments = [*([] if cloud is None else [cloud]), *context.args]
    selection = _take_selection(arguments) if tempest else ""
    if len(arguments) > 1:
        raise typer.BadParameter(f"unexpected extra arguments: {' '.join(arguments[1:])}")
    for flag, value in (("--concurrency", concurrency), ("--admin/--no-admin", admin), ("--junit", junit)):
        if value is not None and not tempest:
            raise typer.BadParameter("it needs --tempest", param_hint=flag)
    if junit and not (junit.parent.is_dir() and os.access(junit if junit.exists() else junit.parent, os.W_OK)):
        raise typer.BadParameter(f"cannot write {junit}: its folder is missing or read-only", param_hint="--junit")
    resolved = load(either(next(iter(arguments), None), cloud_option))
    if tempest:
        from fournines.clients.tempest.run import Request

        raise typer.Exit(_tempest(resolved, Request(selection, concurrency, admin), as_json, junit))
    state = State(resolved.name)
    with state.lock("verify"), watch(f"verify {resolved.name}") as observer:
        found = verify(resolved, state.vault(), observer, seconds, guests=True)
    ok = all(each.ok is not False for each in found)
    if as_json:
        typer.echo(json.dumps({"cloud": resolved.name, "ok": ok, "verified": [each.as_json() for each in found]}))
    else:
        for each in found:
            took = "" if each.seconds is None else f"{each.seconds:.1f} s"
            head = f"{each.service:<12} {mark(each):<6} {took:>6}  "
            typer.echo(textwrap.fill(head + each.detail, 80, subsequent_indent=" " * len(head)))
    raise typer.Exit(0 if ok else 1)


def _take_selection(arguments: list[str]) -> str:
    """Remove and return the argument that directly follows --tempest, or else `smoke`."""
    for word, following in zip(sys.argv, sys.argv[1:], strict=False):
        if word == "--tempest" and following in arguments:
            arguments.remove(following)
            return following
    return "smoke"


def _tempest(cloud: Cloud, request: Request, as_json: bool, junit: Path | None) -> int:
    from fournines.cli.progress import watch
    from fournines.cli.tempest_summary import summary
    from fournines.clients.tempest.run import run
    from fournines.deploy.lock import cloud_lock
    from fournines.errors import NinesError
    from fournines.hosts.fleet import fleet
    from fournines.state import State

    state = State(cloud.name)
    with cloud_lock(cloud, state, fleet(cloud, state), "verify --tempest"), watch(f"tempest {cloud.name}") as observer:
        outcome = run(cloud, state, request, observer)
    typer.echo(json.dumps(outcome.as_json()) if as_json else summary(outcome))
    if junit:
        junit.write_bytes(outcome.junit())
    error = None
    if outcome.leftovers:
        error = NinesError(
            "\n  ".join(
                [f"the cleanup left resources in the cloud ({len(outcome.leftovers)}):", *outcome.leftovers[:10]]
            ),
            "see nines status; the next nines verify --tempest deletes them first",
            code="TEMPEST-CLEANUP-FAILED",
        )
    if outcome.interrupted:
        raise KeyboardInterrupt from error
    if error:
        raise error
    return 0 if outcome.ok else 1
