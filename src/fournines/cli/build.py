"""Shared by `up` and `apply`: converge the hosts, write clouds.yaml, verify each API, and summarize the changes."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Collection
from dataclasses import dataclass, replace
from typing import Any

from fournines.clients.verify.run import Verified
from fournines.deploy.apply import Outcome
from fournines.deploy.rolling.runner import Runner
from fournines.errors import HostError, NinesError, WaitError
from fournines.events import Event, Observer
from fournines.hosts import Fleet
from fournines.hosts.fleet import prepare_hosts
from fournines.model.cloud import Cloud
from fournines.services import services_in
from fournines.services.protocols import Monitored
from fournines.state import State
from fournines.state.host_keys import HostKeys


@dataclass(frozen=True, slots=True)
class Built:
    """The result of `build`."""

    cloud: Cloud
    state: State
    outcome: Outcome
    verified: tuple[Verified, ...] | None
    """The result of each API's round trip. None if verification was skipped because nothing changed."""
    guests_down: tuple[str, ...] = ()
    """The guests that ran before a `nines shutdown`, and did not start again."""

    def require_guests(self) -> None:
        """Raises NinesError. For the end of a verb: the rest of its work does not depend on them."""
        if self.guests_down:
            raise NinesError(
                f"{self.cloud.name} is up, but these guests did not start again: {', '.join(self.guests_down)}",
                "see openstack server show ID; then start or evacuate each",
                code="SHUTDOWN-GUESTS-DOWN",
            )

    def as_json(self) -> dict[str, Any]:
        outcome = self.outcome
        return {
            "cloud": self.cloud.name,
            "changed": outcome.changed,
            "changes": [
                {"host": each.host, "service": each.service, "kind": each.kind}
                | {"subject": each.subject, "action": each.action}
                for each in outcome.changes
            ],
            "moved": [{"host": host, "unit": unit, "action": action} for host, unit, action in outcome.moved],
            "steps": [{"host": host, "name": name} for host, name in outcome.steps],
            "seconds": round(outcome.seconds, 3),
            "verified": None if self.verified is None else [each.as_json() for each in self.verified],
            "clouds_yaml": str(self.state.clouds_yaml),
        }

    def text(self) -> str:
        outcome = self.outcome
        if not outcome.changed:
            return f"{self.cloud.name}: nothing to do, checked in {outcome.seconds:.1f} s."
        counts = f"{len(outcome.changes)} changes, {len(outcome.moved)} units started or restarted"
        return f"{self.cloud.name}: {counts}, {len(outcome.steps)} steps, in {outcome.seconds:.1f} s."


def _warn_about_fencing(cloud: Cloud, fleet: Fleet, observer: Observer) -> None:
    """Emit Pacemaker's problems as notes, such as a host that it cannot fence. They do not fail the build."""
    from fournines.deploy.transport import get_host
    from fournines.hosts import run

    service = services_in(cloud)["pacemaker"]
    for host in cloud.services[service.name].hosts[:1] if service.name in cloud.services else ():
        if (command := Monitored.of(service).facts(cloud, host)) is None:
            continue
        with contextlib.suppress(HostError, ValueError):
            output = run(get_host(fleet, host.name), command.argv, stdin=command.stdin, timeout=command.timeout)
            for remark in Monitored.of(service).status_lines(cloud, {service.name: {host.name: json.loads(output)}}):
                observer(Event("note", service.name, remark.text))


def build(
    cloud: Cloud,
    state: State,
    fleet: Fleet,
    observer: Observer,
    *,
    always_verify: bool,
    without: Collection[str] = (),
    only: Collection[str] | None = None,
    accepted: Collection[str] = (),
    runner: Runner | None = None,
) -> Built:
    """`without`: hosts to skip. `only`: the hosts to change; by default all. `accepted`: new problems that do not stop
    it. `runner`: that of the operation of which this is a part.

    The caller holds the lock. Raises HostError, WaitError, NinesError.
    """
    from fournines.clients.verify.run import require_verified, verify
    from fournines.deploy import clouds_yaml, shared_state, skip_hosts
    from fournines.deploy import stages as deploy
    from fournines.deploy.apply import apply
    from fournines.deploy.inspect import inspect
    from fournines.deploy.limit import limited
    from fournines.deploy.preflight import bmc_checks
    from fournines.deploy.rolling.guard import Guard
    from fournines.ops import regions
    from fournines.ops.maintain import in_maintenance, lines
    from fournines.ops.maintain.site import Site
    from fournines.ops.problems import Problems
    from fournines.ops.rolling import runner_for
    from fournines.ops.shutdown import startup

    skip_hosts.require_skippable(cloud, without)
    unchanged = {*without, *(host.name for host in cloud.hosts if only and host.name not in only)}
    regions.refresh(cloud, state, lambda text: observer(Event("note", "regions", text)))
    vault = state.vault()
    if warning := clouds_yaml.address_change_warning(cloud, state):
        observer(Event("note", "apply", warning))
    site = Site(cloud, fleet, vault, observer).without(without)
    own = replace(runner_for(site, "apply"), guard=Guard(Problems(site), accepted))
    try:
        stages = deploy.stages(site.cloud, vault)
        prepare_hosts(cloud, deploy.packages_by_host(stages), state, observer, unchanged)
        stages = skip_hosts.stages_without(stages, without)
        if only:
            observer(Event("note", "apply", f"limited to {len(only)} of {len(cloud.hosts)} hosts"))
            stages = limited(cloud, stages, fleet, only)

        def checked() -> None:
            HostKeys(state.folder).share()
            shared_state.publish(cloud, state, fleet, without)
            startup.begin(site, (runner or own).checkpoint)

        outcome = apply(stages, fleet, observer, state.journal, bmc_checks(fleet, unchanged), checked, runner or own)
        if runner is None:
            own.finish()
    except HostError as error:
        if {*error.hosts} <= {host.name for host in cloud.hosts if skip_hosts.skippable(host)}:
            flags = "".join(f" --without {name}" for name in (*without, *error.hosts))
            error.remedy = "; ".join(filter(None, (error.remedy, f"or skip for now: nines apply{flags}")))
        raise
    except WaitError as error:
        # A host in maintenance accepts no connections, so its APIs never become healthy.
        if drained := lines(in_maintenance(cloud, inspect(cloud, fleet))):
            error.remedy = f"{'; '.join(drained)}; then run it again"
        raise
    clouds_yaml.write(cloud, state)
    guests_down = [] if only else startup.finish(site, (runner or own).checkpoint)
    verified = None
    if always_verify or outcome.changed:
        verified = verify(skip_hosts.cloud_without(cloud, without), vault, observer, cloud.timers.member_start)
        require_verified(verified)
        _warn_about_fencing(cloud, fleet, observer)
    return Built(cloud, state, outcome, verified, tuple(guests_down))
