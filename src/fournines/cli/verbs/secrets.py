from __future__ import annotations

import json
import textwrap
from collections.abc import Mapping, Sequence
from enum import StrEnum
from functools import partial
from typing import Annotated, Any

import typer

from fournines.cli.options import AcceptProblemOption, CloudOption, JsonOption, TolerateOption, WithoutOption

TASK = "Operate"


class Action(StrEnum):
    ROTATE = "rotate"
    RETIRE = "retire"


def secrets(
    action: Annotated[
        Action | None,
        typer.Argument(help="rotate: replace them. retire: delete old Ceph keys that guests no longer use."),
    ] = None,
    kinds: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[KIND]...",
            help="Rotate only these: keystone, database, rabbitmq, ceph, ca; and, only if named, fernet and admin. "
            "retire fernet rejects the tokens of old Fernet secrets at once.",
        ),
    ] = None,
    yes: Annotated[
        bool,
        typer.Option("--yes", help="rotate: do not pause until clients trust the new CA. retire fernet: do not ask."),
    ] = False,
    tolerate: TolerateOption = 0,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
    without: WithoutOption = None,
    accept: AcceptProblemOption = None,
) -> None:
    """Show the age of the services' secrets, or rotate them.

    Probes watch the APIs meanwhile. The same command continues an interrupted run.

    `retire` exits 1 if an old Ceph key stays valid because guests still use it.
    """
    from fournines.cli import regions
    from fournines.cli.build import build
    from fournines.cli.clouds import connect, load
    from fournines.cli.confirm import confirm
    from fournines.cli.progress import watch
    from fournines.deploy.lock import cloud_lock
    from fournines.errors import NinesError
    from fournines.events import Event, silent
    from fournines.ops import guard
    from fournines.ops.maintain.site import Site
    from fournines.ops.rolling import Tolerance
    from fournines.ops.secrets import held, summary
    from fournines.ops.secrets.run import Rotator
    from fournines.state.rotation import KINDS, Kind

    if unknown := {*(kinds or ())} - {*(KINDS if action is Action.ROTATE else ("fernet",))}:
        message = f"{min(unknown)}: rotate takes {', '.join(KINDS)}; retire takes only fernet"
        raise typer.BadParameter(message, param_hint="KIND")
    chosen: list[Kind] = [kind for kind in KINDS if kind in (kinds or ())]
    if action is Action.RETIRE and "fernet" in chosen:
        question = "Reject all tokens from before the rotation? Jobs that users started with one may fail."
        confirm(question, yes=yes, code="SECRETS-RETIRE-UNCONFIRMED")
    resolved, state, fleet = connect(cloud, gather=action is not None)
    vault, done = state.vault(), None
    if action:
        with cloud_lock(resolved, state, fleet, f"secrets {action}"), watch(f"secrets {resolved.name}") as observer:
            converge = partial(build, resolved, state, fleet, observer, always_verify=False, without=without or ())
            rotator = Rotator(
                Site(resolved, fleet, vault, observer).without(without),
                state,
                converge,
                Tolerance(tolerate, accept or ()),
                lambda: [load(str(file)) for file in regions.files(resolved, cloud)],
            )
            if action is Action.ROTATE:
                done = rotator.rotate(chosen, ca_trusted=yes)
            else:
                done = rotator.retire(tokens="fernet" in chosen)
            if "admin" in done.kinds and done.finished:
                observer(Event("note", "secrets", f"the admin user's new password is in {state.clouds_yaml}"))
                for region in resolved.regions.values():
                    observer(Event("note", "secrets", f"to update that of {region}: nines apply {region}"))
        if not done.finished:
            remedy = f"give clients {vault.ca_file}, which has both CAs; then: nines secrets rotate --yes"
            raise NinesError("paused: the APIs present the new CA next", remedy, code="SECRETS-CA-UNCONFIRMED")
    guests = done.held if done else held.holders(Site(resolved, fleet, vault, silent).without(without))
    data = {
        "cloud": resolved.name,
        "rotated": summary.rotated(resolved, vault),
        "phase": vault.rotation().phase,
        "held": {user: guests.get(user, []) for user in vault.generations("ceph").held},
        "old_tokens_until": summary.old_tokens_until(vault),
        "requests": done and done.requests,
    }
    typer.echo(
        json.dumps(data) if as_json else "\n".join([*lines(data), *([guard.summary(done.requests)] if done else [])])
    )
    if action is Action.RETIRE and "fernet" not in chosen and data["held"]:
        message = f"guests still use old Ceph keys, which stay valid: {', '.join(vault.generations('ceph').held)}"
        raise NinesError(message, "move those guests, then run it again", code="SECRETS-KEY-HELD")


def lines(data: Mapping[str, Any]) -> list[str]:
    def holding(user: str, guests: Sequence[str]) -> str:
        if not guests:
            return f"No guest uses the old Ceph key client.{user}: nines secrets retire"
        remedy = "Live-migrate them, or shelve stopped ones; then: nines secrets retire"
        return "\n  ".join([f"The old Ceph key client.{user} stays valid for:", *guests, *textwrap.wrap(remedy, 78)])

    def minute(at: str) -> str:
        return f"{at[:16].replace('T', ' ')} UTC"

    times = {kind: f"rotated {minute(at)}" if at else "never rotated" for kind, at in data["rotated"].items()}
    tokens: list[str] = []
    if until := data.get("old_tokens_until"):
        tokens = [
            f"The old Fernet secret is accepted until {minute(until)}.",
            "  If it has leaked: nines secrets retire fernet",
        ]
    return [
        *(f"{kind:<9} {text}" for kind, text in times.items()),
        *([f"A rotation is in the phase {data['phase']}: nines secrets rotate"] if data["phase"] else []),
        *(holding(user, guests) for user, guests in data["held"].items()),
        *tokens,
    ]
