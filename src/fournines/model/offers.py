"""Validates the `services` and `timers` sections of a cloud file against the service catalogue."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache
from typing import Any, ClassVar, NamedTuple, Protocol, cast, get_args

from pydantic import BaseModel, ValidationError

from fournines.errors import SpecError
from fournines.model.cells import name_in
from fournines.model.cloud import Cloud, Endpoint, Failover, Host, Needs, Role, Strategy
from fournines.model.overrides import Objection
from fournines.model.profile import profile_of
from fournines.model.spec import identity, json_schema
from fournines.model.spec.document import Mapping as Document
from fournines.model.spec.document import Node, at, entries, place, plain, text, words
from fournines.model.spec.explain import explain
from fournines.model.spec.fields import StrategyName
from fournines.model.spec.overrides import Overrides
from fournines.model.spec.problems import Problem, show
from fournines.model.spec.unknown_services import unknown_service
from fournines.model.timers import Timers


class ConfigError(NamedTuple):
    """A service's objection to a resolved cloud, with the key path in the cloud file that it concerns."""

    loc: tuple[str, ...]
    text: str


class ServiceDefinition(Protocol):
    """The part of a service that the model uses; `fournines.services.Service` implements it.

    Optional are its members `per_host`, `config_format`, `objections`, `upgrade`, `arbitrates`, `on_demand`, `lacks`,
    `wanted`, `needs_for`, `shared`, and `per_cell` with `cell_endpoints`.
    """

    name: ClassVar[str]
    roles: ClassVar[tuple[Role, ...]]
    strategies: ClassVar[tuple[Strategy, ...]]
    designs: ClassVar[tuple[Strategy, ...]]
    needs: ClassVar[tuple[Needs, ...]]
    failover: ClassVar[Failover | None]
    endpoints: ClassVar[tuple[Endpoint, ...]]
    by_default: ClassVar[bool]
    resource_patch: ClassVar[bool]
    at_most: ClassVar[int | None]

    options: ClassVar[type[Any]]
    """A pydantic model. Typed Any because a protocol's class variables are invariant."""

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]: ...

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]: ...


ServiceDefinitions = Mapping[str, ServiceDefinition]


def choose_strategy(offer: ServiceDefinition, name: str | None) -> Strategy:
    """The named strategy, by default the service's first. Raises SpecError if the service does not support it."""
    if name is None:
        return offer.strategies[0]
    for strategy in (*offer.strategies, *offer.designs):
        if strategy.name == name:
            return strategy
    supported = ", ".join(dict.fromkeys(strategy.name for strategy in (*offer.strategies, *offer.designs)))
    raise SpecError(f"{offer.name} does not support {name}; choose from {supported}", code="FILE-BAD-STRATEGY")


def read_options(offer: ServiceDefinition, data: Mapping[str, object]) -> BaseModel:
    """Validate a service's options from its entry in the cloud file. Raises pydantic's ValidationError."""
    known = offer.options.model_fields
    others = ("strategy", *override_keys(offer))
    return offer.options.model_validate(
        {key: value for key, value in data.items() if key not in others and (value is not None or key not in known)}
    )


def override_keys(offer: ServiceDefinition) -> tuple[str, ...]:
    """The keys of `Overrides`, if the service takes them."""
    return tuple(Overrides.model_fields) if getattr(offer, "config_format", None) else ()


def host_keys(offer: ServiceDefinition) -> tuple[str, ...]:
    """The keys that the service takes under `hosts.HOST.services`."""
    return (*getattr(offer, "per_host", ()), *override_keys(offer))


def read_overrides(offer: ServiceDefinition, data: Mapping[str, object]) -> Overrides:
    """The `config` and `policy` of a service's entry. Raises pydantic's ValidationError."""
    return Overrides.model_validate({key: data[key] for key in override_keys(offer) if key in data})


def read_host_options(
    offer: ServiceDefinition, data: Mapping[str, object], own: Mapping[str, object]
) -> dict[str, object]:
    """The options that a host's entry `own` sets, validated together with the service's entry `data`. Raises
    pydantic's ValidationError."""
    chosen = {key: own[key] for key in getattr(offer, "per_host", ()) if own.get(key) is not None}
    return read_options(offer, {**data, **chosen}).model_dump(include=set(chosen)) if chosen else {}


def is_wanted(offer: ServiceDefinition, chosen: Mapping[str, Mapping[str, object]]) -> bool:
    """Whether a cloud with these entries under `services` runs the service."""
    hook = getattr(offer, "wanted", None)
    return hook(chosen) if hook else offer.by_default or offer.name in chosen


def unwanted_message(name: str) -> str:
    return (
        f"services.{name}: does not run with this cloud's other services and options; "
        "remove the entry, or enable the service or backend that it belongs to"
    )


