"""Clock synchronization, with whichever NTP client the host has.

    clock.py check    [SERVER...]   exit 0: these servers are configured, and the kernel's clock is synchronized
    clock.py apply    [SERVER...]   configure and start the client; install systemd-timesyncd if there is none
    clock.py obstacle [SERVER...]   exit 0: `apply` would not help; prints the reason

Without servers, the client's own configuration is used.
"""

import os
import subprocess
import sys
from pathlib import Path

TIMESYNCD, CHRONY = "systemd-timesyncd", "chrony"
FILES = {
    TIMESYNCD: Path("/etc/systemd/timesyncd.conf.d/fournines.conf"),
    CHRONY: Path("/etc/chrony/sources.d/fournines.sources"),
}
PENDING = Path("/var/lib/fournines/ntp-restart")
"""Exists from before the configuration is written until the client has read it."""


def output_of(*argv: str) -> str:
    return subprocess.run(argv, capture_output=True, text=True, check=False).stdout.strip()


def run(*argv: str) -> None:
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"{' '.join(argv)}: {(done.stderr or done.stdout).strip()}")


def client() -> str:
    """The installed NTP client's package; empty if there is none."""
    listed = output_of("dpkg-query", "--show", "--showformat", "${db:Status-Status} ${Package} ${Provides}\\n")
    rows = [line.replace(",", " ").split() for line in listed.splitlines() if line.startswith("installed ")]
    daemons = [row[1] for row in rows if "time-daemon" in row[2:]] + [row[1] for row in rows if row[1] == "linuxptp"]
    return daemons[0] if daemons else ""


def configuration(name: str, servers: "list[str]") -> str:
    if not servers:
        return ""
    if name == CHRONY:
        return "".join(f"server {server} iburst prefer\n" for server in servers)
    # The empty value drops the servers of other files.
    return f"[Time]\nNTP=\nNTP={' '.join(servers)}\n"


def configured(name: str, servers: "list[str]") -> bool:
    if name not in FILES:
        return bool(name) and not servers
    path = FILES[name]
    return (path.read_text() if path.exists() else "") == configuration(name, servers) and not PENDING.exists()


def synchronized() -> bool:
    return output_of("timedatectl", "show", "--property=NTPSynchronized", "--value") == "yes"


def unsynchronized(name: str, servers: "list[str]") -> str:
    sources = ", ".join(servers) or "its NTP servers"
    return f"clock is not synchronized: {name} gets no time from {sources}"


def check(servers: "list[str]") -> "tuple[bool, str]":
    name = client()
    if not configured(name, servers):
        return False, f"{name} is not configured as in site.ntp" if name else "no NTP client is installed"
    return (True, "synchronized") if synchronized() else (False, unsynchronized(name, servers))


def obstacle(servers: "list[str]") -> "tuple[bool, str]":
    name = client()
    if name and name not in FILES and servers:
        return True, f"the NTP client is {name}, but site.ntp can configure only chrony and systemd-timesyncd"
    if not configured(name, servers) or (
        name in FILES and output_of("systemctl", "is-active", f"{name}.service") != "active"
    ):
        return False, ""
    return (False, "") if synchronized() else (True, unsynchronized(name, servers))


def apply(servers: "list[str]") -> "tuple[bool, str]":
    if not (name := client()):
        name = TIMESYNCD
        run("apt-get", "-q", "-y", "-o", "DPkg::Lock::Timeout=120", "install", "--no-install-recommends", name)
    if name not in FILES:
        return (False, obstacle(servers)[1]) if servers else (True, "")
    if not configured(name, servers):
        PENDING.touch()
        path = FILES[name]
        if servers:
            os.makedirs(path.parent, exist_ok=True)
            path.write_text(configuration(name, servers))
        else:
            path.unlink(missing_ok=True)
        # Restarting chronyd may step the clock under running services.
        if name == CHRONY and output_of("systemctl", "is-active", "chrony.service") == "active":
            run("chronyc", "reload", "sources")
        else:
            run("systemctl", "restart", f"{name}.service")
        PENDING.unlink()
    run("systemctl", "enable", "--now", f"{name}.service")
    return True, ""


if __name__ == "__main__":
    ok, message = {"check": check, "apply": apply, "obstacle": obstacle}[sys.argv[1]](sys.argv[2:])
    print(message)
    sys.exit(not ok)
