"""Keeps the module paths of earlier releases importable: each resolves to the same module object as its new path."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType

ALIASES = {
    "availability": "design.faulttree",
    "campaign": "drills.campaign",
    "campaign.evidence": "drills.campaign.provenance",
    "checks": "design.checks",
    "cli.certificates": "ops.certs",
    "cli.condition": "ops.status",
    "cli.garbage": "cli.gc_tuning",
    "cli.standing": "cli.bring_up",
    "cloud": "model",
    "cloud.model": "model.cloud",
    "converge": "deploy",
    "converge.aside": "deploy.skip_hosts",
    "converge.deploy": "deploy.stages",
    "converge.events": "events",
    "converge.fitness": "deploy.preflight",
    "converge.kept": "deploy.step_cache",
    "converge.look": "deploy.gather",
    "converge.resources": "model.resources",
    "converge.steps": "model.steps",
    "demo": "clients.demo",
    "demo.patience": "clients.demo.retry",
    "faults": "drills.faults",
    "guest": "clients.demo.guest",
    "lab": "hosts.lab",
    "maintain": "ops.maintain",
    "mmdebstrap": "hosts.mmdebstrap",
    "posterior": "report.posterior",
    "predict": "design.predict",
    "probes": "clients.probes",
    "prove": "drills",
    "prove.again": "clients.prober.follow_up",
    "prove.asked": "clients.prober.selection",
    "prove.budgets": "model.budgets",
    "prove.errands": "drills.host_probes",
    "prove.healed": "drills.heal_guard",
    "prove.pace": "drills.request_rate",
    "prove.standstill": "drills.quorum_loss",
    "prove.facts": "ops.facts",
    "prove.lasting": "clients.prober.cleanup",
    "prove.prober": "clients.prober.run",
    "prove.processes": "clients.prober.processes",
    "prove.samples": "clients.prober.samples",
    "report.words": "report.formatting",
    "report.evidence": "drills.evidence.model",
    "report.files": "drills.evidence.files",
    "report.read": "drills.evidence.reader",
    "report.recompute": "drills.evidence.recompute",
    "seam": "registry",
    "services.ceph_mgr": "services.ceph.mgr",
    "services.ceph_osd": "services.ceph.osd",
    "services.cinder": "services.openstack.cinder",
    "services.compute_agent": "services.instance_ha.compute_agent",
    "services.corosync": "services.pacemaker.corosync",
    "services.glance": "services.openstack.glance",
    "services.haproxy_local": "services.haproxy.local",
    "services.heat": "services.openstack.heat",
    "services.horizon": "services.openstack.horizon",
    "services.keystone": "services.openstack.keystone",
    "services.l3_uplink": "services.openstack.neutron.l3_uplink",
    "services.libvirt": "services.openstack.nova.libvirt",
    "services.liveness": "services.supervision.liveness",
    "services.masakari": "services.instance_ha.masakari",
    "services.neutron": "services.openstack.neutron.service",
    "services.neutron_dhcp": "services.openstack.neutron.dhcp",
    "services.neutron_l3": "services.openstack.neutron.l3",
    "services.neutron_metadata": "services.openstack.neutron.metadata",
    "services.neutron_openvswitch": "services.openstack.neutron.openvswitch_agent",
    "services.neutron_parent": "services.openstack.neutron.fork_server",
    "services.nova": "services.openstack.nova.service",
    "services.nova_compute": "services.openstack.nova.compute",
    "services.openvswitch": "services.openstack.neutron.openvswitch",
    "services.outlier": "services.supervision.outlier",
    "services.placement": "services.openstack.placement",
    "services.radosgw": "services.ceph.radosgw",
    "services.watchdog": "services.supervision.watchdog",
    "spec": "model.spec",
    "verify": "clients.verify",
    "watch": "ops.watch",
    "watch.condition": "ops.watch.probe_state",
    "watch.standing": "ops.watch.probers",
}
"""Old path -> new path, below `fournines`. The longest match wins, and covers its submodules."""


def current(name: str) -> str | None:
    """The new path of a module that moved."""
    package, *parts = name.split(".")
    for length in range(len(parts), 0, -1):
        if package == "fournines" and (new := ALIASES.get(".".join(parts[:length]))):
            return ".".join([package, new, *parts[length:]])
    return None


class _Importer:
    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        new = current(name)
        return ModuleSpec(name, self) if new and find_spec(new) else None  # pyright: ignore[reportArgumentType]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(current(module.__name__) or "")


def install() -> None:
    # First in line: the standard finder would load a second copy of a submodule under its old name.
    sys.meta_path.insert(0, _Importer())
