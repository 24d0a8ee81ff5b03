"""nova-compute: runs guests through libvirt, with their disks in Ceph if the cloud has it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.protocols import ConfigError, Validated
from fournines.model.resources import File, Resource, User
from fournines.model.steps import Command, Disruption, PreflightCheck, Step
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import FactsByHost, StatusLine, memory
from fournines.services.ceph import cluster as ceph
from fournines.services.facts import Facts
from fournines.services.instance_ha import compute_agent
from fournines.services.openstack import barbican, cinder_backends, host_roles
from fournines.services.openstack.common import database, long_jobs, oslo
from fournines.services.openstack.common.base import BUS, OpenStack, Worker
from fournines.services.openstack.common.oslo import DAEMONS, Sections
from fournines.services.openstack.common.uwsgi import ARENAS
from fournines.services.openstack.neutron import openvswitch
from fournines.services.openstack.nova import cell_mappings, cpus, guest_keys, huge_pages, libvirt, pci, pinning
from fournines.services.openstack.nova import service as nova
from fournines.services.openstack.nova.departures import unfinished_migrations
from fournines.services.openstack.nova.onhost.virtualization import REMEDY
from fournines.services.openstack.nova.options import CPU_MODES, PER_HOST, NovaComputeOptions, options_on
from fournines.services.protocols import Monitored
from fournines.state import Vault

_CONF = "/etc/nova/fournines-compute.conf"
_SUDO_ENV = "/etc/nova/fournines-sudo.env"
_USER = "nova"
_PROGRAM = "/usr/local/lib/fournines/nova-compute"
_STARTED = "$(systemctl show --timestamp=unix -P ExecMainStartTimestamp nova-compute | tr -d @)"
ACCEPTS_AFFINITY_GROUPS = Command.shell(
    f'grep -q accept_affinity_groups {_PROGRAM} && test "$(stat -c %Y {_PROGRAM})" -le "{_STARTED}"'
)
"""Passes if the running nova-compute has that patch of `nova_compute.py`. Hosts of earlier releases lack it."""


def may_emulate(cloud: Cloud) -> bool:
    """Whether a host without working KVM may run guests."""
    configured = NovaComputeOptions.model_validate(cloud.services["nova-compute"].options).allow_emulation
    return cloud.profile.allow_emulation if configured is None else configured


def reserved_memory(cloud: Cloud, host: Host) -> int:
    """MiB that a compute host withholds from guests. If it is too little, the OOM killer ends a guest."""
    configured = options_on(cloud, host).reserved_memory_megabytes
    if configured is not None:
        return configured
    if cloud.profile.reserved_memory_megabytes is not None:
        return cloud.profile.reserved_memory_megabytes
    total = (host.memory_gigabytes or 0) * 1024
    return min(4096, total // 4 or 4096) + total // 20 + memory.used_megabytes(cloud, host)


class KvmFacts(Facts):
    kvm: bool | None = None
    """Whether KVM works; None if not probed since boot."""
    why: str = ""


class NovaCompute(OpenStack, Validated, Monitored):
    name = "nova-compute"
    part_of = user = _USER
    roles = ("compute",)
    strategies = (LOCAL,)
    needs = (
        Needs("libvirt", "local"),
        # One of the two, by Neutron's backend.
        Needs("neutron-openvswitch", "local", optional=True),
        Needs("ovn-controller", "local", optional=True),
        Needs("ovn-metadata", "local", soft=True, optional=True),
        BUS,
        *ceph.NEEDS,
        Needs("nova", "any"),
        nova.CELLS,
        # It admits a booting host. Running guests do not depend on it.
        Needs("instance-ha", "any", soft=True, first=True, optional=True),
        # Its policy must know this service's role.
        Needs("neutron", "any", soft=True, first=True),
        Needs("neutron-dhcp", "any", soft=True, optional=True),
        Needs("cinder", "any", soft=True),
        Needs("glance", "any", soft=True),
        Needs("nova-ssh", "local", soft=True),
        barbican.NEEDED,
    )
    oslo = ("nova.conf", "oslo.privsep", "oslo.limit", "os_vif", *DAEMONS)
    # Nova formats the ephemeral disks of an image with `os_type=windows` as NTFS.
    packages = ("nova-compute-kvm", "ntfs-3g", *ceph.CLIENT_PACKAGES)
    options = NovaComputeOptions
    per_host = PER_HOST
    log_units = ("nova-compute.service",)
    primary = "guests"
    administers = False
    keystone_roles = (host_roles.COMPUTE,)

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return cinder_backends.packages(cloud)

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        yield Worker(
            unit=self.name,
            command=f"{_PROGRAM} --config-file={_CONF} --config-file={libvirt.DETECTED_CONF}",
            program=File(path=_PROGRAM, content=_program(cloud), mode=0o755),
            after=(libvirt.UNIT, openvswitch.UNIT),
            requires=(compute_agent.ADMISSION,) if "instance-ha" in cloud.services else (),
            precondition=None if may_emulate(cloud) else f"/usr/bin/python3 {libvirt.PROBE} require",
            # Copies of guest disks on their way to Glance.
            scratch="/var/lib/nova/instances/snapshots",
        )

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield User(name=_USER, groups=("libvirt",))
        if ceph.used(cloud):
            yield from ceph.client_files(cloud, host, vault, "nova", _USER)
            # To extend an attached, encrypted volume, Nova runs qemu-img as root with that volume's Ceph user, and in
            # 1 GiB of address space, which a malloc arena for each of librbd's threads would exceed.
            # glibc removes the variable from the environment of sudo, so `env_keep` would not do.
            yield File(path=_SUDO_ENV, content=f"{ARENAS}\n")
            yield File(
                path="/etc/sudoers.d/fournines-nova", content=f"Defaults:nova env_file={_SUDO_ENV}\n", mode=0o440
            )
            if "cinder" in cloud.services and host not in cloud.services["cinder"].hosts:
                for user in sorted({each.user for each in cinder_backends.in_own_ceph(cloud).values()}):
                    yield from ceph.client_files(cloud, host, vault, user, "root")
        yield from huge_pages.resources(cloud, host)
        yield from super().resources(cloud, host, vault)

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        options = options_on(cloud, host)
        common = nova.common_sections(cloud, host, vault, self.name)
        cell: Sections = cell_mappings.NO_UPCALLS if host.cell else {}
        return {
            _CONF: {
                "DEFAULT": {
                    **common["DEFAULT"],
                    "compute_driver": "libvirt.LibvirtDriver",
                    # Restart the guests that were running when the host lost power.
                    "resume_guests_state_on_host_boot": True,
                    # The default of 20 s is too short for a small image: most of Cinder's time is a fixed cost.
                    "reimage_timeout_per_gb": 120,
                    "cpu_allocation_ratio": options.cpu_allocation_ratio,
                    "ram_allocation_ratio": options.ram_allocation_ratio,
                    "reserved_host_memory_mb": reserved_memory(cloud, host),
                    # Otherwise thin-provisioned disks in Ceph count with their full size.
                    "disk_allocation_ratio": 10,
                    "vif_plugging_timeout": 120,
                    "resize_confirm_window": options.resize_confirm_seconds,
                    # 30 minutes instead of 3 for a boot volume, whose image Cinder may have to convert first.
                    "block_device_allocate_retries": 600,
                },
                "libvirt": {
                    "live_migration_scheme": "tls",
                    "live_migration_inbound_addr": libvirt.migration_address(cloud, host),
                    "live_migration_with_native_tls": True,
                    "live_migration_permit_auto_converge": True,
                    "live_migration_permit_post_copy": False,
                    "live_migration_timeout_action": "abort",
                    # Each volume and port of a q35 guest takes one. By default, only one is free for hotplug.
                    "num_pcie_ports": 24,
                    # Only for flavors that have one; see `nova_tpm.py`.
                    "swtpm_enabled": True,
                    **_cpu(options.cpu_model),
                    **(_rbd(cloud, vault) if ceph.used(cloud) else {}),
                },
                **cell,
                "workarounds": {
                    **cell.get("workarounds", {}),
                    "skip_cpu_compare_on_dest": not cpus.nova_compares(cloud),
                },
                **pinning.sections(options),
                **pci.sections(cloud, options.pci_devices),
                **{name: section for name, section in common.items() if name != "DEFAULT"},
                **oslo.messaging(cloud),
            }
        }

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from huge_pages.steps(cloud)
        yield _discover_hosts(cloud)
        yield nova.aggregates(cloud, vault)

    def long_jobs(self, cloud: Cloud, host: Host, reason: str) -> Iterable[Disruption]:
        # The host stays enabled: requests that arrive during the restart wait in its queue.
        unit, jobs = "nova-compute.service", "builds, snapshots and migrations"
        wait = long_jobs.wait(cloud, host, unit, jobs, _tasks(cloud, host))
        yield long_jobs.disruption(cloud, self.name, unit, jobs, wait)

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        yield from pinning.validate(cloud)
        yield from pci.validate(cloud)
        for host in cloud.services[self.name].hosts:
            if options_on(cloud, host).huge_pages:
                yield from huge_pages.validate(cloud, host, reserved_memory(cloud, host))

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        yield from cpus.preflight_checks(cloud)
        yield from pinning.preflight_checks(cloud)
        yield from pci.preflight_checks(cloud)
        for host in cloud.services[self.name].hosts:
            if options_on(cloud, host).huge_pages:
                yield from huge_pages.preflight_checks(cloud, host, reserved_memory(cloud, host))
        # Also applies to a deployed host with emulated guests: nova-compute would no longer start there.
        if not may_emulate(cloud):
            for host in cloud.services[self.name].hosts:
                yield PreflightCheck(host=host.name, found=_kvm("lacks", host.name), remedy=REMEDY)

    def warnings(self, cloud: Cloud) -> Iterable[str]:
        return cpus.migration_warnings(cloud)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return _kvm("facts")

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        for host, probe in KvmFacts.by_host(facts[self.name]).items():
            if probe.kvm is not False:
                continue
            if may_emulate(cloud):
                text = f"{self.name}: {host} runs guests by emulation, without KVM: {probe.why}"
                yield StatusLine(text, code="KVM-EMULATED")
            else:
                text = f"{self.name}: {host} has no usable KVM: {probe.why}. Remedy: {REMEDY}"
                yield StatusLine(text, trouble=True, code="KVM-UNAVAILABLE")


def _tasks(cloud: Cloud, host: Host) -> str:
    """The guests that the host's nova-compute works on. A task that has not changed for an hour is abandoned."""
    heartbeat = long_jobs.recent("last_seen_up", cloud.timers.service_down)
    alive = f"SELECT host FROM nova.services WHERE deleted = 0 AND `binary` = 'nova-compute' AND {heartbeat}"
    moving = (
        f"SELECT m.instance_uuid FROM {unfinished_migrations(repr(host.name))} AND m.status <> 'finished'"
        f" AND (m.source_compute IN ({alive}) OR m.migration_type = 'evacuation')"
    )
    guests = f"SELECT 'guest', uuid, task_state FROM nova.instances WHERE deleted = 0 AND '{host.name}' IN ({alive})"
    busy = f"(task_state IS NOT NULL OR vm_state = 'building') AND {long_jobs.recent('updated_at', 3600)}"
    return (
        f"{guests} AND {busy} AND (host = '{host.name}' OR uuid IN ({moving}))"
        # The source cleans up after the task has ended.
        f" UNION {guests} AND uuid IN ({moving} AND {long_jobs.recent('m.updated_at', 60)})"
    )


