"""Limits that keep a tenant from exhausting the cloud's disks and memory."""

from __future__ import annotations

import configparser
import json
from dataclasses import replace

import pytest

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault


def rendered_ini(cloud: Cloud, vault: Vault, service: str, path: str) -> configparser.RawConfigParser:
    host = cloud.services[service].hosts[0]
    files = (each for each in catalogue()[service].resources(cloud, host, vault) if isinstance(each, File))
    parser = configparser.RawConfigParser()
    parser.read_string(next(file.content for file in files if file.path == path))
    return parser


def with_options(cloud: Cloud, service: str, **options: object) -> Cloud:
    placement = replace(cloud.services[service], options=options)
    return replace(cloud, services={**cloud.services, service: placement})


def test_web_download_is_off_by_default(cloud: Cloud, vault: Vault) -> None:
    path = "/etc/glance/glance-api.conf"
    assert rendered_ini(cloud, vault, "glance", path)["DEFAULT"]["enabled_import_methods"] == "[glance-direct]"
    chosen = with_options(cloud, "glance", import_methods=["glance-direct", "web-download"])
    assert (
        rendered_ini(chosen, vault, "glance", path)["DEFAULT"]["enabled_import_methods"]
        == "[glance-direct,web-download]"
    )


def test_images_and_objects_have_project_quotas(cloud: Cloud, vault: Vault) -> None:
    images = rendered_ini(cloud, vault, "glance", "/etc/glance/glance-api.conf")
    assert images["DEFAULT"]["user_storage_quota"] == "1000GB"
    less = with_options(cloud, "radosgw", project_gigabytes=2)
    for variant, gigabytes in ((cloud, 1000), (less, 2)):
        gateway = rendered_ini(variant, vault, "radosgw", "/etc/ceph/radosgw.conf")
        host = cloud.services["radosgw"].hosts[0].name
        assert int(gateway[f"client.rgw.{host}"]["rgw_user_default_quota_max_size"]) == gigabytes * 1024**3


def test_the_dashboard_limits_the_request_size(cloud: Cloud, vault: Vault) -> None:
    """Without a limit, one unauthenticated request could take half of the memory."""
    uwsgi = rendered_ini(cloud, vault, "horizon", "/etc/horizon/fournines-uwsgi.ini")["uwsgi"]
    assert int(uwsgi["limit-post"]) <= 1 << 30


@pytest.mark.parametrize(("service", "path"), [("neutron-l3", "l3_agent.ini"), ("neutron-dhcp", "dhcp_agent.ini")])
def test_metadata_requests_are_rate_limited(cloud: Cloud, vault: Vault, service: str, path: str) -> None:
    """Both agents start metadata proxies: for routers, and for isolated networks."""
    limits = rendered_ini(cloud, vault, service, f"/etc/neutron/{path}")["metadata_rate_limiting"]
    assert limits["rate_limit_enabled"] == "true"
    assert int(limits["base_query_rate_limit"]) == int(limits["burst_query_rate_limit"]) >= 100, "a guest's first boot"


def test_glance_and_placement_have_no_admin_role(cloud: Cloud, vault: Vault) -> None:
    """If Glance is tricked into serving a file such as its own configuration, the password gives no admin role."""
    enter = next(step for step in catalogue()["keystone"].steps(cloud, vault) if "endpoints" in step.name)
    roles = {user: each["roles"] for each in json.loads(enter.run.stdin)["services"] for user in each["users"]}
    assert roles["glance"] == roles["placement"] == ["service"]
    assert roles["nova"] == ["admin", "service"]
