"""A compute host admits a peer only for a migration that nova-api has ordered, and only while it lasts."""

import json
import time
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from real_hosts import files

from fournines.services.openstack.nova.onhost import migration_gate as gate
from fournines.services.openstack.nova.onhost.migration_orders import METADATA_KEY, SIGNING_KEY, VALID_S, sign
from fournines.services.openstack.nova.onhost.nova_ssh_command import INSTANCES, permits
from fournines.services.openstack.patches.onhost import nova_grants, nova_orders

G1, G2 = "10.71.0.41", "10.71.0.42"
REQUESTS = ("check_can_live_migrate_destination", "live_migration", "prep_resize", "resize_instance")


class RefusedError(Exception):
    def __init__(self, reason):
        super().__init__(reason)


class Api:
    def live_migrate(self, context, instance):
        return instance

    resize = live_migrate


@pytest.fixture(scope="module")
def rendered():
    return {}


class Host:
    """g2, and a controller's API, with the files that they are deployed with."""

    def __init__(self, texts, folder, monkeypatch):
        (folder / "key").write_text(texts[SIGNING_KEY])
        (folder / "peers").write_text(texts[gate.PEERS])
        self.key = bytes.fromhex(texts[SIGNING_KEY])
        self.rules = None
        self.nova_runs = False
        self.records = {}
        monkeypatch.setattr(nova_orders, "SIGNING_KEY", folder / "key")
        monkeypatch.setattr(nova_grants, "PEERS", folder / "peers")
        monkeypatch.setattr(nova_grants, "_store", gate.enforce)
        monkeypatch.setattr(gate, "GRANTS", folder / "grants")
        monkeypatch.setattr(gate, "subprocess", SimpleNamespace(run=self.run))
        api = type("Api", (Api,), {})
        nova_orders.sign_migrations(api)
        self.api = api()
        self.start_nova()

    def run(self, argv, input=None, **_):
        self.rules = input or self.rules
        return SimpleNamespace(returncode=0 if self.nova_runs else 3)

    def start_nova(self):
        self.manager = SimpleNamespace(host="g2", **dict.fromkeys(REQUESTS, lambda *_, **__: "done"))
        self.grants = nova_grants.Grants("g2", self.records.get)
        nova_grants.wrap(self.manager, self.grants, RefusedError)

    def record(self, kind="live-migration", source="g1", to="g2"):
        self.records["m"] = SimpleNamespace(
            uuid="m",
            instance_uuid="vm",
            migration_type=kind,
            status="running",
            deleted=False,
            source_compute=source,
            dest_compute=to,
            updated_at=datetime.now(UTC),
        )
        return self.records["m"]

    def check(self, instance):
        return self.manager.check_can_live_migrate_destination(None, instance=instance, migration=self.record())

    def opens_libvirt(self, address):
        return f"tcp dport {gate.LIBVIRT_PORT} counter reject" not in self.rules or f"{address} accept" in self.rules

    def two_rounds(self):
        self.grants.revoke_ended()
        self.grants.revoke_ended()


@pytest.fixture
def host(cloud, vault, rendered, tmp_path, monkeypatch):
    if not rendered:
        compute = files(cloud, vault, "g2")
        assert SIGNING_KEY not in compute
        rendered |= {gate.PEERS: compute[gate.PEERS], SIGNING_KEY: files(cloud, vault, "c1")[SIGNING_KEY]}
    found = Host(rendered, tmp_path, monkeypatch)
    gate.load()
    return found


def guest(on="g1"):
    return SimpleNamespace(uuid="vm", host=on, system_metadata={})


