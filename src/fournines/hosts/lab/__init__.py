"""Runs a cloud's hosts as containers on this machine. Everything is found again, and removed, by name.

    names      the lab's names in the kernel
    preflight  checks that this machine can run the lab
    image      the root file system with every package
    layers     configuration and identity layers over the image
    packages   downloads the packages that an existing lab's image lacks
    wiring     the plan of the lab's networks
    tagger     joins a VLAN to its trunk
    network    bridges and veths in the lab's own namespaces
    bgp_router FRR on the router, for an anycast VIP
    links      cuts and restores a host's links
    machine    boots one host and cuts its power
    luns       shared disks, as loop devices
    bmc        starts, finds and stops the Redfish daemon
    redfish    the Redfish daemon itself
    cgroups    tracks and kills a host's processes
    usage      CPU time per daemon
    weights    CPU weights for a saturated machine

`up`, `extend` and `down` are idempotent, and repair what a killed run left behind. Their caller holds the cloud's lock.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import shutil
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

from fournines.errors import NinesError, PreflightError
from fournines.events import Event, Observer
from fournines.hosts import Power, PowerState
from fournines.hosts.lab import bgp_router, bmc, image, layers, luns, network, preflight, weights, wiring
from fournines.hosts.lab import packages as added_packages
from fournines.hosts.lab.cgroups import LAB_RT_US, Group
from fournines.hosts.lab.machine import Definition, DiskFile, Machine
from fournines.hosts.lab.names import Names
from fournines.hosts.lab.wiring import Nic
from fournines.model.cloud import Cloud, Host
from fournines.state import State
from fournines.state.host_keys import HostKeys

__all__ = ["down", "exists", "extend", "leftovers", "power", "running", "ssh_key", "up"]

# For Open vSwitch ports and for guests.
_DEVICES = ("/dev/net/tun", "/dev/kvm")
_INOTIFY = Path("/proc/sys/fs/inotify/max_user_instances")
# A bare host was measured at 6 instances; root's other programs use some too.
_INOTIFY_PER_HOST, _INOTIFY_SPARE = 16, 48


def up(
    cloud: Cloud,
    packages: Iterable[str],
    masked: Iterable[str],
    state: State,
    observer: Observer,
    smaller: Callable[[], Cloud | None] = lambda: None,
) -> None:
    """Ensure that every host of the cloud runs, with its networks and its BMC.

    `packages` are Debian packages for the image, `masked` units that must never start by themselves, `smaller` a cloud
    to suggest if memory is short. Raises PreflightError before anything is created; HostError or NinesError if creating
    something fails.

    An existing lab keeps its layers, also for new hosts, whatever `packages` and `masked` are: see `extend`.
    """
    existing = next(filter(None, (Machine.of(state, host.name).definition() for host in cloud.hosts)), None)
    wanted = image.recipe(packages)
    wanted = (existing and image.reusable(Path(existing.lower[-1]), wanted)) or wanted
    preflight.require(cloud, state, wanted, smaller)
    names = Names.of(state)
    _refuse_other_image(cloud, state, image.path_of(wanted))
    root = image.ensure(wanted, observer, cloud.package_source)
    if existing and all(Path(layer).is_dir() for layer in existing.lower):
        lower = existing.lower
    else:
        with image.locked(observer):
            layers.clean_configuration(root.parent / "layers")
            lower = (str(layers.configuration(root, masked, root.parent / "layers")), str(root))
    definitions = _definitions(cloud, names, lower)
    _refuse_changed(state, definitions)
    _timed(observer, "networks", lambda: network.ensure_fabric(names, *wiring.networks_of(cloud)))
    bgp_router.ensure(cloud, state, root)
    raise_inotify(len(cloud.hosts), observer)
    key = ssh_key(state)
    state.vault().ca()
    start = time.monotonic()
    observer(Event("start", "hosts", f"{len(cloud.hosts)} hosts"))
    public_key = key.with_name(f"{key.name}.pub").read_text()
    with ThreadPoolExecutor(max_workers=1) as pool:
        endpoints = pool.submit(_timed, observer, "bmc", lambda: bmc.ensure(state, _endpoints(cloud)))
        _for_each_host(
            cloud.hosts, lambda host: _boot(cloud, state, host, definitions[host.name], public_key, observer)
        )
        Group(names.scope).weigh(weights.of_lab(os.uname().release))
        observer(Event("done", "hosts", seconds=time.monotonic() - start))
        endpoints.result()


def extend(
    cloud: Cloud, packages: Mapping[str, Collection[str]], state: State, observer: Observer, skip: Collection[str] = ()
) -> None:
    """Prepare the running hosts for a deployment: add new networks and interfaces, and a source for missing packages.

    `packages`: host -> its Debian packages. `skip`: hosts to leave alone.
    """
    names = Names.of(state)
    machines = [(host, Machine.of(state, host.name)) for host in cloud.hosts if host.name not in skip]
    on = [
        (host, machine, old) for host, machine in machines if (old := machine.definition()) and machine.power() == "on"
    ]
    if on:
        moved = [host.name for host, _, old in on if _moved(old, _nics(cloud, names, host), _gateway(cloud, host))]
        _refuse(state, [f"{name} is running with different addresses" for name in moved])
        if conflicts := network.conflicts(names, *wiring.networks_of(cloud)):
            raise PreflightError("; ".join(conflicts), network.CONFLICT_REMEDY, code="LAB-UNSUPPORTED")
        network.ensure_fabric(names, *wiring.networks_of(cloud))
        bgp_router.ensure(cloud, state, Path(on[0][2].lower[-1]))
    for host, machine, _ in on:
        _update_nics(machine, _nics(cloud, names, host), observer)
    if bmc.running(state):
        # Its certificate may be due, or of a CA that is being retired.
        bmc.ensure(state, _endpoints(cloud))
    added_packages.supply(state, packages, observer, skip, cloud.package_source)


def _moved(old: Definition, nics: Sequence[Nic], gateway: str | None) -> bool:
    """Whether the host's gateway, or the name or address of one of its interfaces, has changed."""
    places = {nic.network: (nic.name, nic.address, nic.rack) for nic in old.nics}
    return old.gateway != gateway or any(
        places[nic.network] != (nic.name, nic.address, nic.rack) for nic in nics if nic.network in places
    )


