"""Cinder's backends: the sections that `enabled_backends` names, and kolla-ansible's own for Ceph."""

from __future__ import annotations

from fournines.convert.draft import Draft
from fournines.convert.kolla import options
from fournines.convert.kolla.settings import Setting, take
from fournines.convert.kolla.variables import Variables, split
from fournines.services.openstack.cinder_backends import CEPH, RBD, supports_active_active
from fournines.services.overrides.oslo import option_types

_BACKENDS = ("services", "cinder", "backends")
_VALIDATED = (
    *("volume_driver", "volume_backend_name", "rbd_pool", "rbd_user", "rbd_secret_uuid", "rbd_ceph_conf"),
    *("rbd_cluster_name", "nas_host", "nas_share_path", "nfs_shares_config", "netapp_storage_protocol"),
)
"""The options that nines reads from a backend. The others go under `config`, which checks types and takes secrets."""
_ACTIVE_BACKUP = "services.cinder.strategy is active-backup, because the driver of a backend cannot run active-active"


def convert(draft: Draft, variables: Variables, settings: list[Setting]) -> None:
    """Takes the options that define backends from `settings`."""
    builtin = None
    if variables.flag("cinder_backend_ceph"):
        builtin = variables.get("cinder_backend_ceph_name") or "rbd-1"
        draft.differences.append(f"cinder_backend_ceph_name: the backend {builtin} is called {CEPH}")
    enabled = take(draft, settings, "cinder", "DEFAULT", "enabled_backends")
    names = list(dict.fromkeys(split(str(enabled.value) if enabled else builtin)))
    if enabled and builtin not in names and CEPH not in names:
        draft.differences.append(f"{enabled.origin}: the cloud also has the backend {CEPH}")
    own = [each for each in settings if each.service == "cinder" and not each.host and each.key in _VALIDATED]
    sections: dict[str, str] = {}
    for name in names:
        found = [each for each in own if each.section == name.lower()]
        target = CEPH if name == builtin and CEPH not in names else name
        if name != builtin:
            keys = {each.key for each in found}
            found += [each for each in own if each.section == "backend_defaults" and each.key not in keys]
            if not any(each.key == "volume_driver" for each in found):
                why = "no file under config/ sets its volume_driver for all hosts; add it to services.cinder.backends"
                draft.dropped.append(f"the backend {name} of enabled_backends: {why}")
                continue
        elif found or target != CEPH:
            draft.section(*_BACKENDS, target)["volume_driver"] = RBD
        sections[name.lower()] = target.lower()
        for each in found:
            options.put(draft, (*_BACKENDS, target, each.key), each)
    rest: list[Setting] = []
    for each in settings:
        if each.service != "cinder" or each.section in option_types("cinder"):
            rest.append(each)
        elif each.section not in sections:
            # The section of a disabled backend must not reach ours of the same name.
            if each.section == CEPH:
                draft.dropped.append(f"{each.origin}: the backend is not enabled")
            else:
                rest.append(each)
        elif each not in own:
            rest.append(each._replace(section=sections[each.section]))
    settings[:] = rest


def choose_strategy(draft: Draft) -> None:
    cinder = draft.section("services").get("cinder", {})
    if cinder.pop("strategy", None):
        draft.differences.remove(_ACTIVE_BACKUP)
    if not all(supports_active_active(str(each["volume_driver"])) for each in cinder.get("backends", {}).values()):
        cinder["strategy"] = "active-backup"
        draft.differences.append(_ACTIVE_BACKUP)
