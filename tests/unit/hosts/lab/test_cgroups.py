from __future__ import annotations

from pathlib import Path

import pytest

from fournines.hosts.lab import cgroups
from fournines.hosts.lab.cgroups import Group, Hierarchies, parse_mounts

HYBRID = """\
/dev/vda / ext4 rw 0 0
cgroup /sys/fs/cgroup/cpu cgroup rw,relatime,cpu 0 0
cgroup /sys/fs/cgroup/cpuacct cgroup rw,relatime,cpuacct 0 0
cgroup /sys/fs/cgroup/memory cgroup rw,relatime,memory 0 0
cgroup2 /sys/fs/cgroup/unified cgroup2 rw,relatime 0 0
"""
JOINED = """\
cgroup2 /sys/fs/cgroup/unified cgroup2 rw 0 0
cgroup /sys/fs/cgroup/cpu,cpuacct cgroup rw,cpu,cpuacct 0 0
"""


def test_a_hybrid_machine_accounts_with_cgroup_v1() -> None:
    cgroup = Path("/sys/fs/cgroup")
    assert parse_mounts(HYBRID) == Hierarchies(
        cgroup / "unified",
        {"cpu": cgroup / "cpu", "cpuacct": cgroup / "cpuacct", "memory": cgroup / "memory"},
        (cgroup / "cpu", cgroup / "cpuacct", cgroup / "memory"),
    )
    joined = cgroup / "cpu,cpuacct"
    assert parse_mounts(JOINED) == Hierarchies(cgroup / "unified", {"cpu": joined, "cpuacct": joined}, (joined,))


def test_a_machine_with_the_unified_hierarchy_alone() -> None:
    assert parse_mounts("cgroup2 /sys/fs/cgroup cgroup2 rw 0 0\n") == Hierarchies(Path("/sys/fs/cgroup"), {})


def test_the_unified_hierarchy_is_required() -> None:
    assert parse_mounts("cgroup /sys/fs/cgroup/memory cgroup rw,memory 0 0\n") is None


def test_hosts_get_rt_runtime_under_rt_group_scheduling(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cpu, unified = tmp_path / "cpu", tmp_path / "unified"
    monkeypatch.setattr(cgroups, "hierarchies", lambda: Hierarchies(unified, {"cpu": cpu}, (cpu,)))
    for folder in (cpu / "nines.lab", cpu / "nines.lab/host.c1", cpu / "nines.lab/host.c2"):
        folder.mkdir(parents=True)
    # host.c2 has no such file, as without CONFIG_RT_GROUP_SCHED.
    for folder in (cpu / "nines.lab", cpu / "nines.lab/host.c1"):
        (folder / "cpu.rt_runtime_us").write_text("0\n")
    for host in ("c1", "c2"):
        Group(f"nines.lab/host.{host}").grant_rt_runtime(15_000)
    lab, host = ((cpu / each / "cpu.rt_runtime_us").read_text() for each in ("nines.lab", "nines.lab/host.c1"))
    assert int(lab) > int(host) == 15_000, "the kernel refuses a host more than its lab has"
    assert not (cpu / "nines.lab/host.c2/cpu.rt_runtime_us").exists()
