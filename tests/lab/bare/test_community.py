"""The example clouds/community.yaml, built on bare hosts over SSH. The tests run in order."""

import json
import os
import re
import shutil
import socket
import ssl
import subprocess
from contextlib import closing
from ipaddress import IPv4Address

import pytest
from bare_hosts import BMC_PORTS, PROXY_PORT, BareHost, Rack
from everyday_support import connect, new_customer, ssh
from running_lab import NINES, REPOSITORY, RunningLab, status_lines, wait_available, wait_until, write_edited
from shared_install import shared_install

from fournines.clients.demo.ask import ask
from fournines.state import State

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(3600),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

DISKS = ("/dev/vdb", "/dev/vdc")
STORAGE = ("management", "storage", "replication")
RACK = Rack(
    "hall",
    80,
    (
        *(BareHost(f"node{number}", 10 + number, (*STORAGE, "tunnel", "public"), DISKS, True) for number in (1, 2, 3)),
        BareHost("node4", 14, (*STORAGE, "tunnel"), DISKS),
        BareHost("node5", 15, STORAGE, DISKS),
    ),
)
TENANT_VLANS = (300, 399)
MIRROR = f"http://{RACK.gateway}:{PROXY_PORT}/debian"


def write_cloud_file(file):
    """The example with this machine's addresses, and without what containers lack: KVM, a GPU, cores for 20 OSDs.

    It gains a mirror, tenant VLANs and IPMI, which other sites need.
    """
    text = (REPOSITORY / "clouds/community.yaml").read_text()
    for pattern, new, times in (
        (r"  (nvme2|sata2): .*\n", "", 2),
        (r"/dev/disk/by-path/\S*-nvme-1,", f"{DISKS[0]},", 1),
        (r"/dev/disk/by-path/\S*-ata-3,", f"{DISKS[1]},", 1),
        (r'address: "?10\.40\.9\.(\[11-13\]|\d+)"?', rf'address: {RACK.gateway}, port: "{BMC_PORTS // 100}\1"', 3),
        (r"    services:\n      nova-compute:.*\n.*pci_devices.*\n", "", 1),
        (r"(    roles: .*\n)", r"\1    memory_gigabytes: 24\n", 3),
    ):
        text, count = re.subn(pattern, new, text)
        assert count == times, pattern
    ipmi = f"protocol: ipmi, username: fence, password_file: {RACK.ipmi_password_file}"
    return write_edited(
        text,
        file,
        ("user: root, key: ~/.ssh/id_ed25519}", f"user: deploy, key: {RACK.ssh_key}}}\ntimers: {{member_start: 900}}"),
        ("/etc/fournines/backup-recipients", f"{RACK.ssh_key}.pub"),
        ("/etc/fournines/bmc-password", f"{RACK.bmc_password_file}, verify: false"),
        ("site:\n", f'site:\n  mirror: "{MIRROR}"\n  security_mirror: "{MIRROR}-security"\n'),
        (f'{{<<: *bmc, address: {RACK.gateway}, port: "70[', f'{{{ipmi}, address: {RACK.gateway}, port: "70['),
        ("public: {name: cloud.example.net}\n", ""),
        ("device: bond1,", f"device: bond1, tenant_vlans: [{list(TENANT_VLANS)}],"),
        ("cpu_model: host-passthrough", "allow_emulation: true"),
        # A round of health checks takes all spare CPU for half a minute.
        ("site_prometheus: true", "site_prometheus: true, check_seconds: 600"),
        # As in a lab. On saturated cores, a service's login at 12 rounds times out.
        ("  logs: {}", "  keystone: {password_hash_rounds: 4, cache_seconds: 600}\n  logs: {}"),
        ("10.40.", "10.80."),
        ("198.51.100.", "10.80.4."),
        ("203.0.113.", "10.80.100."),
        ("10.41.0.", "10.80.200."),
    )


def remove():
    RACK.remove()
    for state in (RACK.state, State("community")):
        shutil.rmtree(state.folder, ignore_errors=True)


@pytest.fixture(autouse=True)
def slow_hosts(monkeypatch):
    """Five hosts with all roles and monitoring saturate two cores, and sshd then misses its keepalives."""
    monkeypatch.setenv("NINES_TIMEOUT_FACTOR", "3")


@pytest.fixture(scope="module")
def site(lab_state, request):
    keep = request.config.getoption("--keep")
    if not keep:
        remove()
    try:
        RACK.write_passwords()
        found = RunningLab(write_cloud_file(RACK.state.folder / "community.yaml"))
        cloud = found.cloud
        RACK.install(cloud.networks, cloud.physical_networks.values(), cloud.provider_networks.values())
        found.trust()
        yield found
    finally:
        if not keep:
            remove()


@pytest.fixture(scope="module")
def admin(site):
    with closing(connect(site.state.clouds_yaml, site.cloud.name)) as sdk:
        yield sdk


@pytest.fixture(scope="module")
def customer(site, tmp_path_factory):
    with closing(new_customer(site, "members", tmp_path_factory.mktemp("members"))) as found:
        yield found


def ceph(site, *command):
    return json.loads(site.on("node1", *command, "--format", "json"))


def test_up(site):
    with shared_install(RACK, {"node3": ("node1", "node2")}):
        up = site.json("up", "--recovery-key", str(RACK.state.folder / "recovery.key"), timeout=3500)
    assert [trip["ok"] for trip in up["verified"]] == [True] * 9
    site.wait_healthy(900)
    applied = site.json("apply")
    assert (applied["changes"], applied["moved"], applied["steps"]) == ([], [], [])


