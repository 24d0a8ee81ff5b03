"""Traffic between members is encrypted and authenticated, and certificates are renewed under load."""

from __future__ import annotations

import asyncio
import os
import threading
import time
from collections.abc import Generator
from contextlib import contextmanager

import pytest
from probe_support import failed_requests, probe_during
from running_lab import RunningLab

from fournines.clients.prober.selection import api_of
from fournines.clients.probes import Session, api_probe
from fournines.model.resources import Unit
from fournines.services import catalogue

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

MEMBERS = {
    4567: "/etc/mysql/tls/member.pem",
    11213: "/etc/haproxy/memcached.pem",
    25672: "/etc/rabbitmq/tls/member.pem",
}
"""Peer port -> the certificate that members present there."""

CONNECT = """
import socket, ssl, sys
address, port, authority, own = sys.argv[1], int(sys.argv[2]), sys.argv[3], sys.argv[4:]
try:
    link = socket.create_connection((address, port), 5)
    if authority != "plain":
        context = ssl.create_default_context(cafile=authority)
        for path in own:
            context.load_cert_chain(path)
        link = context.wrap_socket(link, server_hostname=address)
    link.settimeout(5)
    # Bytes that cannot start a TLS record, or AMQP's greeting over TLS.
    link.sendall(b"no TLS" * 20 if authority == "plain" else b"AMQP\\0\\0\\x09\\x01")
    reply = link.recv(64)
    print("closed" if not reply else "alert" if authority == "plain" and reply[0] == 0x15 else "answer " + reply.hex())
except TimeoutError:
    print("silence")
except (ssl.SSLError, ConnectionError) as error:
    print("refused", error)
"""
"""Connects, sends some bytes, and prints the server's reaction."""
REFUSED = ("closed", "alert", "refused")


def connect(lab: RunningLab, port: int, ca_file: str, *own: str) -> str:
    address = lab.cloud.host("c2").management
    return lab.on("c1", "python3", "-", address, str(port), ca_file, *own, stdin=CONNECT)


def ca_file(lab: RunningLab) -> str:
    return f"/usr/local/share/ca-certificates/fournines-{lab.cloud.name}.crt"


@pytest.mark.parametrize("port", MEMBERS)
def test_a_client_without_a_certificate_is_refused(lab: RunningLab, port: int):
    assert connect(lab, port, ca_file(lab)).startswith(REFUSED), "TLS, but no certificate"
    # Galera sends the first message to an accepted peer. Here it waits for a TLS handshake that never comes.
    assert not connect(lab, port, "plain").startswith("answer"), "no TLS"


@pytest.fixture
def self_signed(lab: RunningLab) -> str:
    """The path of a self-signed certificate on c1."""
    path = "/root/stranger.pem"
    subject = ("-subj", "/CN=galera-c1", "-addext", "subjectAltName=IP:" + lab.cloud.host("c1").management)
    key = (
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:prime256v1",
        "-noenc",
        "-keyout",
        path,
        "-out",
        path + ".crt",
    )
    lab.on("c1", "openssl", "req", "-x509", "-days", "2", *subject, *key)
    lab.on("c1", "sh", "-c", f"cat {path}.crt >> {path}")
    return path


@pytest.mark.parametrize("port", MEMBERS)
def test_a_client_with_a_certificate_of_another_ca_is_refused(lab: RunningLab, self_signed: str, port: int):
    assert connect(lab, port, ca_file(lab), self_signed).startswith(REFUSED)


@pytest.mark.parametrize("port", MEMBERS)
def test_a_member_is_accepted(lab: RunningLab, port: int):
    """Control for the tests above: the ports do not refuse every client."""
    output = connect(lab, port, ca_file(lab), MEMBERS[port])
    # Galera sends the first message; a broker waits for a greeting other than AMQP's.
    assert output.startswith(("answer", "silence")), output


def test_a_cache_refuses_members_of_other_services(lab: RunningLab):
    """Keystone would trust whatever such a client wrote to the cache."""
    assert connect(lab, 11213, ca_file(lab), MEMBERS[4567]).startswith(REFUSED)


