"""What a controller has only one of hangs, or stays away, on the standing lab: its clients are served all the same."""

from __future__ import annotations

import asyncio
import os

import pytest
from standing_lab import Standing, until

from fournines.clients.prober.selection import api_of
from fournines.clients.probes import Session, api_probe
from fournines.drills.faults import named
from fournines.model.cloud import Host
from fournines.services.supervision.onhost.outlier import DRAIN

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def ask(standing: Standing, *probes: str) -> None:
    """Each of them often enough to meet every controller. Raises unless all are answered well."""

    async def run() -> None:
        async with Session(api_of(standing.cloud, standing.state.vault())) as session:
            await session.prepare(deadline_s=30)
            for seq, name in enumerate(probes * 6):
                async with asyncio.timeout(30):
                    await api_probe(name).once(session, seq)

    asyncio.run(run())


@pytest.mark.parametrize("unit", ["haproxy", "haproxy-local", "memcached"])
def test_a_proxy_or_cache_that_hangs_is_started_again(standing: Standing, unit: str) -> None:
    host = next(name for name in ("c3", "c2") if name != standing.vip_holder())
    before = standing.main_process(host, unit)
    fault, target = named("freeze").aimed(unit), [standing.fleet[host]]
    fault.inject(target)
    try:
        until(lambda: standing.main_process(host, unit) not in (before, "0"), f"{unit} to be started again", 45)
    finally:
        fault.heal(target)
    standing.well()


_CUT_OFF_WHILE_CONNECTING = """
import socket, subprocess

def told(command):
    with socket.socket(socket.AF_UNIX) as proxy:
        proxy.connect("/run/haproxy-local.sock")
        proxy.sendall(command.encode() + b"\\n")
        return proxy.makefile().read()

subprocess.run(["nft", "add table ip silent; add chain ip silent out { type filter hook output priority 0; };"
    "add rule ip silent out ip daddr != 127.0.0.1 tcp dport 3306 tcp flags syn drop"], check=True)
try:
    client = socket.create_connection(("127.0.0.1", 3306), timeout=15)
    mine = f":{client.getsockname()[1]} fe=galera be=galera srv=c"
    assert any(mine in told("show sess") for _ in range(1000)), "the proxy never tried to connect"
    told(";".join(f"shutdown sessions server galera/{name}" for name in ("c1", "c2", "c3")))
finally:
    subprocess.run(["nft", "delete table ip silent"], check=True)
try:
    print(client.recv(1) or "closed")
except TimeoutError:
    print("left waiting")
"""


def test_who_connects_to_a_database_as_it_is_given_up_is_told_so(standing: Standing) -> None:
    """The proxy left them waiting, and Nova answered nobody until its own timeout."""
    assert standing.on("c2", "python3", "-c", _CUT_OFF_WHILE_CONNECTING).strip() == "closed"
    standing.well()


_SILENT_ONCE_CONNECTED = """
import socket, subprocess, sys

client = socket.create_connection(("127.0.0.1", 3306), timeout=float(sys.argv[1]))
assert b"MariaDB" in client.recv(4096)
subprocess.run(["nft", "add table ip silent; add chain ip silent in { type filter hook input priority 0; };"
    "add rule ip silent in ip saddr != 127.0.0.1 tcp sport 3306 drop"], check=True)
try:
    if sys.argv[2] == "asking":
        client.sendall(b"?")
    print(client.recv(1) or "closed")
except TimeoutError:
    print("left waiting")
finally:
    subprocess.run(["nft", "delete table ip silent"], check=True)
"""


@pytest.mark.parametrize("client", ["idle", "asking"])
def test_clients_of_a_silent_database_are_told_so_though_no_check_fails(standing: Standing, client: str) -> None:
    """As none does in the proxy's old process after a reload. Nova waited out its own timeout in each pool."""
    patience = str(standing.cloud.timers.database_read)
    assert standing.on("c2", "python3", "-c", _SILENT_ONCE_CONNECTED, patience, client).strip() == "closed"
    standing.well()