def _update_nics(machine: Machine, nics: Sequence[Nic], observer: Observer) -> None:
    for nic in machine.update_nics(nics):
        text = f"create interface {nic.name} with {nic.address or 'no address'}"
        observer(Event("change", "hosts", text, machine.name))


def _nics(cloud: Cloud, names: Names, host: Host) -> tuple[Nic, ...]:
    return wiring.nics(names, cloud.networks, host.name, host.addresses, cloud.physical_networks.values())


def _gateway(cloud: Cloud, host: Host) -> str | None:
    gateway = cloud.networks["management"].subnet_of(host.addresses["management"]).gateway
    return str(gateway) if gateway else None


def _definitions(cloud: Cloud, names: Names, lower: tuple[str, ...]) -> Mapping[str, Definition]:
    controllers = cloud.having("control")
    return {
        host.name: Definition(
            lower,
            _nics(cloud, names, host),
            _gateway(cloud, host),
            tuple(_disks(host)),
            tuple(device for device in _DEVICES if host.roles & {"network", "compute"} and Path(device).exists()),
            LAB_RT_US // len(controllers) if host in controllers else 0,
            weights.of_host(host.roles),
            weights.loads_late(host.roles),
            tuple(name for name, each in cloud.services.items() if each.strategy.disk and host in each.hosts),
        )
        for host in cloud.hosts
    }


def _disks(host: Host) -> Iterable[DiskFile]:
    for disk in host.disks:
        yield DiskFile(disk.path, disk.bytes or 0)
        if disk.db:
            yield DiskFile(disk.db, disk.db_bytes or 0)