def missing_roles(
    offers: ServiceDefinitions,
    roles: set[str],
    chosen: Mapping[str, str | None],
    options: Mapping[str, Mapping[str, object]] | None = None,
) -> dict[str, list[str]]:
    """Role that no host has -> the required services that need it.

    Required are the control plane, the services in the cloud file (`chosen`: name -> strategy), the services that have
    a host, and the dependencies of all these. Any other service without a host is left out of the cloud.
    """
    listed: Mapping[str, Mapping[str, object]] = options or {name: {} for name in chosen}
    offers = {name: offer for name, offer in offers.items() if is_wanted(offer, listed)}
    wanted = [
        name
        for name, offer in offers.items()
        if name in chosen or "control" in offer.roles or roles & {*offer.roles}
        if not getattr(offer, "arbitrates", None)
    ]
    seen: set[str] = set()
    missing: dict[str, list[str]] = {}
    while wanted:
        name = wanted.pop(0)
        if name in seen or name not in offers or chosen.get(name) == "external":
            continue
        seen.add(name)
        offer = offers[name]
        wanted += [need.target for need in offer.needs if not need.soft and not need.optional]
        if not roles & {*offer.roles}:
            missing.setdefault(" or ".join(offer.roles), []).append(name)
    return missing


def check_services(root: Document, offers: ServiceDefinitions) -> Iterator[Problem]:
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
        offer = offers.get(name)
        if offer is None:
            yield unknown_service(key, name, offers)
            continue
        if not is_wanted(offer, listed):
            yield Problem(key, unwanted_message(name), code="FILE-SERVICE-DEPENDENCY")
        yield from _check_shared(root, offer, "services", name)
        if (voters := getattr(offer, "arbitrates", None)) and not at(root, "services", voters, "tie_breaker"):
            message = f"services.{name}: has no host; name one in services.{voters}.tie_breaker"
            yield Problem(key, message, code="FILE-BAD-TIE-BREAKER")
        for word, mark in words(at(node, "strategy")):
            try:
                # The spec's own validation reports an unknown strategy name.
                choose_strategy(offer, word if word in get_args(StrategyName) else None)
            except SpecError as error:
                yield Problem(mark, f"services.{name}.strategy: {error.message}", code=error.code)
        data = _data(node)
        for word in Overrides.model_fields:
            if word in data and word not in (*override_keys(offer), *offer.options.model_fields):
                del data[word]
                yield _takes_no_overrides(root, ("services", name, word), offers)
        for read in (read_options, read_overrides):
            try:
                read(offer, data)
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


def _check_shared(root: Document, offer: ServiceDefinition, *loc: str) -> Iterator[Problem]:
    if getattr(offer, "shared", False) and (provider := text(at(root, "identity", "cloud"))):
        yield identity.problem(root, f"{provider} runs it for all regions; move the entry to that cloud's file", *loc)


def _data(node: Node | None) -> dict[str, object]:
    """An entry's keys. The spec's own validation reports an entry that is no mapping."""
    return {key: plain(entry.value) for key, entry in entries(node).items()}


def _takes_no_overrides(root: Document, loc: tuple[str, ...], offers: ServiceDefinitions) -> Problem:
    name, key = loc[-2:]
    able = [each for each, offer in offers.items() if override_keys(offer)]
    parent = next((each for each in able if name.startswith(f"{each}-")), None)
    hint = f"write it under {parent}" if parent else f"these services do: {', '.join(able)}"
    message = f"{'.'.join(loc)}: {name} takes no `{key}`; {hint}"
    return Problem(place(root, loc, key=True), message, code="FILE-MISPLACED-KEY")


def _check_host_keys(root: Document, loc: tuple[str, ...], offers: ServiceDefinitions) -> Iterator[Problem]:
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


def check_cloud(root: Document, cloud: Cloud, offers: ServiceDefinitions) -> Iterator[Problem]:
    """Every problem that the services find in the resolved cloud."""
    yield from _check_tie_breakers(root, cloud)
    yield from _check_host_entries(root, cloud)
    yield from _check_release(root, cloud, offers)
    for name, placement in cloud.services.items():
        for loc, message in offers[name].validate(cloud):
            yield Problem(place(root, loc, key=True), message, code="FILE-SERVICE-CONFIG")
        if placement.overrides:
            objections: Iterable[Objection] = cast("Any", offers[name]).objections(cloud)
            for each in objections:
                message = f"{'.'.join(each.loc)}: {each.text}"
                yield Problem(place(root, each.loc, key=True), message, each.word, each.known, code=each.code)


def _check_release(root: Document, cloud: Cloud, offers: ServiceDefinitions) -> Iterator[Problem]:
    if (release := cloud.package_source.openstack) is None:
        return
    if not cloud.profile.operator_hosts:
        message = "site.openstack: a lab's hosts have no apt sources of their own; remove it"
        yield Problem(place(root, ("site", "openstack"), key=True), message, code="FILE-MISPLACED-KEY")
    known = [name for name in cloud.services if getattr(offers[name], "upgrade", None) and cloud.services[name].hosts]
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


def json_schema_of(offers: ServiceDefinitions) -> dict[str, Any]:
    """The JSON Schema of a cloud file, the services' own options included."""
    return json_schema(
        {
            name: (offer.options, tuple(dict.fromkeys(each.name for each in (*offer.strategies, *offer.designs))))
            for name, offer in offers.items()
        },
        Timers.model_json_schema()["properties"],
        {name: host_keys(offer) for name, offer in offers.items()},
    )
