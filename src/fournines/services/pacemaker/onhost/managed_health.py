"""A batch of health checks for services that Pacemaker runs; see `managed.health`.

Each item has `host` (this one), `units`, `everywhere` (they are clones), and the service's own check: `url` with
`status`, or `argv` with `stdin`. That check runs where the units do; with `remote`, on every host.
"""

import json
import subprocess
import sys
import urllib.error
import urllib.request
import xml.etree.ElementTree as ElementTree
from concurrent.futures import ThreadPoolExecutor
from typing import Any


def program(*argv: str, stdin: str = "") -> "tuple[bool, str]":
    try:
        done = subprocess.run(argv, input=stdin, capture_output=True, text=True, timeout=10, check=False)
    except subprocess.TimeoutExpired:
        return False, f"{argv[0]} timed out after 10 s"
    return not done.returncode, (done.stdout if not done.returncode else done.stderr or done.stdout).strip()


def placement_problem(status: ElementTree.Element, wanted: "dict[str, Any]") -> "tuple[str, list[str]]":
    """What Pacemaker does not run as it should, and the hosts that run the first unit."""
    standby = {node.get("name") for node in status.iterfind("./nodes/node") if node.get("standby") == "true"}
    where: list[list[str]] = []
    for unit in wanted["units"]:
        copies = [each for each in status.iter("resource") if each.get("id", "").partition(":")[0] == unit]
        started = (each for each in copies if each.get("role") == "Started" and each.get("failed") == "false")
        hosts = sorted(node.get("name", "") for each in started for node in each.iter("node"))
        if wanted["everywhere"] and wanted["host"] not in {*hosts, *standby}:
            return f"Pacemaker does not run {unit} on this host", []
        if not wanted["everywhere"] and len(hosts) != 1:
            return f"Pacemaker runs {unit} on {' and '.join(hosts) or 'no host'}", []
        where.append(hosts)
    return "", where[0]


def get(url: str, expected: "list[int]") -> "tuple[bool, str]":
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=5) as response:
            status = response.status
    except urllib.error.HTTPError as error:
        status = error.code
    except OSError as error:
        return False, f"{url}: {error}"
    return status in expected, f"{url}: status {status}"


def check(status: ElementTree.Element, wanted: "dict[str, Any]") -> "tuple[bool, str]":
    problem, hosts = placement_problem(status, wanted)
    if problem:
        return False, problem
    if wanted["host"] in hosts:
        states = program("systemctl", "show", "--property=ActiveState", "--value", "--", *wanted["units"])[1].split()
        for unit, state in zip(wanted["units"], states, strict=False):
            if state not in ("active", "reloading"):
                return False, f"{unit}.service is {state}"
    elif not wanted.get("remote"):
        return True, f"standby; active on {', '.join(hosts) or 'no host'}"
    if "url" in wanted:
        return get(wanted["url"], wanted["status"])
    return program(*wanted["argv"], stdin=wanted["stdin"]) if "argv" in wanted else (True, "started")


def main() -> None:
    batch = json.load(sys.stdin)
    ok, output = program("crm_mon", "--one-shot", "--output-as=xml")
    if not ok:
        print(json.dumps([(False, f"no status from Pacemaker: {output[-200:]}")] * len(batch)))
        return
    status = ElementTree.fromstring(output)  # noqa: S314 - Pacemaker's own output
    with ThreadPoolExecutor(len(batch)) as pool:
        print(json.dumps([*pool.map(check, [status] * len(batch), batch)]))


if __name__ == "__main__":
    main()
