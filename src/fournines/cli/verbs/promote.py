from __future__ import annotations

import json
from dataclasses import asdict

import typer

from fournines.cli.options import AcceptProblemOption, CloudOption, JsonOption, WithoutOption, YesOption

TASK = "Recover"


def promote(
    yes: YesOption = False,
    without: WithoutOption = None,
    accept: AcceptProblemOption = None,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Make a standby region run the shared Keystone.

    Says what may be lost, fences the old primary, loads the copy of its data, and applies the cloud. If the old primary
    responds, nothing is lost. It rejoins as the standby with `nines apply`.

    On the primary it finishes an interrupted promotion, or lets Keystone start although the standby does not respond.
    """
    from fournines.cli.build import build
    from fournines.cli.clouds import connect
    from fournines.cli.confirm import confirm
    from fournines.cli.progress import watch
    from fournines.deploy.lock import cloud_lock
    from fournines.errors import NinesError
    from fournines.ops import promote as promotion
    from fournines.ops import regions
    from fournines.ops.maintain.site import Site

    def ask(*lines: str) -> None:
        typer.echo("\n".join(lines), err=True)
        confirm("Promote?", yes=yes, code="PROMOTE-UNCONFIRMED")

    resolved, state, fleet = connect(cloud)
    pair, title, done = promotion.pair_of(resolved), f"promote {resolved.name}", None
    with cloud_lock(resolved, state, fleet, title):
        regions.copy_secrets(resolved, state)
        site = Site(resolved, fleet, state.vault(), lambda _: None).without(without)
        found = promotion.members(site)
        if resolved.identity:
            host, taken = promotion.newest_copy(pair, found)
            promotion.require_loadable(site, host, found[host].version)
            promotion.require_database(site)
            ask(*promotion.impact(resolved, taken))
            with watch(title) as observer:
                done = promotion.take_over(Site(site.cloud, fleet, site.vault, observer))
        elif waiting := promotion.waiting(pair, found):
            ask(
                f"{resolved.name} is the primary, unless {pair.standby.cloud} was promoted meanwhile.",
                "Go on only if nobody did that: there would be two primaries.",
            )
            promotion.permit(site, waiting)
        resolved, state, fleet = connect(cloud, gather=True)
        with watch(title) as observer:
            try:
                built = build(
                    resolved, state, fleet, observer, always_verify=True, without=without or (), accepted=accept or ()
                )
            except NinesError as error:
                error.remedy = "; ".join(filter(None, (error.remedy, "nines promote then continues")))
                raise
    pair = promotion.pair_of(resolved)
    others = [name for name in pair.clouds if name != resolved.name]
    if as_json:
        own = {"term": pair.term, "auth_url": resolved.public_url("keystone"), "to_apply": others}
        typer.echo(json.dumps(built.as_json() | own | {"promotion": done and asdict(done)}))
        return
    typer.echo("\n".join([built.text(), *promotion.result(resolved, done)]))
