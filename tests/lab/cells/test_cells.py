"""Two cells: each one's guests and consoles, a dead cell, and instance HA."""

import socket
import ssl
from urllib.parse import parse_qs, urlsplit

import pytest
from cells_support import CELL, CELL_COMPUTE, FIRST_COMPUTE, active_on, guest, has_row
from running_lab import status_lines, wait_until

from fournines.drills import faults

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]
POWER = faults.named("power-loss")


def assert_the_console_greets(lab, sdk, server, port):
    url = urlsplit(sdk.compute.create_server_remote_console(server, type="novnc", protocol="vnc").url)
    assert url.port == port
    lines = [f"GET /{parse_qs(url.query)['path'][0]} HTTP/1.1", f"Host: {url.netloc}", "Connection: Upgrade"]
    lines += ["Upgrade: websocket", "Sec-WebSocket-Version: 13", f"Sec-WebSocket-Key: {'A' * 22}==", "", ""]
    tls = ssl.create_default_context(cafile=lab.state.vault().ca_file)
    with tls.wrap_socket(socket.create_connection((url.hostname, port), 60), server_hostname=url.hostname) as proxy:
        proxy.sendall("\r\n".join(lines).encode())
        with proxy.makefile("rb") as received:
            assert any(b"RFB 003" in line for line in received)


def test_a_console_goes_through_the_cells_own_proxies(lab, sdk):
    with guest(sdk, "g3") as server:
        active_on(sdk, server, {"g3"})
        assert_the_console_greets(lab, sdk, server, 6102)


def test_a_dead_cell_is_listed_in_part_while_the_other_creates_and_evacuates(lab, sdk):
    fleet, dead = lab.fleet, list(CELL)

    def get(path, version="2.69"):
        # Far below the 60 s for which Nova would wait for a cell.
        answer = sdk.compute.get(path, microversion=version, raise_exc=True, timeout=20)
        print(f"{path}: {answer.elapsed.total_seconds():.2f} s")
        return answer.json()

    with guest(sdk, "g3") as inside:
        active_on(sdk, inside, {"g3"})
        assert (has_row(lab, "k2", inside), has_row(lab, "c1", inside)) == (True, False)
        used = get("/limits")["limits"]["absolute"]["totalInstancesUsed"]
        try:
            POWER.inject([fleet[name] for name in dead])
            for _ in range(5):
                assert {each["id"]: each["status"] for each in get("/servers/detail")["servers"]}[inside] == "UNKNOWN"
            assert get(f"/servers/{inside}")["server"]["status"] == "UNKNOWN"
            assert sdk.compute.get("/servers?limit=50", microversion="2.1", timeout=20).status_code == 500
            assert inside not in {each["id"] for each in get("/servers?all_tenants=1&host=g1")["servers"]}
            assert {
                each["host"] for each in get("/os-services")["services"] if each["status"] == "UNKNOWN"
            } == CELL_COMPUTE
            assert get("/limits")["limits"]["absolute"]["totalInstancesUsed"] == used
            # A daemon must also start without the cell.
            lab.on("c1", "systemctl", "restart", "nova-api.service")
            wait_until(lambda: sdk.compute.get("/flavors").ok, "the restarted API")
            with guest(sdk) as outside:
                dead.append(active_on(sdk, outside, FIRST_COMPUTE))
                POWER.inject([fleet[dead[-1]]])
                active_on(sdk, outside, FIRST_COMPUTE - {dead[-1]})
            assert status_lines(lab.json("status", exits=(1,)), "NOVA-CELL-DOWN")
            assert inside in lab.on("g3", "virsh", "list", "--uuid")
        finally:
            POWER.heal([fleet[name] for name in dead])
            lab.wait_healthy(600)
        active_on(sdk, inside, {"g3"})