def test_a_controller_without_its_own_proxy_is_given_no_requests(standing: Standing) -> None:
    """Its APIs passed their checks, and answered 500 for as long as that lasted."""
    standing.on("c2", "systemctl", "stop", "haproxy-local")
    try:
        ask(standing, "token", "compute-read", "placement-read", "image-read")
    finally:
        standing.on("c2", "systemctl", "start", "haproxy-local")
    standing.well()


@pytest.mark.parametrize(
    ("endpoint", "path", "status"),
    [("glance", "/v2/images", 401), ("glance", "/v2/images/any/file", 401), ("horizon", "/auth/login/", 200)],
)
def test_a_request_goes_elsewhere_when_its_hash_leads_to_a_closed_server(
    standing: Standing, endpoint: str, path: str, status: int
) -> None:
    """Each retry went to the same server, and then the client was given a 503."""
    cloud, holder = standing.cloud, standing.vip_holder()
    asked = cloud.endpoints[endpoint]
    backend = f"{endpoint}-lasting" if path.endswith("/file") else endpoint

    async def answer() -> int:
        async with Session(api_of(cloud, standing.state.vault())) as session, asyncio.timeout(60):
            return (await session.request("GET", endpoint, path)).status

    for host in cloud.services[endpoint].hosts:
        server = f"{host.management}:{asked.port}"
        standing.on(host.name, "python3", DRAIN, "close", server)
        try:
            assert asyncio.run(answer()) == status, host.name
        finally:
            standing.on(host.name, "python3", DRAIN, "open", server)
        until(lambda: all(row["status"] == "UP" for row in standing.servers(holder, backend).values()), "all to be up")


def test_an_api_that_hangs_is_passed_over_before_it_is_down(standing: Standing) -> None:
    holder = standing.vip_holder()
    fault, target = named("freeze").aimed("placement-api"), [standing.fleet["c2"]]

    def prompt() -> set[str]:
        rows = standing.servers(holder, "placement-prompt")
        return {name for name, row in rows.items() if row["status"] == "UP" and row["act"] == "1"}

    until(lambda: standing.servers(holder, "placement")["c2"]["status"] == "UP", "it to be up")
    # However slow this machine is, the patient check does not run out meanwhile.
    standing.balancer(holder, "disable health placement/c2")
    try:
        fault.inject(target)
        until(lambda: prompt() == {"c1", "c3"}, "the others alone to be prompt")
        ask(standing, "placement-read")
        assert standing.servers(holder, "placement")["c2"]["status"] == "no check"
    finally:
        fault.heal(target)
        standing.balancer(holder, "enable health placement/c2")
    until(lambda: "c2" in prompt(), "it to be prompt again")


def test_a_request_is_served_by_a_late_api_when_the_prompt_ones_fail_it(standing: Standing) -> None:
    """It was given a 503, with every server up."""
    holder, hosts = standing.vip_holder(), standing.cloud.services["placement"].hosts
    port, closed = standing.cloud.endpoints["placement"].port, 9

    def lead(host: Host, to: int) -> None:
        server = f"set server placement-prompt/{host.name}"
        standing.balancer(holder, f"{server} check-port {port}; {server} addr {host.management} port {to}")

    def late() -> int:
        rows = standing.servers(holder, "placement-prompt").values()
        return sum(int(row["stot"]) for row in rows if row["bck"] == "1")

    until(lambda: all(row["status"] == "UP" for row in standing.servers(holder, "placement").values()), "all to be up")
    before = late()
    try:
        # Between two checks: the first was late at the last, and the others have closed since.
        for host in hosts:
            server, health = f"placement-prompt/{host.name}", "down" if host == hosts[0] else "up"
            standing.balancer(holder, f"disable health {server}; set server {server} health {health}")
            lead(host, closed)
        ask(standing, "placement-read")
        assert late() > before
    finally:
        for host in hosts:
            lead(host, port)
            standing.balancer(holder, f"enable health placement-prompt/{host.name}")
    standing.well()
