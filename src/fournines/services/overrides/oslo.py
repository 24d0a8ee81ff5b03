"""`config` of OpenStack's services: oslo.config files.

The options of a project's main service also reach its other services, such as nova-compute, wherever they exist.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from typing import cast

from fournines.model import cells
from fournines.model.cloud import Cloud, Host
from fournines.model.overrides import Objection, Overrides, file_of
from fournines.model.resources import File
from fournines.services import catalogue, service_as
from fournines.services.overrides import ini, policy, schema
from fournines.services.overrides.format import BadValueError, Format, Setting, layers, read, unchecked, unusable
from fournines.services.overrides.ini import Ini
from fournines.services.overrides.schema import Type
from fournines.services.protocols import Overridable

Types = Mapping[str, Type]
"""The options of one section."""

_MORE_NAMESPACES: Mapping[str, tuple[str, ...]] = {
    "barbican": (
        *("barbican.plugin.crypto", "barbican.plugin.crypto.p11", "barbican.plugin.secret_store"),
        *("barbican.plugin.secret_store.vault", "oslo.messaging"),
    ),
    "cinder": ("osprofiler",),
    "glance": ("oslo.limit", "oslo.reports", "osprofiler"),
    "heat": ("heat.engine.hot.functions", "osprofiler"),
    "keystone": ("osprofiler",),
    "neutron": ("designate.auth", "ironic.auth", "neutron.experimental", "oslo.cache", "osprofiler"),
    "neutron-dhcp": ("neutron.az.agent",),
    "neutron-l3": ("neutron.az.agent",),
    "neutron-metadata": ("oslo.cache",),
    "nova": ("osprofiler",),
    "nova-compute": ("oslo.cache", "osprofiler"),
}
"""Namespaces that a service reads besides its `oslo`. A host lists one only once it is used, which takes seconds."""
_CREDENTIALS = ("database", "api_database", "keystone_authtoken")
_NOT_INHERITED = {"neutron": (*_CREDENTIALS, "nova", "placement", "designate", "ironic")}
"""By project: sections with the controllers' credentials, which stay off other hosts. By default `_CREDENTIALS`."""
_FIXED = {
    ("libvirt", "virt_type"): "each host detects it at boot; see services.nova-compute.allow_emulation",
    ("ovs", "datapath_type"): "each host detects it at boot",
    ("DEFAULT", "ovs_use_veth"): "it follows the datapath that each host detects at boot",
    ("oslo_messaging_rabbit", "processname"): "each daemon has its own",
    ("oslo_messaging_rabbit", "heartbeat_in_pthread"): "it depends on how each daemon runs",
}
"""Options that a later file or the environment sets, so that a value here would be ignored."""
_BOOLEANS = ("true", "1", "on", "yes", "false", "0", "off", "no")
_UNCHECKED = Type("list")
"""For an option of unknown type: a list is comma-separated."""
_BRACKETS = {"bounded-list": "[]", "bounded-dict": "{}"}


