"""The gateways' account for Barbican."""

import json

import pytest
from edited_cloud import edited

from fournines.services import catalogue
from fournines.services.ceph import sse_kms

RADOSGW = catalogue()["radosgw"]


def test_the_password_is_only_in_a_secret_file_that_the_gateway_reads(cloud, vault):
    *files, unit = RADOSGW.resources(cloud, cloud.services["radosgw"].hosts[0], vault)
    password = json.loads(sse_kms.USER.step(cloud, vault).run.stdin)["user_password"]
    (file,) = (each for each in files if password in getattr(each, "content", ""))
    assert (file.secret, file.mode, file.path in unit.reads) == (True, 0o600, True)


@pytest.mark.parametrize("service", ["ceph", "radosgw"])
def test_a_user_from_an_override_stays(service, vault):
    cloud = edited(f"services.{service}.config={{client.rgw: {{rgw_keystone_barbican_user: ours}}}}")
    assert sse_kms.used(edited())
    resources = RADOSGW.resources(cloud, cloud.services["radosgw"].hosts[0], vault)
    assert [each.path for each in resources if "barbican" in getattr(each, "content", "")] == []