def test_the_broker_requires_tls_and_clients_verify_its_certificate(lab: RunningLab, self_signed: str):
    assert connect(lab, 5671, ca_file(lab)).startswith("answer 01"), "an AMQP frame"
    assert connect(lab, 5671, "plain").startswith(REFUSED)
    assert "CERTIFICATE_VERIFY_FAILED" in connect(lab, 5671, self_signed + ".crt")
    listening = lab.on("c2", "ss", "-Hltn")
    assert ":5672 " not in listening
    assert f"{lab.cloud.host('c2').management}:25672 " in listening


@contextmanager
def login_load(lab: RunningLab) -> Generator[tuple[list[float], list[str]]]:
    """Log in repeatedly on fresh connections during the block. Yields (durations of successes, errors)."""
    api = api_of(lab.cloud, lab.state.vault())
    good: list[float] = []
    bad: list[str] = []
    stop = threading.Event()

    async def once() -> float:
        """Issue a token, then use it at whichever Keystone gets the next request."""
        began = time.monotonic()
        async with asyncio.timeout(20), Session(api) as session:
            await session.prepare(20)
            await api_probe("read").once(session, 0)
        return time.monotonic() - began

    def loop() -> None:
        while not stop.wait(0.2):
            try:
                good.append(asyncio.run(once()))
            except Exception as error:
                bad.append(repr(error))

    threads = [threading.Thread(target=loop) for _ in range(2)]
    for thread in threads:
        thread.start()
    try:
        yield good, bad
    finally:
        stop.set()
        for thread in threads:
            thread.join(30)


def serials(lab: RunningLab) -> dict[str, set[str]]:
    """Certificate name -> the serial numbers that hosts serve."""
    found: dict[str, set[str]] = {}
    for view in lab.views().values():
        for name, shown in view.certificates.items():
            assert shown.ok, f"{name}: {shown.seen}"
            found.setdefault(name, set()).add(shown.seen)
    return found


def memberships(lab: RunningLab) -> list[str]:
    """The units' InvocationIDs and Galera's view id. They change if a member restarts or leaves."""
    units = ("mariadb", "rabbitmq-server", "haproxy", "haproxy-local", "keystone")
    found = [lab.on(host, "systemctl", "show", "--value", "-p", "InvocationID", *units) for host in ("c1", "c2")]
    view = lab.on("c1", "mariadb", "-N", "-e", "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_conf_id'")
    return [*found, view]


def test_certificates_are_renewed_without_a_failed_request_or_a_lost_member(lab: RunningLab):
    before, members = serials(lab), memberships(lab)
    assert set(before) == {
        "api",
        *(f"{name}-c{number}" for name in ("etcd", "galera", "memcached", "rabbitmq") for number in (1, 2, 3)),
        *(f"libvirt-{host.name}" for host in lab.cloud.having("compute")),
    }
    with login_load(lab) as (good, bad):
        lab.nines("certs", "rotate")
    assert bad == []
    assert len(good) > 10
    after = serials(lab)
    assert set(after) == set(before)
    for name, shown in after.items():
        assert len(shown) == 1, f"hosts serve different certificates for {name}"
        assert not shown & before[name], f"{name} is still the old one"
    assert memberships(lab) == members
    lab.wait_healthy()
    status = lab.json("status")
    assert status["ok"] is True
    assert all(each["days_left"] > 390 for each in status["certificates"].values())


def test_a_broker_with_an_expired_certificate_loads_a_new_one_without_a_restart(lab: RunningLab):
    """RabbitMQ's own tools cannot connect to such a broker either."""
    (own,) = catalogue()["rabbitmq"].certificates(lab.cloud, lab.cloud.host("c2"))
    members = memberships(lab)
    lab.on("c2", "tee", own.path, stdin="".join(lab.state.vault().expired(own.name, own.addresses)))
    try:
        for port in (5671, 25672):
            assert "certificate has expired" in connect(lab, port, ca_file(lab), own.path)
    finally:
        lab.nines("certs", "rotate")
    for port in (5671, 25672):
        assert connect(lab, port, ca_file(lab), own.path).startswith(("answer", "silence"))
    assert memberships(lab) == members


