"""A test double of a host's system programs, under $NINES_ROOT: systemctl, journalctl, dpkg, dpkg-query, apt-get,
apt-mark, mount, useradd, usermod, groupadd, ip. The name that it is called by selects the program. Its state is in
plain files:

    units.json       unit -> {active, sub, since, enabled, reload, fails, restarts, uptime}
    journal/UNIT     the unit's log; entries/UNIT: systemd's entries about it, as JSON lines
    active/UNIT      active, inactive, failed
    packages         one installed package per line, with its version unless that is 1
    links            interfaces, as `ip -json address show` prints them
    archive          installable packages; all if this file is missing
    offered          like `packages`, the versions that apt installs; held: what `apt-mark showhold` prints
    calls            one line per mutating call: program and arguments
"""

from __future__ import annotations

import fcntl
import fnmatch
import json
import os
import sys
import threading
import time

here = threading.local()
"""`root`, `out` and `err` of a call inside a test's own process, for each thread."""


def print_out(text: str) -> None:
    print(text, file=getattr(here, "out", sys.stdout))


def print_err(text: str) -> None:
    print(text, file=getattr(here, "err", sys.stderr))


def root() -> str:
    return getattr(here, "root", None) or os.environ["NINES_ROOT"]


def at(path: str) -> str:
    return os.path.join(root(), path.lstrip("/"))


def record(words: list[str]) -> None:
    with open(at("calls"), "a") as file:
        file.write(" ".join(words) + "\n")
    with open(os.path.join(os.path.dirname(root()), "calls"), "a") as file:
        file.write(" ".join([os.path.basename(root()), *words]) + "\n")


def lines(path: str) -> list[str]:
    try:
        with open(at(path)) as file:
            return file.read().splitlines()
    except FileNotFoundError:
        return []


def write_lines(path: str, content: list[str]) -> None:
    os.makedirs(os.path.dirname(at(path)), exist_ok=True)
    with open(at(path) + "~", "w") as file:
        file.write("".join(line + "\n" for line in content))
    os.replace(at(path) + "~", at(path))


def load() -> dict[str, dict[str, object]]:
    return json.loads("".join(lines("units.json")) or "{}")


def save(units: dict[str, dict[str, object]]) -> None:
    for name, unit in units.items():
        write_lines(f"active/{name}", [str(unit.get("active", "inactive"))])
    write_lines("units.json", [json.dumps(units)])


def systemctl(args: list[str]) -> int:
    action = args[0]
    names = [word for word in args[1:] if "." in word]
    units = load()
    if action == "show":
        names = [each for name in names for each in (fnmatch.filter(units, name) if "*" in name else [name])]
        blocks: list[str] = []
        for name in names:
            unit = units.get(name, {})
            masked = os.path.islink(at(f"etc/systemd/system/{name}"))
            blocks.append(
                f"Id={name}\n"
                f"NRestarts={unit.get('restarts', 0)}\n"
                f"ActiveEnterTimestampMonotonic={int((time.monotonic() - float(str(unit.get('uptime', 0)))) * 1e6)}\n"
                f"ActiveState={unit.get('active', 'inactive')}\n"
                f"SubState={unit.get('sub', '')}\n"
                f"UnitFileState={'masked' if masked else unit.get('enabled', '')}\n"
                f"NeedDaemonReload={unit.get('reload', 'no')}\n"
                f"InactiveExitTimestampMonotonic={unit.get('since', 0)}\n"
            )
        print_out("\n".join(blocks))
        return 0
    record(["systemctl", *[word for word in args if word not in ("--", "--quiet")]])
    for name in names:
        unit = units.setdefault(name, {})
        if action == "try-restart" and unit.get("active") == "active":
            unit["since"] = int(time.monotonic() * 1e6)
        elif action in ("start", "restart"):
            if fails := unit.get("fails"):
                # True: fails for good. A number: fails that many times, with automatic restarts.
                unit["active"] = "failed" if fails is True else "activating"
                if fails is not True:
                    unit["fails"] = int(str(fails)) - 1
                save(units)
                print_err(f"Job for {name} failed.")
                return 1
            if action == "restart" or unit.get("active") not in ("active", "activating"):
                unit["since"] = int(time.monotonic() * 1e6)
            unit["active"] = "active"
        elif action == "stop":
            unit["active"] = "inactive"
        elif action in ("enable", "disable") and unit.get("enabled") != "static":
            unit["enabled"] = action + "d"
    if action == "daemon-reload":
        for unit in units.values():
            unit["reload"] = "no"
    save(units)
    return 0


