"""Clients are still served when a controller's proxy, cache or API hangs or is down."""

from __future__ import annotations

import asyncio
import os

import pytest
from running_lab import RunningLab, wait_until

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


def run_probes(lab: RunningLab, *probes: str) -> None:
    """Run each probe often enough to reach every controller. Raises unless all requests succeed."""

    async def run() -> None:
        async with Session(api_of(lab.cloud, lab.state.vault())) as session:
            await session.prepare(deadline_s=30)
            for seq, name in enumerate(probes * 6):
                async with asyncio.timeout(30):
                    await api_probe(name).once(session, seq)

    asyncio.run(run())


@pytest.mark.parametrize("unit", ["haproxy", "haproxy-local", "memcached"])
def test_a_hung_proxy_or_cache_is_restarted(lab: RunningLab, unit: str) -> None:
    host = next(name for name in ("c3", "c2") if name != lab.vip_holder())
    before = lab.main_pid(host, unit)
    fault, target = named("freeze").aimed(unit), [lab.fleet[host]]
    fault.inject(target)
    try:
        wait_until(lambda: lab.main_pid(host, unit) not in (before, "0"), f"{unit} to be restarted", 45)
    finally:
        fault.heal(target)
    lab.wait_healthy()


_CUT_OFF_WHILE_CONNECTING = """
import socket, subprocess

def admin(command):
    with socket.socket(socket.AF_UNIX) as proxy:
        proxy.connect("/run/haproxy-local.sock")
        proxy.sendall(command.encode() + b"\\n")
        return proxy.makefile().read()

subprocess.run(["nft", "add table ip silent; add chain ip silent out { type filter hook output priority 0; };"
    "add rule ip silent out ip daddr != 127.0.0.1 tcp dport 3306 tcp flags syn drop"], check=True)
try:
    client = socket.create_connection(("127.0.0.1", 3306), timeout=15)
    mine = f":{client.getsockname()[1]} fe=galera be=galera srv=c"
    assert any(mine in admin("show sess") for _ in range(1000)), "the proxy never tried to connect"
    admin(";".join(f"shutdown sessions server galera/{name}" for name in ("c1", "c2", "c3")))
finally:
    subprocess.run(["nft", "delete table ip silent"], check=True)
try:
    print(client.recv(1) or "closed")
except TimeoutError:
    print("left waiting")
"""


def test_a_connecting_client_is_closed_when_its_database_is_marked_down(lab: RunningLab) -> None:
    """Otherwise the client waits, and Nova serves no request until its own timeout."""
    assert lab.on("c2", "python3", "-c", _CUT_OFF_WHILE_CONNECTING).strip() == "closed"
    lab.wait_healthy()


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
def test_clients_of_a_silent_database_are_closed_without_a_failed_check(lab: RunningLab, client: str) -> None:
    """After a reload, the proxy's old process runs no checks. Nova would wait for its timeout in each pool."""
    timeout = str(lab.cloud.timers.database_read)
    assert lab.on("c2", "python3", "-c", _SILENT_ONCE_CONNECTED, timeout, client).strip() == "closed"
    lab.wait_healthy()


def test_a_controller_without_its_local_proxy_gets_no_requests(lab: RunningLab) -> None:
    """Its APIs would pass their health checks, but return 500."""
    lab.on("c2", "systemctl", "stop", "haproxy-local")
    try:
        run_probes(lab, "token", "compute-read", "placement-read", "image-read")
    finally:
        lab.on("c2", "systemctl", "start", "haproxy-local")
    lab.wait_healthy()


@pytest.mark.parametrize(
    ("endpoint", "path", "status"),
    [("glance", "/v2/images", 401), ("glance", "/v2/images/any/file", 401), ("horizon", "/auth/login/", 200)],
)
def test_a_request_hashed_to_a_closed_server_is_redispatched(
    lab: RunningLab, endpoint: str, path: str, status: int
) -> None:
    """Otherwise every retry goes to the same server, and the client gets a 503."""
    cloud, holder = lab.cloud, lab.vip_holder()
    target = cloud.endpoints[endpoint]
    backend = f"{endpoint}-lasting" if path.endswith("/file") else endpoint

    async def fetch_status() -> int:
        async with Session(api_of(cloud, lab.state.vault())) as session, asyncio.timeout(60):
            return (await session.request("GET", endpoint, path)).status

    for host in cloud.services[endpoint].hosts:
        server = f"{host.management}:{target.port}"
        lab.on(host.name, "python3", DRAIN, "close", server)
        try:
            assert asyncio.run(fetch_status()) == status, host.name
        finally:
            lab.on(host.name, "python3", DRAIN, "open", server)
        wait_until(
            lambda: all(row["status"] == "UP" for row in lab.servers(holder, backend).values()), "all servers to be up"
        )


