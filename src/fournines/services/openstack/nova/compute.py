"""Nova on compute hosts: guests by libvirt, their disks on Ceph where the cloud has it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from pydantic import Field, NonNegativeInt, field_validator

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.resources import File, Resource, User
from fournines.model.steps import Command, Obstacle, Step
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Options, Remark, Said, memory
from fournines.services.ceph import cluster as ceph
from fournines.services.instance_ha import compute_agent
from fournines.services.openstack import cinder_backends
from fournines.services.openstack.common import database
from fournines.services.openstack.common import oslo as _oslo
from fournines.services.openstack.common.base import BUS, OpenStack, Worker
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron import openvswitch
from fournines.services.openstack.nova import libvirt
from fournines.services.openstack.nova import service as nova
from fournines.services.openstack.nova.onhost.virtualization import REMEDY
from fournines.state import Vault

_CONF = "/etc/nova/fournines-compute.conf"
_USER = "nova"
_PROGRAM = "/usr/local/lib/fournines/nova-compute"
_CPU_MODES = ("host-model", "host-passthrough", "none")


class NovaComputeOptions(Options):
    cpu_allocation_ratio: float = Field(default=4, gt=0, allow_inf_nan=False)
    """Guests' processors to each of the host's."""
    ram_allocation_ratio: float = Field(default=1, gt=0, allow_inf_nan=False)
    """Guests' memory to the host's."""
    reserved_memory_megabytes: NonNegativeInt | None = None
    """What each host keeps for itself. Default 1024 in a lab; on real hosts 4096 (at most a quarter of its memory), a
    twentieth of its memory (each guest takes more than its own), and what its OSDs and the control plane take there."""
    cpu_model: str | None = None
    """The processor that guests see, such as Cascadelake-Server. Where hosts have several generations, that of the
    oldest one, or guests that began on a newer one cannot migrate there. Or one of Nova's CPU modes: host-model (the
    default: that of the host they begin on), host-passthrough (live migration needs identical hosts), none."""
    allow_emulation: bool | None = None
    """Whether a host without working KVM runs guests by QEMU's slow emulation. Default true in a lab, else false."""

    @field_validator("cpu_model")
    @classmethod
    def _mode_or_model(cls, value: str | None) -> str | None:
        if not value or value in _CPU_MODES:
            return value
        for name in value.lower().split(","):
            if not re.fullmatch(r" *(?!host|passthrough|(?:custom|none|maximum) *$)[a-z0-9][a-z0-9_.-]* *", name):
                raise ValueError(
                    f"{value!r} is neither a CPU mode ({', '.join(_CPU_MODES)}) nor a model such as "
                    "Cascadelake-Server; `virsh cpu-models x86_64` lists the models"
                )
        return value


def may_emulate(cloud: Cloud) -> bool:
    """Whether a host without working KVM may run guests."""
    said = NovaComputeOptions.model_validate(cloud.services["nova-compute"].options).allow_emulation
    return cloud.profile.allow_emulation if said is None else said


