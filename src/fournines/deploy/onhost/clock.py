"""Clock synchronization on this host, by whichever NTP client it has.

    clock.py check    [SERVER...]   exit 0: these servers are configured, and the kernel's clock is synchronized
    clock.py apply    [SERVER...]   configures and starts the client; installs systemd-timesyncd where there is none
    clock.py obstacle [SERVER...]   exit 0: `apply` would not help; prints why

Without servers the client's own configuration counts.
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
"""There from before the configuration is written until the client has read it."""


def ask(*argv: str) -> str:
    return subprocess.run(argv, capture_output=True, text=True, check=False).stdout.strip()


def do(*argv: str) -> None:
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"{' '.join(argv)}: {(done.stderr or done.stdout).strip()}")


def client() -> str:
    """The package that sets the clock; empty without one."""
    listed = ask("dpkg-query", "--show", "--showformat", "${db:Status-Status} ${Package} ${Provides}\\n")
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
    return ask("timedatectl", "show", "--property=NTPSynchronized", "--value") == "yes"


def unsynchronized(name: str, servers: "list[str]") -> str:
    asked = ", ".join(servers) or "its NTP servers"
    return f"its clock is not synchronized: {name} gets no time from {asked}"


def check(servers: "list[str]") -> "tuple[bool, str]":
    name = client()
    if not configured(name, servers):
        return False, f"{name} is not configured as site.ntp says" if name else "it has no NTP client"
    return (True, "synchronized") if synchronized() else (False, unsynchronized(name, servers))


def obstacle(servers: "list[str]") -> "tuple[bool, str]":
    name = client()
    if name and name not in FILES and servers:
        return True, f"its clock is set by {name}, and site.ntp configures only chrony and systemd-timesyncd"
    if not configured(name, servers) or (
        name in FILES and ask("systemctl", "is-active", f"{name}.service") != "active"
    ):
        return False, ""
    return (False, "") if synchronized() else (True, unsynchronized(name, servers))


def apply(servers: "list[str]") -> "tuple[bool, str]":
    if not (name := client()):
        name = TIMESYNCD
        do("apt-get", "-q", "-y", "-o", "DPkg::Lock::Timeout=120", "install", "--no-install-recommends", name)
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
        # A chronyd that starts may step the clock under running services.
        if name == CHRONY and ask("systemctl", "is-active", "chrony.service") == "active":
            do("chronyc", "reload", "sources")
        else:
            do("systemctl", "restart", f"{name}.service")
        PENDING.unlink()
    do("systemctl", "enable", "--now", f"{name}.service")
    return True, ""


if __name__ == "__main__":
    holds, seen = {"check": check, "apply": apply, "obstacle": obstacle}[sys.argv[1]](sys.argv[2:])
    print(seen)
    sys.exit(not holds)
