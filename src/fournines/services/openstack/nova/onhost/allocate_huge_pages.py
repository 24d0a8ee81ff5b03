"""Allocates the huge pages of a compute host. SIZE is in KiB.

allocate_huge_pages.py boot SIZE COUNT       allocate as many as possible
                       apply [SIZE COUNT]    allocate, or release; restart the daemons that must notice; fail if short
                       check SIZE COUNT      exit 0 if they are allocated
                       obstacle SIZE COUNT RESERVED_MIB HOST    exit 0 and print the reason if the host cannot have them
"""

import contextlib
import os
import re
import subprocess
import sys
from pathlib import Path

RECORD = "/var/lib/fournines/huge-pages"
"""The size that nines manages, and the count that the daemons know, or `-` during a change."""
ROOT = Path("/")


def _pool(size: int) -> Path:
    return ROOT / f"sys/kernel/mm/hugepages/hugepages-{size}kB"


def _count(size: int, name: str = "nr") -> int:
    return int((_pool(size) / f"{name}_hugepages").read_text())


def _record() -> Path:
    return ROOT / RECORD.lstrip("/")


def _recorded() -> "list[str]":
    return _record().read_text().split() if _record().exists() else []


def _run(*argv: str) -> None:
    subprocess.run(argv, stdin=subprocess.DEVNULL, check=True)


def _resize(size: int, count: int) -> None:
    """The kernel allocates what it can, and reports no error for the rest."""
    (_pool(size) / "nr_hugepages").write_text(str(count))
    if _count(size) < count:
        with contextlib.suppress(OSError):
            (ROOT / "proc/sys/vm/compact_memory").write_text("1")
        (_pool(size) / "nr_hugepages").write_text(str(count))


def _mount(size: int) -> None:
    """libvirt needs a hugetlbfs of each size, and systemd mounts only that of the default size."""
    if not re.search(rf" hugetlbfs \S*pagesize={size >> 10}M\b", (ROOT / "proc/mounts").read_text()):
        point = ROOT / f"dev/hugepages{size >> 10}M"
        os.makedirs(point, exist_ok=True)
        _run("mount", "-t", "hugetlbfs", "-o", f"pagesize={size}K", "hugetlbfs", str(point))


def _restart_daemons() -> None:
    """libvirtd looks for mounts, and nova-compute counts the pages, only at start. Guests keep running."""
    for unit in ("libvirtd.service", "nova-compute.service"):
        _run("systemctl", "try-restart", unit)


def boot(size: int, count: int) -> str:
    _resize(size, count)
    _mount(size)
    _record().write_text(f"{size} {_count(size)}\n")
    return ""


def apply(size: int = 0, count: int = 0) -> str:
    """Returns the problem, if there is one."""
    before = _recorded()
    if before:
        old = int(before[0])
        used = _count(old) - _count(old, "free")
        if used > (count if old == size else 0):
            return f"guests use {used} huge pages of {old >> 10} MiB, which cannot be released"
        _record().write_text(f"{old} -\n")
        if old != size:
            _resize(old, 0)
    if not size:
        _restart_daemons()
        _record().unlink(missing_ok=True)
        return ""
    _record().write_text(f"{size} -\n")
    _resize(size, count)
    _mount(size)
    now = [str(size), str(_count(size))]
    if now != before:
        _restart_daemons()
    _record().write_text(" ".join(now) + "\n")
    return check(size, count)


def check(size: int, count: int) -> str:
    if (now := _count(size)) < count:
        return f"only {now} of {count} huge pages of {size >> 10} MiB are allocated: the rest need a reboot"
    return "" if now == count and _recorded() == [str(size), str(count)] else "the huge pages have changed"


def obstacle(size: int, count: int, reserved: int) -> str:
    if not _pool(size).is_dir():
        return f"has no huge pages of {size >> 10} MiB: its CPU or kernel lacks them"
    total = int((ROOT / "proc/meminfo").read_text().split()[1])
    most = max(0, total - (reserved << 10)) // size
    return f"has memory for only {most} huge pages of {size >> 10} MiB, not {count}" if count > most else ""


def main(verb: str, *words: str) -> int:
    if verb == "obstacle":
        if problem := obstacle(*map(int, words[:3])):
            print(words[3], problem)
        return not problem
    if problem := {"boot": boot, "apply": apply, "check": check}[verb](*map(int, words)):
        print(problem)
    return bool(problem)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
