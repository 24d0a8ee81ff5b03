"""The Pacemaker group of a file system, an address and a daemon, with what a host needs to run it.

The group keeps Pacemaker's default `requires=fencing`: it starts on another host only after a clean stop or a confirmed
fence. That alone keeps the disk from being mounted twice.
"""

from __future__ import annotations

import uuid
from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud
from fournines.model.managed import Managed, Operation, Primitive
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Command, PreflightCheck, Step
from fournines.programs import on_host
from fournines.services.failover import drbd
from fournines.services.failover.disk import FailoverDisk, disk_of
from fournines.services.pacemaker import agents
from fournines.services.render import restart_after, unit
from fournines.state import Vault

_MOUNT_LOG = "/usr/local/lib/fournines/mount_log.py"
_PRIORITIES = {"galera": "8", "rabbitmq": "4"}
"""The database's host wins a fence race. See `cib.py` for why they are even."""


def managed(cloud: Cloud, disk: FailoverDisk, daemon: str) -> Iterable[Managed]:
    name, network = disk.service, cloud.networks["management"].subnet_of(disk.hosts[0].addresses["management"])
    file_system = Primitive(
        name=f"{name}-disk",
        agent="ocf:heartbeat:Filesystem",
        parameters={
            "device": disk.device,
            "directory": disk.mount_point,
            "fstype": "ext4",
            "options": "noatime,errors=remount-ro",
            "force_unmount": "safe",
        },
        # The monitor reads from the device, and so finds a lost path to a LUN.
        operations=(Operation("monitor", 120, 20, depth=10), Operation("start", 180), Operation("stop", 180)),
        meta={"priority": _PRIORITIES[name]},
    )
    address = Primitive(
        name=f"{name}-address",
        agent="ocf:heartbeat:IPaddr2",
        parameters={"ip": disk.address, "cidr_netmask": str(network.cidr.prefixlen)},
        operations=(Operation("monitor", 120, 20), Operation("start", 120), Operation("stop", 120)),
    )
    replication = drbd.clone(disk) if disk.replicated else None
    yield from [replication] if replication else []
    members = (file_system, address, agents.primitive(daemon))
    yield Managed(name=name, members=members, kind="group", promoted=replication.name if replication else "")


def unit_settings(disk: FailoverDisk, user: str) -> list[tuple[str, str]]:
    """The first `ExecStartPre` lines of the daemon's unit."""
    return [
        # Without its disk the daemon would start empty, and acknowledge writes that vanish.
        ("ExecStartPre", f"+/usr/bin/mountpoint --quiet {disk.mount_point}"),
        # The user's number may differ between the hosts.
        ("ExecStartPre", f"+/usr/bin/find {disk.mount_point} ! -user {user} -exec chown -h {user}: {{}} +"),
    ]


def resources(disk: FailoverDisk, vault: Vault) -> Iterable[Resource]:
    yield Directory(path="/srv/fournines")
    yield File(path=_MOUNT_LOG, content=on_host("mount_log.py"))
    path = f"/etc/systemd/system/{disk.log_unit}"
    service = [
        ("ExecStartPre", f"/usr/bin/mkdir -p {disk.mount_point}"),
        ("ExecStart", f"/usr/bin/python3 -IS {_MOUNT_LOG} {disk.device} {disk.log}"),
        *restart_after("1"),
    ]
    order = [("Before", "pacemaker.service"), ("StartLimitIntervalSec", "0")]
    yield File(
        path=path, content=unit(f"Records when the disk of {disk.service} is mounted", unit=order, service=service)
    )
    yield Unit(name=disk.log_unit, reads=(_MOUNT_LOG, path))
    if disk.replicated:
        yield from drbd.resources(disk, vault)


def preflight_checks(cloud: Cloud, vault: Vault, service: str, path: str, pattern: str) -> Iterable[PreflightCheck]:
    """Refuses an unsuitable disk, and a change of strategy. The daemon's configuration file at `path` matches `pattern`
    only with active-backup."""
    disk = disk_of(cloud, service)
    test, was = ("! grep", "quorum") if disk else ("grep", "active-backup")
    changed = f'grep -qs fournines "$1" && {test} -q "$2" "$1" && echo "$3"'
    for host in cloud.services[service].hosts:
        message = f"{host.name} was built with the strategy {was} for {service}, whose data would not move"
        yield PreflightCheck(
            host=host.name,
            found=Command.shell(changed, "sh", path, pattern, message),
            remedy=f"restore the previous services.{service}.strategy, or restore a backup on new controllers",
        )
        if disk:
            remedy = f"correct services.{service}.device; or, if the data on that disk is not needed, erase it"
            yield PreflightCheck(host=host.name, found=_command(disk, vault, "obstacle"), remedy=remedy)


def steps(disk: FailoverDisk, vault: Vault) -> Iterable[Step]:
    """Creates the file system once, on the first host. The others then check that they see it."""

    def step(name: str, host: str, done: str, run: str) -> Step:
        commands = {"done": _command(disk, vault, done), "run": _command(disk, vault, run, timeout=900)}
        return Step(name=name, host=host, when="before", retry_delays=(), done=commands["done"], run=commands["run"])

    if disk.replicated:
        yield from (step(f"set up DRBD for {disk.service}", host.name, "attached", "attach") for host in disk.hosts)
    yield step(f"create the file system of {disk.service}", disk.hosts[0].name, "formatted", "format")
    for host in disk.hosts:
        yield step(f"register the disk of {disk.service}", host.name, "registered", "register")


def _command(disk: FailoverDisk, vault: Vault, verb: str, timeout: float = 30) -> Command:
    request: Mapping[str, object] = {
        "service": disk.service,
        "backing": disk.backing,
        "device": disk.device,
        "uuid": str(uuid.UUID(bytes=vault.key(f"{disk.service} file system", 16))),
    }
    return Command.python(
        "failover_disk.py", verb, awaits=f"the disk of {disk.service}", timeout=timeout, request=request
    )