def test_a_live_migration_opens_libvirt_to_its_source_until_it_ends(host):
    assert not host.opens_libvirt(G1)
    assert host.check(host.api.live_migrate(None, guest())) == "done"
    host.two_rounds()
    assert host.opens_libvirt(G1)
    assert not host.opens_libvirt("10.71.0.43")
    assert not permits(G1, f"{INSTANCES}/vm/disk", False)
    host.records["m"].status = "completed"
    host.grants.revoke_ended()
    assert host.opens_libvirt(G1), "libvirt may still clean up"
    host.grants.revoke_ended()
    assert not host.opens_libvirt(G1)


@pytest.mark.parametrize("fault", ["none", "garbage", "key", "kind", "guest", "source", "old"])
def test_a_request_without_a_matching_order_opens_nothing(host, fault):
    right = {"private": host.key, "kind": "live", "guest": "vm", "source": "g1", "now": time.time()}
    wrong = {
        "key": {"private": bytes(32)},
        "kind": {"kind": "cold"},
        "guest": {"guest": "other"},
        "source": {"source": "g3"},
        "old": {"now": time.time() - VALID_S - 2},
    }
    instance = guest()
    if fault != "none":
        instance.system_metadata[METADATA_KEY] = sign(**right | wrong[fault]) if fault in wrong else "1 2 3"
    with pytest.raises(RefusedError):
        host.check(instance)
    assert not host.opens_libvirt(G1)


def test_a_grant_outlasts_restarts_and_hours(host, monkeypatch):
    host.check(host.api.live_migrate(None, guest()))
    host.rules = ""
    gate.load()
    host.start_nova()
    later = time.time() + 10 * 3600
    monkeypatch.setattr(nova_grants, "time", SimpleNamespace(time=lambda: later))
    host.two_rounds()
    assert host.rules
    assert host.opens_libvirt(G1)


@pytest.mark.parametrize(
    "change",
    [{"status": "error"}, {"deleted": True}, {"dest_compute": "g3"}, {"updated_at": datetime(2020, 1, 1, tzinfo=UTC)}],
)
def test_a_migration_that_fails_or_goes_elsewhere_loses_its_grant(host, change):
    host.check(host.api.live_migrate(None, guest()))
    vars(host.records["m"]).update(change)
    host.two_rounds()
    assert not host.opens_libvirt(G1)


def test_a_resize_opens_only_that_guests_folder(host):
    path = f"{INSTANCES}/vm/disk"
    host.manager.prep_resize(None, instance=guest(), migration=host.record("resize"))
    assert not permits(G1, path, True)
    host.manager.prep_resize(None, instance=host.api.resize(None, guest()), migration=host.record("resize"))
    assert permits(G1, path, True)
    assert not permits("10.71.0.43", path, False)
    for other in ("other/disk", "vm/../other/disk", "vm2", "_base/image", ""):
        assert not permits(G1, f"{INSTANCES}/{other}", False)
    assert not host.opens_libvirt(G1)


def test_a_destination_may_only_read_images_from_the_source(host):
    instance = host.api.live_migrate(None, guest("g2"))
    host.manager.live_migration(None, dest="g1", instance=instance, migration=host.record(source="g2", to="g1"))
    assert [permits(G1, f"{INSTANCES}/_base/image", write) for write in (False, True)] == [True, False]
    assert not permits(G1, f"{INSTANCES}/other/disk", False)
    assert not host.opens_libvirt(G1)


def test_a_host_of_an_earlier_release_closes_when_its_nova_restarts_and_keeps_its_migrations(host):
    gate.GRANTS.unlink()
    host.rules = ""
    host.nova_runs = True
    gate.load()
    assert host.opens_libvirt("10.71.0.43")
    assert permits(G1, f"{INSTANCES}/vm", True)
    host.grants.adopt([host.record()])
    assert host.opens_libvirt(G1)
    assert not host.opens_libvirt("10.71.0.43")
    assert not permits(G1, f"{INSTANCES}/vm", True)


def test_every_compute_host_is_known_by_its_addresses(host, rendered):
    assert json.loads(rendered[gate.PEERS])["addresses"] == {"g1": [G1], "g2": [G2]}
