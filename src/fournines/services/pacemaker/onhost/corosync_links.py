"""Members that Corosync here still reaches, but by fewer links than it could, as one JSON object; keys in
`fournines.services.pacemaker.corosync.Corosync`.

corosync_links.py HOST LINKS
"""

import json
import re
import subprocess
import sys


def asked(*argv: str) -> "dict[str, str]":
    """Keys and their values. One that is not there is left out."""
    done = subprocess.run(["corosync-cmapctl", *argv], capture_output=True, text=True, check=False, timeout=5)
    return dict(re.findall(r"^(\S+) \(\w+\) = (.*)$", done.stdout, re.MULTILINE))


def main(own: str, links: int) -> None:
    nodes = asked("nodelist.node.")
    names = {nodes.get(key.replace(".name", ".nodeid")): name for key, name in nodes.items() if key.endswith(".name")}
    wanted = {
        f"stats.knet.node{number}.link{link}.connected": (name, link)
        for number, name in names.items()
        for link in range(links)
        if name != own
    }
    # Each key by name: all of them are hundreds, and Corosync does nothing else while it answers.
    said = asked("-m", "stats", "-g", *wanted) if wanted else {}
    reached = {name for key, (name, _) in wanted.items() if said.get(key) == "1"}
    lost = [[name, link] for key, (name, link) in wanted.items() if said.get(key) == "0" and name in reached]
    print(json.dumps({"lost": lost}))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
