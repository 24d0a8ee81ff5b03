"""What must hold before members restart: their peers are healthy, and their clusters can do without them."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from fournines.deploy.driver import StageDriver, on_each
from fournines.deploy.gather import gather
from fournines.deploy.rolling.phase import Restart
from fournines.errors import WaitError
from fournines.model.steps import HostPart, Stage

GATE_MEMBERS = 64
"""A larger stage is checked whole only before its first restart; then the last batch, and this many members in turn."""


class NotOkToStopError(WaitError):
    def __init__(self, host: str, awaits: str, seen: str) -> None:
        message = f"{host}: timed out waiting for {awaits}; last seen: {seen}"
        super().__init__(message, "see nines status, then run it again", code="TIMEOUT")
        self.host, self.awaits, self.seen = host, awaits, seen


def await_peers(
    restarts: Sequence[Restart],
    only: Collection[str] | None,
    ignored: Collection[str],
    batches: Sequence[Sequence[str]],
) -> None:
    """`batches`: those before this one. Raises WaitError and HostError."""

    def peers(driver: StageDriver) -> list[HostPart]:
        hosts = [host for host in driver.parts if only is None or host in only]
        if batches and len(hosts) > GATE_MEMBERS:
            in_turn = {hosts[(len(batches) * GATE_MEMBERS + step) % len(hosts)] for step in range(GATE_MEMBERS)}
            hosts = [host for host in hosts if host in in_turn or host in batches[-1]]
        return [driver.parts[host] for host in hosts if host not in ignored]

    await_healthy({driver: peers(driver) for driver in dict.fromkeys(each.driver for each in restarts)})


def await_healthy(members: Mapping[StageDriver, Sequence[HostPart]]) -> None:
    """Raises WaitError and HostError."""
    for driver, parts in (_unhealthy(members) if len(members) > 1 else members).items():
        on_each(parts, driver.await_health)


def _unhealthy(members: Mapping[StageDriver, Sequence[HostPart]]) -> dict[StageDriver, list[HostPart]]:
    """One agent run for each host, where waits would take one for each member."""
    stages = tuple(
        Stage(
            name=driver.stage.name,
            after=(),
            parts=tuple(HostPart(host=it.host, resources=(), health=it.health_check) for it in parts if it.health),
        )
        for driver, parts in members.items()
    )
    states = gather(stages, next(iter(members)).fleet)
    return {
        driver: [part for part in parts if part.health and not states[part.host].health[driver.stage.name].ok]
        for driver, parts in members.items()
    }


def await_ok_to_stop(restarts: Sequence[Restart]) -> list[Restart]:
    """Returns those whose check passed. Raises NotOkToStopError."""
    passed: list[Restart] = []
    for each in restarts:
        if not each.units or not (spared := each.part.ok_to_stop):
            continue
        if (seen := each.driver.objection(each.part)) is None:
            passed.append(each)
        elif each.strict or spared.must:
            raise NotOkToStopError(each.part.host, spared.check.awaits, seen)
        else:
            each.driver.emit("note", f"restarted without {spared.check.awaits}: {seen}", each.part.host)
    return passed
