"""An existing Ceph: the variables that choose it, and its ceph.conf files."""

from __future__ import annotations

import re
from pathlib import Path

from fournines.convert.draft import Draft
from fournines.convert.kolla.variables import Variables
from fournines.model.spec.placeholders import FILL_IN

_CEPH = ("services", "ceph")
_STORED = {"glance": "images", "cinder": "volumes", "nova": "guests' root and ephemeral disks"}
_POOLS = {"glance": "images", "cinder": "volumes", "cinder-backup": "backups", "nova": "vms"}
_MONITOR = re.compile(r"(?:v[12]:)?([0-9]+(?:\.[0-9]+){3})(?::(?:3300|6789))?(?:/[0-9]+)?")


def convert(draft: Draft, variables: Variables) -> bool:
    """Whether the site has an external Ceph."""
    elsewhere = [name for name in _STORED if not variables.flag(f"{name}_backend_ceph", _group(name))]
    draft.differences += [f"{name}_backend_ceph is off, but {_STORED[name]} are in Ceph here" for name in elsewhere]
    if len(elsewhere) == len(_STORED):
        return False
    draft.section(*_CEPH).update(strategy="external", fsid=FILL_IN, monitors=FILL_IN)
    for user, pool in _POOLS.items():
        prefix = f"ceph_{user.replace('-', '_')}"
        if name := variables.get(f"{prefix}_user", _group(user)):
            draft.put((*_CEPH, "users", user, "name"), name, f"{prefix}_user")
        if name or user in ("glance", "cinder"):
            draft.section(*_CEPH, "users", user)["key_file"] = FILL_IN
        if name := variables.get(f"{prefix}_pool_name", _group(user)):
            draft.put((*_CEPH, "pools", pool), name, f"{prefix}_pool_name")
    return True


def _group(service: str) -> str:
    return "compute" if service == "nova" else "control"


def read_conf(draft: Draft, file: Path, text: str) -> None:
    """The first file names the cluster. Ceph allows indentation and spaces in keys, which oslo.config does not."""
    pairs = (re.split("[#;]", line)[0].partition("=") for line in text.splitlines())
    options = {re.sub(r"[ -]+", "_", key.strip()): value.strip(' \t"') for key, equals, value in pairs if equals}
    found: dict[str, object] = {}
    if re.fullmatch(r"[0-9a-fA-F-]+", options.get("fsid", "")):
        found["fsid"] = options.pop("fsid").lower()
    monitors = [_MONITOR.fullmatch(each) for each in re.findall(r"[^][,\s]+", options.get("mon_host", ""))]
    if monitors and all(monitors):
        del options["mon_host"]
        found["monitors"] = sorted({each[1] for each in monitors if each})
    section = draft.section(*_CEPH)
    names = {"fsid": "fsid", "monitors": "mon_host"}
    if other := next((key for key in found if section[key] not in (FILL_IN, found[key])), None):
        first = draft.origins[*_CEPH, other][0]
        draft.dropped.append(f"{file}: a cloud has one Ceph cluster, and this file differs from {first}")
        return
    for key, value in found.items():
        draft.put((*_CEPH, key), value, f"{file}: {names[key]}")
    if options:
        why = "only the fsid, and monitors with IPv4 addresses and the default ports, are converted"
        draft.dropped.append(f"{file}: {', '.join(options)}: {why}")