def test_customers_use_the_public_vip(site, customer):
    assert {url.split("/")[2].split(":")[0] for url in public_urls(customer)} == {"10.80.4.10"}
    context = ssl.create_default_context(cafile=site.state.vault().ca_file)
    context.wrap_socket(socket.create_connection(("10.80.4.10", 443), 30), server_hostname="10.80.4.10").close()


def public_urls(customer):
    catalogue = customer.sdk.service_catalog
    return [each["url"] for service in catalogue for each in service["endpoints"] if each["interface"] == "public"]


def test_the_demo_guest_responds_on_a_tagged_external_network(site):
    address = IPv4Address(site.json("demo", timeout=1800)["address"])
    assert address in site.cloud.provider_networks["internet"].cidr
    assert ask(address, timeout=60).boot_id


def test_a_guest_directly_on_the_second_external_network_and_a_policy_override(site, customer):
    server = customer.boot("direct", networks=[{"uuid": customer.sdk.network.find_network("campus").id}])
    (address,) = server.addresses["campus"]
    assert ssh(address["addr"], customer.key, "hostname").startswith("direct")
    assert server.compute_host in {host.name for host in site.cloud.having("compute")}
    customer.delete_guests()


def test_a_guest_on_a_tenant_vlan(site, admin, customer):
    network = admin.network.find_network(customer.name)
    assert network.provider_network_type == "vlan"
    assert TENANT_VLANS[0] <= network.provider_segmentation_id <= TENANT_VLANS[1]
    port = next(customer.sdk.network.ports(device_id=customer.boot("tagged").id))
    floating = customer.sdk.network.create_ip(
        floating_network_id=admin.network.find_network("internet").id, port_id=port.id
    )
    assert ssh(floating.floating_ip_address, customer.key, "hostname").startswith("tagged")
    customer.delete_guests()


def test_tunnels_use_jumbo_frames(admin):
    network = admin.network.create_network(name="jumbo", provider_network_type="vxlan")
    admin.network.delete_network(network)
    assert network.mtu == 8950


def test_each_device_class_has_a_pool_and_a_volume_type(site, customer):
    cinder = customer.sdk.block_storage
    for kind in ("nvme", "hdd"):
        volume = cinder.create_volume(size=1, volume_type=kind)
        wait_available(cinder.get_volume, volume.id)
        assert f"volume-{volume.id}" in ceph(site, "rbd", "ls", f"volumes-{kind}")
        cinder.delete_volume(volume)
        own = ceph(site, "ceph", "osd", "crush", "class", "ls-osd", kind)
        groups = ceph(site, "ceph", "pg", "ls-by-pool", f"volumes-{kind}")["pg_stats"]
        assert len(own) == len(RACK.hosts)
        assert {osd for group in groups for osd in group["acting"]} <= {*own}


def test_osds_replicate_over_their_own_network(site):
    osds = ceph(site, "ceph", "osd", "dump")["osds"]
    used = {each["addr"].split(":")[0] for osd in osds for each in osd["cluster_addrs"]["addrvec"]}
    assert used == {f"10.80.3.{host.number}" for host in RACK.hosts}


def test_a_deleted_flavor_returns_from_the_backup(site, admin, tmp_path):
    """Uses the commands of docs/recover/restore.md, without stopping Nova."""
    assert len(status_lines(site.wait_healthy(), "BACKUP-AGE")) == 1
    flavor = admin.compute.create_flavor(name=f"é-{tmp_path.parent.name}", ram=64, vcpus=1, disk=1)
    taken = site.json("backup")
    admin.compute.delete_flavor(flavor)
    archive, host = taken["place"], taken["host"]
    restore = (
        'nines() { "$0" ssh --cloud "$FILE" "$@"; }; nines "$3" -- cat "$1" | age --decrypt --identity "$2" | tar -x;'
        " gunzip < databases.sql.gz | nines node1 -- mariadb --one-database nova_api"
    )
    argv = ["bash", "-eo", "pipefail", "-c", restore, NINES, archive, RACK.ssh_key, host]
    subprocess.run(argv, cwd=tmp_path, env={**os.environ, "FILE": str(site.file)}, check=True)
    assert admin.compute.get_flavor(flavor.id).name == flavor.name
    for host in site.cloud.having("control"):
        assert flavor.id in site.on(host.name, "mariadb", "-NBe", "SELECT flavorid FROM nova_api.flavors").split()


def test_pacemaker_fences_a_host_over_ipmi(site):
    """Last, and without the rejoin: this cloud leaves two cores no time for a booting host."""
    assert "fence_bmc_ipmi" in site.on("node1", "cibadmin", "--query", "--xpath", "//primitive[@id='fence-node3']")
    as_controller = ("setpriv", "--reuid=hacluster", "--regid=haclient", "--clear-groups")
    assert "<resource-agent" in site.on("node1", *as_controller, "fence_bmc_ipmi", stdin="action=metadata\n")
    machine = RACK.machine("node3")
    before = machine.leader()
    site.on("node1", "systemd-run", "stonith_admin", "--fence", "node3")
    wait_until(lambda: machine.group.leader() != before, "the fencing", 300)
    wait_until(
        lambda: "successful" in site.on("node1", "stonith_admin", "--history", "node3"), "Pacemaker's record", 300
    )
    site.nines("power", "on", "node3")
    assert machine.power() == "on"
