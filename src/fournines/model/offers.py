"""Validates the `services` and `timers` sections of a cloud file against the service catalogue."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import cache
from typing import Any, cast, get_args

from pydantic import BaseModel, ValidationError

from fournines.errors import SpecError
from fournines.model.cells import name_in
from fournines.model.cloud import Cloud, Role, Strategy
from fournines.model.profile import profile_of
from fournines.model.protocols import Configurable, FailsOver, Scheduled, Upgradable, Validated
from fournines.model.service import Catalogue, Service
from fournines.model.spec import identity, json_schema
from fournines.model.spec.document import Mapping as Document
from fournines.model.spec.document import Node, at, entries, place, plain, text, words
from fournines.model.spec.explain import explain
from fournines.model.spec.fields import StrategyName
from fournines.model.spec.overrides import Overrides
from fournines.model.spec.problems import Problem, show
from fournines.model.spec.unknown_services import unknown_service
from fournines.model.timers import Timers


def _strategy_names(service: Service) -> tuple[str, ...]:
    return tuple(dict.fromkeys(each.name for each in (*service.strategies, *FailsOver.of(service).designs)))


def choose_strategy(service: Service, name: str | None) -> Strategy:
    """The named strategy, by default the service's first. Raises SpecError if the service does not support it."""
    if name is None:
        return service.strategies[0]
    for strategy in (*service.strategies, *FailsOver.of(service).designs):
        if strategy.name == name:
            return strategy
    supported = ", ".join(_strategy_names(service))
    raise SpecError(f"{service.name} does not support {name}; choose from {supported}", code="FILE-BAD-STRATEGY")


def read_options(service: Service, data: Mapping[str, object]) -> BaseModel:
    """Validate a service's options from its entry in the cloud file. Raises pydantic's ValidationError."""
    known = service.options.model_fields
    others = ("strategy", *override_keys(service))
    return service.options.model_validate(
        {key: value for key, value in data.items() if key not in others and (value is not None or key not in known)}
    )


def override_keys(service: Service) -> tuple[str, ...]:
    """The keys of `Overrides`, if the service takes them."""
    return tuple(Overrides.model_fields) if Configurable.of(service).config_format else ()


def host_keys(service: Service) -> tuple[str, ...]:
    """The keys that the service takes under `hosts.HOST.services`."""
    return (*Configurable.of(service).per_host, *override_keys(service))


def read_overrides(service: Service, data: Mapping[str, object]) -> Overrides:
    """The `config` and `policy` of a service's entry. Raises pydantic's ValidationError."""
    return Overrides.model_validate({key: data[key] for key in override_keys(service) if key in data})


def read_host_options(service: Service, data: Mapping[str, object], own: Mapping[str, object]) -> dict[str, object]:
    """The options that a host's entry `own` sets, validated together with the service's entry `data`. Raises
    pydantic's ValidationError."""
    chosen = {key: own[key] for key in Configurable.of(service).per_host if own.get(key) is not None}
    return read_options(service, {**data, **chosen}).model_dump(include=set(chosen)) if chosen else {}


def unwanted_message(name: str) -> str:
    return (
        f"services.{name}: does not run with this cloud's other services and options; "
        "remove the entry, or enable the service or backend that it belongs to"
    )


def missing_roles(
    offers: Catalogue,
    roles: set[str],
    chosen: Mapping[str, str | None],
    options: Mapping[str, Mapping[str, object]] | None = None,
) -> dict[str, list[str]]:
    """Role that no host has -> the required services that need it.

    Required are the control plane, the services in the cloud file (`chosen`: name -> strategy), the services that have
    a host, and the dependencies of all these. Any other service without a host is left out of the cloud.
    """
    listed: Mapping[str, Mapping[str, object]] = options or {name: {} for name in chosen}
    offers = {name: service for name, service in offers.items() if Scheduled.of(service).wanted(listed)}
    wanted = [
        name
        for name, service in offers.items()
        if name in chosen or "control" in service.roles or roles & {*service.roles}
        if not Scheduled.of(service).arbitrates
    ]
    seen: set[str] = set()
    missing: dict[str, list[str]] = {}
    while wanted:
        name = wanted.pop(0)
        if name in seen or name not in offers or chosen.get(name) == "external":
            continue
        seen.add(name)
        service = offers[name]
        wanted += [need.target for need in service.needs if not need.soft and not need.optional]
        if not roles & {*service.roles}:
            missing.setdefault(" or ".join(service.roles), []).append(name)
    return missing


