"""Turns a cloud and the service catalogue into stages: the desired state of every host, in deployment order."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from collections.abc import Set as AbstractSet
from dataclasses import replace

from fournines.deploy import base, firewall, package_source
from fournines.deploy.renewal import added as with_renewal
from fournines.errors import NinesError
from fournines.model.cloud import Cloud, Host, Placement
from fournines.model.derived import per_cloud
from fournines.model.protocols import Validated
from fournines.model.resources import File, Leftovers, Package, Resource, Unit
from fournines.model.steps import DEFAULT_STEP_TIMEOUT, Command, Disruption, HostPart, PreflightCheck, Stage, Step
from fournines.services import Service, catalogue, implementing, overrides, service_as, services_in
from fournines.services.pacemaker import managed
from fournines.services.protocols import Drainable, External, Networked, Provisioned, Supervised
from fournines.services.tls import NODES_FILE, RENEWAL_CONFIG, authority_file
from fournines.state import Vault

LAST = "leftovers"
_SUBJECTS = {
    "package": "name",
    "minimum-version": "name",
    "user": "name",
    "unit": "name",
    "identity": "name",
    "sysctl": "key",
}


def stages(cloud: Cloud, vault: Vault) -> tuple[Stage, ...]:
    """All stages of a deployment: `base`, the services in the cloud's order, and `leftovers`.

    `leftovers` stops units that are no longer declared. It comes last, when their replacements are running.

    Raises NinesError if two services conflict over a path, unit, user, sysctl or port on one host, or if a service is
    not in the catalogue.
    """
    own = tuple(_stage(cloud, vault, placement) for placement in _placements(cloud))
    firewall.refuse_port_conflicts(cloud)
    services = (with_renewal(base.stage(cloud, vault), own), *own)
    cleanup = tuple(HostPart(host=host.name, resources=(Leftovers(),), health=None) for host in cloud.hosts)
    steps = tuple(step for each in implementing(cloud, Provisioned) for step in each.last_steps(cloud, vault))
    after = tuple(stage.name for stage in services)
    deployed = (*services, Stage(name=LAST, after=after, parts=cleanup, steps=steps))
    _refuse_conflicts(deployed)
    return deployed


def renewal(cloud: Cloud, vault: Vault, hosts: Collection[str]) -> tuple[Stage, ...]:
    """The stages reduced to these hosts' certificates and the reloads that they need.

    Nothing is started, stopped or restarted, so this is safe while other hosts are down. A daemon that cannot reload
    keeps its certificate until the next full deployment.
    """
    found: list[Stage] = []
    for stage in stages(cloud, vault):
        parts: list[HostPart] = []
        for part in stage.parts:
            # Include the CA, so that preflight refuses hosts that were built with another one.
            paths = {authority_file(cloud), RENEWAL_CONFIG}
            if stage.name in cloud.services:
                paths = {
                    each.path
                    for each in service_as(cloud, stage.name, Networked).certificates(cloud, cloud.host(part.host))
                    if each.renewed
                }
            own = tuple(renewed for each in part.resources if (renewed := _renewed(each, paths)))
            if own and part.host in hosts:
                parts.append(replace(part, resources=own))
        if parts:
            checks = tuple(_trusts_node_ca(part.host) for part in parts if stage.name == base.NAME)
            found.append(replace(stage, after=(), parts=tuple(parts), steps=(), preflight_checks=checks))
    return tuple(found)


def _trusts_node_ca(host: str) -> PreflightCheck:
    """Hosts that an earlier release deployed would reject the renewed certificates of compute and network hosts."""
    found = Command.shell(f"[ ! -e {NODES_FILE} ] && echo {host} does not trust the node CA yet")
    return PreflightCheck(host=host, found=found, remedy="run nines apply first")


def _renewed(resource: Resource, paths: AbstractSet[str]) -> Resource | None:
    """The resource as it takes part in renewing the certificates at these paths; None if it does not."""
    if isinstance(resource, File) and resource.path in paths:
        return resource
    if isinstance(resource, Unit) and not paths.isdisjoint(resource.reload_reads):
        return replace(resource, enabled=None, running=None, managed=False)
    return None


def packages(cloud: Cloud) -> tuple[str, ...]:
    """Every Debian package that some host of the cloud needs, sorted."""
    wanted = {name for placement in _placements(cloud) for name in _service(cloud, placement).packages}
    wanted |= {
        name
        for placement in _placements(cloud)
        for name in Provisioned.of(_service(cloud, placement)).extra_packages(cloud)
    }
    return tuple(sorted(wanted | set(base.PACKAGES)))


def packages_by_host(stages: Iterable[Stage]) -> dict[str, set[str]]:
    found: dict[str, set[str]] = {}
    for stage in stages:
        for part in stage.parts:
            found.setdefault(part.host, set()).update(each.name for each in part.resources if isinstance(each, Package))
    return found


def masked(cloud: Cloud) -> tuple[str, ...]:
    """Every unit that must never start by itself on some host of the cloud, sorted."""
    return tuple(
        sorted({name for placement in _placements(cloud) for name in Provisioned.of(_service(cloud, placement)).masked})
    )


def _placements(cloud: Cloud) -> Iterable[Placement]:
    """The placements to deploy. Raises NinesError if one cannot be built."""
    for placement in cloud.services.values():
        if not placement.built:
            name, keys = placement.name, ", ".join(placement.missing)
            what = f"the strategy {placement.strategy.name}" + (f" without {keys}" if keys else "")
            raise NinesError(
                f"{name}: {what} can be checked and predicted, not built",
                f"add {keys} to services.{name}" if keys else f"remove services.{name}.strategy from the cloud file",
                code="DEPLOY-UNSUPPORTED",
            )
    return cloud.services.values()


def _service(cloud: Cloud, placement: Placement) -> Service:
    try:
        return services_in(cloud)[placement.name]
    except KeyError:
        raise NinesError(
            f"unknown service {placement.name}",
            f"known services: {', '.join(catalogue())}",
            code="DEPLOY-SERVICE-UNKNOWN",
        ) from None


def _stage(cloud: Cloud, vault: Vault, placement: Placement) -> Stage:
    service = _service(cloud, placement)
    own = {other.name for other in _placements(cloud)}
    needed = [need.target for need in placement.needs if need.orders and need.target in own]
    clients = tuple(
        HostPart(
            host=host.name,
            resources=tuple(External.of(service).client_resources(cloud, host, vault)),
            health=service.health(cloud, host),
        )
        for host in External.of(service).client_hosts(cloud)
    )
    steps = (*Provisioned.of(service).steps(cloud, vault), *managed.admit(cloud, service))
    return Stage(
        name=service.name,
        after=(base.NAME, *dict.fromkeys(needed)),
        parts=tuple(_part(cloud, vault, service, host) for host in Drainable.of(service).rolling_order(placement))
        + clients,
        steps=tuple(_with_bound(cloud, step) for step in steps),
        preflight_checks=tuple(Validated.of(service).preflight_checks(cloud, vault)),
        timeout=cloud.timers.member_start,
        warnings=tuple(Validated.of(service).warnings(cloud)),
    )


def _with_bound(cloud: Cloud, step: Step) -> Step:
    """Other stages start their daemons meanwhile, which can stall the database or Ceph for as long as a start takes."""
    if step.timeout != DEFAULT_STEP_TIMEOUT:
        return step
    return replace(step, timeout=max(step.timeout, cloud.timers.member_start))


@per_cloud
def _installed(cloud: Cloud, service: Service) -> tuple[Resource, ...]:
    return (
        *(
            package_source.package(cloud, name)
            for name in (*service.packages, *Provisioned.of(service).extra_packages(cloud))
        ),
        *(Unit(name=name, masked=True, enabled=None, running=None) for name in Provisioned.of(service).masked),
    )


def _part(cloud: Cloud, vault: Vault, service: Service, host: Host) -> HostPart:
    resources = list(_installed(cloud, service))
    declared = overrides.applied(cloud, service, host, service.resources(cloud, host, vault))
    resources += managed.applied(cloud, service, host, declared)
    return HostPart(
        host=host.name,
        resources=tuple(resources),
        health=managed.health(cloud, service, host),
        ok_to_stop=Drainable.of(service).ok_to_stop(cloud, host),
        disruptions=_disruptions(cloud, vault, service, host),
        # Restarting a virtual switch (fault class S) interrupts its guests.
        alone=host.compute_only
        and cloud.services[service.name].strategy.reach == "local"
        and Supervised.of(service).fault_class(service.log_units[0]) != "S",
    )


def _disruptions(cloud: Cloud, vault: Vault, service: Service, host: Host) -> tuple[Disruption, ...]:
    """Unless the service says otherwise, a restart is an outage exactly if no other member serves meanwhile."""
    declared, placement = tuple(Drainable.of(service).disruptions(cloud, host, vault)), cloud.services[service.name]
    if placement.strategy.reach == "local" or (len(placement.hosts) > 1 and not placement.strategy.moves):
        return declared
    covered = {
        *Supervised.of(service).jobs,
        *Supervised.of(service).helpers,
        *(unit for each in declared if each.impact for unit in each.units),
    }
    units = tuple(unit for unit in service.log_units if unit not in covered)
    return (*declared, Disruption(units=units, impact=f"{service.name} is unavailable until it has restarted"))


def _refuse_conflicts(deployed: Iterable[Stage]) -> None:
    seen: dict[tuple[str, str, str], tuple[str, Resource]] = {}
    for stage in deployed:
        for part in stage.parts:
            for resource in part.resources:
                kind, subject = identity(resource)
                owner, first = seen.setdefault((part.host, kind, subject), (stage.name, resource))
                if first is resource or first == resource:
                    continue
                data, other = resource.as_data(), first.as_data()
                owners = stage.name if owner == stage.name else f"{owner} and {stage.name}"
                fields = sorted(key for key in {*data, *other} if data.get(key) != other.get(key))
                raise NinesError(
                    f"{part.host}: {owners} declare the {kind} {subject} twice, with different {', '.join(fields)}",
                    "a path or unit belongs to one service: change one of the two in src/fournines/services",
                    code="DEPLOY-RESOURCE-CONFLICT",
                )


def identity(resource: Resource) -> tuple[str, str]:
    """(kind of subject, subject), for finding conflicts. All file system resources share the kind `path`."""
    if resource.kind == "leftovers":
        return resource.kind, ""
    key = _SUBJECTS.get(resource.kind, "path")
    return "path" if key == "path" else resource.kind, getattr(resource, key)
