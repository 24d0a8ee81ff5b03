"""The user-visible services and their dependencies: the roots of the dependency graph.

Optional services declare their own, as `Predicted`. Names follow the columns of the budget table.
"""

from __future__ import annotations

from dataclasses import replace

from fournines.model.cloud import Cloud, Needs
from fournines.model.visible import Visible
from fournines.services import catalogue
from fournines.services.openstack.neutron.backend import counterpart, distributes_floating_ips
from fournines.services.protocols import Predicted


def _apis(*names: str) -> tuple[Needs, ...]:
    return tuple(Needs(name, optional=name != "keystone") for name in names)


_API = _apis("keystone", "placement", "glance", "neutron", "nova", "cinder")
_BLOCKS = Needs("ceph-osd", "all-but-one")

_CORE = (
    Visible("token", "token issuance", "token", (Needs("keystone"),)),
    Visible("api-read", "API reads", "read", _API),
    Visible("api-write", "API writes", "write", _API, changes=True),
    Visible(
        "create-guest",
        "guest creation",
        "create",
        (*_apis("keystone", "placement", "glance", "neutron", "nova", "neutron-dhcp"), Needs("nova-compute")),
        changes=True,
    ),
    Visible("attach-volume", "volume attachment", "attach", (*_API, Needs("nova-compute"), _BLOCKS), changes=True),
    Visible("volume-io", "volume I/O", "volume-io", (_BLOCKS,)),
    Visible("floating-ip", "floating IPs", "fip", (Needs("neutron-l3"),)),
    Visible("snat", "outbound traffic by SNAT", "fip", (Needs("ovn-gateway"),)),
    Visible("dhcp", "DHCP", "dhcp", (Needs("neutron-dhcp"),)),
    Visible("image-download", "image downloads", "image", (Needs("glance"), Needs("ceph-osd", "all-but-one"))),
    Visible("s3", "S3 storage", "s3", (Needs("radosgw"),)),
    Visible("dashboard", "the dashboard", "ui", (Needs("horizon"),)),
    Visible(
        "guest",
        "one running guest",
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


def _with_declared() -> tuple[Visible, ...]:
    rows: list[Visible] = [*_CORE]
    for row in (row for each in catalogue().values() if isinstance(each, Predicted) for row in each.visible):
        rows.insert(next((index for index, it in enumerate(rows) if it.name == row.before), len(rows)), row)
    return tuple(rows)


VISIBLE = _with_declared()
"""In display order."""


def offered(cloud: Cloud) -> tuple[Visible, ...]:
    """The user-visible services that this cloud offers."""
    cells = (
        Visible(f"guests-{cell}", f"guest operations in {cell}", "create", (*_API, Needs(f"nova-cell.{cell}")), True)
        for cell in cloud.cells
    )
    resolved = (replace(each, needs=tuple(_in(cloud, need) for need in each.needs)) for each in (*VISIBLE, *cells))
    return tuple(
        each for each in resolved if all(need.optional or need.target in cloud.services for need in each.needs)
    )


def _in(cloud: Cloud, need: Needs) -> Needs:
    """The need under this cloud's network backend."""
    if need.target == "neutron-l3" and distributes_floating_ips(cloud):
        return replace(need, target="ovn-controller")
    return replace(need, target=counterpart(cloud, need.target))


def self_hosted(cloud: Cloud) -> tuple[Visible, ...]:
    """The offered services that depend on a host of this cloud. Fully external ones cannot be predicted."""

    def hosted(visible: Visible) -> bool:
        return any(not need.soft and (visible.changes or not need.changes) and runs(need) for need in visible.needs)

    def runs(need: Needs) -> bool:
        return need.target in cloud.services and bool(cloud.services[need.target].hosts)

    return tuple(filter(hosted, offered(cloud)))


def hard_dependencies(cloud: Cloud, needs: tuple[Needs, ...], *, changes: bool) -> set[str]:
    """The transitive closure of these needs, without the soft ones."""
    seen: set[str] = set()
    pending = [*needs]
    while pending:
        need = pending.pop()
        if need.soft or (need.changes and not changes) or need.target in seen or need.target not in cloud.services:
            continue
        seen.add(need.target)
        pending += cloud.services[need.target].needs
    return seen
