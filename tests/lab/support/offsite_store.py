"""An S3 store at another site: Debian's RADOS Gateway on a small Ceph in a sandbox, with its data in memory."""

from __future__ import annotations

import json
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import botocore.config
import botocore.session
import external_ceph
from image_sandbox import Sandbox, default_image, sandbox
from running_lab import wait_until

from fournines.programs import on_host
from fournines.services.offsite.settings import PROGRAM

PORT, BUCKET, ACCESS, SECRET = 7490, "elsewhere", "backup-key", "a secret/with+signs"
_GATEWAY = f"""
[global]
osd_pool_default_pg_num = 1
osd_pool_default_pgp_num = 1
[client]
rgw_frontends = beast endpoint={{address}}:{PORT}
rgw_thread_pool_size = 16
rgw_crypt_require_ssl = false
rgw_crypt_s3_kms_backend = testing
rgw_crypt_s3_kms_encryption_keys = key={"A" * 43}=
keyring = /etc/ceph/ceph.client.admin.keyring
"""


@dataclass(frozen=True)
class OffsiteStore:
    address: str

    @property
    def endpoint(self) -> str:
        return f"http://{self.address}:{PORT}"

    @property
    def url(self) -> str:
        return f"{self.endpoint}/{BUCKET}/clouds"

    def client(self) -> Any:
        config = botocore.config.Config(proxies={}, request_checksum_calculation="when_required")
        login = {"aws_access_key_id": ACCESS, "aws_secret_access_key": SECRET}
        return botocore.session.Session().create_client(
            "s3", "us-east-1", endpoint_url=self.endpoint, config=config, **login
        )

    def sizes(self) -> dict[str, int]:
        pages = self.client().get_paginator("list_objects_v2").paginate(Bucket=BUCKET)
        return {each["Key"]: each["Size"] for page in pages for each in page.get("Contents", ())}


def start(box: Sandbox, folder: Path, address: str) -> OffsiteStore:
    external_ceph.start(box, folder, address)
    conf = box.path("/etc/ceph/ceph.conf").read_text()
    box.write("/etc/ceph/ceph.conf", conf + _GATEWAY.format(address=address))
    box.run("ceph", "config", "set", "global", "osd_pool_default_pg_num", "1")
    box.run(
        "radosgw-admin",
        "user",
        "create",
        "--uid=backup",
        "--display-name=backup",
        f"--access-key={ACCESS}",
        f"--secret-key={SECRET}",
    )
    box.start("radosgw", "radosgw --name client.admin && echo READY", "READY")
    wait_until(lambda: f":{PORT} " in box.run("ss", "-Hltn"), "the gateway to listen")
    request = (
        "curl",
        "-fsS",
        "-XPUT",
        "--noproxy",
        "*",
        "--aws-sigv4",
        "aws:amz:default:s3",
        "--user",
        f"{ACCESS}:{SECRET}",
    )
    box.run(*request, f"http://{address}:{PORT}/{BUCKET}")
    return OffsiteStore(address)


@contextmanager
def with_program(folder: Path, image: Path | None = None) -> Generator[Sandbox]:
    """A sandbox with its own network, in which that Ceph is both the site and the store of `fournines-offsite`."""
    address = "10.75.99.1"
    image = image or default_image()
    with sandbox(folder / "sandbox", image, address) as box:
        box.unpack(image, folder / "packages", "restic", "python3-boto3")
        store = start(box, folder, address)
        box.run("sh", "-ec", "ceph osd pool create backups 4; rbd pool init backups")
        authority = "/etc/ssl/certs/ca-certificates.crt"
        s3 = {"endpoint": store.endpoint, "bucket": BUCKET, "prefix": "offsite/test/", "region": "us-east-1"}
        settings = {
            "cloud": "test",
            "host": "s1",
            "s3": s3 | {"access_key": ACCESS, "secret_key": SECRET, "authority": authority},
            "password": "password",
            "ceph": {"user": "admin", "keyring": "/etc/ceph/ceph.client.admin.keyring"},
            "pools": [external_ceph.POOLS["volumes"]],
            "gateway": {"url": store.endpoint, "authority": authority},
            "keep": 2,
            "streams": 2,
            "upload_megabits": None,
            "workers": [],
        }
        box.write("/etc/fournines/offsite.json", json.dumps(settings))
        box.write(PROGRAM, f"#!/usr/bin/python3 -I\n{on_host('offsite.py')}")
        box.path(PROGRAM).chmod(0o755)
        box.path("/var/lib/fournines").mkdir(exist_ok=True)
        box.run(PROGRAM, "prepare")
        yield box
