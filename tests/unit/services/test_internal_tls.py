"""`internal.tls`, and what hosts other than controllers may hold."""

import json
import re
from pathlib import Path

import pytest
from edited_cloud import edited, refused
from real_hosts import resources

from fournines.deploy import firewall
from fournines.model.endpoints import TLS_OFFSET
from fournines.model.resources import File
from fournines.services import implementing
from fournines.services.haproxy import backend_tls
from fournines.services.openstack import keystone_catalog
from fournines.services.openstack.common.onhost import drain
from fournines.services.protocols import Networked

CLOUDS = Path(__file__).parents[3] / "clouds"
LAB, METAL = CLOUDS / "lab.yaml", CLOUDS / "metal-example.yaml"


def files(cloud, vault, host):
    return {each.path: each.content for each in resources(cloud, vault, host) if isinstance(each, File)}


@pytest.mark.parametrize(
    ("file", "changes", "on"),
    [
        (LAB, (), False),
        (LAB, ("internal={tls: true}",), True),
        (METAL, (), True),
        (METAL, ("internal={tls: false}",), False),
    ],
)
def test_it_is_the_default_on_real_hosts(file, changes, on):
    cloud = edited(*changes, file=file)
    assert (cloud.internal_tls, backend_tls.NAME in cloud.services) == (on, on)


def test_the_proxy_is_not_chosen_as_a_service():
    assert "internal.tls" in str(refused("services.haproxy-tls={}", file=LAB))


@pytest.mark.parametrize("name", ["lab", "cells", "pair", "small"])
def test_every_remote_server_is_verified_at_a_port_that_its_host_opens(name, vault):
    cloud = edited("internal={tls: true}", file=CLOUDS / f"{name}.yaml")
    order = list(cloud.services)
    assert order.index(backend_tls.NAME) < order.index("haproxy")
    balancer = cloud.having("control")[0]
    servers = re.findall(
        r"^ +server (\w+)\S* (\S+):(\d+)(.*)", files(cloud, vault, balancer.name)["/etc/haproxy/haproxy.cfg"], re.M
    )
    remote = [each for each in servers if each[1] not in (balancer.management, cloud.vip)]
    assert remote
    rendered = {host: files(cloud, vault, host)["/etc/haproxy/tls.cfg"] for host in {each[0] for each in remote}}
    for host, address, port, options in remote:
        assert re.match(rf" ssl verify required \S+ \S+ verifyhost {host} port {int(port) - TLS_OFFSET} ", options)
        assert f"bind {address}:{port} ssl " in rendered[host]
        assert int(port) in {each.port.number for each in firewall.listeners(cloud, cloud.host(host))}


def test_whatever_closes_a_server_closes_its_tls_port(metal, vault):
    """Otherwise the proxy would accept a request, and the load balancer could not redispatch it."""
    assert f"10.0.0.1 . {5000 + TLS_OFFSET}" in drain.rules("10.0.0.1", 5000, refuse=True)
    gates = [text for path, text in files(metal(), vault, "ctl1").items() if path.endswith("-gate")]
    assert len(gates) == 2
    for gate in gates:
        ports = {int(each) for each in re.findall(r"dport (\d+)", gate)}
        assert 5000 in ports
        assert {port + TLS_OFFSET for port in ports if port < TLS_OFFSET} <= ports


def test_every_database_url_has_the_ca(metal, vault):
    urls = re.findall(r"(?m)^\w+ = mysql\+pymysql://.*", "".join(files(metal(), vault, "ctl1").values()))
    assert len(urls) > 8
    assert [url for url in urls if "&ssl_ca=" not in url] == []


@pytest.mark.parametrize("name", ["lab", "ovn", "cells"])
def test_only_controllers_hold_certificates_that_etcd_and_galera_accept(name):
    cloud = edited("internal={tls: true}", "services.logs={}", file=CLOUDS / f"{name}.yaml")
    held = [
        certificate
        for service in implementing(cloud, Networked)
        for host in service.placement.hosts
        if host.roles.isdisjoint(("control", "cell"))
        for certificate in service.certificates(cloud, host)
    ]
    assert held
    assert [each.name for each in held if not each.node] == []


@pytest.mark.parametrize("host", ["cmp01", "sto1"])
def test_only_controllers_hold_an_administrators_password(metal, vault, host):
    cloud = metal()
    entries = json.loads(keystone_catalog.step(cloud, vault).run.stdin)["services"]
    passwords = {password: each["roles"] for each in entries for password in each["users"].values()}
    text = "".join(files(cloud, vault, host).values())
    held = [roles for password, roles in passwords.items() if password in text]
    assert held
    assert [roles for roles in held if "admin" in roles] == []
    assert vault.password("admin") not in text
