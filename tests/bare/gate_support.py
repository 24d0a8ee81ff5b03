"""What the gate and the suite `bare` share."""

import json
import re
from ipaddress import IPv4Address

from bare_site import RACK
from drill_support import TOO_SLOW, failed_audits
from running_lab import wait_until

from fournines.clients.demo.ask import ask

CONTROLLERS = ("c1", "c2", "c3")
HOSTS = (*CONTROLLERS, "g1", "g2")
DONORS = {"c3": ("c1", "c2"), "g1": ("g2",)}
"""For `shared_install`."""
AUDITS = {
    "acknowledged-blocks",
    "acknowledged-objects",
    "acknowledged-writes",
    "guests-agree",
    "no-orphans",
    "one-active-router",
    "one-primary-component",
    "one-process-a-guest",
    "one-vip-holder",
    "quorum-queues-whole",
    "tables-equal",
    "recovered",
    "round-trips",
}


def recovery_key_file():
    return RACK.state.folder / "recovery.key"


def guest(site):
    """The guest's host and status, once the guest has mounted its disk."""
    found = site.json("demo", timeout=1800)
    address = IPv4Address(found["address"])
    wait_until(lambda: ask(address, timeout=60).counter is not None, "the guest to mount its disk", 300)
    return found["host"], ask(address, timeout=60)


def daemon_logs(site, failures):
    """The last warnings of each `DAEMON on HOST` in the failures. CI keeps only the output, not the hosts."""
    named = sorted({*re.findall(rf"([\w-]+) on ({'|'.join(HOSTS)})\b", " ".join(failures))})
    journals = (site.on(host, "journalctl", f"--unit={daemon}", "--since=-20min", "-ocat") for daemon, host in named)
    noise = re.compile("   | INFO ")  # a traceback's frames, and routine lines such as an agent's polling
    lines = [line[:400] for journal in journals for line in journal.splitlines() if not noise.search(line)]
    return "\n".join([*failures, *lines[-40:]])


def run_drill(site, *args):
    """Run a drill, assert that all audits ran and passed, and return the report.

    Outage durations depend on this machine's speed, and are not checked. Audits are valid even if the prober was late
    (exit 7). If late baseline requests prevented the fault, the drill is repeated at a lower rate.
    """
    for speed in ("0.1", "0.1", "0.05", "0.05"):
        done = site.nines("drill", *args, "--speed", speed, "--yes", "--json", timeout=3000, exits=(0, 1, 7))
        if done.stdout or not TOO_SLOW.search(done.stderr):
            break
    assert done.stdout, done.stderr
    report = json.loads(done.stdout)
    assert failed_audits(report) == [], daemon_logs(site, failed_audits(report))
    assert {audit["name"] for audit in report["audits"]} >= AUDITS
    assert report["fidelity"] == "container"
    return report