def kept_memory(cloud: Cloud, host: Host) -> int:
    """What a compute host gives to no guest, in MiB. When all is used the kernel ends the largest process, a guest."""
    said = NovaComputeOptions.model_validate(cloud.services["nova-compute"].options).reserved_memory_megabytes
    if said is not None:
        return said
    if cloud.profile.reserved_memory_megabytes is not None:
        return cloud.profile.reserved_memory_megabytes
    total = (host.memory_gigabytes or 0) * 1024
    return min(4096, total // 4 or 4096) + total // 20 + memory.taken(cloud, host)


class NovaCompute(OpenStack):
    """Facts: kvm (whether it works; null: not probed since the boot), why (it does not)."""

    name = "nova-compute"
    part_of = user = _USER
    roles = ("compute",)
    strategies = (LOCAL,)
    needs = (
        Needs("libvirt", "local"),
        Needs("neutron-openvswitch", "local"),
        BUS,
        *ceph.NEEDS,
        Needs("nova", "any"),
        # It lets a host begin; without it guests run on.
        Needs("instance-ha", "any", soft=True, first=True, optional=True),
        Needs("neutron-dhcp", "any", soft=True),
        Needs("cinder", "any", soft=True),
        Needs("glance", "any", soft=True),
    )
    oslo = ("nova.conf", "oslo.privsep", "oslo.limit", "os_vif", *_oslo.DAEMONS)
    packages = ("nova-compute-kvm", *ceph.CLIENT_PACKAGES)
    options = NovaComputeOptions
    log_units = ("nova-compute.service",)
    primary = "guests"

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return cinder_backends.packages(cloud)

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        yield Worker(
            unit=self.name,
            command=f"{_PROGRAM} --config-file={_CONF} --config-file={libvirt.FOUND}",
            program=File(path=_PROGRAM, content=_program(cloud), mode=0o755),
            after=(libvirt.UNIT, openvswitch.UNIT),
            requires=(compute_agent.ADMISSION,) if "instance-ha" in cloud.services else (),
            precondition=None if may_emulate(cloud) else f"/usr/bin/python3 {libvirt.PROBE} require",
            # Of guests' disks, on their way to Glance.
            scratch="/var/lib/nova/instances/snapshots",
        )

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield User(name=_USER, groups=("libvirt",))
        if ceph.used(cloud):
            yield from ceph.client_files(cloud, host, vault, "nova", _USER)
        yield from super().resources(cloud, host, vault)

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        options = NovaComputeOptions.model_validate(cloud.services[self.name].options)
        own = nova.daemon(cloud, host, vault)
        return {
            _CONF: {
                "DEFAULT": {
                    **own["DEFAULT"],
                    "compute_driver": "libvirt.LibvirtDriver",
                    # Guests that ran when their host lost power run again when it returns.
                    "resume_guests_state_on_host_boot": True,
                    "cpu_allocation_ratio": options.cpu_allocation_ratio,
                    "ram_allocation_ratio": options.ram_allocation_ratio,
                    "reserved_host_memory_mb": kept_memory(cloud, host),
                    # Else disks that are sparse in Ceph count as full.
                    "disk_allocation_ratio": 10,
                    "vif_plugging_timeout": 120,
                },
                "libvirt": {
                    "live_migration_scheme": "tls",
                    "live_migration_inbound_addr": host.management,
                    "live_migration_with_native_tls": True,
                    "live_migration_permit_auto_converge": True,
                    "live_migration_permit_post_copy": False,
                    "live_migration_timeout_action": "abort",
                    **_cpu(options.cpu_model),
                    **(_rbd(vault) if ceph.used(cloud) else {}),
                },
                **{name: section for name, section in own.items() if name != "DEFAULT"},
                **_oslo.messaging(cloud),
            }
        }

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield _mapped(cloud)
        yield nova.aggregates(cloud, vault)

    def obstacles(self, cloud: Cloud, vault: Vault) -> Iterable[Obstacle]:
        """Also found on a running host whose guests are emulated: they would be left without nova-compute."""
        if not may_emulate(cloud):
            for host in cloud.services[self.name].hosts:
                yield Obstacle(host=host.name, found=_kvm("lacks", host.name), remedy=REMEDY)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return _kvm("facts")

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        for host, said in facts[self.name].items():
            if said.get("kvm") is not False:
                continue
            if may_emulate(cloud):
                yield Remark(f"{self.name}: {host} runs guests by emulation, without KVM: {said['why']}")
            else:
                yield Remark(f"{self.name}: {host} has no usable KVM: {said['why']}. Remedy: {REMEDY}", trouble=True)


def _kvm(*words: str) -> Command:
    return Command(awaits="the state of KVM", argv=("python3", "-IS", "-", *words), stdin=on_host("virtualization.py"))


def _cpu(model: str | None) -> _oslo.Options:
    if not model:
        return {}
    return {"cpu_mode": model} if model in _CPU_MODES else {"cpu_mode": "custom", "cpu_models": [model]}


def _program(cloud: Cloud) -> str:
    """nova-compute with the profile's patches."""
    return "#!/usr/bin/python3\n" + on_host(
        "nova_compute_tuned.py" if cloud.profile.resource_patches else "nova_compute.py"
    )


def _rbd(vault: Vault) -> _oslo.Options:
    return {
        "images_type": "rbd",
        "images_rbd_pool": "vms",
        "images_rbd_ceph_conf": ceph.CONF,
        "rbd_user": "nova",
        "rbd_secret_uuid": ceph.secret_uuid(vault, "nova"),
        "disk_cachemodes": ["network=writeback"],
        "hw_disk_discard": "unmap",
    }


def _mapped(cloud: Cloud) -> Step:
    """Nova's scheduler finds new hosts by itself once a minute; nobody need wait for that."""
    hosts = [host.name for host in cloud.services["nova-compute"].hosts if host.name not in cloud.away]
    names = ", ".join(f"'{name}'" for name in ("", *hosts))
    mapped = f"SELECT count(*) FROM nova_api.host_mappings WHERE host IN ({names})"
    # A host registers some time after it is connected to a broker, and is found only then.
    discover = f"su -s /bin/sh {_USER} -c 'nova-manage cell_v2 discover_hosts --by-service'"
    until = f'until {discover} && mariadb -N -B -e "$1" | grep -qxF "$2"; do sleep 1; done'
    return Step(
        name="map the compute hosts into the cell",
        host=cloud.services["nova"].hosts[0].name,
        done=database.sql("the compute hosts in the cell", mapped, str(len(hosts))),
        run=Command(
            awaits="the compute hosts to have told Nova of themselves",
            argv=("sh", "-c", until, "nines", mapped, str(len(hosts))),
            timeout=120,
        ),
    )
