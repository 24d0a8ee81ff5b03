"""The configuration of `onhost/offsite.py`, which the job and its workers share."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from fournines.model.cloud import Cloud, Host
from fournines.model.resources import Absent, File, Resource
from fournines.programs import on_host
from fournines.services.backup import service as backup
from fournines.services.ceph import cluster as ceph
from fournines.services.offsite.onhost.offsite_points import folder_of
from fournines.services.offsite.options import bucket, options
from fournines.state import Vault

USER = "fournines-offsite"
"""In Ceph."""
PROGRAM = "/usr/local/sbin/fournines-offsite"
"""Followed by a verb of `onhost/offsite.py`."""
PACKAGES = ("restic", "python3-boto3", *ceph.CLIENT_PACKAGES)
_BUCKET_CA = "/etc/fournines/offsite-ca.crt"


def _store(cloud: Cloud) -> tuple[dict[str, str], str | None]:
    store = bucket(cloud)
    assert store is not None  # noqa: S101
    return backup.bucket_settings(*store, _BUCKET_CA)


def ceph_login(cloud: Cloud, vault: Vault, user: str) -> dict[str, str]:
    return {"user": ceph.login(cloud, vault, user), "keyring": ceph.keyring_of(vault, user)}


def shared(cloud: Cloud, vault: Vault) -> dict[str, Any]:
    s3 = _store(cloud)[0]
    return options(cloud).model_dump(include={"keep", "streams", "upload_megabits"}) | {
        "cloud": cloud.name,
        "s3": s3 | {"prefix": s3["prefix"] + folder_of(cloud.name)},
        "password": vault.password("offsite repository"),
        "ceph": ceph_login(cloud, vault, USER),
    }


def files(cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
    authority = _store(cloud)[1]
    yield from ceph.client_files(cloud, host, vault, USER, "root")
    yield File(path=_BUCKET_CA, content=authority) if authority else Absent(path=_BUCKET_CA)
    yield File(path=PROGRAM, content=f"#!/usr/bin/python3 -I\n{on_host('offsite.py')}", mode=0o755)
