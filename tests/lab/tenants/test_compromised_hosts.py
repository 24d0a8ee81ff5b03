"""What is stored on a compute or storage host does that host's work, and does not administer the cloud."""

import configparser
import json
from contextlib import closing

import pytest
from everyday_support import new_customer
from keystoneauth1.identity.v3 import Password
from keystoneauth1.session import Session
from running_lab import wait_until

from fournines.services import catalogue
from fournines.services.tls import authority_file

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

ADMINISTRATORS_ONLY = {
    "identity": ("/users", "/role_assignments"),
    "compute": ("/os-services", "/servers?all_tenants=1"),
    "block-storage": ("/os-services", "/os-hosts"),
}
HANDSHAKE = """
import socket, ssl, sys
context = ssl.create_default_context(cafile=sys.argv[3])
context.load_cert_chain(sys.argv[4])
try:
    link = socket.create_connection((sys.argv[1], int(sys.argv[2])), 10)
    link = context.wrap_socket(link, server_hostname=sys.argv[1])
    link.sendall(b"GET /version HTTP/1.0\\r\\n\\r\\n")
    print("accepted" if link.recv(1) else "refused")
except (ssl.SSLError, ConnectionError):
    print("refused")
"""


@pytest.fixture(scope="module")
def customer(built_lab, tmp_path_factory):
    with closing(new_customer(built_lab, "victim", tmp_path_factory.mktemp("victim"))) as found:
        yield found


def read_ini(lab, host, path):
    (config := configparser.ConfigParser(interpolation=None)).read_string(lab.on(host, "cat", path))
    return config


def session(lab, user, password):
    names = {"user_domain_name": "Default", "project_domain_name": "Default", "project_name": "service"}
    login = Password(lab.cloud.url("keystone"), username=user, password=password, **names)
    return Session(auth=login, verify=str(lab.state.vault().ca_file), timeout=90)


@pytest.fixture(scope="module")
def compute_host(built_lab):
    sections = read_ini(built_lab, "g1", "/etc/nova/fournines-compute.conf").values()
    (login,) = {(each["username"], each["password"]) for each in sections if "password" in each}
    return session(built_lab, *login)


@pytest.fixture(scope="module")
def storage_host(built_lab):
    text = built_lab.on("s1", "sh", "-c", "grep -h ^rgw_keystone_admin /etc/ceph/*.conf")
    options = dict(line.split(" = ") for line in text.splitlines())
    password = built_lab.on("s1", "cat", options["rgw_keystone_admin_password_path"])
    return session(built_lab, options["rgw_keystone_admin_user"], password)


def call(account, kind, path, method="GET", **more):
    return account.request(
        path, method, endpoint_filter={"service_type": kind, "version": None}, raise_exc=False, **more
    )


@pytest.mark.parametrize("host", ["compute_host", "storage_host"])
def test_its_account_is_no_administrator(host, request):
    account = request.getfixturevalue(host)
    assert "admin" not in account.auth.get_access(account).role_names
    for kind, paths in ADMINISTRATORS_ONLY.items():
        assert {path: call(account, kind, path).status_code for path in paths} == dict.fromkeys(paths, 403)
    assert call(account, "identity", "/projects").status_code == (200 if host == "storage_host" else 403)
    assert call(account, "identity", "/credentials").json()["credentials"] == []
    assert call(account, "network", "/v2.0/agents").json()["agents"] == []


def test_a_compute_host_holds_no_other_password(built_lab):
    vault = built_lab.state.vault()
    secrets = "\n".join(vault.password(name) for name in ("admin", "service nova", "service neutron", "database nova"))
    assert built_lab.on("g1", "sh", "-c", "grep -rlFf - /etc /var/lib/fournines /root || true", stdin=secrets) == ""


