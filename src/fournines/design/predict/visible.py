"""The user-visible services and their dependencies: the roots of the dependency graph.

A service belongs here if users would call its absence an outage. Names follow the columns of the budget table.
"""

from __future__ import annotations

from dataclasses import dataclass

from fournines.model.cloud import Cloud, Needs
from fournines.model.columns import Column


@dataclass(frozen=True, slots=True)
class Visible:
    """One user-visible service."""

    name: str
    title: str
    """Identifies the service in `nines report --json` (`year.services[].name`), so it must not change."""
    column: Column
    """The column of the budget table that applies to it."""
    needs: tuple[Needs, ...]
    """Its dependencies. A cloud offers the service if it has all that are not optional."""
    changes: bool = False
    """Whether it modifies state, and so also depends on needs marked `Needs.changes`."""

    @property
    def label(self) -> str:
        """The name for people, used in findings and tables."""
        return _LABELS.get(self.name, self.title)


_LABELS = {
    "token": "token issuance",
    "api-read": "API reads",
    "api-write": "API writes",
    "create-guest": "guest creation",
    "attach-volume": "volume attachment",
    "volume-io": "volume I/O",
    "floating-ip": "floating IPs",
    "dhcp": "DHCP",
    "image-download": "image downloads",
    "s3": "S3 storage",
    "guest": "one running guest",
}


def _apis(*names: str) -> tuple[Needs, ...]:
    return tuple(Needs(name, optional=name != "keystone") for name in names)


_API = _apis("keystone", "placement", "glance", "neutron", "nova", "cinder")
_BLOCKS = Needs("ceph-osd", "all-but-one")

VISIBLE: tuple[Visible, ...] = (
    Visible("token", "a token", "token", (Needs("keystone"),)),
    Visible("api-read", "reading by the APIs", "read", _API),
    Visible("api-write", "changing by the APIs", "write", _API, changes=True),
    Visible(
        "create-guest",
        "creating a guest",
        "create",
        (*_apis("keystone", "placement", "glance", "neutron", "nova", "neutron-dhcp"), Needs("nova-compute")),
        changes=True,
    ),
    Visible("attach-volume", "attaching a volume", "attach", (*_API, Needs("nova-compute"), _BLOCKS), changes=True),
    Visible("volume-io", "reading and writing volumes", "volume-io", (_BLOCKS,)),
    Visible("floating-ip", "guests by floating IP", "fip", (Needs("neutron-l3"),)),
    Visible("dhcp", "guests' addresses by DHCP", "dhcp", (Needs("neutron-dhcp"),)),
    Visible("image-download", "downloading an image", "image", (Needs("glance"), Needs("ceph-osd", "all-but-one"))),
    Visible("s3", "objects by S3", "s3", (Needs("radosgw"),)),
    Visible("dashboard", "the dashboard", "ui", (Needs("horizon"),)),
    Visible(
        "guest",
        "one guest",
        "fip",
        # QEMU keeps running without libvirt and the agents, so a guest needs only their host.
        (
            Needs("compute-agent", "one"),
            Needs("nova-compute", changes=True),
            Needs("neutron-l3", optional=True),
            _BLOCKS,
        ),
    ),
)
"""In display order."""


def offered(cloud: Cloud) -> tuple[Visible, ...]:
    """The user-visible services that this cloud offers."""
    return tuple(
        visible for visible in VISIBLE if all(need.optional or need.target in cloud.services for need in visible.needs)
    )


def self_hosted(cloud: Cloud) -> tuple[Visible, ...]:
    """The offered services that depend on a host of this cloud. Fully external ones cannot be predicted."""

    def hosted(visible: Visible) -> bool:
        return any(not need.soft and (visible.changes or not need.changes) and runs(need) for need in visible.needs)

    def runs(need: Needs) -> bool:
        return need.target in cloud.services and bool(cloud.services[need.target].hosts)

    return tuple(filter(hosted, offered(cloud)))