def _kvm(*words: str) -> Command:
    return Command.piped("virtualization.py", *words, awaits="the state of KVM")


def _cpu(model: str | None) -> oslo.Options:
    if not model:
        return {}
    return {"cpu_mode": model} if model in CPU_MODES else {"cpu_mode": "custom", "cpu_models": [model]}


def _program(cloud: Cloud) -> str:
    """nova-compute with the profile's patches."""
    return "#!/usr/bin/python3\n" + on_host(
        "nova_compute_tuned.py" if cloud.profile.resource_patches else "nova_compute.py"
    )


def _rbd(cloud: Cloud, vault: Vault) -> oslo.Options:
    return {
        "images_type": "rbd",
        "images_rbd_pool": ceph.pool_name(cloud, "vms"),
        "images_rbd_ceph_conf": ceph.CONF,
        "rbd_user": ceph.login(cloud, vault, "nova"),
        "rbd_secret_uuid": guest_keys.current(vault, "nova").uuid,
        "disk_cachemodes": ["network=writeback"],
        "hw_disk_discard": "unmap",
    }


def _discover_hosts(cloud: Cloud) -> Step:
    """The step that runs host discovery, instead of waiting up to a minute for the scheduler's periodic one."""
    hosts = [host.name for host in cloud.services["nova-compute"].hosts if host.name not in cloud.away]
    names = ", ".join(f"'{name}'" for name in ("", *hosts))
    mapped = f"SELECT count(*) FROM nova_api.host_mappings WHERE host IN ({names})"
    # A host registers some time after it connects to RabbitMQ, and cannot be discovered before that.
    discover = f"su -s /bin/sh {_USER} -c 'nova-manage cell_v2 discover_hosts --by-service'"
    until = f'until {discover} && mariadb -N -B -e "$1" | grep -qxF "$2"; do sleep 1; done'
    return Step(
        name="map the compute hosts into the cell",
        host=cloud.services["nova"].hosts[0].name,
        done=database.sql("the compute hosts to be mapped to the cell", mapped, str(len(hosts))),
        run=Command.shell(
            until,
            "nines",
            mapped,
            str(len(hosts)),
            awaits="the compute hosts to register with Nova",
            timeout=cloud.timers.member_start,
        ),
    )
