"""What `up` does about the guests that ran before a shutdown."""

import pytest

from fournines.cli.clouds import load
from fournines.events import silent
from fournines.ops.maintain.site import Site
from fournines.ops.shutdown import guests


class Compute:
    """Guests by status. A hard reboot starts only `tpm`."""

    def __init__(self, **statuses):
        self.statuses, self.running, self.reboots = statuses, {"plain"}, []

    def server(self, guest):
        host = "g2" if guest == "stranded" else "g1"
        found = {"status": self.statuses.get(guest), "OS-EXT-STS:task_state": None, guests.HOST: host}
        return found if guest in self.statuses else {}

    def send(self, method, path, body):
        self.reboots.append(guest := path.split("/")[2])
        self.running |= {guest} & {"tpm"}


@pytest.fixture
def wait(monkeypatch):
    def run(compute, *ids):
        monkeypatch.setattr(guests, "Nova", lambda site, host: compute)
        monkeypatch.setattr(guests, "active", lambda site: guests.Active(frozenset(compute.running), frozenset()))
        monkeypatch.setattr(guests, "_POLL_S", 0.001)
        return guests.await_running(Site(load("lab"), {}, None, silent).without(["g2"]), ids)

    return run


def test_a_guest_that_fails_to_start_gets_one_hard_reboot(wait):
    compute = Compute(plain="ACTIVE", tpm="ERROR", broken="ERROR")
    assert wait(compute, "plain", "tpm", "broken") == ["broken"]
    assert sorted(compute.reboots) == ["broken", "tpm"]


def test_what_owners_did_meanwhile_stands(wait):
    compute = Compute(stopped="SHUTOFF", shelved="SHELVED_OFFLOADED")
    assert wait(compute, "stopped", "shelved", "deleted") == []
    assert compute.reboots == []


def test_the_guest_of_a_skipped_host_is_named_at_once(wait):
    assert wait(Compute(stranded="ACTIVE"), "stranded") == ["stranded"]


def test_the_wait_ends_when_no_guest_starts(wait, monkeypatch):
    monkeypatch.setattr(guests, "_STALLED_S", 0)
    assert wait(Compute(plain="ACTIVE", stuck="ACTIVE"), "plain", "stuck") == ["stuck"]
