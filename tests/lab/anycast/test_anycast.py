"""The routes of an anycast VIP follow the controllers' fitness, and connections survive the rehashing."""

import json
import socket
import ssl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPSConnection

import pytest
from drill_support import conclusive_drill, failed_audits
from running_lab import status_lines, wait_until

from fournines.hosts.lab.names import Names
from fournines.services.pacemaker.service import standby

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2400)]

ALL = ["c1", "c2", "c3"]
SO_TXREHASH = 74


def routed_to(lab, vip):
    router = Names.of(lab.state).router("management")
    routes = json.loads(subprocess.check_output(["ip", "-n", router, "-json", "route", "show", vip]))
    hops = {hop["gateway"] for route in routes for hop in route.get("nexthops", [route])}
    return [host.name for host in lab.cloud.hosts if host.management in hops]


def await_routes(lab, hosts):
    for vip in (lab.cloud.vip, lab.cloud.public_address):
        wait_until(lambda vip=vip: routed_to(lab, vip) == hosts, f"routes to {hosts}", 90)


@contextmanager
def connections(lab, count=30):
    """Yields a function that sends a request of several full packets on each. A reset fails it."""
    tls = ssl.create_default_context(cafile=lab.state.vault().ca_file)
    port, lock, done = lab.cloud.endpoints["radosgw"].vip_port, threading.Lock(), threading.Event()
    with ExitStack() as stack, ThreadPoolExecutor(1) as pool:
        vips = (lab.cloud.vip, lab.cloud.public_address) * (count // 2)
        every = [stack.enter_context(closing(HTTPSConnection(vip, port, timeout=20, context=tls))) for vip in vips]
        for each in every:
            each.connect()
            each.auto_open = False
            # A lab's router uses the sender's hash: each retransmission would try another controller.
            each.sock.setsockopt(socket.SOL_SOCKET, SO_TXREHASH, 0)

        def use():
            with lock:
                for each in every:
                    each.request("GET", "/", headers={"X-Padding": "x" * 3000})
                    with each.getresponse() as response:
                        assert b"ListAllMyBucketsResult" in response.read()

        def keep_alive():
            while not done.wait(1):
                use()

        use()
        kept = pool.submit(keep_alive)
        try:
            yield use
        finally:
            done.set()
        kept.result()


def test_all_controllers_announce_and_serve(lab):
    status = lab.json("status")
    assert [each["holders"] for each in (status["vip"], *status["public_vips"])] == [ALL, ALL]
    await_routes(lab, ALL)
    with connections(lab):
        clients = ("ss", "-Htn", "state", "established", "src", lab.cloud.public_address)
        assert sum(bool(lab.on(host, *clients)) for host in ALL) > 1
    assert lab.json("apply")["changed"] is False


def test_standby_and_return_break_no_connection(lab):
    with connections(lab) as before:
        lab.on("c2", *standby(on=True).argv)
        try:
            await_routes(lab, ["c1", "c3"])
            before()
            with connections(lab) as during:
                lab.on("c2", *standby(on=False).argv)
                await_routes(lab, ALL)
                before()
                during()
        finally:
            lab.on("c2", *standby(on=False).argv)


@pytest.mark.parametrize("unit", ["frr", "anycast"])
def test_a_restart_breaks_no_connection(lab, unit):
    with connections(lab) as use:
        lab.on("c3", "systemctl", "stop", unit)
        try:
            await_routes(lab, ["c1", "c2"])
            use()
        finally:
            lab.on("c3", "systemctl", "start", unit)
        await_routes(lab, ALL)
        use()
    lab.wait_healthy()


def test_a_stopped_haproxy_is_withdrawn_first(lab):
    earlier = len(lab.unit_log("c1", "anycast"))
    lab.on("c1", "systemctl", "stop", "haproxy")
    try:
        assert routed_to(lab, lab.cloud.vip) == ["c2", "c3"]
        assert lab.unit_log("c1", "anycast")[earlier] == "withdrawn: HAProxy responds"
    finally:
        lab.on("c1", "systemctl", "start", "haproxy")
    await_routes(lab, ALL)
    lab.wait_healthy()


def test_a_hung_haproxy_is_only_a_backup(lab):
    lab.on("c2", "systemctl", "stop", "liveness")
    lab.on("c2", "systemctl", "kill", "--signal=STOP", "haproxy")
    try:
        await_routes(lab, ["c1", "c3"])
        assert lab.json("status", exits=(1,))["hosts"]["c2"]["services"]["bgp"]["facts"]["announcement"] == "backup"
    finally:
        lab.on("c2", "systemctl", "kill", "--signal=CONT", "haproxy")
        lab.on("c2", "systemctl", "start", "liveness")
    await_routes(lab, ALL)
    lab.wait_healthy()


def test_status_names_a_lost_session(lab):
    rule = "table ip test { chain out { type filter hook output priority 0; tcp dport 179 drop; }; }"
    lab.on("c3", "nft", "-f", "-", stdin=rule)
    try:
        await_routes(lab, ["c1", "c2"])
        wait_until(lambda: status_lines(lab.json("status", exits=(0, 1)), "BGP-SESSION-DOWN"), "the status line")
    finally:
        lab.on("c3", "nft", "delete", "table", "ip", "test")
    lab.wait_healthy()


@pytest.mark.parametrize("drill", [("power-loss", "vip"), ("partition", "writer")], ids="-".join)
def test_drill(lab, drill):
    report = conclusive_drill(lab, drill[0], "--target", drill[1])
    print(*(f"{each['name']}: {each['failover']}" for each in report["probes"]), sep="\n")
    assert failed_audits(report) == []
    await_routes(lab, ALL)
