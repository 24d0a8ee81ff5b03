"""The time of a restore (see scripts/bench), from the start of the heal in the drills that lose data."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

from bench import lab_file, nines, row


def measure(file: str) -> None:
    """Exits if an audit fails."""
    for fault in ("data-loss", "controller-disks-loss"):
        output = nines("drill", fault, "--cloud", file, "--speed", "0.1", "--json", exits=(0, 7))
        report = json.loads(output or sys.exit(f"nines drill {fault} could not run: try it alone"))
        actions = map(json.loads, Path(report["results"], "faults.jsonl").read_text().splitlines())
        times = {each["what"]: each["time"] for each in actions}
        row(f"restore after {fault}", "600 s", f"{times['healed'] - times['heal']:.0f} s")
        for probe in (each for each in report["probes"] if each["name"] == "guest-http"):
            row("  failed requests to the guest", "0", f"{probe['errors']} of {probe['requests']}")


if sys.argv[1:]:
    measure(sys.argv[1])
else:
    with lab_file() as built:
        key = built.with_name("key")
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        built.write_text(f"{built.read_text()}services: {{backup: {{recipients_file: {key}.pub}}}}\n")
        nines("up", str(built))
        measure(str(built))
