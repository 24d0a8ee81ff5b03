"""A lab that a release built is upgraded by one `nines apply`, with no fence, and loses nothing."""

import json
import os
import subprocess
import sys
import time
from ipaddress import IPv4Address

import pytest
from cryptography import x509
from running_lab import NUMBER, REPOSITORY, RunningLab, wait_until, write_edited

from fournines.clients.demo.ask import ask
from fournines.clients.verify.client import clients
from fournines.clients.verify.s3 import new_key, s3
from fournines.hosts import run

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(7200),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

RELEASES = ("8a3dc1c0", "fc8bf788", "25ea30bf")
BUCKET = "before-upgrade"


@pytest.fixture(scope="module", params=RELEASES)
def released(file, lab_state, tmp_path_factory, request):
    """The release's default lab with its guest, built by the release's source with today's libraries.

    It is then operated with today's cloud file, as after `git pull`.
    """
    release, lab = request.param, RunningLab(file)
    if request.config.getoption("--keep") and "NINES_TEST_CLOUD" in os.environ:
        yield lab
        return
    source = tmp_path_factory.mktemp("release")
    archive = subprocess.run(["git", "archive", release, "src", "clouds"], cwd=REPOSITORY, capture_output=True)
    assert archive.returncode == 0, f"this suite needs commit {release} in the clone: {archive.stderr.decode()}"
    subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)
    renamed = ("name: lab\n", "name: test\n"), ("10.71.", f"10.{NUMBER}.")
    old_file = write_edited((source / "clouds/lab.yaml").read_text(), source / "test.yaml", *renamed)
    lab.purge()
    try:
        up = subprocess.run(
            [sys.executable, "-P", "-m", "fournines.cli", "up", old_file],
            env=os.environ | {"PYTHONPATH": str(source / "src")},
            capture_output=True,
            text=True,
            timeout=2700,
        )
        assert up.returncode == 0, up.stdout + up.stderr
        yield lab
    finally:
        if not request.config.getoption("--keep"):
            lab.nines("down", "--yes")


def client(lab):
    return clients(lab.cloud, lab.state.vault(), time.monotonic() + 300, 60)()


def guest(lab):
    """The demo guest's status, once its disk is mounted. Asked directly: `nines demo` would repair the guest."""
    sdk = client(lab).sdk
    (floating,) = sdk.network.ips(project_id=sdk.current_project_id)
    address = IPv4Address(floating.floating_ip_address)
    wait_until(lambda: ask(address, timeout=60).counter is not None, "the guest to mount its disk", 300)
    return ask(address, timeout=60)


def new_packages(result):
    return {(each["host"], each["subject"]) for each in result["changes"] if each["kind"] == "package"}


def test_apply_keeps_the_hosts_the_guest_its_volume_the_objects_and_the_secrets(released, request):
    folder = released.state.folder / "vault"
    keys = {path.name: path.read_bytes() for path in folder.iterdir() if path.suffix in (".pem", ".key")}
    secrets = json.loads((folder / "secrets.json").read_text())
    before = guest(released)
    _, access, secret = new_key(client(released), "upgrade")
    objects = {f"object-{number}": os.urandom(50_000) for number in range(5)}
    store = s3(client(released), "radosgw", access, secret)
    store.create_bucket(Bucket=BUCKET)
    for key, data in objects.items():
        store.put_object(Bucket=BUCKET, Key=key, Body=data)

    lacking = released.cloud.having("control") if request.node.callspec.params["released"] == "8a3dc1c0" else ()
    barbican = {(host.name, "barbican-api") for host in lacking}
    inits = {name: host.machine.leader() for name, host in released.fleet.items()}
    plan = released.json("plan")
    assert barbican <= new_packages(plan)

    applied = released.json("apply", timeout=3600)

    assert barbican <= new_packages(applied)
    announced = {(host, unit) for each in plan["impact"] for host in each["hosts"] for unit in each["units"]}
    assert {(each["host"], each["unit"]) for each in applied["moved"] if each["action"] == "restart"} <= announced
    assert {each["service"]: each["ok"] for each in applied["verified"]}["barbican"] is True
    assert {name: host.machine.leader() for name, host in released.fleet.items()} == inits, "no host was restarted"
    for host in released.cloud.having("compute"):
        assert f" {host.addresses['external']}/" in run(released.fleet[host.name], ["ip", "-brief", "address"])

    released.wait_healthy()
    after = guest(released)
    assert (after.boot_id, after.disk_error) == (before.boot_id, "")
    assert after.counter > before.counter
    store = s3(client(released), "radosgw", access, secret)
    assert {key: store.get_object(Bucket=BUCKET, Key=key)["Body"].read() for key in objects} == objects
    # Compute hosts must lose their certificates of the controllers' CA.
    of_nodes = {f"{name}-{host.name}" for name in ("libvirt", "qemu") for host in released.cloud.having("compute")}
    # Nothing renews the certificate of a lab's BMCs, so it now lasts as long as the CA.
    reissued = {"bmc"} if "node-ca.key" in keys else {"bmc", *of_nodes}
    assert {name[:-4] for name in keys if (folder / name).read_bytes() != keys[name]} == reissued
    issuers = {released.state.vault().certificates()[name].issuer for name in of_nodes}
    assert issuers == {x509.load_pem_x509_certificate((folder / "node-ca.crt").read_bytes()).subject}
    assert json.loads((folder / "secrets.json").read_text()).items() >= secrets.items()


def test_up_accepts_the_upgraded_lab_and_changes_nothing(released):
    before = guest(released)
    up = released.json("up", timeout=900)
    assert (up["changes"], up["moved"]) == ([], [])
    assert guest(released).boot_id == before.boot_id
