"""Powering hosts on and off."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from maintenance_views import GONE, cloud, healthy, member

from fournines.errors import HostError, NinesError, WaitError
from fournines.events import silent
from fournines.model.steps import Command
from fournines.ops.maintain.power import power_cycle, power_off, power_on, power_on_all
from fournines.ops.maintain.site import Site
from fournines.state import Vault


@dataclass
class Server:
    name: str
    state: str | None = "on"
    """None: its BMC is dead."""
    booting: int = 0
    """Logins that still fail."""

    def power(self) -> str:
        if self.state is None:
            raise HostError(self.name, "its BMC is unreachable")
        return self.state

    def power_on(self) -> None:
        if self.state == "off":
            self.state, self.booting = "on", 3

    def power_off(self) -> None:
        self.state = "off"


@dataclass(frozen=True)
class Rack(Site):
    marks: dict[str, Any] = field(default_factory=dict)

    def look(self, hosts=None):
        return healthy(self.cloud, **self.marks)

    def run(self, host: str, command: Command) -> str:
        if self.fleet[host].booting:
            self.fleet[host].booting -= 1
            raise HostError(host, "connection refused")
        return ""


@pytest.fixture
def rack(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Rack:
    monkeypatch.setattr("fournines.ops.maintain.site._POLL_S", 0)
    small = cloud(tmp_path)
    return Rack(small, {host.name: Server(host.name) for host in small.hosts}, Vault(tmp_path / "vault"), silent)


def test_on_waits_for_the_boot(rack: Rack) -> None:
    rack.fleet["g1"].state = "off"
    assert power_on(rack, "g1")
    assert rack.fleet["g1"] == Server("g1", "on", booting=0)
    assert not power_on(rack, "g1")


def test_all_that_are_off_are_powered_on_whatever_other_bmcs_do(rack: Rack) -> None:
    rack.fleet["n1"].state, rack.fleet["n2"] = None, object()
    rack.fleet["g1"].state = rack.fleet["n3"].state = "off"
    assert power_on_all(rack) == ["n3", "g1"]
    assert [rack.fleet[name] for name in ("n3", "g1")] == [Server("n3"), Server("g1")]
    assert power_on_all(rack) == []


def test_a_host_that_does_not_boot_is_named(rack: Rack, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fournines.ops.maintain.power.ANSWER_S", 0)
    rack.fleet["g2"].state = "off"
    with pytest.raises(WaitError, match="g2"):
        power_on_all(rack)


def test_off_needs_maintenance_or_force(rack: Rack, monkeypatch) -> None:
    views = healthy(rack.cloud, disabled={"g1": "nines maintain", "g2": "somebody's own reason"})
    views["g1"].services["compute-agent"] = member({"running": []})
    monkeypatch.setattr(Rack, "look", lambda self: views)
    with pytest.raises(NinesError) as caught:
        power_off(rack, "g2")
    assert caught.value.code == "POWER-NOT-IN-MAINTENANCE"
    assert "nines maintain g2" in caught.value.remedy
    assert rack.fleet["g2"].state == "on"
    assert power_off(rack, "g1")
    assert power_off(rack, "g2", force=True)
    assert not power_off(rack, "g2")
    assert [name for name, host in rack.fleet.items() if host.state == "off"] == ["g1", "g2"]


@pytest.mark.parametrize("cut", [power_off, power_cycle])
def test_a_host_in_maintenance_keeps_its_power_while_a_quorum_needs_it(rack: Rack, monkeypatch, cut) -> None:
    views = healthy(rack.cloud, standby=["n1"])
    monkeypatch.setattr(Rack, "look", lambda self: {**views, "n2": GONE})
    with pytest.raises(NinesError) as caught:
        cut(rack, "n1")
    assert (caught.value.code, rack.fleet["n1"].state) == ("POWER-NO-QUORUM", "on")
    monkeypatch.setattr(Rack, "look", lambda self: views)
    assert power_off(rack, "n1")


def test_a_drained_host_keeps_its_power_while_a_guest_runs_there(rack: Rack, monkeypatch) -> None:
    views = healthy(rack.cloud, disabled={"g1": "nines maintain"})
    views["g1"].services["compute-agent"] = member({"running": ["rescued"]})
    monkeypatch.setattr(Rack, "look", lambda self: views)
    with pytest.raises(NinesError, match="rescued") as caught:
        power_off(rack, "g1")
    assert (caught.value.code, rack.fleet["g1"].state) == ("POWER-GUESTS-RUN", "on")


def test_a_drained_host_keeps_its_power_while_its_guests_are_unknown(rack: Rack, monkeypatch) -> None:
    views = healthy(rack.cloud, disabled={"g1": "nines maintain"})
    views["g1"].services["compute-agent"] = member(None)
    monkeypatch.setattr(Rack, "look", lambda self: views)
    with pytest.raises(NinesError) as caught:
        power_off(rack, "g1")
    assert (caught.value.code, rack.fleet["g1"].state) == ("POWER-GUESTS-UNKNOWN", "on")


def test_a_host_without_a_bmc(rack: Rack) -> None:
    rack.fleet["g1"] = object()
    with pytest.raises(HostError) as caught:
        power_on(rack, "g1")
    assert (caught.value.code, caught.value.host) == ("POWER-NO-BMC", "g1")
