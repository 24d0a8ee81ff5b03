"""Undoes a shutdown, also an interrupted one, around an apply. The apply itself starts the stopped units."""

from __future__ import annotations

from fournines.deploy.rolling.checkpoint import Checkpoint
from fournines.model.names import some
from fournines.model.steps import Command
from fournines.ops.facts import PACEMAKER, members
from fournines.ops.maintain.site import Site
from fournines.ops.shutdown import customers, guests, noout
from fournines.ops.shutdown.run import SECTION, pacemaker

_START_HAPROXY = Command.shell("systemctl start --no-block haproxy.service || test $? = 5", timeout=60)
"""The VIP cannot start without a deployed HAProxy, and an apply awaits the VIP before it starts that."""


def begin(site: Site, checkpoint: Checkpoint) -> None:
    """Only hosts that have not rebooted since have something to undo. Raises HostError."""
    if checkpoint.section(SECTION):
        customers.reopen(site)
        for host in members(site.cloud, PACEMAKER):
            site.run(host, _START_HAPROXY)
            site.run(host, pacemaker("resume", host))


def finish(site: Site, checkpoint: Checkpoint) -> list[str]:
    """Once all services are healthy. Returns the guests that ran before and stay down. Raises NinesError."""
    down: list[str] = []
    if not (section := checkpoint.section(SECTION)):
        return down
    if "noout" in section:
        noout.switch(site, on=False)
        checkpoint.put(SECTION, "noout", None)
    if ran := section.get("guests"):
        down = guests.await_running(site, ran)
        text = f"{len(down)} of {len(ran)} did not start: {some(down)}; see openstack server show"
        site.note("guests", text if down else f"{len(ran)} ran before the shutdown; none failed to start")
    checkpoint.clear(SECTION)
    return down
