"""A site's Ansible variables, in the order of precedence that they have under kolla-ansible."""

from __future__ import annotations

import re
from collections import ChainMap
from collections.abc import Iterable
from pathlib import Path

from fournines.convert.kolla.files import VAULT, read_text, read_yaml
from fournines.convert.kolla.inventory import Inventory

_DEFAULTS: dict[str, object] = {
    "network_interface": "eth0",
    "api_interface": "{{ network_interface }}",
    "tunnel_interface": "{{ network_interface }}",
    "kolla_external_vip_interface": "{{ network_interface }}",
    "neutron_external_interface": "eth1",
    "enable_openstack_core": "yes",
    "enable_heat": "{{ enable_openstack_core }}",
    "node_custom_config": "{{ node_config }}/config",
    "kolla_certificates_dir": "{{ node_config }}/certificates",
    "kolla_external_fqdn_cert": "{{ kolla_certificates_dir }}/haproxy.pem",
}
"""The defaults of kolla-ansible that the conversion depends on."""

_REFERENCE = re.compile(r"\{\{\s*(\w+)\s*(?:\|\s*bool\s*)?\}\}")
_MAX_NESTING = 8
_MAX_LENGTH = 10_000


class Variables:
    """Looks variables up, and remembers which were used. Of Jinja, only `{{ name }}` is evaluated."""

    def __init__(self, inventory: Inventory, globals_file: Path, dropped: list[str]) -> None:
        self.inventory = inventory
        self.folder = globals_file.absolute().parent
        self.used: set[str] = set()
        self._dropped = dropped
        self._defaults = _DEFAULTS | {"node_config": str(self.folder)}
        self._extra = self._merged([globals_file, *sorted((self.folder / "globals.d").glob("*.yml"))])
        groups = {host: inventory.groups_of(host) for host in inventory.hosts}
        named = sorted({"all"}.union(*groups.values()))
        files = {group: self._in_folder("group_vars", group) for group in named}
        self._scopes = {
            host: ChainMap(
                self._extra,
                self._in_folder("host_vars", host),
                inventory.hosts[host],
                *(files[group] for group in reversed(groups[host])),
                # They are group_vars/all of the playbook, which outrank those of the inventory.
                self._defaults,
                files["all"],
                *(inventory.group_vars.get(group, {}) for group in reversed(["all", *groups[host]])),
            )
            for host in inventory.hosts
        }
        self._controller = next(host for host in inventory.hosts if "control" in groups[host])

    def get(self, name: str, host: str | None = None) -> str | None:
        """The value on that host, by default the first controller. None if it is unset, empty or not plain text."""
        self.used.add(name)
        value = self._scopes[host or self._controller].get(name)
        if value is None:
            return None
        text = self.expand(value, host) if isinstance(value, str) else None
        if text is None:
            self._dropped.append(f"{name}: its value is a template, a structure or encrypted")
        return text or None

    def flag(self, name: str, *, default: bool = False) -> bool:
        value = self.get(name)
        return default if value is None else is_true(value)

    def expand(self, text: str, host: str | None = None) -> str | None:
        """The text with its references replaced; None if it needs Ansible."""
        scope = self._scopes[host or self._controller]

        def value_of(reference: re.Match[str]) -> str:
            self.used.add(reference[1])
            value = scope.get(reference[1])
            return value if isinstance(value, str) else reference[0]

        for _ in range(_MAX_NESTING):
            if len(text := _REFERENCE.sub(value_of, text)) > _MAX_LENGTH:
                return None
        return None if re.search(r"\{[{%#]", text) or VAULT in text else text

    def unused(self) -> dict[str, object]:
        """The variables that the site sets and nothing has looked up, each with one of its values."""
        found = {name: value for scope in self._scopes.values() for name, value in scope.items()}
        return {
            name: found[name] for name in sorted(found.keys() - self.used) if found[name] != self._defaults.get(name)
        }

    def _in_folder(self, kind: str, name: str) -> dict[str, object]:
        base = self.inventory.folder / kind
        if (base / name).is_dir():
            return self._merged(sorted(path for path in (base / name).rglob("[!.]*") if _holds_variables(path)))
        paths = (base / f"{name}{suffix}" for suffix in ("", ".yml", ".yaml", ".json"))
        return self._merged(path for path in paths if path.is_file())

    def _merged(self, paths: Iterable[Path]) -> dict[str, object]:
        found: dict[str, object] = {}
        for path in paths:
            if read_text(path).startswith(VAULT):
                self._dropped.append(f"{path}: encrypted with ansible-vault")
            else:
                found |= read_yaml(path)
        return found


def is_true(value: object) -> bool:
    return str(value).lower() in ("yes", "true", "on", "1")


def _holds_variables(path: Path) -> bool:
    return path.is_file() and path.suffix in ("", ".yml", ".yaml", ".json")
