"""Shares one real package installation among hosts with the same roles. Five at once take twice as long on two cores.

To `nines`, a follower looks like a new host that is running its own upgrades: its dpkg lock is held. When dpkg has
finished on the donor, the files that it wrote are copied to the running followers, and the locks are released. This
module does not know which packages are installed.
"""

import fcntl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

_HOOK = "etc/apt/apt.conf.d/99shared-install"
_INSTALLED = "run/shared-install"
"""The hook creates this file on the donor, and blocks apt until it is removed."""
_PY3COMPILE = "usr/sbin/py3compile"
"""Hides Debian's program until the hook compiles all modules at once. One run for each package takes minutes longer."""
_COMPILE = f"rm -f /{_PY3COMPILE}; python3 -m compileall -qq -j 0 -x '/tests?/' /usr/lib/python3/dist-packages"
_HOST_SPECIFIC = (
    _HOOK,
    "etc/hostname",
    "etc/hosts",
    "etc/machine-id",
    "etc/ssh",
    "home",
    "usr/sbin/policy-rc.d",
    "var/cache/apt",
    "var/lib/apt",
    "var/lib/dpkg/lock*",
    "var/lib/fournines",
    "var/lib/systemd/random-seed",
    "var/log/journal",
    "var/tmp",
)
"""Not copied: a host's identity, and the state of apt and nines."""


@contextmanager
def shared_install(rack, followers):
    """Share each donor's first installation inside the `with`. `followers`: donor -> names of its followers."""
    stop = threading.Event()
    with ThreadPoolExecutor(len(followers)) as pool:
        copies = []
        for donor, names in followers.items():
            machines, locks = [rack.machine(name) for name in names], ExitStack()
            for machine in machines:
                lock = locks.enter_context(open(_root(machine) / "var/lib/dpkg/lock-frontend", "a"))  # noqa: SIM115
                fcntl.lockf(lock, fcntl.LOCK_EX)
            wait = f"touch /{_INSTALLED}; while [ -e /{_INSTALLED} ]; do sleep 0.2; done"
            (_root(rack.machine(donor)) / _HOOK).write_text(f'DPkg::Post-Invoke {{ "{_COMPILE}; {wait}"; }};\n')
            (_root(rack.machine(donor)) / _PY3COMPILE).symlink_to("/usr/bin/true")
            copies.append(pool.submit(_share, rack.machine(donor), machines, locks, stop))
        try:
            yield
        finally:
            stop.set()
    for donor in followers:
        for path in (_HOOK, _PY3COMPILE):
            (_root(rack.machine(donor)) / path).unlink(missing_ok=True)
    for each in copies:
        each.result()


def _share(donor, followers, locks, stop):
    root = _root(donor)
    with locks:
        while not (root / _INSTALLED).exists():
            if stop.wait(0.5):
                return
        try:
            with ThreadPoolExecutor(len(followers)) as pool:
                list(pool.map(lambda follower: _copy(donor, follower), followers))
        finally:
            (root / _HOOK).unlink()
            (root / _INSTALLED).unlink()


def _copy(donor, follower):
    """Copy the donor's writable layer without its whiteouts, then create the packages' folders in /run."""
    pruned = [word for path in _HOST_SPECIFIC for word in ("-path", f"./{path}", "-prune", "-o")]
    find = ["find", ".", "-mindepth", "1", *pruned, "!", "-type", "c", "-print0"]
    upper = donor.folder / "upper"
    names = subprocess.run(find, cwd=upper, capture_output=True, check=True).stdout
    (follower.folder / "shared-files").write_bytes(names)
    pack = ["tar", "-c", "--numeric-owner", "--no-recursion", "--null", "-T", follower.folder / "shared-files"]
    with subprocess.Popen(pack, cwd=upper, stdout=subprocess.PIPE) as packing:
        subprocess.run(follower.argv(["tar", "-xpC", "/", "--numeric-owner"]), stdin=packing.stdout, check=True)
    assert packing.returncode == 0
    subprocess.run(follower.argv(["systemd-tmpfiles", "--create"]), capture_output=True, check=False)


def _root(machine):
    return Path(f"/proc/{machine.leader()}/root")
