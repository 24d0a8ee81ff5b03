"""Cores, memory and virtualization, gathered from real hosts."""

from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from fournines.deploy import hardware
from fournines.model import load
from fournines.services import catalogue
from fournines.state import State

EXAMPLE = Path(__file__).parents[3] / "clouds/metal-example.yaml"


@dataclass
class FakeHost:
    name: str
    output: str | None

    def argv(self, command):
        return ["false"] if self.output is None else ["printf", "%s", self.output]


@pytest.fixture
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    return State("metal")


@pytest.fixture(scope="module")
def cloud():
    return load(EXAMPLE, catalogue())


def gathered(cloud, state, output):
    return hardware.gather(cloud, {host.name: FakeHost(host.name, output) for host in cloud.hosts}, state)


def hardware_of(host):
    return host.cores, host.memory_gigabytes, host.container


def test_services_see_what_was_gathered(cloud, state):
    found = gathered(cloud, state, "Welcome!\nnone\n64\n263921000 kB\n")
    assert {hardware_of(host) for host in (*found.hosts, *found.services["galera"].hosts)} == {(64, 252, False)}
    assert found.fidelity == "metal"


def test_a_container_lowers_the_fidelity_for_every_later_verb(cloud, state):
    gathered(cloud, state, "systemd-nspawn\n2\n8388608 kB\n")
    assert hardware.recall(cloud, state).fidelity == "container"


def test_the_cloud_file_wins(cloud, state):
    stated = cloud.with_hosts([replace(cloud.hosts[0], memory_gigabytes=16)])
    assert hardware_of(gathered(stated, state, "none\n64\n263921000 kB\n").hosts[0]) == (64, 16, False)


@pytest.mark.parametrize(
    ("output", "gigabytes"),
    [(None, 31), ("garbage", 31), ("none\n8\n33100000 kB\n", 31), ("none\n8\n66000000 kB\n", 63)],
)
def test_only_a_real_change_of_memory_resizes(cloud, state, output, gigabytes):
    gathered(cloud, state, "none\n8\n33000000 kB\n")
    assert hardware_of(gathered(cloud, state, output).hosts[0]) == (8, gigabytes, False)


def test_a_damaged_record_is_rewritten(cloud, state):
    (state.folder / "hardware.json").write_text("[")
    assert hardware.recall(cloud, state) == cloud
    assert gathered(cloud, state, "none\n8\n33000000 kB\n").hosts[0].cores == 8


def test_vms_are_never_reported_as_metal(cloud, state):
    gathered(cloud, state, "flags\t\t: fpu svm\nvirtual: yes\nnone\n2\n8388608 kB\n")
    found = hardware.recall(cloud, state)
    assert (found.fidelity, found.hosts[0].cpu_flags) == ("vm", {"fpu", "svm"})


def test_a_record_without_cpu_flags_still_opens(cloud, state):
    (state.folder / "hardware.json").write_text('{"ctl1": {"cores": 8, "memory_bytes": 1, "container": false}}')
    assert hardware.recall(cloud, state).hosts[0].cores == 8