@pytest.mark.parametrize(("service", "port"), [("etcd", 2379), ("etcd", 2380), ("galera", 4567)])
def test_its_certificates_open_neither_etcd_nor_galera(built_lab, service, port):
    """From a controller, past the firewall."""

    def handshake(pem):
        built_lab.on("c1", "tee", "/run/stolen.pem", stdin=pem)
        target = (built_lab.cloud.host("c1").management, str(port), authority_file(built_lab.cloud))
        return built_lab.on("c1", "python3", "-", *target, "/run/stolen.pem", stdin=HANDSHAKE).strip()

    held = (("g1", "/etc/pki/fournines.pem"), ("g1", "/etc/pki/qemu/fournines.pem"), ("s1", "/etc/haproxy/backend.pem"))
    assert [handshake(built_lab.on(host, "cat", path)) for host, path in held] == ["refused"] * 3
    member, *_ = catalogue()[service].certificates(built_lab.cloud, built_lab.cloud.host("c1"))
    assert handshake(built_lab.on("c1", "cat", member.path)) == "accepted"


def test_a_compute_host_sees_a_guests_network_as_an_administrator_does(customer, compute_host, sdk):
    """Neutron omits what the policy hides, and Nova would store the rest."""
    server = customer.boot("guest")
    address = customer.floating_ip(server).floating_ip_address
    port = next(customer.sdk.network.ports(device_id=server.id))
    queries = {
        "ports": port.id,
        "networks": port.network_id,
        "subnets": port.fixed_ips[0]["subnet_id"],
        "security-groups": port.security_group_ids[0],
    }
    for path in (*(f"{kind}?id={each}" for kind, each in queries.items()), f"floatingips?port_id={port.id}"):
        (seen,), (whole,) = (
            next(iter(call(account, "network", f"/v2.0/{path}").json().values()))
            for account in (compute_host, sdk.session)
        )
        changing = {"revision_number", "status", "updated_at", "port_details"}
        assert {key for key in whole if seen.get(key) != whole[key]} - changing <= {"tags"}, path
    wait_until(lambda: address in json.dumps(customer.sdk.compute.get_server(server.id).addresses), "the floating IP")
    assert port.fixed_ips[0]["ip_address"] in json.dumps(customer.sdk.compute.get_server(server.id).addresses)


def test_a_compute_host_can_clean_up_a_volume_without_its_owner(customer, compute_host, sdk):
    """As Nova's periodic tasks do."""
    volumes = customer.sdk.block_storage
    volume = volumes.wait_for_status(volumes.create_volume(size=1), wait=300)
    (server,) = customer.sdk.compute.servers()
    headers = {"OpenStack-API-Version": "volume 3.44", "X-Service-Token": compute_host.get_token()}
    body = {"attachment": {"volume_uuid": volume.id, "instance_uuid": server.id}}
    attachment = call(customer.sdk.session, "block-storage", "/attachments", "POST", json=body, headers=dict(headers))
    for path, method, status in (
        (f"/volumes/{volume.id}", "GET", 200),
        (f"/volumes/{volume.id}/encryption", "GET", 200),
        (f"/attachments/{attachment.json()['attachment']['id']}", "DELETE", 200),
        (f"/volumes/{volume.id}", "DELETE", 202),
    ):
        assert call(compute_host, "block-storage", path, method, headers=dict(headers)).status_code == status, path
    volumes.wait_for_delete(volume, wait=300)


def test_a_gateway_reads_the_secret_of_an_s3_key(customer, storage_host, compute_host):
    """It needs that for chunked uploads."""
    path = f"/users/{customer.sdk.current_user_id}/credentials/OS-EC2"
    key = call(customer.sdk.session, "identity", path, "POST", json={"tenant_id": customer.sdk.current_project_id})
    path = f"{path}/{key.json()['credential']['access']}"
    assert call(storage_host, "identity", path).json()["credential"]["secret"] == key.json()["credential"]["secret"]
    assert call(compute_host, "identity", path).status_code == 403
    assert call(customer.sdk.session, "identity", path).status_code == 200
    assert call(customer.sdk.session, "identity", path, "DELETE").status_code == 204
