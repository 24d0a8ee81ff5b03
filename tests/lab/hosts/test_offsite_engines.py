"""The hosts' copies of RBD images and buckets, against Debian's Ceph and restic. No cloud is needed."""

import json
import os

import offsite_store
import pytest
from external_ceph import POOLS
from image_sandbox import default_image, sandbox
from running_lab import SUPPORT

from fournines.programs import bundle, on_host
from fournines.services.offsite.service import PROGRAM

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a sandbox needs root: namespaces and mounts"),
]

ADDRESS = "10.75.99.1"


@pytest.fixture(scope="module")
def box(lab_state, tmp_path_factory):
    folder, image = tmp_path_factory.mktemp("offsite"), default_image()
    with sandbox(folder / "sandbox", image, ADDRESS) as box:
        box.unpack(image, folder / "packages", "restic", "python3-boto3")
        store, authority = offsite_store.start(box, folder, ADDRESS), "/etc/ssl/certs/ca-certificates.crt"
        s3 = {
            "endpoint": store.endpoint,
            "bucket": offsite_store.BUCKET,
            "prefix": "offsite/test/",
            "region": "us-east-1",
        }
        settings = {
            "cloud": "test",
            "s3": s3 | {"access_key": offsite_store.ACCESS, "secret_key": offsite_store.SECRET, "authority": authority},
            "password": "password",
            "ceph": {"user": "admin", "keyring": "/etc/ceph/ceph.client.admin.keyring"},
            "pools": [POOLS["volumes"]],
            "gateway": {"url": store.endpoint, "authority": authority},
        }
        box.write(
            "/etc/fournines/offsite.json", json.dumps(settings | {"keep": 2, "streams": 2, "upload_megabits": 1000})
        )
        box.write(PROGRAM, f"#!/usr/bin/python3 -I\n{on_host('offsite.py')}")
        box.path(PROGRAM).chmod(0o755)
        box.path("/var/lib/fournines").mkdir(exist_ok=True)
        box.write("/srv/checks.py", bundle(SUPPORT / "offsite_engine_checks.py"))
        box.run(PROGRAM, "prepare")
        yield box


@pytest.mark.parametrize("check", ["random_histories", "increments", "deletions", "damage", "buckets", "lock"])
def test_copies_are_exact(box, check):
    print(box.run("python3", "/srv/checks.py", check))
