"""Power faults on hosts that have only SSH and a BMC, including the loss of the BMC."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import pytest
from switches import Switched

from fournines.cli.clouds import load
from fournines.drills.faults import Means, named
from fournines.drills.late_fences import rebooted
from fournines.drills.quorum_loss import stops_storage
from fournines.state import Vault


class Server(Switched):
    """Rejects commands while it is off, and the first three after it is powered on."""

    def __init__(self, name: str, log: list[tuple[str, str]], folder: Path) -> None:
        super().__init__()
        self.name, self.log, self.stdin_file, self.booting = name, log, folder / name, 0

    def power_on(self) -> None:
        super().power_on()
        self.booting = 3

    def power_off(self) -> None:
        super().power_off()
        self.log.append((self.name, "off"))

    def argv(self, command: Sequence[str]) -> list[str]:
        if self.state == "off" or self.booting:
            self.booting = max(0, self.booting - 1)
            return ["false"]
        self.log.append((self.name, "filter" if "nft -f" in command[-1] else "other"))
        return ["tee", "-a", str(self.stdin_file)]


@pytest.fixture
def means(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Means:
    monkeypatch.setattr("fournines.drills.faults.FENCE_SETTLE_S", 0)
    cloud, log = load("lab"), []
    fleet = {host.name: Server(host.name, log, tmp_path) for host in cloud.hosts}
    return Means(cloud, fleet, Vault(tmp_path / "vault"), lambda target: [target])


def test_bmc_is_blocked_on_all_fencing_hosts_before_the_power_cut(means: Means) -> None:
    target, bmc = means.fleet["g1"], means.cloud.host("g1").bmc
    fault = named("power-and-bmc-loss").equipped(means, ["g1"])
    fault.inject([target])
    assert target.log == [("c1", "filter"), ("c2", "filter"), ("c3", "filter"), ("g1", "off")]
    assert f"ip daddr {bmc.address} tcp dport {bmc.port} drop" in means.fleet["c2"].stdin_file.read_text()
    target.log.clear()
    fault.heal([target])
    assert target.state == "on"
    assert sorted(name for name, _ in target.log) == ["c1", "c2", "c3"]


@pytest.mark.parametrize("name", ["power-loss", "power-and-bmc-loss", "fence-device-dead+power-loss"])
def test_a_heal_does_not_fail_on_a_server_that_is_still_booting(means: Means, name: str) -> None:
    means.fleet["c1"].power_off()
    named(name).heal([*means.fleet.values()])
    assert {host.state for host in means.fleet.values()} == {"on"}


def test_a_target_rebooted_by_its_fence_is_detected(means: Means) -> None:
    hosts, fault = [means.fleet["c1"], means.fleet["c2"]], named("power-loss")
    fault.inject(hosts)
    assert rebooted(fault, hosts) == []
    hosts[1].power_on()
    assert rebooted(fault, hosts) == ["c2"]
    assert rebooted(named("blackhole"), hosts) == []


def test_storage_is_not_expected_to_stop_for_one_host_that_cannot_be_fenced(means: Means) -> None:
    assert [stops_storage(means.cloud, names) for names in (["g1"], ["s1", "c1"], ["s1", "s2"])] == [False, False, True]