def check_services(root: Document, offers: Catalogue) -> Iterator[Problem]:
    """Every problem with services and timers in a document whose ranges are expanded."""
    services = entries(at(root, "services"))
    hosts = entries(at(root, "hosts"))
    listed = {name: _data(node) for name, (_, node) in services.items()}
    if hosts:
        # The spec's own validation reports a misspelt role; the missing role cannot be determined then.
        roles = {word for host in hosts.values() for word, _ in words(at(host.value, "roles"))}
        chosen = {name: text(at(node, "strategy")) for name, (_, node) in services.items()}
        missing = missing_roles(offers, roles, chosen, listed) if roles <= set(get_args(Role)) else {}
        for role, names in missing.items():
            yield Problem(
                place(root, ("hosts",), key=True), missing_role_message(role, names), code="FILE-MISSING-ROLE"
            )
    schema = cache(lambda: json_schema_of(offers))
    yield from _check_timers(root, schema)
    invalid: set[str] = set()
    for name, (key, node) in services.items():
        service = offers.get(name)
        if service is None:
            yield unknown_service(key, name, offers)
            continue
        if not Scheduled.of(service).wanted(listed):
            yield Problem(key, unwanted_message(name), code="FILE-SERVICE-DEPENDENCY")
        yield from _check_shared(root, service, "services", name)
        if (voters := Scheduled.of(service).arbitrates) and not at(root, "services", voters, "tie_breaker"):
            message = f"services.{name}: has no host; name one in services.{voters}.tie_breaker"
            yield Problem(key, message, code="FILE-BAD-TIE-BREAKER")
        for word, mark in words(at(node, "strategy")):
            try:
                # The spec's own validation reports an unknown strategy name.
                choose_strategy(service, word if word in get_args(StrategyName) else None)
            except SpecError as error:
                yield Problem(mark, f"services.{name}.strategy: {error.message}", code=error.code)
        data = _data(node)
        for word in Overrides.model_fields:
            if word in data and word not in (*override_keys(service), *service.options.model_fields):
                del data[word]
                yield _takes_no_overrides(root, ("services", name, word), offers)
        for read in (read_options, read_overrides):
            try:
                read(service, data)
            except ValidationError as error:
                invalid.add(name)
                yield from explain(error, root, schema(), ("services", name))
    for host, (_, node) in hosts.items():
        for name, (key, own) in entries(at(node, "services")).items():
            loc = ("hosts", host, "services", name)
            if name not in offers:
                yield unknown_service(key, name, offers, f"hosts.{host}.services")
                continue
            yield from _check_host_keys(root, loc, offers)
            yield from _check_shared(root, offers[name], *loc)
            try:
                # An error of the service's entry has been reported there.
                if name not in invalid:
                    read_host_options(offers[name], _data(at(root, "services", name)), _data(own))
            except ValidationError as error:
                yield from explain(error, root, schema(), loc)


def _check_shared(root: Document, service: Service, *loc: str) -> Iterator[Problem]:
    if Scheduled.of(service).shared and (provider := text(at(root, "identity", "cloud"))):
        yield identity.problem(root, f"{provider} runs it for all regions; move the entry to that cloud's file", *loc)


def _data(node: Node | None) -> dict[str, object]:
    """An entry's keys. The spec's own validation reports an entry that is no mapping."""
    return {key: plain(entry.value) for key, entry in entries(node).items()}


def _takes_no_overrides(root: Document, loc: tuple[str, ...], offers: Catalogue) -> Problem:
    name, key = loc[-2:]
    able = [each for each, service in offers.items() if override_keys(service)]
    parent = next((each for each in able if name.startswith(f"{each}-")), None)
    hint = f"write it under {parent}" if parent else f"these services do: {', '.join(able)}"
    message = f"{'.'.join(loc)}: {name} takes no `{key}`; {hint}"
    return Problem(place(root, loc, key=True), message, code="FILE-MISPLACED-KEY")


def _check_host_keys(root: Document, loc: tuple[str, ...], offers: Catalogue) -> Iterator[Problem]:
    name = loc[-1]
    known = host_keys(offers[name])
    for key, (mark, _) in entries(at(root, *loc)).items():
        where = ".".join((*loc, key))
        if key in known:
            continue
        if key == "strategy" or key in offers[name].options.model_fields:
            message = f"{where}: cannot differ between hosts; write it under services.{name}"
            yield Problem(mark, message, code="FILE-MISPLACED-KEY")
        elif key in Overrides.model_fields:
            yield _takes_no_overrides(root, (*loc, key), offers)
        else:
            yield Problem(mark, f"unknown key {show(where)}", key, known, code="FILE-UNKNOWN-KEY")


