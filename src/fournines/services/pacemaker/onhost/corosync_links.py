"""Prints, as one JSON object, the down links to members that are still reachable by another link; see
`fournines.services.pacemaker.corosync.Corosync` for the keys.

corosync_links.py HOST LINKS
"""

import json
import re
import subprocess
import sys


def cmap(*argv: str) -> "dict[str, str]":
    """Keys and values from corosync-cmapctl. Missing keys are omitted."""
    done = subprocess.run(["corosync-cmapctl", *argv], capture_output=True, text=True, check=False, timeout=5)
    return dict(re.findall(r"^(\S+) \(\w+\) = (.*)$", done.stdout, re.MULTILINE))


def main(own: str, links: int) -> None:
    nodes = cmap("nodelist.node.")
    names = {nodes.get(key.replace(".name", ".nodeid")): name for key, name in nodes.items() if key.endswith(".name")}
    wanted = {
        f"stats.knet.node{number}.link{link}.connected": (name, link)
        for number, name in names.items()
        for link in range(links)
        if name != own
    }
    # Request each key by name: there are hundreds, and Corosync blocks while it lists them.
    stats = cmap("-m", "stats", "-g", *wanted) if wanted else {}
    reached = {name for key, (name, _) in wanted.items() if stats.get(key) == "1"}
    lost = [[name, link] for key, (name, link) in wanted.items() if stats.get(key) == "0" and name in reached]
    print(json.dumps({"lost": lost}))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
