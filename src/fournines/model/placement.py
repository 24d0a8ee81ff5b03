"""Places the services of the catalogue on the hosts, in deployment order."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace
from graphlib import CycleError, TopologicalSorter
from typing import cast

from pydantic import ValidationError

from fournines.errors import SpecError
from fournines.model.cells import name_in
from fournines.model.cloud import Host, Needs, Placement
from fournines.model.offers import (
    choose_strategy,
    missing_role_message,
    missing_roles,
    read_host_options,
    read_options,
    read_overrides,
    unwanted_message,
)
from fournines.model.overrides import Overrides
from fournines.model.profile import profile_of
from fournines.model.protocols import FailsOver, LoadBalanced, PerCell, Scheduled
from fournines.model.service import Catalogue, Service
from fournines.model.spec import ServiceChoice, Spec
from fournines.model.strategies import ACTIVE_ACTIVE, CLONED, EXTERNAL


def place_services(spec: Spec, offers: Catalogue, hosts: tuple[Host, ...]) -> dict[str, Placement]:
    """Raises SpecError for unknown or unplaceable services and dependency cycles."""
    listed = {name: choice.options for name, choice in spec.services.items()}
    rules = {name: Scheduled.of(service) for name, service in offers.items()}
    for name in spec.services:
        if name not in offers:
            message = f"services: unknown service {name}; choose from {', '.join(offers)}"
            raise SpecError(message, code="FILE-UNKNOWN-NAME")
        if rules[name].terminates_tls:
            raise SpecError(f"services.{name}: remove it, and set internal.tls instead", code="FILE-SERVICE-DEPENDENCY")
        if not rules[name].wanted(listed):
            raise SpecError(unwanted_message(name), code="FILE-SERVICE-DEPENDENCY")
    roles = {str(role) for host in hosts for role in host.roles}
    chosen = {name: choice.strategy for name, choice in spec.services.items()}
    for role, names in missing_roles(offers, roles, chosen, listed).items():
        raise SpecError(missing_role_message(role, names), code="FILE-MISSING-ROLE")
    if profile_of(spec.provider.kind).operator_hosts:
        for name, rule in rules.items():
            if rule.declined_by and rule.declined_by not in spec.accept:
                listed.setdefault(name, {})
    placed = {
        name: placement
        for name, service in sorted(offers.items())
        if rules[name].wanted(listed)
        and not rules[name].terminates_tls
        and (profile_of(spec.provider.kind).resource_patches or not rules[name].resource_patch)
        and (placement := _place(service, spec, hosts))
    }
    needed = {*spec.services, *(need.target for placement in placed.values() for need in placement.needs)}
    placed = {name: each for name, each in placed.items() if name in needed or not rules[name].on_demand}
    for name in [name for name in placed if spec.identity.cloud and rules[name].shared]:
        if name in needed:
            placed[name] = Placement(name, EXTERNAL, (), (), ())
        else:
            del placed[name]
    external = [name for name, placement in placed.items() if placement.built and not placement.hosts]
    for name, service in sorted(offers.items()) if external else ():
        members = rules[name].with_external(external, hosts)
        if members == ():
            placed[name] = Placement(name, EXTERNAL, (), (), ())
        elif members and (placement := _place(service, spec, hosts, members)):
            placed[name] = placement
    placed = _with_cells(spec, offers, hosts, placed)
    for name in [name for name in offers if rules[name].terminates_tls and internal_tls(spec)]:
        placed = _with_tls_proxy(offers[name], hosts, placed)
    placed = {
        name: replace(
            placement, needs=tuple(need for need in placement.needs if need.target in placed or not need.optional)
        )
        for name, placement in placed.items()
    }
    for name, placement in placed.items():
        for need in placement.needs:
            if need.target not in placed and not need.soft:
                message = f"{name} needs {need.target}, which this cloud does not have"
                raise SpecError(message, code="FILE-SERVICE-DEPENDENCY")
    order = {
        name: [need.target for need in placement.needs if need.orders and need.target in placed]
        for name, placement in placed.items()
    }
    try:
        return {name: placed[name] for name in TopologicalSorter(order).static_order()}
    except CycleError as error:
        cycle: list[str] = error.args[1]
        raise SpecError(f"service dependency cycle: {' <- '.join(cycle)}", code="FILE-SERVICE-DEPENDENCY") from None


def internal_tls(spec: Spec) -> bool:
    chosen = spec.internal.tls if spec.internal else None
    return profile_of(spec.provider.kind).internal_tls if chosen is None else chosen


def _with_tls_proxy(proxy: Service, hosts: tuple[Host, ...], placed: dict[str, Placement]) -> dict[str, Placement]:
    apis = {name: each for name, each in placed.items() if each.endpoints}
    members = tuple(host for host in hosts if any(host in each.hosts for each in apis.values()))
    if not members:
        return placed
    need = Needs(proxy.name, "local")
    return {
        **placed,
        **{name: replace(each, needs=(*each.needs, need)) for name, each in apis.items()},
        proxy.name: Placement(proxy.name, proxy.strategies[0], members, proxy.needs, ()),
    }


def _with_cells(
    spec: Spec, offers: Catalogue, hosts: tuple[Host, ...], placed: dict[str, Placement]
) -> dict[str, Placement]:
    """Adds each cell's placements. Their needs stay within the cell where it has the target. Any other service's need
    of a target that only cells have becomes one for each cell."""
    repeated = [name for name in placed if PerCell.of(offers[name]).per_cell] if spec.cells else []
    only_cells = {name for name in repeated if offers[name].roles == ("cell",)}

    def expanded(need: Needs) -> list[Needs]:
        targets = [name_in(need.target, cell) for cell in spec.cells] if need.target in only_cells else [need.target]
        return [replace(need, target=target) for target in targets]

    found = {
        name: replace(each, needs=tuple(one for need in each.needs for one in expanded(need)))
        for name, each in placed.items()
        if name not in only_cells
    }
    controllers = [host for host in hosts if "cell" in host.roles]
    for cell, entry in spec.cells.items():
        members = tuple(host for host in controllers if host.cell == cell)
        elsewhere = {host.name for host in controllers if host.cell != cell}
        for name in repeated:
            service, first = offers[name], placed[name]
            found[name_in(name, cell)] = Placement(
                name_in(name, cell),
                service.strategies[0],
                members,
                tuple(
                    replace(need, target=name_in(need.target, cell)) if need.target in repeated else need
                    for need in service.needs
                    if not need.soft
                ),
                PerCell.of(service).cell_endpoints(cell, entry.id),
                {key: None if key == "tie_breaker" else value for key, value in first.options.items()},
                FailsOver.of(service).failover,
                overrides={host: each for host, each in first.overrides.items() if host not in elsewhere},
            )
    return found


def _place(service: Service, spec: Spec, hosts: tuple[Host, ...], eligible: tuple[Host, ...] = ()) -> Placement | None:
    """Place the service on the hosts with its roles; None if there are none."""
    choice = spec.services.get(service.name, ServiceChoice())
    strategy = choose_strategy(service, choice.strategy)
    try:
        options = read_options(service, choice.options).model_dump()
        entries = {
            name: dict(host.services[service.name])
            for name, host in spec.hosts.items()
            if service.name in host.services
        }
        host_options = {
            name: own for name, entry in entries.items() if (own := read_host_options(service, choice.options, entry))
        }
        overrides = _overrides(service, {None: choice.options, **entries})
    except ValidationError as error:
        lines = (
            f"services.{'.'.join(map(str, (service.name, *each['loc'])))}: {each['msg']}" for each in error.errors()
        )
        raise SpecError("\n".join(lines), code="FILE-BAD-VALUE") from None
    rules, ha = Scheduled.of(service), FailsOver.of(service)
    missing = tuple(ha.lacks(strategy, options, profile_of(spec.provider.kind)))
    built = strategy in service.strategies and not missing
    if strategy == ACTIVE_ACTIVE and service.name in _supervised(spec):
        strategy = CLONED
    if strategy.supervisor == "elsewhere":
        return Placement(
            service.name,
            strategy,
            (),
            (),
            (),
            options,
            built=built,
            missing=missing,
            host_options=host_options,
            overrides=overrides,
        )
    role = spec.services.get(rules.beside or service.name, ServiceChoice()).options.get("role")
    members = tuple(host for host in hosts if role in host.roles) if role else eligible or rules.placed(hosts)
    if voters := rules.arbitrates:
        arbitrator = spec.services.get(voters, ServiceChoice()).options.get("tie_breaker")
        members = tuple(host for host in hosts if host.name == arbitrator)
    if not members:
        return None
    members = _spread_over_racks(members, rules.at_most, odd=strategy.alive == "majority")
    failover = strategy.failover or ha.failover
    if failover and strategy.disk and options.get("disk") == "drbd":
        # A primary suspends writes until its lost peer is fenced.
        failover = replace(failover, of="each")
    named = options.get("tie_breaker")
    tie_breaker = next((host for host in hosts if host.name == named), None)
    return Placement(
        service.name,
        strategy,
        members,
        tuple(ha.needs_for(strategy, options)),
        LoadBalanced.of(service).endpoints,
        options,
        failover,
        built,
        tie_breaker,
        missing,
        host_options=host_options,
        overrides=overrides,
    )


def _supervised(spec: Spec) -> Collection[object]:
    """Pacemaker's own `Options` validate the value."""
    names = spec.services.get("pacemaker", ServiceChoice()).options.get("supervises")
    return cast("Collection[object]", names) if isinstance(names, list | tuple) else (names,)


def _overrides(service: Service, entries: Mapping[str | None, Mapping[str, object]]) -> dict[str | None, Overrides]:
    read = {host: read_overrides(service, entry) for host, entry in entries.items()}
    return {
        host: Overrides(service.name, host, each.config, each.policy, each.unchecked)
        for host, each in read.items()
        if each.config or each.policy or each.unchecked
    }


def _spread_over_racks(hosts: tuple[Host, ...], limit: int | None, *, odd: bool) -> tuple[Host, ...]:
    """At most `limit` hosts, spread over as many racks as possible, in their original order. `odd` rounds down to
    an odd number: an even quorum tolerates no more failures."""
    if limit is None:
        return hosts
    number = min(limit, len(hosts))
    if odd and number % 2 == 0:
        number -= 1
    taken: dict[str | None, int] = {}
    turns: list[tuple[int, int]] = []
    for position, host in enumerate(hosts):
        turns.append((taken.get(host.rack, 0), position))
        taken[host.rack] = taken.get(host.rack, 0) + 1
    chosen = sorted(position for _, position in sorted(turns)[:number])
    return tuple(hosts[position] for position in chosen)