def _check_timers(root: Document, schema: Callable[[], dict[str, Any]]) -> Iterator[Problem]:
    node = at(root, "timers")
    overrides = plain(node) if node else None
    if isinstance(overrides, dict):
        try:
            profile_of(text(at(root, "provider", "kind")) or "lab").timers.but(cast("dict[str, object]", overrides))
        except ValidationError as error:
            yield from explain(error, root, schema(), ("timers",))


def check_cloud(root: Document, cloud: Cloud, offers: Catalogue) -> Iterator[Problem]:
    """Every problem that the services find in the resolved cloud."""
    yield from _check_tie_breakers(root, cloud)
    yield from _check_host_entries(root, cloud)
    yield from _check_release(root, cloud, offers)
    yield from check_placements(root, cloud, offers)


def check_placements(root: Document, cloud: Cloud, offers: Catalogue) -> Iterator[Problem]:
    """The services' own objections."""
    for name, placement in cloud.services.items():
        service = offers[name].bind(placement)
        for loc, message in Validated.of(service).validate(cloud):
            yield Problem(place(root, loc, key=True), message, code="FILE-SERVICE-CONFIG")
        if placement.overrides:
            for each in Configurable.of(service).objections(cloud):
                message = f"{'.'.join(each.loc)}: {each.text}"
                mark = place(root, each.loc, key=True)
                yield Problem(mark, message, each.word, each.known, code=each.code, only_typos=True)


def _check_release(root: Document, cloud: Cloud, offers: Catalogue) -> Iterator[Problem]:
    if (release := cloud.package_source.openstack) is None:
        return
    if not cloud.profile.operator_hosts:
        message = "site.openstack: a lab's hosts have no apt sources of their own; remove it"
        yield Problem(place(root, ("site", "openstack"), key=True), message, code="FILE-MISPLACED-KEY")
    known = [name for name, each in cloud.services.items() if each.hosts and Upgradable.of(offers[name]).upgrade]
    for name in (name for name in release.services if name not in known):
        message = f"site.openstack.services: {show(name)} is not an OpenStack project of this cloud"
        yield Problem(place(root, ("site", "openstack", "services")), message, name, known, code="FILE-UNKNOWN-NAME")


def _check_host_entries(root: Document, cloud: Cloud) -> Iterator[Problem]:
    """A host's entries that would have no effect."""
    members = {name: {host.name for host in placement.hosts} for name, placement in cloud.services.items()}
    for host in cloud.hosts:
        for name, (mark, _) in entries(at(root, "hosts", host.name, "services")).items():
            where = f"hosts.{host.name}.services.{name}"
            if cloud.cells and name not in cloud.services and name_in(name, min(cloud.cells)) in cloud.services:
                # Only cells have it, and its `objections` report a host that does not run it.
                continue
            if name not in cloud.services:
                message = f"{where}: this cloud has no {name}; remove the entry, or list the service under `services`"
                yield Problem(mark, message, code="FILE-MISPLACED-KEY")
            elif host.name in cloud.services[name].host_options and host.name not in members[name]:
                message = f"{where}: {host.name} does not run {name}; move the entry to a host that does"
                yield Problem(mark, message, code="FILE-MISPLACED-KEY")


def _check_tie_breakers(root: Document, cloud: Cloud) -> Iterator[Problem]:
    hosts = [host.name for host in cloud.hosts]
    for name, placement in cloud.services.items():
        if (chosen := placement.options.get("tie_breaker")) is None:
            continue
        where = f"services.{name}.tie_breaker"
        mark = place(root, ("services", name, "tie_breaker"))
        if chosen not in hosts:
            message = f"{where}: unknown host {show(str(chosen))}"
            yield Problem(mark, message, str(chosen), hosts, code="FILE-UNKNOWN-NAME")
        elif chosen in {host.name for host in placement.hosts}:
            message = f"{where}: {chosen} is already a voting member of {name}; name another host"
            yield Problem(mark, message, code="FILE-BAD-TIE-BREAKER")
        elif placement.strategy.alive != "majority":
            yield Problem(mark, f"{where}: requires `strategy: quorum`", code="FILE-BAD-TIE-BREAKER")


def missing_role_message(role: str, names: list[str]) -> str:
    return f"no host has the role {role}, required by {', '.join(names[:6])}{' ...' if len(names) > 6 else ''}"


def json_schema_of(offers: Catalogue) -> dict[str, Any]:
    """The JSON Schema of a cloud file, the services' own options included."""
    return json_schema(
        {name: (service.options, _strategy_names(service)) for name, service in offers.items()},
        Timers.model_json_schema()["properties"],
        {name: host_keys(service) for name, service in offers.items()},
    )
