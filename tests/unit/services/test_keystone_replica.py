"""The replica's daemons on loopback addresses, with real TLS, and their rule."""

import gzip
import json
import random
import re
import socket
import threading
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from fournines.services.openstack.replica.onhost import keystone_copy, keystone_member, keystone_replica
from fournines.services.openstack.replica.onhost.keystone_primary_rule import Report, verdict
from fournines.services.openstack.replica.service import gate
from fournines.state import Vault

PRIMARY, STANDBY = ("127.0.0.11", "127.0.0.12"), ("127.0.0.21",)


def copy_of(dump=b"rows", **header):
    return (
        json.dumps({"term": 0, "version": "2:27", "admin_project": "ab"} | header).encode()
        + b"\n"
        + gzip.compress(dump, mtime=0)
    )


class Regions:
    def __init__(self, folder, stack):
        self.folder, self.stack, self.vault, self.servers = folder, stack, Vault(folder / "vault"), {}
        with socket.create_server((PRIMARY[0], 0)) as free:
            self.port = free.getsockname()[1]

    def start(self, address, **changes):
        """As after a reboot."""
        own, others = (PRIMARY, STANDBY) if address in PRIMARY else (STANDBY, PRIMARY)
        (folder := self.folder / address).mkdir(exist_ok=True)
        (folder / "permit").unlink(missing_ok=True)
        (folder / "pem").write_text("".join(self.vault.certificate(address, [address])))
        settings = {"primary": own == PRIMARY, "term": 0, "address": address, "port": self.port, "others": others}
        settings |= {"siblings": [*{*own} - {address}], "subnets": ["127.0.0.0/8"], "token": "t", "admin_project": "ab"}
        settings |= {"certificate": folder / "pem", "authorities": self.vault.ca_file, "restore_marker": ""}
        settings |= {"folder": folder, "permit": folder / "permit", "memcached": (address, 1), "keystone": ""}
        member = keystone_member.Member(settings | changes)
        server = self.servers[address] = keystone_replica.Server(member)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.stack.callback(self.stop, address)
        return member

    def stop(self, *addresses):
        for server in filter(None, (self.servers.pop(each, None) for each in addresses)):
            server.shutdown()
            server.server_close()


@pytest.fixture
def regions(tmp_path, monkeypatch):
    monkeypatch.setattr(keystone_copy, "take", lambda *_: copy_of())
    monkeypatch.setattr(keystone_member, "output_of", lambda *_: "")
    with ExitStack() as stack:
        yield Regions(tmp_path, stack)


@pytest.fixture
def members(regions):
    found = [regions.start(each) for each in (*PRIMARY, *STANDBY)]
    assert [each.decide() for each in found] == ["serving", "serving", None]
    assert found[2].pull(PRIMARY) == ""
    return found


def test_a_new_primary_serves_without_its_standby(regions):
    assert regions.start(PRIMARY[0]).decide() == "serving"


def test_only_a_blackout_needs_the_standby(regions, members):
    regions.stop(*STANDBY, PRIMARY[0])
    assert regions.start(PRIMARY[0]).decide() == "serving"
    regions.stop(*PRIMARY)
    second = regions.start(PRIMARY[1])
    assert (second.decide(), second.report().serving) == ("waiting", False)
    regions.start(STANDBY[0])
    assert (second.decide(), second.report().serving) == ("serving", True)


def test_a_claim_fences_for_good(regions, members, capsys):
    regions.stop(PRIMARY[1])
    keystone_replica.claim(members[2])
    assert json.loads(capsys.readouterr().out.splitlines()[-1]) == {"fenced": False, "responded": True}
    assert not members[0].report().serving
    assert members[2].pull(PRIMARY) == "", "the final copy"
    regions.stop(*STANDBY)
    late = regions.start(PRIMARY[1])
    assert (late.decide(), late.permit(), members[0].permit()) == ("superseded", False, False)


def test_a_promoted_region_serves_until_the_other_has_rejoined(regions, members):
    keystone_replica.claim(members[2])
    regions.stop(*PRIMARY, *STANDBY)
    assert regions.start(STANDBY[0], primary=True, term=1).decide() == "serving"


@pytest.mark.parametrize("change", [{"token": "other"}, {"subnets": ["192.0.2.0/24"]}])
def test_a_stranger_neither_copies_nor_fences(regions, change):
    first, standby = regions.start(PRIMARY[0], **change), regions.start(STANDBY[0])
    assert first.permit()
    keystone_replica.claim(standby)
    assert standby.pull(PRIMARY[:1])
    assert (standby.facts()["taken"], first.report().serving) == (None, True)


@pytest.mark.parametrize("bad", [copy_of(admin_project="cd"), copy_of(term=1), copy_of()[:-4], copy_of(b""), b"x"])
def test_a_bad_copy_replaces_no_good_one(members, monkeypatch, bad):
    standby = members[2]
    good = standby.copy.read_bytes()
    monkeypatch.setattr(keystone_copy, "take", lambda *_: bad)
    assert standby.pull(PRIMARY) == standby.facts()["error"] != ""
    assert standby.copy.read_bytes() == good


def test_the_rules_invariants():
    choice = random.Random(1)

    def reports(most):
        return [
            Report(choice.choice((0, 1, 1, 1, 2)), choice.randint(-1, 1), choice.random() < 0.3) for _ in range(most)
        ]

    seen = set()
    for _ in range(3000):
        (own, *siblings), standbys = reports(choice.randint(1, 3)), choice.randint(1, 5)
        standby = reports(choice.randint(0, standbys))
        seen.add(found := verdict(1, own, siblings, standby, standbys))
        everyone = (own, *siblings, *standby)
        assert (found == "superseded") == any(each.term == 2 for each in everyone)
        if any(each.serving and each.term == 1 for each in (own, *siblings)):
            assert found != "waiting"
        elif found == "serving" and any(each.copied == 1 for each in everyone):
            assert len(standby) >= standbys / 2
    assert len(seen) == 3


@pytest.mark.parametrize(("path", "passes"), [("/", True), ("/v3", True), ("/v3/", True), ("/v3/auth/tokens", False)])
def test_a_fenced_keystone_passes_only_readiness_and_health_checks(path, passes):
    pattern, _ = gate(SimpleNamespace(keystone_pair=object()))["route-uri"].split()
    assert bool(re.search(pattern, path)) == passes


def test_a_promoted_member_is_healthy_before_its_daemon_restarts(regions):
    old = regions.start(STANDBY[0])
    keystone_replica.claim(old)
    keystone_replica.check(promoted := keystone_member.Member(old.settings | {"primary": True, "term": 1}))
    assert promoted.report().serving
