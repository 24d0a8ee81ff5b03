"""Whether this host's Corosync goes by the configuration on standard input, or does not run: then it will.

Exits 1 when it does not, after printing in what they differ.
"""

import subprocess
import sys


def declared(text: str) -> dict[str, str]:
    """A corosync.conf as Corosync keeps it: totem.token -> 1500, nodelist.node.0.name -> c1."""
    found: dict[str, str] = {}
    path: list[str] = []
    nodes = 0
    for line in map(str.strip, text.splitlines()):
        if line.endswith("{"):
            path.append(line[:-1].strip())
            if path[-1] == "node":
                path[-1], nodes = f"node.{nodes}", nodes + 1
        elif line == "}":
            path.pop()
        elif ":" in line:
            key, _, value = line.partition(":")
            if key == "linknumber":
                path[-1] = f"interface.{value.strip()}"
            else:
                found[".".join([*path, key.strip()])] = value.strip()
    return found


def running(text: str) -> dict[str, str]:
    """What `corosync-cmapctl` prints, such as `totem.token (u32) = 1500`."""
    pairs = (line.partition(" = ") for line in text.splitlines() if " = " in line)
    return {key.split(" (")[0]: value.strip() for key, _, value in pairs}


def differences(wanted: dict[str, str], has: dict[str, str]) -> list[str]:
    """Of all that is declared, and of members and options of quorum that no longer are."""
    keys = {*wanted, "quorum.two_node", *(key for key in has if key.startswith("nodelist.node."))}
    return [f"{key}: {has.get(key)} -> {wanted.get(key)}" for key in sorted(keys) if has.get(key) != wanted.get(key)]


def main() -> int:
    if subprocess.run(["systemctl", "is-active", "--quiet", "corosync.service"], check=False).returncode:
        return 0
    told = subprocess.run(["corosync-cmapctl"], capture_output=True, text=True, timeout=8, check=False)
    if told.returncode:
        sys.exit(f"corosync-cmapctl: {(told.stderr or told.stdout).strip()[-300:]}")
    found = differences(declared(sys.stdin.read()), running(told.stdout))
    print(", ".join(found))
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
