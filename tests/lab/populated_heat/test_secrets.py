"""`nines secrets rotate` of everything under probes, with kills. The tests run in order."""

import json
import re
import socket
import ssl
from contextlib import closing
from ipaddress import IPv4Address

import pytest
import requests
from cryptography import x509
from everyday_support import connect
from kills import kill_at, kill_at_random
from population_support import activate, guests
from probe_support import BESIDE_GUARD, failed_requests, probe_during
from running_lab import error_codes, status_lines, wait_available

from fournines.clients.demo.ask import ask

pytestmark = [pytest.mark.lab, pytest.mark.timeout(5400)]

STACK = {"heat_template_version": "2021-04-16", "resources": {"word": {"type": "OS::Heat::RandomString"}}}


@pytest.fixture(scope="module")
def site(built_lab, populated):
    """Without the repairs of the fixture `lab`, which would converge an unfinished rotation."""
    return built_lab


@pytest.fixture
def admin(site):
    with closing(connect(site.state.clouds_yaml, site.cloud.name)) as connection:
        yield connection


def sql(site, query):
    return {*site.on("c1", "mariadb", "-NBe", query).splitlines()}


def ceph_clients(site):
    dump = json.loads(site.on("s1", "ceph", "auth", "ls", "--format=json"))["auth_dump"]
    names = {each["entity"].removeprefix("client.") for each in dump if each["entity"].startswith("client.")}
    return {name for name in names if name != "admin" and not name.startswith("bootstrap-")}


def guest(site):
    status = ask(IPv4Address(site.json("demo")["address"]), timeout=30)
    assert status.disk_error == ""
    return status.boot_id


def test_the_rotation_pauses_until_clients_trust_the_new_ca(site, admin, tmp_path):
    volume = admin.block_storage.create_volume(size=1)
    wait_available(admin.block_storage.get_volume, volume.id)
    admin.compute.create_volume_attachment(site.json("demo")["server"], volume=volume.id)
    admin.orchestration.create_stack(name="before", template=STACK)
    old_ca = site.state.vault().ca()

    def first_phase():
        kill_at_random(site, 20, "secrets", "rotate", times=5)
        paused = site.nines("secrets", "rotate", timeout=3600, exits=(1,))
        assert error_codes(paused.stderr) == {"SECRETS-CA-UNCONFIRMED"}

    assert failed_requests(probe_during(site, tmp_path, first_phase, **BESIDE_GUARD)) == []
    with socket.create_connection((site.cloud.vip, 5000)) as plain:
        ssl.create_default_context(cadata=old_ca).wrap_socket(plain, server_hostname=site.cloud.vip).close()
    assert status_lines(site.json("status", exits=(0, 1)), "SECRETS-UNFINISHED")
    assert error_codes(site.nines("secrets", "rotate", "ceph", exits=(1,)).stderr) == {"SECRETS-UNFINISHED"}
    site.assert_audit_ok()


def test_it_finishes_without_a_failed_request(site, tmp_path):
    boot, command = guest(site), ("secrets", "rotate", "--yes")

    def rest():
        kill_at_random(site, 40, *command, times=5)
        kill_at(site, "3/3", *command)
        assert site.json(*command, timeout=3600)["phase"] is None

    assert failed_requests(probe_during(site, tmp_path, rest, **BESIDE_GUARD)) == []
    assert guest(site) == boot
    site.assert_audit_ok()


def test_the_old_secrets_are_refused(site):
    vault, label = site.state.vault(), site.state.vault().generations("database").current
    for user in ("nova", "radosgw", "heat"):
        login = {"name": user, "domain": {"id": "default"}, "password": vault.password(f"service {user}")}
        body = {"auth": {"identity": {"methods": ["password"], "password": {"user": login}}}}
        url = f"{site.cloud.url('keystone')}/auth/tokens"
        assert requests.post(url, json=body, verify=vault.ca_file, timeout=60).status_code == 401
    brokers = site.on("c2", "rabbitmqctl", "-s", "list_users").splitlines()
    for users in (sql(site, "SELECT user FROM mysql.global_priv WHERE host = '%'"), brokers):
        assert {user.split()[0].partition(".")[2] for user in users} == {label}
    sessions = sql(site, "SELECT DISTINCT user FROM information_schema.processlist")
    assert {user for user in sessions if not user.endswith(label)} <= {"root", "system user", "mysql"}
    # Guests hold Cinder's key for their volumes, and Nova's for their other disks.
    assert {name for name in ceph_clients(site) if not name.endswith(label)} == {"cinder", "nova"}
    assert vault.ca().count("BEGIN") == 1
    current = {each.subject.rfc4514_string() for each in x509.load_pem_x509_certificates(vault.node_cas().encode())}
    assert sorted(name.rpartition(" ")[0] for name in current) == ["CN=fournines CA", "CN=fournines node CA"]
    for host in ("c1", "g1"):
        bundle = site.on(host, "openssl", "storeutl", "-noout", "-text", "/etc/ssl/certs/ca-certificates.crt")
        assert set(re.findall(r"Subject: (CN=fournines .*)", bundle)) == current


def test_stacks_keep_their_trusts(site, admin):
    admin.orchestration.create_stack(name="after", template=STACK)
    trustees = "SELECT u.name FROM keystone.trust t JOIN keystone.local_user u ON u.user_id = t.trustee_user_id"
    trustees += " WHERE t.deleted_at IS NULL"
    assert sql(site, f"SELECT name, count(*) FROM ({trustees}) trustees GROUP BY name") == {"heat\t2"}


def test_live_migration_releases_the_old_ceph_keys(site, populated):
    demo, boot = site.json("demo"), guest(site)
    found, held = guests(populated), site.json("secrets")["held"]
    assert set(held["cinder"]) == {demo["server"], *(each["id"] for each in found.values() if each["volumes"])}
    holders = {name for name, each in found.items() if each["domains"]} - {"from-volume"}
    assert set(held["nova"]) == {found[name]["id"] for name in holders}
    activate(populated, "rescued", "resized")
    for host in ("g1", "g2"):
        site.nines("maintain", host, timeout=1200)
        site.nines("maintain", host, "--done")
    assert site.json("secrets")["held"] == {"cinder": [], "nova": []}
    assert site.json("secrets", "retire", timeout=1500)["held"] == {}
    assert not {"nova", "cinder"} & ceph_clients(site)
    assert guest(site) == boot
    assert status_lines(site.wait_healthy(), "SECRETS-KEY-HELD") == []
    assert site.json("plan")["empty"]
    activate(populated, "stopped", "suspended")
    site.assert_audit_ok()


def test_every_controller_follows_a_new_fernet_secret_and_admin_password(site, tmp_path):
    def keys():
        script = "cd /etc/keystone/fernet-keys && cat ./* | sha256sum"
        (common,) = {
            site.on(host, "sh", "-c", f"systemctl start keystone-fernet; {script}") for host in ("c1", "c2", "c3")
        }
        return common

    def rotate():
        kill_at_random(site, 20, "secrets", "rotate", "fernet", "admin", after=["1/3", "2/3"])
        assert site.json("secrets", "rotate", "fernet", "admin", timeout=1500)["phase"] is None

    before, rotated = keys(), site.json("secrets")["rotated"]
    assert (rotated["fernet"], rotated["admin"]) == (None, None), "only when named"
    assert failed_requests(probe_during(site, tmp_path, rotate, **BESIDE_GUARD)) == []
    assert keys() != before
    site.assert_audit_ok()
