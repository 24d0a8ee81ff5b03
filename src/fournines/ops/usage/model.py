"""The figures of a usage report."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

HOUR, MIB, GIB = 3600, 1 << 20, 1 << 30


@dataclass(frozen=True, slots=True)
class Figure:
    """One column: a meter, integrated over time."""

    name: str
    """In JSON and CSV."""
    title: str
    kind: str
    """The poll that yields the meter."""
    meter: str
    factor: float
    """From the meter's unit times seconds to the figure's unit."""
    counts: bool = False
    """Each resource counts as 1, whatever its value."""


FIGURES = (
    Figure("guest_hours", "guests", "guests", "vcpus", 1 / HOUR, counts=True),
    Figure("vcpu_hours", "vCPUs", "guests", "vcpus", 1 / HOUR),
    Figure("memory_byte_hours", "memory", "guests", "memory", MIB / HOUR),
    Figure("sent_bytes", "sent", "traffic", "network_outgoing_bytes_rate", 1),
    Figure("received_bytes", "received", "traffic", "network_incoming_bytes_rate", 1),
    Figure("volume_byte_hours", "volumes", "volumes", "volume_size", GIB / HOUR),
    Figure("snapshot_byte_hours", "snapshots", "snapshots", "volume_snapshot_size", GIB / HOUR),
    Figure("image_byte_hours", "images", "images", "image_size", 1 / HOUR),
    Figure("object_byte_hours", "objects", "objects", "storage_objects_size", 1 / HOUR),
    Figure("floating_ip_hours", "floating", "floating_ips", "ip_floating", 1 / HOUR),
)


@dataclass(frozen=True, slots=True)
class Project:
    id: str
    name: str | None
    """Its last name in the period; None if Keystone did not list it then."""
    figures: Mapping[str, float | None]
    """By `Figure.name`. None: not measured at any time of the period."""


@dataclass(frozen=True, slots=True)
class Gap:
    """Time for which no replica that answered has a poll."""

    kind: str
    host: str | None
    """A compute host, if the others were measured."""
    start: int
    end: int


@dataclass(frozen=True, slots=True)
class Usage:
    cloud: str
    start: int
    end: int
    projects: tuple[Project, ...]
    gaps: tuple[Gap, ...]
    unreachable: Mapping[str, str]
    """Replica -> why it was not read. It may have the polls of some gaps."""