class Oslo(Format):
    def sources(self, service: Overridable) -> tuple[str, ...]:
        return (service.part_of, service.name) if service.part_of else (service.name,)

    def hosts(self, cloud: Cloud, service: Overridable) -> Iterable[Host]:
        return [host for each in self._reached(cloud, service) for host in cloud.services[each.name].hosts]

    def settings(self, entry: Overrides) -> Iterable[Setting]:
        return ini.settings(entry, _section_name, str)

    def objections(self, cloud: Cloud, service: Overridable, entry: Overrides) -> Iterator[Objection]:
        found = list(self.settings(entry))
        yield from ini.shape_objections(entry, found)
        entries = layers(cloud, self.sources(service), entry.host)
        skipped = unchecked(entries)
        reached = self._reached(cloud, service)
        namespaces = tuple(name for each in reached for name in _namespaces(each))
        sections = _sections(namespaces, tuple(group for each in reached for group in each.oslo_groups(cloud)))
        plugins = {
            each.section: each.value for one in entries for each in self.settings(one) if each.name == "auth_type"
        }
        for setting in found:
            # Where nines sets `auth_type`, it is `password`.
            types = _with_plugin(sections.get(setting.section, {}), plugins.get(setting.section, "password"))
            kind = _type(setting, types, skipped)
            if why := _FIXED.get((setting.section, setting.name)):
                yield Objection(setting.loc, f"cannot be set: {why}", "FILE-MISPLACED-KEY")
            elif kind is None:
                yield _unknown(service, setting, types, sections)
            elif file_of(setting.value) is None:
                try:
                    written(setting.value, kind)
                except BadValueError as error:
                    yield Objection(setting.loc, str(error))

    def applied(
        self, cloud: Cloud, service: Overridable, host: Host, files: Sequence[File], entries: Sequence[Overrides]
    ) -> Iterator[File]:
        texts = [Ini(file.content, _section_name) for file in files]
        sections, skipped = _sections(_namespaces(service), tuple(service.oslo_groups(cloud))), unchecked(entries)
        chosen = self._merged(service, entries)
        more: dict[str, None] = {}
        exempt: list[tuple[str, str]] = []
        # `auth_type` first: it decides which other options its section has.
        for setting in sorted(chosen.values(), key=lambda each: each.name != "auth_type"):
            section, name = setting.section, setting.name
            # Daemons read the files in this order, and the last assignment wins.
            text = next((each for each in reversed(texts) if name in each.options(section)), None)
            text = text or next((each for each in texts if section in each.sections), texts[0])
            types = _with_plugin(sections.get(section, {}), text.get(section, "auth_type"))
            if (kind := _type(setting, types, skipped)) is None:
                # It is for another service of the project.
                continue
            if kind is _UNCHECKED:
                exempt.append((section, name))
            elif name not in _sections(service.oslo, ()).get(section, ()):
                others = _MORE_NAMESPACES.get(service.name, ())
                more |= dict.fromkeys(each for each in others if name in _sections((each,), ()).get(section, ()))
            if name == "auth_type":
                # The options of the replaced plugin remain, unused.
                exempt += [(section, each) for each in text.options(section)]
            text.set(section, name, _values(setting, kind))
        if policy.resources(service, entries):
            given = chosen.get(("oslo_policy", "policy_dirs"))
            folders = _values(given, Type("multi")) if given else ["policy.d"]
            texts[0].set("oslo_policy", "policy_dirs", [*folders, policy.folder(service)])
        for file, text in zip(files, texts, strict=True):
            yield replace(
                file, content=text.text(), oslo=(*file.oslo, *more), oslo_unchecked=(*file.oslo_unchecked, *exempt)
            )

    def _merged(self, service: Overridable, entries: Sequence[Overrides]) -> dict[tuple[str, str], Setting]:
        private = _NOT_INHERITED.get(service.part_of or "", _CREDENTIALS)
        return {
            (setting.section, setting.name): setting
            for entry in entries
            for setting in self.settings(entry)
            if entry.service == cells.service_of(service.name) or setting.section not in private
        }

    def _reached(self, cloud: Cloud, service: Overridable) -> list[Overridable]:
        """The service, and those that inherit from it."""
        return [
            each
            for each in (service_as(cloud, name, Overridable) for name in sorted(cloud.services))
            if each.config_format == "oslo" and service.name in self.sources(each)
        ]


@cache
def option_types(name: str) -> Mapping[str, Types]:
    """By section, the options of that service and of all that may inherit from it."""
    family = [each for each in map(Overridable.of, catalogue().values()) if name in (each.name, each.part_of)]
    return _sections(tuple(namespace for each in family for namespace in _namespaces(each)), ())


def written(value: object, kind: Type) -> list[str]:
    """The right-hand side of each assignment from which oslo.config reads this value. Raises BadValueError."""
    if value is None:
        raise BadValueError('has no value; remove it, or write "" for an empty one')
    items = cast("list[object]", value) if isinstance(value, list) else [value]
    texts = [item.removesuffix("\n") for item in items if isinstance(item, str)]
    if len(texts) < len(items):
        raise BadValueError("must be text, a list of texts or `{file: PATH}`; put JSON and KEY:VALUE pairs in quotes")
    if kind.kind == "multi":
        return [_escaped(text) for text in texts]
    opening, closing = _BRACKETS.get(kind.kind, ("", ""))
    if isinstance(value, list):
        if not kind.kind.endswith(("list", "dict")):
            raise BadValueError("takes one value, not a list")
        if any("," in text or text != text.strip() or not text for text in texts):
            raise BadValueError("oslo.config splits this list at commas and strips its items; remove commas and spaces")
        return [_escaped(f"{opening}{','.join(texts)}{closing}")]
    if not (texts[0].startswith(opening) and texts[0].endswith(closing)):
        raise BadValueError("must be a list")
    # oslo.config reads an empty number as None.
    if texts[0] or kind.kind not in ("int", "float"):
        kind.validate(texts[0], _BOOLEANS)
    return [_escaped(texts[0])]


