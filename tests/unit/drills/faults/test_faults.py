from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path

import pytest
from switches import Bare, Switched
from views import cloud

from fournines.drills.faults import booted, catalogue, named, recorded, undo_all
from fournines.drills.faults._daemon import DaemonFault
from fournines.drills.windows import Windows
from fournines.errors import DrillError, HostError


class Quiet(Switched):
    """A host on which every command succeeds without output."""

    def argv(self, command: Sequence[str]) -> list[str]:
        return [sys.executable, "-c", "pass"]


def test_faults_are_found_by_name() -> None:
    assert {"null", "power-loss"} <= set(catalogue())
    assert named("power-loss").silences
    with pytest.raises(DrillError, match="packet-loss, partition, power-and-bmc-loss, power-loss") as caught:
        named("power-los")
    assert caught.value.code == "FAULT-UNKNOWN"
    assert "power-loss" in caught.value.remedy


def test_power_loss_and_its_healing() -> None:
    fault, host = named("power-loss"), Switched()
    fault.heal([host])
    assert host.switched == [], "a host that is on is left alone"
    fault.inject([host])
    assert host.power() == "off"
    fault.heal([host])
    fault.heal([host])
    assert host.switched == ["off", "on"]


def test_a_host_without_a_bmc_cannot_lose_power() -> None:
    fault = named("power-loss")
    for call in (fault.possible, fault.inject):
        with pytest.raises(DrillError, match="c1") as caught:
            call([Bare()])
        assert caught.value.code == "FAULT-NEEDS-BMC"
    fault.heal([Bare()])


def test_storage_faults_specialise_other_faults() -> None:
    for name, like, target, letter in (
        ("storage-host-power-loss", "power-loss", "storage", "F"),
        ("two-storage-hosts", "power-loss", "storage:2", "Q"),
        ("storage-host-isolate", "host-isolate", "storage", "F"),
    ):
        fault = named(name)
        assert isinstance(fault, type(named(like)))
        assert (fault.target, fault.letter) == (target, letter)
        assert named(like).target == "", "the base fault has no default target"
    blocking = {name: fault.loses_data for name, fault in catalogue().items() if fault.blocks}
    assert blocking == {
        "blackout": False,
        "controller-disks-loss": True,
        "data-loss": True,
        "power-and-bmc-loss": False,
        "site-blackout": False,
        "two-storage-hosts": False,
    }
    unnoticed = ["bond-link-loss", "dns-gone", "fence-device-dead", "null", "standby"]
    assert [name for name, fault in catalogue().items() if not fault.injures] == unnoticed


def test_isolation_has_a_heal_timer() -> None:
    fault, host = named("host-isolate"), Switched()
    fault.inject([host])
    assert host.cut_for > Windows().served + Windows().steady, "no drill holds it longer"
    fault.heal([host])
    assert host.cut_for == 0
    assert host.switched == []
    host.state = "off"
    fault.heal([host])
    assert host.state == "on", "it was fenced meanwhile"
    with pytest.raises(DrillError, match="c1") as caught:
        fault.possible([Bare()])
    assert caught.value.code == "FAULT-NEEDS-LINK-CONTROL"


def test_undo_all_restores_links_left_by_a_killed_drill() -> None:
    host = Quiet()
    named("host-isolate").inject([host])
    undo_all([host])
    assert host.cut_for == 0


def test_compute_isolate_cuts_only_the_management_network() -> None:
    host = Switched()
    named("compute-isolate").inject([host])
    assert host.cut_from == ("management",)


class Systemd(Bare):
    """A host whose `systemctl` is a shell script that logs its arguments."""

    def __init__(self, folder: Path, units: str) -> None:
        self.folder = folder
        self.calls = folder / "told"
        self.calls.touch()
        (folder / "systemctl").write_text(
            f'#!/bin/sh\necho "$@" >> {self.calls}\n[ "$1" != list-units ] || printf "{units}"\n'
        )
        self.armed = folder / "armed"
        (folder / "systemd-run").write_text(f'#!/bin/sh\necho "$@" >> {self.armed}\n')
        for program in ("systemctl", "systemd-run"):
            (folder / program).chmod(0o755)

    def argv(self, command: Sequence[str]) -> list[str]:
        return ["env", f"PATH={self.folder}:/usr/bin:/bin", *command]


def test_kill_hits_one_unit_and_the_heal_starts_all_enabled_ones(tmp_path: Path) -> None:
    fault = named("osd-kill")
    host = Systemd(tmp_path, "ceph-osd@0.service loaded active running\\nceph-osd@3.service loaded active running\\n")
    fault.inject([host])
    logged = host.calls.read_text().splitlines()
    assert logged[-1] == "kill --kill-whom=main --signal=KILL ceph-osd@0.service"
    assert sum(line.startswith("kill ") for line in logged) == 1
    host.calls.write_text("")
    fault.heal([host])
    logged = host.calls.read_text().splitlines()
    assert logged[0] == "reset-failed ceph-osd@*.service"
    assert logged[-4:] == [
        "is-enabled --quiet ceph-osd@0.service",
        "start ceph-osd@0.service",
        "is-enabled --quiet ceph-osd@3.service",
        "start ceph-osd@3.service",
    ]


