"""Keystone's domain-specific files: config/keystone/domains/keystone.NAME.conf."""

from __future__ import annotations

from pathlib import Path

from fournines.convert.draft import Draft
from fournines.convert.kolla import settings
from fournines.convert.kolla.files import Ini
from fournines.convert.kolla.variables import Variables, is_true
from fournines.model.spec.placeholders import FILL_IN
from fournines.services.openstack.keystone_identity import Ldap

_TLS = ("use_tls", "tls_cacertfile")


def convert(draft: Draft, variables: Variables, name: str, ini: Ini, file: Path) -> None:
    domain = ("services", "keystone", "domains", name)
    found = list(settings.read(draft, variables, ini, file, "keystone", variables.members("control")))
    values = {each.key: str(each.value) for each in found}
    driver = values.get("driver", "ldap" if "ldap" in ini else "sql")
    if driver not in ("ldap", "sql"):
        draft.dropped.append(f"{file}: nines has the identity drivers sql and ldap only")
        return
    draft.put(domain, {"ldap": {"url": FILL_IN, "suffix": FILL_IN}} if driver == "ldap" else {}, str(file))
    secure = "ldaps:" in values.get("url", "") or is_true(values.get("use_tls"))
    for each in found:
        ldap = each.section == driver == "ldap"
        if ldap and each.key in Ldap.model_fields:
            draft.put((*domain, "ldap", each.key), each.value, each.origin)
        elif ldap and (each.key == "password" or (secure and each.key in _TLS)):
            # The CA's path is one inside a container.
            key = "password_file" if each.key == "password" else "ca_file"
            draft.put((*domain, "ldap", key), FILL_IN, each.origin)
            draft.remarks[each.origin] = f"the {key} for {each.origin}"
        elif (each.section, each.key) != ("identity", "driver"):
            draft.dropped.append(f"{each.origin}: a domain with the driver {driver} has no such key here")
    if driver == "ldap":
        section = draft.section(*domain, "ldap")
        if secure:
            section["ca_file"] = FILL_IN
        if "user" in section or "password_file" in section:
            section.setdefault("user", FILL_IN)
            section["password_file"] = FILL_IN
