"""The public VIP, with IPv6, on a network of its own."""

from __future__ import annotations

import os
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor, wait
from http.client import HTTPSConnection
from urllib.parse import urlsplit

import pytest
from running_lab import RunningLab, wait_until

from fournines.hosts import Links
from fournines.services.pacemaker.service import standby

pytestmark = [pytest.mark.lab, pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root")]


def vips(lab: RunningLab) -> list[str]:
    found = [str(each.address) for each in lab.cloud.public_vips]
    assert len(found) == 2, "the lab needs vip and vip6 on its public network"
    return found


def connect(lab: RunningLab, address: str) -> ssl.SSLSocket:
    context = ssl.create_default_context(cafile=lab.state.vault().ca_file)
    return context.wrap_socket(socket.create_connection((address, 5000), 5), server_hostname=address)


def get(connection: ssl.SSLSocket, host: str) -> str:
    with connection:
        host = f"[{host}]" if ":" in host else host
        connection.sendall(f"GET /v3 HTTP/1.0\r\nHost: {host}:5000\r\n\r\n".encode())
        return connection.makefile().read()


def holders(lab: RunningLab, address: str) -> list[str]:
    seen = {
        host.name: lab.on(host.name, "ip", "-o", "address", "show", "to", address)
        for host in lab.cloud.having("control")
    }
    return [name for name, text in seen.items() if any(line.split()[1] != "lo" for line in text.splitlines())]


def await_move(lab: RunningLab, old: str) -> None:
    every = (lab.cloud.vip, *vips(lab))
    wait_until(lambda: all(holders(lab, each) not in ([], [old]) for each in every), f"the VIPs to leave {old}", 45)


def test_status_and_certificates(lab: RunningLab) -> None:
    status = lab.json("status", exits=(0, 1))
    assert status["public_vips"] == [status["vip"] | {"address": each} for each in vips(lab)]
    certificate = status["certificates"]["api-public"]
    assert certificate["problems"] == []
    assert certificate["days_left"] > 30


def test_customers_never_learn_the_internal_vip(lab: RunningLab, sdk) -> None:
    cloud = lab.cloud
    urls = {each.url for each in sdk.identity.endpoints(interface="public")}
    assert {urlsplit(url).hostname for url in urls} == {cloud.public.name if cloud.public else cloud.public_address}
    for address in vips(lab):
        response = get(connect(lab, address), address)
        assert response.split()[1] == "200"
        assert address in response
        assert cloud.vip not in response


def test_only_public_endpoints_are_open(lab: RunningLab) -> None:
    for address in vips(lab):
        for port in (22, 3306, 8775):
            with pytest.raises(TimeoutError):
                socket.create_connection((address, port), 1)
    customer = str(lab.cloud.networks[lab.cloud.public_vips[0].network].gateway)
    with pytest.raises(TimeoutError):
        socket.create_connection((lab.cloud.vip, 5000), 1, (customer, 0))
    assert get(connect(lab, lab.cloud.vip), lab.cloud.vip).split()[1] == "200"


def test_replies_leave_through_the_public_gateway(lab: RunningLab) -> None:
    holder, network = lab.vip_holder(), lab.cloud.networks[lab.cloud.public_vips[0].network]
    for vip, client, gateway in zip(
        vips(lab), ("203.0.113.9", "2001:db8:9::9"), (network.gateway, network.gateway6), strict=True
    ):
        assert f"via {gateway} " in lab.on(holder, "ip", "route", "get", client, "from", vip)


def test_a_planned_move_keeps_connections(lab: RunningLab) -> None:
    old, context = lab.vip_holder(), ssl.create_default_context(cafile=lab.state.vault().ca_file)
    endpoint = lab.cloud.endpoints["radosgw"]
    assert endpoint.keep_alive
    clients = [HTTPSConnection(address, endpoint.vip_port, timeout=15, context=context) for address in vips(lab)]

    def ask() -> list[int]:
        """Sends a request on each connection, and returns the local ports."""
        for client in clients:
            client.request(*endpoint.check.split())
            response = client.getresponse()
            response.read()
            assert response.status == 200
        return [client.sock.getsockname()[1] for client in clients]

    try:
        ports = ask()
        with ThreadPoolExecutor(1) as pool:
            moving = pool.submit(lab.on, old, *standby(on=True).argv)
            while not wait([moving], 0.2).done:
                assert ask() == ports
            moving.result()
        assert ask() == ports
        await_move(lab, old)
    finally:
        lab.on(old, *standby(on=False).argv)
        for client in clients:
            client.close()


def test_the_vips_leave_a_host_without_its_public_link(lab: RunningLab) -> None:
    old = lab.vip_holder()
    driver = lab.fleet[old]
    assert isinstance(driver, Links)
    try:
        driver.cut_links(90, (lab.cloud.public_vips[0].network,))
        await_move(lab, old)
        for address in vips(lab):
            assert get(connect(lab, address), address).split()[1] == "200"
    finally:
        driver.restore_links()
        lab.on(old, "crm_resource", "--cleanup")
