"""RADOS Gateway's configuration, catalogue entries, Ceph user and facts."""

from __future__ import annotations

import configparser
import json
import socket
import struct
import threading
from pathlib import Path

import pytest

from fournines.clients.prober.selection import api_of
from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph.onhost import radosgw_facts
from fournines.services.ceph.onhost.ceph_client import admin_socket
from fournines.state import Vault

RADOSGW = catalogue()["radosgw"]


@pytest.fixture
def files(cloud: Cloud, vault: Vault) -> dict[str, File]:
    host = cloud.services["radosgw"].hosts[0]
    return {each.path: each for each in RADOSGW.resources(cloud, host, vault) if isinstance(each, File)}


def test_the_configuration_extends_the_hosts_ceph_conf(cloud: Cloud, vault: Vault, files: dict[str, File]) -> None:
    host = cloud.services["radosgw"].hosts[0]
    conf = files["/etc/ceph/radosgw.conf"]
    assert conf.content.startswith(ceph.host_conf(cloud, host, vault))
    parser = configparser.RawConfigParser()
    parser.read_string(conf.content)
    own = parser[f"client.rgw.{host.name}"]
    assert own["rgw_frontends"] == f"beast endpoint={host.management}:7480"
    assert own["rgw_keystone_url"] == f"https://{cloud.vip}:5000"
    assert files[own["rgw_keystone_admin_password_path"]].content == "PASSWORD(service radosgw)"
    assert own["keyring"] in files
    assert not conf.secret, "its diff can be shown"
    unit = files["/etc/systemd/system/ceph-radosgw.service"].content
    assert "StartLimitIntervalSec=0" in unit
    assert f"--name client.rgw.{host.name} " in unit


def test_keystone_offers_gateways_no_http2(cloud: Cloud, vault: Vault) -> None:
    host = cloud.services["haproxy"].hosts[0]
    found = {each.path: each for each in catalogue()["haproxy"].resources(cloud, host, vault) if isinstance(each, File)}
    binds = [line for line in found["/etc/haproxy/haproxy.cfg"].content.splitlines() if line.startswith("    bind ")]
    assert [line.endswith(" alpn http/1.1") for line in binds if ":5000 ssl" in line] == [True]
    assert sum("alpn" in line for line in binds) == 1


def test_the_catalogue_lists_swift_and_s3(cloud: Cloud, vault: Vault) -> None:
    enter = next(step for step in catalogue()["keystone"].steps(cloud, vault) if "endpoints" in step.name)
    listed = [each for each in json.loads(enter.run.stdin)["services"] if "radosgw" in each["users"]]
    assert [(each["name"], each["type"], each["url"]) for each in listed] == [
        ("radosgw", "object-store", f"https://{cloud.vip}:8080/swift/v1/AUTH_%(project_id)s"),
        ("s3", "s3", f"https://{cloud.vip}:8080"),
        ("object-store-s3", "object-store-s3", f"https://{cloud.vip}:8080"),
    ]


def test_each_gateway_can_access_only_rgw_pools(cloud: Cloud, vault: Vault) -> None:
    step = next(iter(RADOSGW.steps(cloud, vault)))
    wanted = json.loads(step.run.stdin)
    assert set(wanted["users"]) == {f"client.rgw.{host.name}" for host in cloud.services["radosgw"].hosts}
    for user in wanted["users"].values():
        assert user["caps"] == {"mon": "allow r", "mgr": "allow r", "osd": "allow rwx tag rgw *=*"}
    assert {pool["application"] for pool in wanted["pools"].values()} == {"rgw"}


def test_facts(tmp_path: Path) -> None:
    """Through a fake admin socket."""
    path = str(tmp_path / "asok")
    counters = {"rgw": {"req": 7, "failed_req": 2, "qactive": 1, "qlen": 0}, "objecter": {"op": 3}}

    def answer(server: socket.socket) -> None:
        client, _ = server.accept()
        with client:
            request = json.loads(client.recv(1000).rstrip(b"\0"))
            data = json.dumps(counters if request["prefix"] == "perf dump" else {}).encode()
            client.sendall(struct.pack(">I", len(data)) + data)

    with socket.socket(socket.AF_UNIX) as server:
        server.bind(path)
        server.listen()
        thread = threading.Thread(target=answer, args=(server,))
        thread.start()
        assert radosgw_facts.facts(admin_socket(path, "perf dump")) == {"requests": 7, "failed": 2, "active": 1}
        thread.join()


def test_probes_get_their_s3_key_from_the_member_that_apply_creates(cloud: Cloud, vault: Vault) -> None:
    (step,) = (each for each in RADOSGW.steps(cloud, vault) if "fournines-member" in each.name)
    made = json.loads(step.run.stdin)
    login = api_of(cloud, vault).as_member()
    assert (login.username, login.password, login.project) == (made["user"], made["user_password"], made["project"])
    assert (made["project"], made["role"]) == ("fournines-member", "member")
