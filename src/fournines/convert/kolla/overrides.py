"""The files under config/: which of them kolla-ansible reads, for which daemons, and in which order."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from fournines.convert.draft import Draft
from fournines.convert.kolla import ceph, ldap, settings
from fournines.convert.kolla.files import files_below, read_ini, read_text, read_yaml
from fournines.convert.kolla.services import PROJECTS, runs
from fournines.convert.kolla.settings import Setting
from fournines.convert.kolla.variables import Variables
from fournines.errors import SpecError

_NOVA = ("nova", "nova-compute")
_DAEMONS = {
    "aodh": ("api", "evaluator", "listener", "notifier"),
    "barbican": ("api",),
    "cinder": ("api", "backup", "scheduler", "volume"),
    "designate": ("api", "central", "mdns", "producer", "worker"),
    "heat": ("api", "api-cfn", "engine"),
    "masakari": ("api", "engine"),
    "neutron": ("server", "rpc-server"),
    "nova": ("api", "conductor", "metadata", "novncproxy", "scheduler"),
    "octavia": ("api", "driver-agent"),
}
_ONE_DAEMON = {f"{name}/{name}-{daemon}.conf": (name,) for name, daemons in _DAEMONS.items() for daemon in daemons}
_AGENTS = ("dhcp", "l3", "openvswitch")
_FILES: dict[str, tuple[str, ...]] = {
    "global.conf": (*PROJECTS, "nova-compute"),
    **{f"{name}.conf": _NOVA if name == "nova" else (name,) for name in PROJECTS},
    **_ONE_DAEMON,
    "glance/glance-api.conf": ("glance",),
    "keystone/keystone.conf": ("keystone",),
    "placement/placement-api.conf": ("placement",),
    "nova/nova-compute.conf": ("nova-compute",),
    **{f"neutron/neutron-{name}-agent.conf": (f"neutron-{name}",) for name in (*_AGENTS, "metadata")},
    **{f"{name}/*/{name}.conf": _NOVA if name == "nova" else (name,) for name in PROJECTS if name != "glance"},
    "glance/*/glance-api.conf": ("glance",),
    "nova/*/nova-compute.conf": ("nova-compute",),
    "neutron/ml2_conf.ini": ("neutron",),
    "neutron/*/ml2_conf.ini": ("neutron",),
    **{f"neutron/{name}_agent.ini": (f"neutron-{name}",) for name in (*_AGENTS, "metadata")},
    **{f"neutron/*/{name}_agent.ini": (f"neutron-{name}",) for name in _AGENTS},
    "neutron/neutron_ovn_metadata_agent.ini": ("ovn-metadata",),
}
"""Path, with `*` for a host of the inventory -> the services that it configures. By rising precedence."""
_CEPH_FOLDERS = ("cinder/cinder-volume", "cinder", "glance/glance-api", "glance", "nova", "cinder/cinder-backup")


def read(draft: Draft, variables: Variables, names: Mapping[str, str]) -> list[Setting]:
    """Returns the oslo.config options. Policies, domains and Ceph's address go straight into the draft."""
    folder = _folder(draft, variables)
    clusters: list[str] = []
    if draft.section("services").get("ceph", {}).get("strategy") == "external":
        clusters = [f"{each}/{variables.get('ceph_cluster') or 'ceph'}.conf" for each in (*_CEPH_FOLDERS, "nova/*")]
    ranks = {pattern: rank for rank, pattern in enumerate((*_FILES, *clusters))}
    patterns = {file: _pattern(file, names) for file in (path.relative_to(folder) for path in files_below(folder))}
    found: list[Setting] = []
    unknown: list[str] = []
    keyrings: list[str] = []
    for file, pattern in sorted(patterns.items(), key=lambda each: ranks.get(each[1], 0)):
        try:
            if pattern in clusters:
                ceph.read_conf(draft, file, _text(folder, file))
            elif pattern in _FILES:
                found += _options(draft, variables, names, folder, file)
            elif file.suffix == ".keyring" and clusters:
                keyrings.append(str(file))
            elif not _other(draft, variables, folder, file):
                unknown.append(str(file))
        except SpecError as error:
            draft.dropped.append(error.message.replace(f"{folder}/", ""))
    if keyrings:
        what = "each key_file holds only the `key` of that user's keyring"
        draft.to_fill.append(f"services.ceph.users: {what}: {', '.join(keyrings)}")
    if unknown:
        why = "that were not converted; if the old cloud uses one, set what it says yourself"
        draft.dropped.append(f"files in {folder.name}/ {why}: {', '.join(unknown)}")
    # oslo.config prefers an option's current name, wherever the deprecated one stands.
    return sorted(found, key=lambda each: not each.renamed)