def _escaped(text: str) -> str:
    if not text.replace("\n", "").replace("\t", "").isprintable():
        raise BadValueError("must not contain control characters")
    # `$$` would do too, except after a backslash.
    first, *others = text.replace("$", "\\$").split("\n")
    if any(not line or line != line.strip() for line in others):
        raise BadValueError("oslo.config cannot read a value with empty lines, or with spaces around its later lines")
    if first != first.strip() or first[:1] in ("", '"', "'"):
        first = f'"{first}"'
    return "\n    ".join([first, *others])


def _values(setting: Setting, kind: Type) -> list[str]:
    path = file_of(setting.value)
    try:
        return written(setting.value if path is None else read(path, setting), kind)
    except BadValueError as error:
        raise unusable(setting, f"the value in {path or 'the cloud file'}: {error}") from None


def _section_name(name: str) -> str:
    return "DEFAULT" if name.upper() == "DEFAULT" else name.lower()


def _namespaces(service: Overridable) -> tuple[str, ...]:
    return (*service.oslo, *_MORE_NAMESPACES.get(service.name, ()))


@cache
def _sections(namespaces: tuple[str, ...], groups: tuple[tuple[str, str], ...]) -> Mapping[str, Types]:
    """The options of these namespaces by section. `groups`: see `File.oslo_groups`."""
    found: dict[str, dict[str, Type]] = {}
    for namespace in namespaces:
        for section, options in schema.load("oslo")["namespaces"].get(namespace, {}).items():
            types = found.setdefault(section, {})
            for name, stored in options.items():
                if name not in types or types[name].kind == "renamed":
                    types[name] = Type.of(stored)
    for section, group in groups:
        found.setdefault(_section_name(section), {}).update(found.get(group, {}))
    return found


def _with_plugin(types: Types, plugin: object) -> Types:
    """keystoneauth registers a plugin's options only after reading `auth_type`."""
    if "auth_type" not in types and "auth_url" not in types:
        return types
    plugins = schema.load("oslo")["auth"]
    added = {name: Type.of(stored) for name, stored in plugins.get(str(plugin), {}).items()}
    return {**types, **added, "auth_type": Type("choice", tuple(plugins)), "auth_section": Type("str")}


def _type(setting: Setting, types: Types, skipped: set[str]) -> Type | None:
    """None: the service does not have the option."""
    kind = types.get(setting.name)
    section = setting.loc[-2]
    # Naming a known option also lifts the validation of its value, such as a list of upstream's drivers.
    if f"{section}.{setting.name}" in skipped and not (kind and kind.kind == "multi"):
        return _UNCHECKED
    if kind and kind.kind != "renamed":
        return kind
    return _UNCHECKED if section in skipped else None


def _unknown(service: Overridable, setting: Setting, types: Types, sections: Mapping[str, Types]) -> Objection:
    code, name = "FILE-UNKNOWN-KEY", setting.name
    if name in types:
        section, new = types[name].details
        return Objection(setting.loc, f"a deprecated name; write {new} under {section}", code)
    current = {section: _current(options) for section, options in sections.items()}
    if not types:
        text = f"{service.name} has no such section (list a driver's own under `unchecked`)"
        return Objection(setting.loc[:-1], text, code, setting.section, sorted(filter(current.get, current)))
    if elsewhere := sorted(section for section, names in current.items() if name in names):
        return Objection(setting.loc, f"not an option of this section; it belongs in {', '.join(elsewhere[:3])}", code)
    text = f"not an option of {service.name} (remove it, or list a driver's own under `unchecked`)"
    return Objection(setting.loc, text, code, name, _current(types))


def _current(types: Types) -> list[str]:
    return sorted(name for name, kind in types.items() if kind.kind != "renamed")
