"""`nines repair` lists the resources of deleted projects, and nothing else of theirs happens."""

import json
from types import SimpleNamespace

import pytest

from fournines.cli.clouds import load
from fournines.errors import HostError
from fournines.ops.orphans import orphans
from fournines.state import Vault

ALIVE, UNLISTED, GONE = "a" * 32, "b" * 32, "c" * 32
BUCKET = {"bucket": "my site", "usage": {"rgw.main": {"size": 3 << 20}}, "creation_time": "2027-01-01T00:00:00.5Z"}
NEW_YEAR = 1798761600


class FakeSite:
    def __init__(self, folder):
        self.cloud = load("lab")
        self.vault = Vault(folder)
        self.dead = set()
        self.missing_status = 404

    def client(self):
        return SimpleNamespace(sdk=SimpleNamespace(identity=self))

    def get(self, path):
        status = self.missing_status if path.endswith(GONE) else 200

        def raise_for_status():
            if status != 200:
                raise ConnectionError(status)

        body = {"projects": [{"id": ALIVE}]}
        return SimpleNamespace(status_code=status, json=lambda: body, raise_for_status=raise_for_status)

    def run(self, host, command):
        if host in self.dead:
            raise HostError(host, "is unreachable", code="HOST-UNREACHABLE")
        match command.argv:
            case (*_, "owners"):
                return json.dumps({"found": [ALIVE, UNLISTED, GONE, "cinder-image-cache"], "unreadable": {}})
            case (_, _, "resources", *projects):
                volume = {"service": "cinder", "kind": "volume", "id": "v", "size": 2 << 30, "created": NEW_YEAR}
                return json.dumps({"found": [volume | {"project": each} for each in projects], "unreadable": {}})
            case (*_, "metadata", "list", "bucket"):
                return json.dumps([f"{ALIVE}/other", f"{GONE}/my site"])
        assert command.argv[-3:] == ("bucket", "stats", f"--uid={GONE}${GONE}")
        return json.dumps([BUCKET])


@pytest.fixture
def site(tmp_path):
    return FakeSite(tmp_path)


def test_only_a_deleted_projects_resources_are_listed_with_size_age_and_owner(site):
    site.dead = {"s1"}
    found = orphans(site, "c1")
    volume, bucket = found.findings
    assert found.unreadable == {}
    assert volume.details(NEW_YEAR + 3 * 86400) == f"2.0 GiB, 3 days old, project {GONE}"
    assert volume.advice.endswith("openstack volume delete v")
    assert bucket.details(NEW_YEAR + 3600) == f"3.0 MiB, 1.0 hours old, project {GONE}"
    assert bucket.advice.endswith(f"bucket rm --purge-objects '--bucket={GONE}/my site'")
    assert not volume.repairable
    assert not bucket.repairable


def test_what_cannot_be_read_is_unknown(site):
    site.dead = {"s1", "s2", "s3"}
    site.missing_status = 503
    found = orphans(site, "c1")
    assert found.findings == ()
    assert found.unreadable.keys() == {"deleted projects", "deleted projects' buckets"}
