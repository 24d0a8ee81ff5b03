"""Checks that this host's Corosync runs with the configuration on standard input.

Prints the differences and exits 1 if it does not. A stopped Corosync passes, because it reads the file when it starts.
"""

import subprocess
import sys

from fournines.commands import output_of


def declared(text: str) -> dict[str, str]:
    """A corosync.conf as cmap keys: totem.token -> 1500, nodelist.node.0.name -> c1."""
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
    """Parses the output of `corosync-cmapctl`, such as `totem.token (u32) = 1500`."""
    pairs = (line.partition(" = ") for line in text.splitlines() if " = " in line)
    return {key.split(" (")[0]: value.strip() for key, _, value in pairs}


def differences(wanted: dict[str, str], actual: dict[str, str]) -> list[str]:
    """Compares all declared keys, and also finds nodes and a `two_node` option that are no longer declared."""
    keys = {*wanted, "quorum.two_node", *(key for key in actual if key.startswith("nodelist.node."))}
    return [
        f"{key}: {actual.get(key)} -> {wanted.get(key)}" for key in sorted(keys) if actual.get(key) != wanted.get(key)
    ]


def main() -> int:
    if subprocess.run(["systemctl", "is-active", "--quiet", "corosync.service"], check=False).returncode:
        return 0
    found = differences(declared(sys.stdin.read()), running(output_of("corosync-cmapctl", timeout=8)))
    print(", ".join(found))
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
