from __future__ import annotations

import json
import os
import shlex
import time
from typing import TYPE_CHECKING, Annotated

import typer

from fournines.cli.options import AcceptOption, CloudArgument, CloudOption, JsonOption, WipeOption, either
from fournines.cli.recovery_key import RecoveryKeyOption

if TYPE_CHECKING:
    from fournines.cli.bring_up import RunningCloud

TASK = "Deploy"


def up(
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    wipe: WipeOption = None,
    accept: AcceptOption = None,
    no_guest: Annotated[
        bool, typer.Option("--no-guest", help="Do not start the demo guest. An existing one keeps running.")
    ] = False,
    as_json: JsonOption = False,
    recovery_key: RecoveryKeyOption = None,
) -> None:
    """Build the cloud and verify each API.

    Refuses a design for which `check` reports an unaccepted error. Starts a lab's hosts or powers real hosts on, then
    converges them as `apply` does. In a lab it also starts the `demo` guest and waits until it responds over TCP.

    Real hosts get nightly backups, so their first `up` needs --recovery-key.

    Idempotent, also after an interrupted run. A lab that shares its Keystone builds the other regions too.
    """
    from fournines import codes
    from fournines.cli.bring_up import bring_up, start_lab
    from fournines.cli.clouds import allow_wipe, load_located
    from fournines.cli.findings import refuse
    from fournines.cli.progress import watch
    from fournines.cli.recovery_key import require
    from fournines.cli.regions import files
    from fournines.cli.trust import first_contact
    from fournines.clients.demo import possible
    from fournines.deploy.lock import cloud_lock
    from fournines.hosts import lab
    from fournines.hosts.fleet import fleet
    from fournines.state import State

    began = time.monotonic()
    given = either(cloud, cloud_option)
    resolved, places = load_located(given)
    dependent = (
        [load_located(str(file)) for file in files(resolved, given)]
        if resolved.regions and not resolved.profile.operator_hosts
        else []
    )
    problems = [each for each in accept or () if each.partition(":")[0] in codes.catalogue()]
    for region in ((resolved, places), *dependent):
        refuse(*region, [each for each in accept or () if each not in problems])
    for other, _ in dependent:
        # Now, so that Horizon trusts it from the start.
        with State(other.name).lock("up"):
            State(other.name).vault().ca()
    built: list[RunningCloud] = []
    clouds = (allow_wipe(resolved, wipe), *(other for other, _ in dependent))
    for other, _ in dependent:
        # After a blackout Keystone waits for its standby.
        if other.keystone_pair and other.name == other.keystone_pair.standby.cloud and lab.exists(State(other.name)):
            with State(other.name).lock("up"), watch(f"up {other.name}") as observer:
                start_lab(other, State(other.name), observer, clouds)
    for each in clouds:
        state = State(each.name)
        hosts = fleet(each, state)
        first_contact(state, hosts)
        with cloud_lock(each, state, hosts, "up"):
            require(each, state, recovery_key)
            with watch(f"up {each.name}") as observer:
                done = bring_up(each, state, observer, began, guest=not no_guest, regions=clouds, accepted=problems)
            built.append(done)
    running, *regions = built
    if as_json:
        more = {"regions": [each.as_json() for each in regions]} if regions else {}
        typer.echo(json.dumps(running.as_json() | more))
        _require_guests(built)
        return
    cloud_flag = f" -c {shlex.quote(given)}" if given and given != "lab" else ""
    # The launcher exports the name by which it was invoked.
    nines = shlex.quote(os.environ.get("NINES_COMMAND", "nines"))
    lines = [
        f"export OS_CLIENT_CONFIG_FILE={shlex.quote(str(State(resolved.name).clouds_yaml))}",
        f"openstack --os-cloud {resolved.name} token issue",
        *(f"curl {each.guest.url}" for each in built if each.guest),
        f"{nines} status{cloud_flag}",
    ]
    if resolved.identity and resolved.profile.operator_hosts:
        lines.append(f"{nines} apply {resolved.identity.name}  # adds this region to Horizon")
    # Real hosts cannot be removed, and a drill on them is too risky to suggest as a next step.
    verbs = ("drill power-loss --target vip", "down") if resolved.provider == "lab" else ("demo",) * possible(resolved)
    lines += [f"{nines} {verb}{cloud_flag}" for verb in verbs]
    typer.echo("\n".join([*(each.text() for each in built), "", "Next:", *(f"  {line}" for line in lines)]))
    _require_guests(built)


def _require_guests(clouds: list[RunningCloud]) -> None:
    for each in clouds:
        each.built.require_guests()
