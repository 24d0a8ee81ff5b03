"""`nines lost` for compute hosts: the checks before instance HA gets the power-off confirmation."""

from __future__ import annotations

import json
import socket
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest
from maintenance_views import cloud, healthy

from fournines.deploy.onhost import host_answers
from fournines.errors import HostError, NinesError, WaitError
from fournines.events import silent
from fournines.model.steps import Command
from fournines.ops.maintain.confirm_off import declare_lost
from fournines.ops.maintain.site import Site
from fournines.programs import on_host
from fournines.services.instance_ha import service as instance_ha
from fournines.state import Vault


@dataclass
class HostWithBmc:
    name: str
    state: str | None = None
    """None: its BMC is dead."""

    def power(self) -> str:
        if self.state is None:
            raise HostError(self.name, "its BMC is unreachable")
        return self.state

    def power_on(self) -> None:
        raise AssertionError

    power_off = power_on


@dataclass(frozen=True)
class FakeSite(Site):
    """Instance HA runs on n2."""

    off: set[str] = field(default_factory=set)
    answering: set[str] = field(default_factory=set)
    """Addresses."""
    facts: dict[str, Any] = field(default_factory=dict)
    changes: list[tuple[str, ...]] = field(default_factory=list)
    on_probe: list[Any] = field(default_factory=list)

    def look(self, hosts=None):
        return {name: view for name, view in healthy(self.cloud).items() if name not in self.off}

    def run(self, host: str, command: Command) -> str:
        if host in self.off:
            raise HostError(host, "unreachable")
        if command == instance_ha.state():
            return json.dumps(self.facts if host == "n2" else {"runs": False})
        if command.stdin == on_host("host_answers.py"):
            for happen in self.on_probe:
                happen()
            return json.dumps([each for each in command.argv[3:] if each in self.answering])
        if "confirm" in command.argv:
            name, outage = command.argv[-2:]
            self.changes.append((host, name, outage))
            for each in self.facts["hosts"]:
                if each["name"] == name and self.facts["outages"].get(name) == outage:
                    each.update(fenced=True, barred=True)
        elif command.argv != ("true",):
            self.changes.append((host, command.argv[0]))
        return ""


def site(folder: Path, *off: str) -> FakeSite:
    small = cloud(folder)
    hosts = [{"name": name, "fenced": False, "barred": False, "maintained": False} for name in ("g1", "g2")]
    facts = {"runs": True, "hosts": hosts, "outages": {name: f"outage of {name}" for name in off}}
    fleet = {host.name: HostWithBmc(host.name) for host in small.hosts}
    return FakeSite(small, fleet, Vault(folder / "vault"), silent, off={*off}, facts=facts)


@pytest.mark.parametrize("bmc", [None, "off"])
def test_a_dead_host_is_confirmed_where_instance_ha_runs(tmp_path: Path, bmc: str | None) -> None:
    here = site(tmp_path, "g1")
    here.fleet["g1"].state = bmc
    for _ in range(2):
        assert declare_lost(here, ["g1"]) == ("n1", "n2", "n3")
    assert here.changes == [("n2", "g1", "outage of g1")] * 2


def test_nothing_is_confirmed_while_one_of_them_accepts_ssh_or_has_power(tmp_path: Path) -> None:
    here = site(tmp_path, "g1")
    with pytest.raises(NinesError, match="g2") as caught:
        declare_lost(here, ["g1", "g2"])
    assert caught.value.code == "LOST-HOST-REACHABLE"
    here.fleet["g1"].state = "on"
    with pytest.raises(NinesError, match="g1") as caught:
        declare_lost(here, ["g1"])
    assert caught.value.code == "LOST-HOST-POWERED-ON"
    assert here.changes == []


@pytest.mark.parametrize("lost", [["g1"], ["n3", "g1"]])
def test_nothing_is_confirmed_while_the_host_responds_on_any_network(tmp_path: Path, lost: list[str]) -> None:
    here = site(tmp_path, *lost)
    addresses = here.cloud.host("g1").addresses
    assert len(addresses) > 1
    for address in map(str, addresses.values()):
        with pytest.raises(NinesError, match=f"g1 .* {address} ") as caught:
            declare_lost(replace(here, answering={address}), lost)
        assert caught.value.code == "LOST-HOST-POWERED-ON"
    assert here.changes == []


def test_nothing_is_confirmed_while_instance_ha_sees_no_outage(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fournines.ops.maintain.confirm_off._NOTICED_S", 0)
    here = site(tmp_path, "g1")
    here.facts["outages"].clear()
    with pytest.raises(WaitError, match="g1"):
        declare_lost(here, ["g1"])
    assert here.changes == []


def test_a_host_that_was_back_during_the_checks_is_not_confirmed(tmp_path: Path) -> None:
    here = site(tmp_path, "g1")
    here.on_probe.append(lambda: here.facts["outages"].update(g1="the next outage"))
    with pytest.raises(NinesError, match="g1") as caught:
        declare_lost(here, ["g1"])
    assert caught.value.code == "LOST-CONFIRMATION-VOID"
    assert not here.facts["hosts"][0]["fenced"]


def test_an_older_program_is_not_sent_a_command_that_would_start_a_second_copy(tmp_path: Path) -> None:
    here = site(tmp_path, "g1")
    del here.facts["outages"]
    with pytest.raises(NinesError) as caught:
        declare_lost(here, ["g1"])
    assert caught.value.code == "LOST-OLD-RELEASE"
    assert "nines apply" in caught.value.remedy
    assert here.changes == []


def test_quorum_is_forced_first_because_instance_ha_may_wait_for_it(tmp_path: Path) -> None:
    here = site(tmp_path, "n3", "g1")
    assert declare_lost(here, ["g1", "n3"]) == ("n1", "n2")
    assert ("n1", "tee") in here.changes[:-1]
    assert here.changes[-1] == ("n2", "g1", "outage of g1")


@pytest.mark.parametrize(
    ("port", "neighbour", "answers"),
    [("open", "", True), ("closed", "", True), ("filtered", "127.0.0.1 dev eth0", True), ("filtered", "", False)],
)
def test_what_counts_as_a_response(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, port: str, neighbour: str, answers: bool
) -> None:
    (tmp_path / "ip").write_text(f'#!/bin/sh\necho "$2" >> {tmp_path}/asked\necho "{neighbour}"\n')
    (tmp_path / "ip").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))

    def dropped(*_: object) -> None:
        raise TimeoutError

    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        monkeypatch.setattr(host_answers, "PORT", server.getsockname()[1])
        if port == "open":
            server.listen()
        if port == "filtered":
            monkeypatch.setattr(socket, "create_connection", dropped)
        assert host_answers.answers("127.0.0.1") is answers
    assert (tmp_path / "asked").read_text().split()[0] == "flush"
