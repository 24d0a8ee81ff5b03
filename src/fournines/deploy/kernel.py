"""The base stage's settings for a host with its own kernel and clock."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Host
from fournines.model.resources import Directory, File, Resource, Sysctl, Unit
from fournines.model.steps import Command, Step
from fournines.services.render import unit

_CLOCK_WAIT = "fournines-clock-wait.service"
_SYNCHRONIZED = "until timedatectl show -p NTPSynchronized | grep -q yes; do sleep 1; done"


def resources(host: Host) -> Iterable[Resource]:
    # By default a host stays down after a panic and limps on after an oops, and nothing fences storage hosts.
    yield Sysctl(key="kernel.panic", value="30")
    yield Sysctl(key="kernel.panic_on_oops", value="1")
    yield Sysctl(key="kernel.hardlockup_panic", value="1", optional=True)
    yield from _drop_in("system", "[Manager]\nRuntimeWatchdogSec=120\n")
    if "control" in host.roles:
        # Those of a public VIP.
        yield from _drop_in("networkd", "[Network]\nManageForeignRoutingPolicyRules=no\n")
    # Instance HA compares the timestamps of several hosts. The wait is bounded: NTP may be down after a blackout.
    waiting = "nova-compute.service nova-conductor.service instance-ha.service"
    content = unit(
        "Wait for the clock to be synchronized",
        unit=[("After", "network.target"), ("Before", waiting)],
        service=[("Type", "oneshot"), ("ExecStart", f"-/usr/bin/timeout 20 /bin/sh -c '{_SYNCHRONIZED}'")],
    )
    yield File(path=f"/etc/systemd/system/{_CLOCK_WAIT}", content=content)
    yield Unit(name=_CLOCK_WAIT, running=None)


def _drop_in(daemon: str, content: str) -> Iterable[Resource]:
    """Sorts first, so that the operator's own files override it."""
    yield Directory(path=f"/etc/systemd/{daemon}.conf.d")
    yield File(path=f"/etc/systemd/{daemon}.conf.d/00-fournines.conf", content=content)


def keep_vips(host: Host) -> Step:
    """An update of systemd restarts networkd, which by default removes the addresses that it did not add."""
    addresses = [str(host.addresses[name]) for name in ("management", "public", "external") if name in host.addresses]
    done, run = (
        Command.piped("networkd.py", verb, *addresses, awaits="systemd-networkd's drop-in", timeout=40)
        for verb in ("check", "apply")
    )
    return Step(name="keep VIPs when systemd-networkd restarts", host=host.name, done=done, run=run)
