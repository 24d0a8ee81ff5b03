"""The keys of `services.nova-compute`."""

from __future__ import annotations

import re
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, Field, NonNegativeInt, PositiveInt, field_validator, model_validator

from fournines.model.cloud import Cloud, Host
from fournines.model.derived import per_cloud
from fournines.model.spec.base import Model
from fournines.services import Options

SERVICE = "nova-compute"
CPU_MODES = ("host-model", "host-passthrough", "none")
PER_HOST = (
    "cpu_allocation_ratio",
    "ram_allocation_ratio",
    "reserved_memory_megabytes",
    "cpu_model",
    "dedicated_cpus",
    "shared_cpus",
    "huge_pages",
    "pci_devices",
)
_CPU_RULE = re.compile(r"(\^?)([0-9]{1,4})(?:-([0-9]{1,4}))?")


def cpu_set(text: str | None) -> frozenset[int]:
    """The CPUs of a set in Nova's syntax: numbers and ranges, with `^` before those to exclude. Raises ValueError."""
    included: set[int] = set()
    excluded: set[int] = set()
    for rule in text.split(",") if text else ():
        found = _CPU_RULE.fullmatch(rule)
        if not found or int(found[2]) > int(found[3] or found[2]):
            raise ValueError('must be CPU numbers and ascending ranges, such as "4-31,^16"')
        (excluded if found[1] else included).update(range(int(found[2]), int(found[3] or found[2]) + 1))
    return frozenset(included - excluded)


def _cpus(text: str) -> str:
    text = ",".join(rule.strip(" ") for rule in text.split(","))
    if not cpu_set(text):
        raise ValueError("must leave at least one CPU")
    return text


def _alias(name: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,62}", name):
        raise ValueError("must be at most 63 letters, digits, dots, hyphens and underscores")
    return name


def _pci_id(text: str) -> str:
    if not (found := re.fullmatch(r"(?:0x)?([0-9a-f]{4})", text.lower())):
        raise ValueError("must be four hexadecimal digits as `lspci -nn` shows them, such as 10de")
    return found[1]


def _pci_address(text: str) -> str:
    if not (found := re.fullmatch(r"(?:([0-9a-f]{4}):)?([0-9a-f]{2}:[01][0-9a-f]\.[0-7])", text.lower())):
        raise ValueError("must be a PCI address as `lspci -D` shows it, such as 0000:3b:00.0")
    return f"{found[1] or '0000'}:{found[2]}"


CpuSet = Annotated[str, AfterValidator(_cpus)]
PciId = Annotated[str, AfterValidator(_pci_id)]


class HugePages(Model):
    """Huge pages of one size."""

    size: Literal["2M", "1G"] = "2M"
    """Size of a page."""
    count: PositiveInt
    """Pages on the host. The kernel spreads them evenly over its NUMA nodes."""

    @field_validator("size", mode="before")
    @classmethod
    def _without_suffix(cls, size: object) -> object:
        """Flavors spell the sizes 2MB and 1GB."""
        return re.sub(r"i?B$", "", size) if isinstance(size, str) else size

    @property
    def page_kilobytes(self) -> int:
        return {"2M": 2 << 10, "1G": 1 << 20}[self.size]

    @property
    def megabytes(self) -> int:
        return self.count * self.page_kilobytes >> 10


class PciDevice(Model):
    """The PCI devices with these IDs, at this address, or both."""

    alias: Annotated[str, AfterValidator(_alias)]
    """The name by which flavors ask for one."""
    vendor_id: PciId | None = None
    """Such as 10de; see `lspci -nn`."""
    product_id: PciId | None = None
    """Such as 20b5."""
    address: Annotated[str, AfterValidator(_pci_address)] | None = None
    """Such as 0000:3b:00.0. By default every device with these IDs."""
    type: Literal["type-PCI", "type-PF", "type-VF"] = "type-PCI"
    """type-PF for a whole device that supports SR-IOV, type-VF for its virtual functions."""

    @model_validator(mode="after")
    def _identified(self) -> Self:
        if bool(self.vendor_id) != bool(self.product_id) or not (self.vendor_id or self.address):
            raise ValueError("needs both vendor_id and product_id, or an address")
        return self


class NovaComputeOptions(Options):
    cpu_allocation_ratio: float = Field(default=4, gt=0, allow_inf_nan=False)
    """Overcommit ratio of vCPUs to host CPUs."""
    ram_allocation_ratio: float = Field(default=1, gt=0, allow_inf_nan=False)
    """Overcommit ratio of guest memory to host memory."""
    reserved_memory_megabytes: NonNegativeInt | None = None
    """Memory that each host withholds from guests. Default 1024 in a lab. On real hosts, the sum of 4096 (at most a
    quarter of its memory), 5% of its memory for the guests' overhead, and what its OSDs and control plane use."""
    cpu_model: str | None = None
    """The CPU model that guests see, such as Cascadelake-Server-noTSX. With mixed generations choose the oldest, or
    guests that started on a newer host cannot migrate to an older one. Or one of Nova's CPU modes: host-model (the
    default: the model of the host where a guest starts), host-passthrough (live migration needs identical hosts),
    none."""
    allow_emulation: bool | None = None
    """Whether a host without working KVM runs guests by QEMU's slow emulation. Default true in a lab, else false."""
    resize_confirm_seconds: NonNegativeInt = 3600
    """A resize that its owner has neither confirmed nor reverted is confirmed after this long; 0: never. Until then the
    guest cannot be migrated."""
    dedicated_cpus: CpuSet | None = None
    """Host CPUs for pinned guests (`hw:cpu_policy=dedicated`), such as "4-31,^16". Without `shared_cpus` the host runs
    no other guests."""
    shared_cpus: CpuSet | None = None
    """Host CPUs for unpinned guests. By default all, or none if `dedicated_cpus` is set."""
    huge_pages: HugePages | None = None
    """Memory set aside for guests with `hw:mem_page_size`. Not in a lab."""
    pci_devices: tuple[PciDevice, ...] = ()
    """Devices to pass through to guests with `pci_passthrough:alias`. Not in a lab."""

    @field_validator("cpu_model")
    @classmethod
    def _mode_or_model(cls, value: str | None) -> str | None:
        if not value or value in CPU_MODES:
            return value
        for name in value.lower().split(","):
            if not re.fullmatch(r" *(?!host|passthrough|(?:custom|none|maximum) *$)[a-z0-9][a-z0-9_.-]* *", name):
                raise ValueError(
                    f"{value!r} is neither a CPU mode ({', '.join(CPU_MODES)}) nor a model such as "
                    "Cascadelake-Server-noTSX; `virsh cpu-models x86_64` lists the models"
                )
        return value


def options_on(cloud: Cloud, host: Host) -> NovaComputeOptions:
    """The options of that compute host."""
    return NovaComputeOptions.model_validate(cloud.services[SERVICE].options_on(host))


@per_cloud
def options_by_host(cloud: Cloud) -> dict[str, NovaComputeOptions]:
    """The options of every compute host; empty if there is none."""
    placement = cloud.services.get(SERVICE)
    return {host.name: options_on(cloud, host) for host in (placement.hosts if placement else ())}


def key_path(cloud: Cloud, host: str, key: str) -> tuple[str, ...]:
    """Where the cloud file sets that option for the host."""
    own = key in cloud.services[SERVICE].host_options.get(host, {})
    return (*(("hosts", host) if own else ()), "services", SERVICE, key)
