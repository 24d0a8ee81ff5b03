"""`config` of Ceph: ceph.conf on every host that has one, and the gateways' own file, which includes ceph.conf."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from fournines.model.cloud import Cloud, Host
from fournines.model.overrides import Objection, Overrides, file_of
from fournines.model.resources import File
from fournines.services.overrides import ini, schema
from fournines.services.overrides.format import BadValueError, Format, Setting, layers, read, unchecked, unusable
from fournines.services.overrides.ini import Ini
from fournines.services.overrides.schema import Type
from fournines.services.protocols import Overridable

_CEPH = "ceph"
_GATEWAYS = "client.rgw"
"""Stands for each gateway's own section. Ceph itself matches only a daemon's full name, its type, and `global`."""
_TYPES = ("global", "mon", "mgr", "osd", "client")
_METAVARIABLES = "(?:cluster|type|id|name|host|pid|cctid)"
_OTHER_VARIABLE = re.compile(rf"\$(?!{_METAVARIABLES}(?![a-z_])|\{{{_METAVARIABLES}\}})[a-z_{{]")
"""Ceph replaces it by the option of that name, and has no escape for the dollar sign."""


class Ceph(Format):
    def sources(self, service: Overridable) -> tuple[str, ...]:
        return tuple(dict.fromkeys((_CEPH, service.name)))

    def hosts(self, cloud: Cloud, service: Overridable) -> Iterable[Host]:
        if service.name != _CEPH:
            return super().hosts(cloud, service)
        return [host for host in cloud.hosts if host.roles & {"control", "compute", "storage"}]

    def settings(self, entry: Overrides) -> Iterable[Setting]:
        return ini.settings(entry, str, lambda name: re.sub(r"[ -]+", "_", name))

    def objections(self, cloud: Cloud, service: Overridable, entry: Overrides) -> Iterator[Objection]:
        found = list(self.settings(entry))
        yield from ini.shape_objections(entry, found)
        skipped = unchecked(layers(cloud, self.sources(service), entry.host))
        for setting in found:
            section, kind = setting.section, _type(setting, skipped)
            if service.name != _CEPH and section not in ("global", "client", _GATEWAYS):
                yield Objection(setting.loc[:-1], f"a gateway does not read it; write {_GATEWAYS}", "FILE-UNKNOWN-KEY")
            elif section not in _TYPES and section.partition(".")[0] not in _TYPES[1:]:
                yield Objection(setting.loc[:-1], "not a section", "FILE-UNKNOWN-KEY", section, (*_TYPES, _GATEWAYS))
            elif kind is None:
                known = list(schema.load("ceph"))
                yield Objection(setting.loc, "not an option of Ceph", "FILE-UNKNOWN-KEY", setting.name, known)
            elif file_of(setting.value) is None:
                try:
                    written(setting.value, kind)
                except BadValueError as error:
                    yield Objection(setting.loc, str(error))
            elif not _gateways_only(entry, setting):
                text = f"every user of a host can read ceph.conf; only the section {_GATEWAYS} takes `file`"
                yield Objection(setting.loc, text, "FILE-MISPLACED-KEY")

    def applied(
        self, cloud: Cloud, service: Overridable, host: Host, files: Sequence[File], entries: Sequence[Overrides]
    ) -> Iterator[File]:
        gateway, own, skipped = service.name != _CEPH, f"{_GATEWAYS}.{host.name}", unchecked(entries)
        chosen: dict[tuple[str, str], Setting] = {}
        for entry in entries:
            for setting in self.settings(entry):
                if not _gateways_only(entry, setting):
                    chosen[setting.section, setting.name] = setting
                elif gateway and (setting.section == own or not setting.section.startswith(f"{_GATEWAYS}.")):
                    chosen[own, setting.name] = setting
        for file in files:
            text = Ini(file.content)
            # After a rotation, the gateway's name has a suffix.
            actual = next((each for each in text.sections if each.startswith(f"{own}.")), own)
            # Ceph prefers the narrowest section, but the operator's value must win over one that nines sets.
            for section, name in chosen:
                for other in text.sections:
                    if other != section and (section == "global" or other.startswith(f"{section}.")):
                        text.remove(other, name)
            for (section, name), setting in chosen.items():
                text.set(
                    actual if section == own else section,
                    name,
                    [_value(setting, _type(setting, skipped) or Type("str"))],
                )
            changed = replace(file, content=text.text())
            secret = any(file_of(setting.value) for setting in chosen.values())
            yield replace(changed, group="ceph", mode=0o640, secret=True) if secret else changed


def written(value: object, kind: Type) -> str:
    """The right-hand side from which Ceph reads this value. Raises BadValueError."""
    if not isinstance(value, str):
        raise BadValueError('must be text; write a list as "a, b", and an empty value as ""')
    text = value.removesuffix("\n")
    if not text.isprintable() or text != text.strip():
        raise BadValueError("Ceph reads one line and strips it; remove line breaks, tabs and surrounding spaces")
    if _OTHER_VARIABLE.search(text):
        raise BadValueError("Ceph would replace `$NAME`, and has no escape for it; only metavariables such as $id work")
    kind.validate(text, ("true", "false", "0", "1"))
    return re.sub(r"""[\\#;"']""", r"\\\g<0>", text)


def _value(setting: Setting, kind: Type) -> str:
    path = file_of(setting.value)
    try:
        text = setting.value if path is None else read(path, setting)
        if path and re.search(r"\$[a-z{]", str(text)):
            raise BadValueError("Ceph would replace `$NAME`, and has no escape for it")
        return written(text, kind)
    except BadValueError as error:
        raise unusable(setting, f"the value in {path or 'the cloud file'}: {error}") from None


def _gateways_only(entry: Overrides, setting: Setting) -> bool:
    """Such an option stays out of ceph.conf, whose change restarts all of Ceph."""
    return entry.service != _CEPH or f"{setting.section}.".startswith(f"{_GATEWAYS}.")


def _type(setting: Setting, skipped: set[str]) -> Type | None:
    if ".".join(setting.loc[-2:]) in skipped:
        return Type("str")
    stored = schema.load("ceph").get(setting.name)
    return Type.of(stored) if stored else Type("str") if setting.section in skipped else None