def _folder(draft: Draft, variables: Variables) -> Path:
    folder, beside = Path(variables.get("node_custom_config") or ""), variables.folder / "config"
    if folder == beside or (folder.is_absolute() and folder.is_dir()):
        return folder
    # The site may be a copy of /etc/kolla.
    draft.dropped.append("node_custom_config: no such folder on this machine, so config/ beside globals.yml is read")
    return beside


def _pattern(file: Path, names: Mapping[str, str]) -> str:
    match file.parts:
        case (project, host, name) if host in names:
            return f"{project}/*/{name}"
        case _:
            return "" if "*" in file.parts else str(file)


def _text(folder: Path, file: Path) -> str:
    """Raises SpecError if only Ansible can tell which of its lines count."""
    text = read_text(folder / file)
    if "{%" in text or "{#" in text:
        raise SpecError(f"{file}: has Jinja statements or comments", code="FILE-SYNTAX")
    return text


def _options(draft: Draft, variables: Variables, names: Mapping[str, str], folder: Path, file: Path) -> list[Setting]:
    _text(folder, file)
    pattern, ini = _pattern(file, names), read_ini(folder / file)
    own = file.parts[1] if "*" in pattern else None
    found: list[Setting] = []
    reached = False
    for service in _FILES[pattern]:
        # Neutron's agents read neutron.conf too.
        agents = ("neutron-openvswitch", "ovn-metadata") if file.name == "neutron.conf" else ()
        family = _NOVA if service == "nova" and not own and pattern not in _ONE_DAEMON else (service, *agents)
        readers = [host for host in ([own] if own else names) if any(runs(draft, it, names[host]) for it in family)]
        if readers:
            reached = True
            options = settings.read(draft, variables, ini, file, service, readers)
            found += [each._replace(host=names[own] if own else None) for each in options]
    if not reached:
        draft.dropped.append(f"{file}: {own or 'this cloud'} does not run {_FILES[pattern][0]}")
    elif found and pattern in _ONE_DAEMON:
        draft.differences.append(f"{file}: its options apply to all daemons of {file.parts[0]}")
    return found


def _other(draft: Draft, variables: Variables, folder: Path, file: Path) -> bool:
    """Whether the file has a counterpart. Raises SpecError if it cannot be read."""
    match file.parts:
        case ("keystone", "domains", name) if domain := re.fullmatch(r"keystone\.(.+)\.conf", name):
            _text(folder, file)
            ldap.convert(draft, variables, domain[1], read_ini(folder / file), file)
        case (project, "policy.json") if (folder / project / "policy.yaml").exists():
            return False
        case (project, "policy.yaml" | "policy.json") if project in PROJECTS and runs(draft, project):
            _text(folder, file)
            for name, rule in read_yaml(folder / file).items():
                host = variables.members("control")[0]
                if isinstance(rule, str | None) and (expansion := variables.expand(rule or "", host)):
                    variables.use(expansion)
                    draft.put(("services", project, "policy", name), expansion.text, f"{file}: {name}")
                else:
                    draft.dropped.append(f"{file}: {name}: the rule is a template or a list")
        case _:
            return False
    return True