def test_kill_fails_when_no_unit_is_running(tmp_path: Path) -> None:
    host = Systemd(tmp_path, "")
    with pytest.raises(HostError, match=r"ceph-mon@\*\.service is not running"):
        named("mon-leader-kill").inject([host])
    named("mon-leader-kill").heal([host])


@pytest.mark.parametrize("name", sorted(catalogue()))
def test_healing_is_safe_where_nothing_was_injected(name: str) -> None:
    host = Quiet()
    named(name).heal([host, host])
    named(name).heal([])
    assert host.power() == "on"


def test_any_daemon_can_be_killed_or_frozen(tmp_path: Path) -> None:
    host = Systemd(tmp_path, "mariadb.service loaded active running\\n")
    for name, target, units, letter in (
        ("kill", "galera:primary", "mariadb.service", "C"),
        ("freeze", "mariadb", "mariadb.service", "C"),
        ("kill", "keystone", "keystone.service", "A"),
        ("freeze", "keystone:all", "keystone.service", "B"),
        ("kill", "nova-conductor", "nova-conductor.service", "E"),
        ("kill", "nova", "nova-api.service", "A"),
        ("freeze", "ceph-osd", "ceph-osd@*.service", "F"),
    ):
        fault = named(name).aimed(target)
        assert isinstance(fault, DaemonFault)
        assert (fault.units, fault.letter) == (units, letter)
    assert named("kill").aimed("galera").stops == "galera"
    assert named("kill").aimed("mariadb:c2").kind == "kill mariadb"
    assert named("power-loss").aimed("vip").kind == "power-loss"
    assert recorded("kill", "galara:c1") is None
    assert named("kill").stops == "", "aimed returns a copy"
    assert named("osd-kill").aimed("s1") is named("osd-kill"), "its daemon is fixed"
    with pytest.raises(DrillError, match="galara") as caught:
        named("kill").aimed("galara:one")
    assert caught.value.code == "TARGET-NOT-A-DAEMON"
    assert "galera?" in caught.value.remedy

    freeze = named("freeze").aimed("galera")
    freeze.possible([host])
    host.calls.write_text("")
    freeze.inject([host])
    logged = host.calls.read_text().splitlines()
    assert logged == [
        "list-units --plain --no-legend --state=running mariadb.service",
        "kill --kill-whom=all --signal=STOP mariadb.service",
    ]
    assert "--on-active=300" in host.armed.read_text(), "the heal timer is armed"
    freeze.heal([host])
    assert "kill --kill-whom=all --signal=CONT mariadb.service" in host.calls.read_text()


def test_standby_has_a_heal_timer(tmp_path: Path) -> None:
    """Standby is persistent, and the drill may be killed."""
    host = Systemd(tmp_path, "")
    named("standby").inject([host])
    armed = host.armed.read_text()
    assert "--on-active=300" in armed
    assert "crm_attribute --quiet --node c1 --name standby --delete" in armed
    assert "$" not in armed, "systemd would expand it"
    named("standby").heal([host])
    assert "stop nines-heals-standby.timer" in host.calls.read_text()


def test_a_stopped_daemon_cannot_be_a_target(tmp_path: Path) -> None:
    host = Systemd(tmp_path, "")
    for name in ("kill", "freeze"):
        with pytest.raises(DrillError, match=r"mariadb\.service.* c1") as caught:
            named(name).aimed("galera").possible([host])
        assert caught.value.code == "TARGET-NOT-RUNNING"
        with pytest.raises(HostError, match=r"mariadb\.service is not running"):
            named(name).aimed("galera").inject([host])


class Filtered(Bare):
    """A host with fixed addresses and firewall set, which records the input of `nft`."""

    def __init__(self, folder: Path, addresses: str) -> None:
        self.folder = folder / addresses.split()[0]
        self.folder.mkdir()
        self.loaded, self.calls = self.folder / "loaded", self.folder / "told"
        listed = "set links {\\n elements = { 10.0.0.11, 10.0.0.12,\\n 10.0.0.13, 10.1.0.11 }\\n}\\n"
        for program, script in (
            ("nft", f'[ "$1" != -f ] || cat > {self.loaded}\n[ "$1" != list ] || printf "{listed}"'),
            ("hostname", f"echo {addresses}"),
            ("systemctl", "true"),
            ("systemd-run", "true"),
        ):
            (self.folder / program).write_text(f'#!/bin/sh\necho {program} "$@" >> {self.calls}\n{script}\n')
            (self.folder / program).chmod(0o755)

    def argv(self, command: Sequence[str]) -> list[str]:
        return ["env", f"PATH={self.folder}:/usr/bin:/bin", *command]


