"""memcached replicates sets and deletes to its peers, if it has any."""

from __future__ import annotations

from dataclasses import replace

import pytest

from fournines.deploy.firewall import listeners
from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault

MEMCACHED, PROXY = catalogue()["memcached"], catalogue()["haproxy-local"]


@pytest.mark.parametrize("members", [1, 2, 3])
def test_each_member_reaches_all_peers_through_the_local_proxy(cloud: Cloud, vault: Vault, members: int) -> None:
    placement = cloud.services["memcached"]
    cloud = replace(
        cloud, services={**cloud.services, "memcached": replace(placement, hosts=placement.hosts[:members])}
    )
    for at, host in enumerate(placement.hosts[:members]):
        resources = (*MEMCACHED.resources(cloud, host, vault), *PROXY.resources(cloud, host, vault))
        files = {each.path: each.content for each in resources if isinstance(each, File)}
        others = {each.name: 11221 + number for number, each in enumerate(placement.hosts[:members]) if number != at}
        for name, port in others.items():
            assert f'["to-{name}"] = {{ backends = {{ "127.0.0.1:{port}" }} }}' in files["/etc/memcached-routes.lua"]
            assert f"listen memcached-to-{name}\n    bind 127.0.0.1:{port}\n" in files["/etc/haproxy/local.cfg"]
        here = {(each.port.number, each.port.reach) for each in listeners(cloud, host) if each.service == "memcached"}
        if others:
            assert here == {(11211, "host"), (11212, "host"), (11213, "control"), (11221, "host")}
        else:
            assert here == {(11211, "host")}
            assert "proxy_config" not in files["/etc/memcached.conf"]
            assert "memcached" not in files["/etc/haproxy/local.cfg"]
            assert "/etc/memcached-routes.lua" not in files


def test_restarts_are_not_rate_limited(cloud: Cloud, vault: Vault) -> None:
    resources = MEMCACHED.resources(cloud, cloud.services["memcached"].hosts[0], vault)
    (drop_in,) = (each.content for each in resources if isinstance(each, File) and ".service.d/" in each.path)
    unit, service = drop_in.split("[Service]")
    assert "StartLimitIntervalSec=0" in unit.splitlines()
    assert "RestartSec=1" in service.splitlines()
