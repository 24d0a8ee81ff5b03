"""What anybody may do to the cloud's disks and memory."""

from __future__ import annotations

import configparser
import json
from dataclasses import replace

import pytest

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault


def told(cloud: Cloud, vault: Vault, service: str, path: str) -> configparser.RawConfigParser:
    host = cloud.services[service].hosts[0]
    files = (each for each in catalogue()[service].resources(cloud, host, vault) if isinstance(each, File))
    parser = configparser.RawConfigParser()
    parser.read_string(next(file.content for file in files if file.path == path))
    return parser


def having(cloud: Cloud, service: str, **options: object) -> Cloud:
    placement = replace(cloud.services[service], options=options)
    return replace(cloud, services={**cloud.services, service: placement})


def test_nobody_writes_to_a_controllers_disk_by_importing_images(cloud: Cloud, vault: Vault) -> None:
    path = "/etc/glance/glance-api.conf"
    assert told(cloud, vault, "glance", path)["DEFAULT"]["enabled_import_methods"] == "[]"
    chosen = having(cloud, "glance", import_methods=["glance-direct", "web-download"])
    assert told(chosen, vault, "glance", path)["DEFAULT"]["enabled_import_methods"] == "[glance-direct,web-download]"


def test_no_project_fills_ceph_with_images_or_objects(cloud: Cloud, vault: Vault) -> None:
    images = told(cloud, vault, "glance", "/etc/glance/glance-api.conf")
    assert images["DEFAULT"]["user_storage_quota"] == "1000GB"
    less = having(cloud, "radosgw", project_gigabytes=2)
    for asked, gigabytes in ((cloud, 1000), (less, 2)):
        gateway = told(asked, vault, "radosgw", "/etc/ceph/radosgw.conf")
        host = cloud.services["radosgw"].hosts[0].name
        assert int(gateway[f"client.rgw.{host}"]["rgw_user_default_quota_max_size"]) == gigabytes * 1024**3


def test_nobody_fills_a_controllers_memory_through_the_dashboard(cloud: Cloud, vault: Vault) -> None:
    """Without a limit one request takes half of it, and needs no password."""
    uwsgi = told(cloud, vault, "horizon", "/etc/horizon/fournines-uwsgi.ini")["uwsgi"]
    assert int(uwsgi["limit-post"]) <= 1 << 30


@pytest.mark.parametrize(("service", "path"), [("neutron-l3", "l3_agent.ini"), ("neutron-dhcp", "dhcp_agent.ini")])
def test_no_guest_keeps_others_from_their_metadata(cloud: Cloud, vault: Vault, service: str, path: str) -> None:
    """Both have proxies for it: of routers, and of networks without one."""
    limits = told(cloud, vault, service, f"/etc/neutron/{path}")["metadata_rate_limiting"]
    assert limits["rate_limit_enabled"] == "true"
    assert int(limits["base_query_rate_limit"]) == int(limits["burst_query_rate_limit"]) >= 100, "a guest's first boot"


def test_who_reads_customers_images_is_no_administrator(cloud: Cloud, vault: Vault) -> None:
    """A file that Glance was made to show, such as its own configuration, then opens no more than images."""
    enter = next(step for step in catalogue()["keystone"].steps(cloud, vault) if "catalogue" in step.name)
    roles = {each["user"]: each["roles"] for each in json.loads(enter.run.stdin)["services"]}
    assert roles["glance"] == roles["placement"] == ["service"]
    assert roles["nova"] == ["admin", "service"]
