"""Keeps the Python names of earlier releases working, so that no other module has to mention them.

An old module path resolves to the same module object as its new path. Old names are added to a module when it is
imported. Type checkers do not see them, which keeps them out of our own source.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping
from functools import partial, wraps
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import find_spec
from inspect import getmembers, isfunction, signature
from operator import attrgetter
from pkgutil import resolve_name
from types import ModuleType
from typing import Any, cast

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

NAMES = {
    "deploy.gather": {"look": "gather"},
    "drills.campaign.double": {"doubled": "combine_faults"},
    "model": {"Offer": "model.service:Service"},
    "model.offers": {"Complaint": "model.protocols:ConfigError", "Offer": "Service", "Offers": "Catalogue"},
    "model.ports": {"Pulse": "LivenessProbe"},
    "model.steps": {"DEFAULT_STEP_BOUND": "DEFAULT_STEP_TIMEOUT", "Obstacle": "PreflightCheck", "Spared": "OkToStop"},
    "services": {"Remark": "StatusLine", "Said": "FactsByHost", "Trial": "SplitBrainCheck"},
    "services.openstack.common.base": {"Api": "WsgiApp"},
    "services.openstack.placement": {"PlacementOptions": "ApiOptions"},
}
"""Module -> old name -> new name, as `MODULE:NAME` if it has moved."""

MEMBERS = {
    "clients.probes": {"Probe": {"lasting": "creates_resources"}},
    "model.steps": {
        "HostPart": {"spared": "ok_to_stop"},
        "Stage": {"bound": "timeout", "obstacles": "preflight_checks"},
        "Step": {"again": "retry_delays", "bound": "timeout"},
    },
    "ops.maintain": {"Duty": {"give": "undrain", "take": "drain"}},
    "services": {
        "Service": {
            "complaints": "validate",
            "obstacles": "preflight_checks",
            "pulse": "liveness_probe",
            "remarks": "status_lines",
            "spared": "ok_to_stop",
            "trial": "split_brain_check",
            "without": "force_quorum",
        }
    },
}
"""Module -> class -> old member -> new member."""


def current(name: str) -> str | None:
    """The new path of a module that moved."""
    package, *parts = name.split(".")
    for length in range(len(parts), 0, -1):
        if package == "fournines" and (new := ALIASES.get(".".join(parts[:length]))):
            return ".".join([package, new, *parts[length:]])
    return None


def _nearest(cls: type, *names: str) -> object:
    return next((vars(base)[name] for base in cls.__mro__ for name in names if name in vars(base)), ...)


def _mirror(cls: type, names: Mapping[str, str]) -> None:
    """Gives both names the nearest definition of either, so that `super()` works with both too."""
    for pair in names.items():
        for name in pair:
            # Only if they differ: a copy would hide the definition of a later base in a subclass.
            if (value := _nearest(cls, *pair)) is not _nearest(cls, name):
                setattr(cls, name, value)


def _alias_members(base: Any, names: Mapping[str, str]) -> None:
    def init_subclass(cls: Any, /, **options: object) -> None:
        cast("Any", super(base, cls)).__init_subclass__(**options)
        _mirror(cls, names)

    base.__init_subclass__ = classmethod(init_subclass)
    for cls in (base, *base.__subclasses__()):
        _mirror(cls, names)


def _alias_fields(cls: Any, names: Mapping[str, str]) -> None:
    init = cls.__init__

    @wraps(init)
    def with_old_keywords(self: object, /, **fields: object) -> None:
        # `dataclasses.replace` passes both names, and the old one has the change.
        renamed = {new: fields.pop(old) for old, new in names.items() if old in fields}
        init(self, **(fields | renamed))

    cls.__init__ = with_old_keywords
    for old, new in names.items():
        setattr(cls, old, property(attrgetter(new)))


class _Forwarded(partial[object]):
    """A method of a definition, which the object of its placement in the given cloud answers."""


def _forward(service: Any, method: str, /, cloud: Any, *arguments: object, **named: object) -> object:
    own = service.bind(cloud.services[service.name]) if cloud and service.name in cloud.services else service
    return getattr(own.__class__, method)(own, cloud, *arguments, **named)


def _restore_service(module: Any) -> None:
    """`Service` had the members of all protocols, and one object served every cloud and strategy."""
    base, capability, defined = module.Service, module.Capability, import_module("fournines.services.protocols")
    found: dict[type, list[str]] = {}
    for protocol in (*capability.__subclasses__(), defined.Overridable):
        members = [name for name in dir(protocol) if not name.startswith("_") and name not in vars(capability)]
        found[protocol] = [name for name in members if name not in vars(base)]
    instances, in_cell = module.instances, module.PerCell.in_cell

    def forwarding(service: object) -> object:
        for name, method in getmembers(type(service), isfunction):
            if not name.startswith("_") and method.__code__.co_varnames[1:2] == ("cloud",):
                setattr(service, name, _Forwarded(_forward, service, name))
        return service

    def state(service: object) -> dict[str, object]:
        return {name: value for name, value in vars(service).items() if not isinstance(value, _Forwarded)}

    def implements(protocol: type, cls: type) -> object:
        """A subclass that overrides a member implements its protocol."""
        own = (_nearest(cls, name) is not _nearest(base, name) for name in found.get(protocol, ()))
        return (base in cls.__mro__ and any(own)) or NotImplemented

    capability.__subclasshook__ = classmethod(implements)
    base.__getstate__ = state
    module.instances = lambda *where: {name: forwarding(each) for name, each in instances(*where).items()}  # pyright: ignore
    module.PerCell.in_cell = lambda *named: forwarding(in_cell(*named))  # pyright: ignore
    for protocol, members in found.items():
        for name in members:
            setattr(base, name, _nearest(protocol, name))


def _accept_offers(function: Any) -> Any:
    """`Offer` was a structural protocol, so its implementations need not subclass anything."""

    @wraps(function)
    def accepting(*arguments: object, **named: object) -> object:
        base, call = resolve_name("fournines.services:Service"), signature(function).bind(*arguments, **named)
        offers: Mapping[str, object] = call.arguments["offers"]
        if foreign := {name: each for name, each in offers.items() if not isinstance(each, base)}:
            members = {
                name: {key: getattr(it, key) for key in dir(it) if key[0] != "_"} for name, it in foreign.items()
            }
            adapted = {name: type(name, (base,), own)() for name, own in members.items()}
            call.arguments["offers"] = resolve_name("fournines.services:_Catalogue")({**offers, **adapted})
        return function(*call.args, **call.kwargs)

    return accepting


def _with_old_names(spec: Any, key: str) -> ModuleSpec:
    execute = spec.loader.exec_module

    def exec_module(module: ModuleType) -> None:
        execute(module)
        for old, new in NAMES.get(key, {}).items():
            setattr(module, old, resolve_name(f"fournines.{new}") if ":" in new else getattr(module, new))
        if key == "services":
            _restore_service(module)
        if key == "model":
            for name in ("json_schema_of", "load", "load_with_places", "resolve"):
                setattr(module, name, _accept_offers(getattr(module, name)))
        for name, members in MEMBERS.get(key, {}).items():
            cls = getattr(module, name)
            (_alias_fields if hasattr(cls, "__dataclass_fields__") else _alias_members)(cls, members)

    spec.loader.exec_module = exec_module
    return spec


class _Importer:
    def find_spec(self, name: str, path: Any = None, target: object = None) -> ModuleSpec | None:
        package, _, key = name.partition(".")
        if package == "fournines" and (key in NAMES or key in MEMBERS):
            return _with_old_names(PathFinder.find_spec(name, path), key)
        new = current(name)
        return ModuleSpec(name, self) if new and find_spec(new) else None  # pyright: ignore[reportArgumentType]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(current(module.__name__) or "")


def install() -> None:
    # First in line: the standard finder would load a second copy of a submodule under its old name.
    sys.meta_path.insert(0, _Importer())
