"""With `internal.tls`, traffic to the gateways, the database and the consoles is encrypted."""

import json
from contextlib import closing

import pytest
from consoles import desktop_name
from everyday_support import ALLOWED_AND_NOT, new_customer
from horizon_support import as_admin

from fournines.services.tls import NODES_FILE

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

VNC_SERIAL = """
import socket, ssl, struct, sys
link = socket.create_connection((sys.argv[1], int(sys.argv[2])), 30)
link.sendall(link.recv(12))
assert link.recv(2, socket.MSG_WAITALL) == bytes([1, 19]), "VeNCrypt alone"
link.sendall(bytes([19]))
link.sendall(link.recv(2, socket.MSG_WAITALL))
assert link.recv(6, socket.MSG_WAITALL) == struct.pack("!BBI", 0, 1, 260), "X509None alone"
link.sendall(struct.pack("!I", 260))
link.recv(1)
context = ssl.create_default_context(cafile=sys.argv[3])
for path in sys.argv[4:]:
    context.load_cert_chain(path)
link = context.wrap_socket(link, server_hostname=sys.argv[1])
try:
    print(link.getpeercert()["serialNumber"] if link.recv(4) == bytes(4) else "refused")
except OSError:
    print("refused")
"""


@pytest.fixture(scope="module")
def customer(built_lab, tmp_path_factory):
    with closing(new_customer(built_lab, "tls", tmp_path_factory.mktemp("tls"))) as found:
        yield found


def test_every_server_answers_through_tls(built_lab):
    cloud = built_lab.cloud
    urls = [
        cloud.server_url(host, endpoint.name) + endpoint.check.split()[1]
        for placement in cloud.services.values()
        for host in placement.hosts
        for endpoint in placement.endpoints
    ]
    program = (
        "import sys, requests; print([requests.head(url, verify=sys.argv[1]).status_code for url in sys.argv[2:]])"
    )
    assert {url[:6] for url in urls} == {"https:"}
    assert max(json.loads(built_lab.on("c1", "python3", "-c", program, NODES_FILE, *urls))) < 500


def test_objects_reach_the_gateways_through_tls(built_lab, customer):
    def received():
        rows = (built_lab.on(host, "socat", "-", "/run/haproxy-tls.sock", stdin="show stat\n") for host in gateways)
        return sum(
            int(row.split(",")[8]) for each in rows for row in each.splitlines() if row.startswith("radosgw,own")
        )

    gateways = [host.name for host in built_lab.cloud.services["radosgw"].hosts]
    store, data, before = customer.sdk.object_store, bytes(range(256)) * 40_000, received()
    store.create_container("tls")
    store.upload_object("tls", "large", data=data)
    assert store.download_object("large", "tls") == data
    store.delete_object("large", container="tls")
    store.delete_container("tls")
    assert received() - before > len(data)


def test_every_database_client_uses_tls(built_lab, sdk, tmp_path):
    """Every API still works when the server ends all connections and refuses plain ones."""
    sql = "SET GLOBAL require_secure_transport = {}"
    built_lab.on("c1", "mariadb", "-e", sql.format("ON"))
    try:
        users = "SELECT CONCAT('KILL ', id, ';') FROM information_schema.processlist WHERE host LIKE '%:%'"
        built_lab.on("c1", "sh", "-c", 'mariadb -Ne "$0" | mariadb --force', users)
        for kind in ALLOWED_AND_NOT.keys() - {"orchestration"}:
            assert sdk.session.get(ALLOWED_AND_NOT[kind][0], endpoint_filter={"service_type": kind}).ok
        with as_admin(built_lab, tmp_path, "/project/instances/"):
            pass
    finally:
        built_lab.on("c1", "mariadb", "-e", sql.format("OFF"))


def test_a_console_needs_a_certificate_and_survives_its_renewal(built_lab, customer, sdk):
    server = sdk.compute.get_server(customer.boot("console", networks="none").id)
    host = built_lab.cloud.host(server.compute_host)
    port = built_lab.on(host.name, "virsh", "domdisplay", server.id).strip().rpartition(":")[2]
    target = (host.management, str(5900 + int(port)), NODES_FILE)

    def serial(*certificate):
        return built_lab.on("c1", "python3", "-", *target, *certificate, stdin=VNC_SERIAL).strip()

    assert server.instance_name in desktop_name(built_lab, customer.sdk, server.id)
    assert serial() == "refused"
    before = int(serial("/etc/nova/console-proxy.pem"), 16)
    built_lab.nines("certs", "rotate", timeout=1500)
    renewed = built_lab.state.vault().certificates()[f"qemu-{host.name}"].serial_number
    assert before != renewed == int(serial("/etc/nova/console-proxy.pem"), 16)
    assert server.instance_name in desktop_name(built_lab, customer.sdk, server.id)