def test_a_hung_api_is_avoided_before_it_is_marked_down(lab: RunningLab) -> None:
    holder = lab.vip_holder()
    fault, target = named("freeze").aimed("placement-api"), [lab.fleet["c2"]]

    def fast_servers() -> set[str]:
        rows = lab.servers(holder, "placement-prompt")
        return {name for name, row in rows.items() if row["status"] == "UP" and row["act"] == "1"}

    wait_until(lambda: lab.servers(holder, "placement")["c2"]["status"] == "UP", "placement on c2 to be up")
    # Disable the slow check, so that it cannot mark the server down on a slow machine.
    lab.haproxy(holder, "disable health placement/c2")
    try:
        fault.inject(target)
        wait_until(lambda: fast_servers() == {"c1", "c3"}, "only c1 and c3 to pass the fast check")
        run_probes(lab, "placement-read")
        assert lab.servers(holder, "placement")["c2"]["status"] == "no check"
    finally:
        fault.heal(target)
        lab.haproxy(holder, "enable health placement/c2")
    wait_until(lambda: "c2" in fast_servers(), "c2 to pass the fast check again")


def test_a_slow_api_serves_a_request_when_the_fast_ones_fail(lab: RunningLab) -> None:
    """Otherwise the client gets a 503 although every server is up."""
    holder, hosts = lab.vip_holder(), lab.cloud.services["placement"].hosts
    port, closed = lab.cloud.endpoints["placement"].port, 9

    def point_to(host: Host, to: int) -> None:
        server = f"set server placement-prompt/{host.name}"
        lab.haproxy(holder, f"{server} check-port {port}; {server} addr {host.management} port {to}")

    def backup_sessions() -> int:
        rows = lab.servers(holder, "placement-prompt").values()
        return sum(int(row["stot"]) for row in rows if row["bck"] == "1")

    wait_until(
        lambda: all(row["status"] == "UP" for row in lab.servers(holder, "placement").values()), "all servers to be up"
    )
    before = backup_sessions()
    try:
        # The state between two checks: the first server was slow at the last one, and the others have closed since.
        for host in hosts:
            server, health = f"placement-prompt/{host.name}", "down" if host == hosts[0] else "up"
            lab.haproxy(holder, f"disable health {server}; set server {server} health {health}")
            point_to(host, closed)
        run_probes(lab, "placement-read")
        assert backup_sessions() > before
    finally:
        for host in hosts:
            point_to(host, port)
            lab.haproxy(holder, f"enable health placement-prompt/{host.name}")
    lab.wait_healthy()


_VALIDATE_DURING_PACKET_LOSS = """
import subprocess, sys, threading
from keystonemiddleware.auth_token import AuthProtocol

api = AuthProtocol(None, {"oslo_config_project": "placement", "oslo_config_file": "/etc/placement/placement.conf"})
token = api._session.get_token(api._auth)
api._identity_server.verify_token(token)  # version discovery has its own error handling
api._auth.invalidate()
subprocess.run(["nft", "add table ip silent; add chain ip silent out { type filter hook output priority 0; };"
    f"add rule ip silent out meta skuid 0 ip daddr {sys.argv[1]} tcp dport 5000 drop"], check=True)
threading.Timer(api._conf.get("http_connect_timeout") + 1, subprocess.run, [["nft", "delete table ip silent"]]).start()
print(api._identity_server.verify_token(token)["token"]["project"]["name"])
"""


def test_an_api_retries_its_own_login_after_a_timeout(lab: RunningLab) -> None:
    host = next(name for name in ("c3", "c2") if name != lab.vip_holder())
    assert lab.on(host, "python3", "-c", _VALIDATE_DURING_PACKET_LOSS, str(lab.cloud.vip)).strip() == "service"
