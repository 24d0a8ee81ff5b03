"""Waits for customers' long jobs, which a daemon's restart would fail. A wait is bounded, and then only a warning."""

from __future__ import annotations

from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Command, Disruption, Step
from fournines.services.openstack.common import database

WAIT_S = 900.0
_NO_ROWS = 'rows=$(mariadb -N -B) && printf %s "$rows" && test -z "$rows"'


def recent(column: str, seconds: float) -> str:
    """An SQL condition."""
    return f"{column} > UTC_TIMESTAMP() - INTERVAL {seconds:g} SECOND"


def database_host(cloud: Cloud, host: Host) -> str:
    """Where to query the database of the host's cell: on the host itself, if possible."""
    return min(
        database.hosts(cloud, host.cell), key=lambda each: (each.name != host.name, each.name in cloud.away)
    ).name


def wait(cloud: Cloud, host: Host, unit: str, jobs: str, query: str, timeout: float = WAIT_S) -> Step:
    """Waits until `query` returns no rows. It names the `jobs` of that unit, and must omit those of dead daemons."""
    where = database_host(cloud, host)
    # Under Pacemaker, the daemon has the same name on every host.
    script = f"systemctl -q is-active {unit} || exit 0; " * (where == host.name) + _NO_ROWS
    done = Command.shell(script, awaits=f"{jobs} to end", stdin=query)
    # Ends the wait at once, with a warning, if the database cannot be read.
    return step(host, jobs, done, Command(argv=("mariadb",), stdin=query), timeout, where)


def step(host: Host, jobs: str, done: Command, run: Command, timeout: float = WAIT_S, where: str = "") -> Step:
    return Step(
        name=f"finish the {jobs} of {host.name}",
        host=where or host.name,
        done=done,
        run=run,
        timeout=timeout,
        retry_delays=(2,),
        advisory=True,
        remedy="those that still run fail when the daemon stops, and their owners must repeat them",
    )


def disruption(
    cloud: Cloud, service: str, unit: str, jobs: str, *before: Step, after: Step | None = None
) -> Disruption:
    """The last of `before` is the wait."""
    placement = cloud.services[service]
    # Otherwise the default impact applies, which is an outage.
    served = placement.strategy.reach == "local" or (len(placement.hosts) > 1 and not placement.strategy.moves)
    impact = f"{jobs} fail if they outlast a wait of {before[-1].timeout / 60:g} minutes" if served else ""
    return Disruption(units=(unit,), impact=impact, before=before, after=(after,) if after else ())