def dpkg_query(args: list[str]) -> int:
    installed = {line.split()[0]: (*line.split(), "1")[1] for line in lines("packages")}
    names = args[args.index("-f") + 2 :]
    for name in names:
        if name in installed:
            print_out(f"{name} installed {installed[name]}")
        else:
            print_err(f"dpkg-query: no packages found matching {name}")
    return 0 if installed.keys() >= set(names) else 1


def apt_get(args: list[str]) -> int:
    offered = {line.split()[0]: line for line in lines("offered")}
    if "--simulate" in args:
        for line in offered.values():
            print_out("Inst {} ({} Debian:13/stable [all])".format(*line.split()))
        return 0
    record(["apt-get", args[-1] if "update" in args else "install " + " ".join(args[args.index("--") + 1 :])])
    if not os.path.exists(at("usr/sbin/policy-rc.d")) and "update" not in args:
        print_err("a package would start by itself")
        return 100
    if "update" in args:
        write_lines("index", ["fresh"])
        return 0
    if not os.path.exists(at("index")):
        print_err("E: Unable to locate package")
        return 100
    wanted = args[args.index("--") + 1 :]
    unavailable = [name for name in wanted if os.path.exists(at("archive")) and name not in lines("archive")]
    for name in unavailable:
        print_err(f"E: Unable to locate package {name}")
    if unavailable:
        return 100
    kept = [line for line in lines("packages") if line.split()[0] not in offered]
    write_lines("packages", sorted({*kept, *offered.values(), *(name for name in wanted if name not in offered)}))
    return 0


def mount(args: list[str]) -> int:
    record(["mount", *[word.removeprefix(root()) for word in args]])
    if "-t" in args:
        fstype, options, source, path = args[1], args[3], args[4], args[5].removeprefix(root())
        escaped = path.replace(" ", "\\040")
        write_lines("proc/self/mounts", [*lines("proc/self/mounts"), f"{source} {escaped} {fstype} {options} 0 0"])
    return 0


def account(program: str, args: list[str]) -> int:
    assert args[:2] == ["--prefix", root()], "the agent would have touched this machine's own users"
    record([program, *args[2:]])
    users, groups = lines("etc/passwd"), lines("etc/group")
    if program == "groupadd":
        write_lines("etc/group", [*groups, f"{args[-1]}:x:{500 + len(groups)}:"])
    elif program == "useradd":
        write_lines("etc/passwd", [*users, f"{args[-1]}:x:{500 + len(users)}:{500 + len(groups)}::/:/bin/false"])
        if "--user-group" in args:
            write_lines("etc/group", [*groups, f"{args[-1]}:x:{500 + len(groups)}:"])
    else:
        wanted = args[args.index("--groups") + 1].split(",")
        changed = [
            f"{line},{args[-1]}"
            if line.split(":")[0] in wanted and not line.endswith(":")
            else f"{line}{args[-1]}"
            if line.split(":")[0] in wanted
            else line
            for line in groups
        ]
        write_lines("etc/group", changed)
    return 0


def main(program: str, args: list[str]) -> int:
    if program == "systemctl":
        with open(at("systemd.lock"), "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            return systemctl(args)
    if program == "dpkg-query":
        return dpkg_query(args)
    if program == "apt-get":
        return apt_get(args)
    if program == "apt-mark":
        print_out("\n".join(lines("held")))
        return 0
    if program == "mount":
        return mount(args)
    if program == "ip":
        print_out("".join(lines("links")) or "[]")
        return 0
    if program == "journalctl":
        if "--output=json" in args:
            print_out("\n".join(lines("entries/" + next(word[5:] for word in args if word.startswith("UNIT=")))))
        else:
            print_out(
                "\n".join(lines(f"journal/{args[1]}") or [f"line {letter} of {args[1]}" for letter in "abcdefghij"])
            )
        return 0
    if program == "dpkg":
        return 0
    return account(program, args)


if __name__ == "__main__":
    sys.exit(main(os.path.basename(sys.argv[0]), sys.argv[1:]))
