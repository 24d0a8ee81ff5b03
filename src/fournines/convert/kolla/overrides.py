"""The files under config/: oslo.config overrides, policies, and the address of an existing Ceph."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from fournines.convert.draft import Draft
from fournines.convert.kolla import options
from fournines.convert.kolla.files import read_ini, read_text, read_yaml
from fournines.convert.kolla.variables import Variables
from fournines.errors import SpecError
from fournines.model.protocols import Scheduled
from fournines.model.spec.placeholders import FILL_IN
from fournines.services import catalogue

_PROJECTS = (
    *("barbican", "cinder", "designate", "glance", "heat", "keystone", "masakari", "neutron", "nova", "octavia"),
    "placement",
)
_FILES: dict[str, tuple[str, ...]] = {
    **{f"{project}{daemon}.conf": (project,) for project in _PROJECTS for daemon in ("", "-api")},
    **{f"cinder-{daemon}.conf": ("cinder",) for daemon in ("backup", "scheduler", "volume")},
    **{f"nova-{daemon}.conf": ("nova",) for daemon in ("conductor", "metadata", "novncproxy", "scheduler")},
    "global.conf": (*_PROJECTS, "nova-compute"),
    "heat-engine.conf": ("heat",),
    "masakari-engine.conf": ("masakari",),
    "nova.conf": ("nova", "nova-compute"),
    "nova-compute.conf": ("nova-compute",),
    "neutron-server.conf": ("neutron",),
    "ml2_conf.ini": ("neutron",),
    "dhcp_agent.ini": ("neutron-dhcp",),
    "l3_agent.ini": ("neutron-l3",),
    "metadata_agent.ini": ("neutron-metadata",),
    "neutron_ovn_metadata_agent.ini": ("ovn-metadata",),
    "openvswitch_agent.ini": ("neutron-openvswitch",),
}
"""File name -> the services that it configures."""


def convert(draft: Draft, variables: Variables, names: Mapping[str, str]) -> None:
    folder = Path(variables.get("node_custom_config") or "")
    if not folder.is_absolute() or not folder.is_dir():
        # The site may be a copy of /etc/kolla.
        folder = variables.folder / "config"
    files = [path.relative_to(folder) for path in folder.rglob("[!.]*") if path.is_file()]
    unknown: list[str] = []
    # The more specific file wins: global.conf, nova.conf, nova/nova-api.conf, nova/HOST/nova.conf.
    for file in sorted(files, key=lambda file: (len(file.parts), file.stem != "global", "-" in file.stem, file)):
        try:
            if not _convert(draft, variables, names, folder, file):
                unknown.append(str(file))
        except SpecError as error:
            draft.dropped.append(error.message)
    if unknown:
        draft.dropped.append(f"files in {folder.name}/ without a counterpart: {', '.join(unknown)}")


def _convert(draft: Draft, variables: Variables, names: Mapping[str, str], folder: Path, file: Path) -> bool:
    """Whether the file has a counterpart. Raises SpecError if it cannot be read."""
    path = folder / file
    match file.parts:
        case (*_, "ceph.conf") if draft.section("services").get("ceph"):
            _ceph(draft.section("services", "ceph"), read_text(path))
            return True
        case ("keystone", "domains", name) if domain := re.fullmatch(r"keystone\.(.+)\.conf", name):
            options.ldap_domain(draft, variables, domain[1], read_ini(path), file)
            return True
        case (project, "policy.yaml" | "policy.json") if project in _PROJECTS and _runs(draft, project):
            if rules := read_yaml(path):
                draft.section("services", project, "policy").update({key: rule or "" for key, rule in rules.items()})
            return True
        case (name,) | (_, name) if name in _FILES:
            host = None
        case (_, host, name) if name in _FILES and host in names:
            pass
        case _:
            return False
    if "{%" in read_text(path):
        draft.dropped.append(f"{file}: has Jinja statements")
        return True
    roles = draft.section("hosts", names[host])["roles"] if host else None
    services = [each for each in _FILES[name] if _runs(draft, each, roles)]
    values = options.portable(draft, variables, read_ini(path), file, host)
    options.place(draft, services, names[host] if host else None, values)
    return bool(services)


def _runs(draft: Draft, name: str, roles: list[str] | None = None) -> bool:
    service = catalogue()[name]
    listed = Scheduled.of(service).wanted(draft.section("services"))
    return listed and (roles is None or any(role in roles for role in service.roles))


def _ceph(section: dict[str, Any], text: str) -> None:
    """Ceph's format allows indentation and spaces in keys, which oslo.config's does not."""
    found = {
        key: value[1]
        for key in ("fsid", "mon[ _]host")
        if (value := re.search(rf"(?m)^\s*{key}\s*=\s*([^#;\n]*[^#;\s])", text)) and "{" not in value[1]
    }
    monitors = list(dict.fromkeys(re.findall(r"\b[0-9]+(?:\.[0-9]+){3}\b", found.get("mon[ _]host", ""))))
    for key, value in (("fsid", found.get("fsid")), ("monitors", monitors)):
        if section.get(key, FILL_IN) == FILL_IN:
            section[key] = value or FILL_IN
