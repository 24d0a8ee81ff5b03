"""Any option of a service: validates `config` and `policy`, and writes them into the files that services declare.

A service only names its `config_format`. Its files change after it has declared them, so the units that read a file
restart as for any other change, and removing a key restores the file.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from functools import cache

from fournines.model.cloud import Cloud, Host
from fournines.model.overrides import Objection, Overrides
from fournines.model.resources import File, Resource, Unit
from fournines.services import Service, catalogue, services_in
from fournines.services.overrides import policy
from fournines.services.overrides.ceph import Ceph
from fournines.services.overrides.django import Django
from fournines.services.overrides.format import Format, Setting, layers
from fournines.services.overrides.oslo import Oslo
from fournines.services.protocols import Overridable

FORMATS: Mapping[str | None, Format] = {"oslo": Oslo(), "ceph": Ceph(), "django": Django()}


def objections(cloud: Cloud, service: Overridable) -> Iterator[Objection]:
    """Every error in the service's `config` and `policy`. Reads none of the operator's files."""
    form = FORMATS[service.config_format]
    reached = {host.name for host in form.hosts(cloud, service)}
    for entry in cloud.services[service.name].overrides.values():
        if not reached:
            text = f"no host runs {service.name}, so `config` and `policy` have no effect; remove them"
            yield Objection(entry.loc, text, "FILE-MISPLACED-KEY")
        elif entry.host and entry.host not in reached:
            text = f"{entry.host} does not run {service.name}; move the entry to a host that does"
            yield Objection(entry.loc, text, "FILE-MISPLACED-KEY")
        else:
            yield from form.objections(cloud, service, entry)
            yield from policy.objections(cloud, service, entry)


def settings(entry: Overrides) -> Iterable[Setting]:
    """The options that an entry sets."""
    return FORMATS[Overridable.of(catalogue()[entry.service]).config_format].settings(entry)


def applied(cloud: Cloud, service: Service, host: Host, declared: Iterable[Resource]) -> list[Resource]:
    """A member's resources with the operator's overrides. Raises NinesError if the file of a value is unusable."""
    resources, service = list(declared), Overridable.of(service)
    groups: dict[str, list[File]] = {}
    for file in (each for each in resources if isinstance(each, File)):
        if owner := _owner(service, file):
            groups.setdefault(owner.name, []).append(file)
    for name, files in groups.items():
        owner = Overridable.of(services_in(cloud).get(name) or catalogue()[name])
        form = FORMATS[owner.config_format]
        entries = layers(cloud, form.sources(owner), host.name)
        if not entries:
            continue
        changed = {file.path: file for file in form.applied(cloud, owner, host, files, entries)}
        resources = [changed.get(each.path, each) if isinstance(each, File) else each for each in resources]
        if added := policy.resources(owner, entries):
            reading = (_also_reads(each, files[0].path, policy.path(owner)) for each in resources)
            resources = [*added, *reading]
    return resources


def _owner(service: Overridable, file: File) -> Overridable | None:
    """The service whose `config` changes a file that this service declares."""
    if service.config_format and not service.config_files and file.oslo and file.oslo == service.oslo:
        return service
    return _owners().get(file.path)


@cache
def _owners() -> Mapping[str, Overridable]:
    return {path: service for service in map(Overridable.of, catalogue().values()) for path in service.config_files}


def _also_reads(resource: Resource, conf: str, path: str) -> Resource:
    if isinstance(resource, Unit) and conf in resource.reads:
        return replace(resource, reads=(*resource.reads, path))
    return resource