def expire_all(lab: RunningLab) -> None:
    """Expire every certificate. All are issued on the same day, so they also expire together."""
    cloud, vault = lab.cloud, lab.state.vault()
    for name, placement in cloud.services.items():
        service = catalogue()[name]
        for host in placement.hosts:
            own = [*service.certificates(cloud, host)]
            for one in own:
                lab.on(host.name, "tee", one.path, stdin="".join(vault.expired(one.name, one.addresses)))
            for unit in service.resources(cloud, host, vault):
                if isinstance(unit, Unit) and any(one.path in unit.reload_reads for one in own):
                    lab.on(host.name, "systemctl", "try-reload-or-restart", unit.name)


def test_rotate_repairs_a_cloud_whose_certificates_have_all_expired(lab: RunningLab):
    try:
        expire_all(lab)
        shown = lab.json("certs", exits=(1,))
        # No port serves these.
        qemu = (f"qemu-{host.name}" for host in lab.cloud.having("compute"))
        not_served = {"ca", "console-proxy", "etcd-client", *qemu}
        assert {name for name, one in shown.items() if one["refused"] != one["hosts"]} == not_served
    finally:
        lab.nines("certs", "rotate", timeout=1200)
    lab.wait_healthy()


def test_internal_tls_is_turned_on_and_off_without_a_failed_request(lab: RunningLab, tmp_path):
    def apply(file):
        load = {"deadline_s": 75, "focus": "keystone", "speed": 0.1}
        seen = probe_during(lab, tmp_path, lambda: lab.nines("apply", file=file, timeout=1500), **load)
        assert failed_requests(seen) == []
        return lab.servers(lab.vip_holder(), "keystone")

    encrypted = tmp_path / "tls.yaml"
    encrypted.write_text(lab.file.read_text() + "internal: {tls: true}\n")
    refused = lab.nines("apply", "--limit", "c1", file=encrypted, exits=(1,))
    assert "DEPLOY-LIMIT-REFUSED" in refused.stderr
    try:
        servers = apply(encrypted).values()
        assert sum(each["addr"].endswith(":15000") for each in servers) == 2
    finally:
        servers = apply(lab.file).values()
    assert not any(each["addr"].endswith(":15000") for each in servers)


def test_a_queue_that_lost_a_member_gets_it_back(lab: RunningLab):
    """As happens to a queue that is declared while a broker is down. RabbitMQ reconciles the membership itself."""
    queue = "fournines.check." + lab.cloud.host("c1").management
    listed = ("rabbitmqctl", "-q", "list_queues", "name", "members")
    members = next(line for line in lab.on("c1", *listed).splitlines() if queue in line)
    assert all(f"rabbit@c{number}" in members for number in (1, 2, 3))
    lab.on("c1", "rabbitmq-queues", "-q", "delete_member", queue, "rabbit@c3")
    script = (
        f"for i in $(seq 60); do {' '.join(listed)} | grep -q '{queue}.*rabbit@c3' && exit; sleep 1.5; done; exit 1"
    )
    lab.on("c1", "sh", "-c", script)


TWO_CONNECTIONS = """
import sys
if sys.argv[1] == "eventlet":
    import eventlet
    eventlet.monkey_patch()
import socket, ssl, threading

def connect():
    ends = {}
    def wrap(end, protocol):
        context = ssl.SSLContext(protocol)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers("AECDH:@SECLEVEL=0")
        ends[protocol] = context.wrap_socket(end, server_side=protocol == ssl.PROTOCOL_TLS_SERVER)
        ends[protocol].do_handshake()
    client, server = socket.socketpair()
    accepting = threading.Thread(target=wrap, args=(server, ssl.PROTOCOL_TLS_SERVER))
    accepting.start()
    wrap(client, ssl.PROTOCOL_TLS_CLIENT)
    accepting.join()
    return ends[ssl.PROTOCOL_TLS_CLIENT], ends[ssl.PROTOCOL_TLS_SERVER]

(broken, gone), (idle, silent) = connect(), connect()
gone.close()
idle.settimeout(0.1)
for send in (broken.write, broken.sendall):
    for call in (lambda: send(b"x"), lambda: idle.recv(1)):
        try:
            call()
        except OSError as error:
            print(type(error).__name__)
"""


@pytest.mark.parametrize("threads", ["native", "eventlet"])
def test_a_broken_connection_does_not_fail_another(lab: RunningLab, threads: str):
    raised = lab.on("c1", "python3", "-c", TWO_CONNECTIONS, threads).split()
    assert (raised[0], raised[1::2]) == ("BrokenPipeError", ["TimeoutError"] * 2)
