"""An S3 store at another site: Debian's RADOS Gateway on a small Ceph in a sandbox, with its data in memory."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

import botocore.config
import botocore.session
import external_ceph
from image_sandbox import Sandbox
from running_lab import wait_until

PORT, BUCKET, ACCESS, SECRET = 7490, "elsewhere", "backup-key", "a secret/with+signs"
_GATEWAY = f"""
[global]
osd_pool_default_pg_num = 1
osd_pool_default_pgp_num = 1
[client]
rgw_frontends = beast endpoint={{address}}:{PORT}
rgw_thread_pool_size = 16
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