def _refuse_other_image(cloud: Cloud, state: State, root: Path) -> None:
    """Fail before spending minutes on an image that the existing lab could not use."""
    old = {host.name: Machine.of(state, host.name).definition() for host in cloud.hosts}
    _refuse(
        state,
        [f"{name} uses a different image" for name, was in old.items() if was and was.lower[-1] != str(root)],
    )


def _refuse_changed(state: State, definitions: Mapping[str, Definition]) -> None:
    """A writable layer fits only its original lower layers, and a running host can only gain interfaces."""
    changed: list[str] = []
    for name, definition in definitions.items():
        machine = Machine.of(state, name)
        old = machine.definition()
        if old and old.lower != definition.lower:
            changed.append(f"{name} uses a different configuration layer")
        elif old and machine.power() == "on":
            if old.gateway != definition.gateway or not {*old.nics} <= {*definition.nics}:
                changed.append(f"{name} is running with different addresses")
            if definition.disks and not old.disks:
                changed.append(f"{name} is running and was created without disks")
    _refuse(state, changed)


def _refuse(state: State, changed: list[str]) -> None:
    if changed:
        raise NinesError(
            f"the existing lab {state.cloud} cannot be changed in place: {'; '.join(changed)}",
            "nines down removes it with its data; then nines up recreates it",
            code="LAB-NEEDS-REBUILD",
        )


def _boot(cloud: Cloud, state: State, host: Host, definition: Definition, public_key: str, observer: Observer) -> None:
    machine = Machine.of(state, host.name)
    start = time.monotonic()
    if machine.mains_cut:
        observer(Event("note", "hosts", "restored mains power that a drill had left cut", host.name))
        machine.restore_mains()
    _update_nics(machine, definition.nics, observer)
    # The writable layer of a mounted overlay must not be changed from outside.
    if machine.power() == "off":
        addresses = {one.name: one.management for one in cloud.hosts}
        layers.write_node(machine.folder / "upper", host.name, cloud.name, addresses, public_key)
    if machine.power() == "off" or machine.definition() != definition:
        machine.define(definition)
    observer(Event("start", "hosts", "boot", host.name))
    machine.start()
    machine.await_init()
    observer(Event("done", "hosts", "on", host.name, time.monotonic() - start))


def _for_each_host(hosts: Iterable[Host], do: Callable[[Host], None]) -> None:
    """Run `do` for all hosts in parallel, and report every error, not only the first."""
    hosts = tuple(hosts)
    errors: list[NinesError] = []
    with ThreadPoolExecutor(max_workers=max(1, min(8, len(hosts)))) as pool:
        for future in as_completed([pool.submit(do, host) for host in hosts]):
            try:
                future.result()
            except NinesError as error:
                errors.append(error)
    if len(errors) == 1:
        raise errors[0]
    if errors:
        combined = NinesError("\n".join(str(error) for error in errors), errors[0].remedy, code=errors[0].code)
        combined.failures = tuple(errors)
        raise combined


def _timed(observer: Observer, stage: str, do: Callable[[], object]) -> None:
    start = time.monotonic()
    observer(Event("start", stage))
    do()
    observer(Event("done", stage, seconds=time.monotonic() - start))


def raise_inotify(hosts: int, observer: Observer) -> None:
    """Raise the inotify limit: all hosts share root's instances, and systemd units fail at random when they run out."""
    need = hosts * _INOTIFY_PER_HOST + _INOTIFY_SPARE
    have = int(_INOTIFY.read_text())
    if have < need:
        _INOTIFY.write_text(str(need))
        observer(Event("note", "hosts", f"raised this machine's fs.inotify.max_user_instances from {have} to {need}"))


def _endpoints(cloud: Cloud) -> list[bmc.Endpoint]:
    return [
        bmc.Endpoint(host.name, host.bmc.address, host.bmc.port, host.bmc.system, host.bmc.username)
        for host in cloud.hosts
        if host.bmc
    ]