def test_packet_filters_have_a_heal_timer_and_keep_ssh_open(tmp_path: Path) -> None:
    host = Filtered(tmp_path, "10.0.0.11")
    for name, hooks in (
        ("blackhole", ["input", "output"]),
        ("deaf", ["input"]),
        ("mute", ["output"]),
        ("packet-loss", ["input"]),
        ("bandwidth", ["input", "output"]),
        ("dns-gone", ["input", "output"]),
    ):
        host.calls.write_text("")
        named(name).inject([host])
        rules = host.loaded.read_text()
        assert [hook for hook in ("input", "output") if f"chain {hook}" in rules] == hooks
        for hook, near, ssh in (("input", "iif", "dport"), ("output", "oif", "sport")):
            assert (hook in hooks) == (f"{near} lo accept\n    tcp {ssh} {{ 22 }} accept" in rules)
        assert "drop" in rules
        logged = host.calls.read_text().splitlines()
        assert [line.split()[0] for line in logged] == ["systemd-run", "nft"], "the timer is armed first"
        assert "--on-active=300" in logged[0]
        assert f"nft delete table inet nines_{name.replace('-', '_')}" in logged[0]
        named(name).heal([host])
        assert "nft delete table inet nines_" in host.calls.read_text().splitlines()[2]


def test_a_partition_keeps_the_targets_connected(tmp_path: Path) -> None:
    first, second = Filtered(tmp_path, "10.0.0.11 10.1.0.11 10.0.0.10"), Filtered(tmp_path, "10.0.0.12")
    named("partition").inject([first, second])
    for host in (first, second):
        rules = host.loaded.read_text()
        assert "ip saddr { 10.0.0.13 } drop" in rules
        assert "ip daddr { 10.0.0.13 } drop" in rules
    third = Filtered(tmp_path, "10.0.0.13")
    with pytest.raises(DrillError, match="c1") as caught:
        named("partition").inject([first, second, third])
    assert caught.value.code == "TARGET-COUNT-INVALID"


def test_campaign_targets_of_a_daemon_fault() -> None:
    choices = [list(targets) for targets in named("freeze").choices(cloud())]
    assert ["mariadb:primary", "mariadb:c1", "mariadb:c2", "mariadb:c3"] in choices, "a class of its own"
    (others,) = (targets for targets in choices if "keystone:c1" in targets)
    assert {"keystone:c3", "galera-member:c1", "pacemaker:primary"} <= {*others}
    assert not any("glance-api:c1" in targets for targets in choices), "the cloud has none"
    assert not any("galera:c1" in targets for targets in choices), "an alias of mariadb"
    assert not named("osd-kill").choices(cloud())
    assert not named("power-loss").choices(cloud())


def test_healing_a_fenced_host_only_powers_it_on() -> None:
    host = Switched()
    host.power_off()
    named("kill").aimed("corosync").heal([host])
    assert host.state == "on"


class Supplied(Quiet):
    """A host that cannot be powered on while its mains are cut."""

    def __init__(self) -> None:
        super().__init__()
        self.cut = False

    def cut_mains(self) -> None:
        self.cut, self.state = True, "off"

    def restore_mains(self) -> None:
        self.cut = False

    def power_on(self) -> None:
        if self.cut:
            raise HostError("c1", "its mains are cut")
        super().power_on()


@pytest.mark.parametrize("name", ["power-loss", "blackhole", "host-isolate"])
def test_any_heal_restores_mains_left_cut_by_a_killed_drill(name: str) -> None:
    host = Supplied()
    named("power-loss").inject([host])
    assert host.state == "off"
    named(name).heal([host])
    assert host.state == "on"


class FencedMeanwhile(Switched):
    """Loses power during its first command."""

    def argv(self, command: Sequence[str]) -> list[str]:
        if self.switched:
            return [sys.executable, "-c", "pass"]
        self.power_off()
        return [sys.executable, "-c", "raise SystemExit(137)"]


def test_a_host_fenced_during_the_heal_is_powered_on() -> None:
    """The heal makes the BMC reachable, so a pending fence can succeed at that moment."""
    host = FencedMeanwhile()
    named("fence-device-dead").heal([host])
    assert host.switched == ["off", "on"]


class Booting(Quiet):
    """A real host that is still booting, and accepts no commands yet."""

    def __init__(self) -> None:
        super().__init__()
        self.refuses = 3

    def argv(self, command: Sequence[str]) -> list[str]:
        self.refuses -= 1
        return super().argv(command) if self.refuses < 0 else [sys.executable, "-c", "raise SystemExit(255)"]


def test_booted_waits_for_a_booting_host(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise every drill that fences a real host would fail in its heal."""
    monkeypatch.setattr("fournines.drills.faults.FENCE_SETTLE_S", 0.01)
    host = Booting()
    booted(host)
    assert host.refuses == -1
    host.power_off()
    booted(host)
    assert host.refuses == -1, "no command is sent to a powered-off host"
    monkeypatch.setattr("fournines.drills.faults.BOOT_S", 0.1)
    host.state, host.refuses = "on", 10_000
    booted(host)