def ssh_key(state: State) -> Path:
    """The private key for root on every lab host; created on first use."""
    folder = state.lab / "ssh"
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    path = folder / "id_ed25519"
    if not path.exists():
        layers.make_key(path, f"nines {state.cloud}")
    return path


def power(cloud: Cloud, state: State, host: str) -> Power:
    """The power control of one host. Raises KeyError if the cloud has no such host."""
    return Machine.of(state, cloud.host(host).name)


def exists(state: State) -> bool:
    """Whether any part of the lab exists, on disk or in the kernel."""
    return (state.lab / "hosts").is_dir() or bool(leftovers(state))


def running(state: State) -> Mapping[str, PowerState]:
    """The power state of every host that has been created."""
    folder = state.lab / "hosts"
    names = sorted(path.name for path in folder.iterdir()) if folder.is_dir() else []
    return {name: Machine.of(state, name).power() for name in names}


def leftovers(state: State) -> list[str]:
    """Cgroups, namespaces, links, mounts and loop devices of the lab that exist in the kernel now."""
    names = Names.of(state)
    groups = [str(path) for name in (names.scope, names.preflight_group) for path in Group(name).existing()]
    return [*groups, *network.leftovers(names), *_mounts(state), *luns.attached(state.lab / "luns")]


def _mounts(state: State) -> list[str]:
    inside = f"{state.lab}/"
    lines = Path("/proc/self/mounts").read_text().splitlines()
    paths = [line.split()[1].encode().decode("unicode_escape") for line in lines]
    return [path for path in paths if path.startswith(inside)]


def down(name: str, state: State, observer: Observer, keep_data: bool = False) -> None:
    """Remove every process, cgroup, link, namespace and mount of the lab, and its hosts' data unless `keep_data`.

    Needs no cloud file and no file of a previous run. The image stays. Raises NinesError naming any leftovers.
    """
    if state.cloud != name:
        raise NinesError(f"the state folder of {state.cloud} does not belong to the lab {name}", code="LAB-BAD-NAME")
    if os.geteuid() != 0:
        raise NinesError(f"removing the lab {name} requires root", "run it as root", code="LAB-NEEDS-ROOT")
    names = Names.of(state)
    start = time.monotonic()
    observer(Event("start", "down", name))
    # One cgroup holds every host and the BMC, so no process survives that could restart another.
    Group(names.scope).remove()
    luns.release(state.lab / "luns")
    Group(names.preflight_group).remove()
    network.remove(names)
    libc = ctypes.CDLL(None, use_errno=True)
    for path in reversed(_mounts(state)):
        libc.umount2(os.fsencode(path), 2)
    with contextlib.suppress(FileNotFoundError):
        (state.lab / "bmc.ready").unlink()
    if not keep_data:
        _remove_data(state)
    if left := leftovers(state):
        raise NinesError(f"the lab {name} was not fully removed: {', '.join(left)}", code="LAB-CLEANUP-FAILED")
    observer(Event("done", "down", name, seconds=time.monotonic() - start))


def _remove_data(state: State) -> None:
    (state.lab / "bmc.json").unlink(missing_ok=True)
    # New hosts have new SSH host keys.
    HostKeys(state.folder).forget()
    shutil.rmtree(state.lab / "luns", ignore_errors=True)
    shutil.rmtree(added_packages.folder(state), ignore_errors=True)
    # Rename first, so that a killed run leaves no half-deleted host that could boot.
    removing = state.lab / ".removing"
    try:
        while True:
            if removing.exists():
                shutil.rmtree(removing)
            if not (state.lab / "hosts").is_dir():
                break
            (state.lab / "hosts").rename(removing)
    except OSError as error:
        message, remedy = f"cannot remove the hosts' data: {error}", f"remove {state.lab} by hand"
        raise NinesError(message, remedy, code="LAB-CLEANUP-FAILED") from error
