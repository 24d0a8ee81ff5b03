"""The time of a restore (see scripts/bench), from the start of the heal in the drills that lose data."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

from bench import lab_file, nines, row

with lab_file() as file:
    key = file.with_name("key")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    file.write_text(f"{file.read_text()}services: {{backup: {{recipients_file: {key}.pub}}}}\n")
    nines("up", str(file))
    for fault in ("data-loss", "controller-disks-loss"):
        report = json.loads(nines("drill", fault, "--cloud", str(file), "--speed", "0.1", "--json", exits=(0, 7)))
        actions = map(json.loads, Path(report["results"], "faults.jsonl").read_text().splitlines())
        times = {each["what"]: each["time"] for each in actions}
        row(f"restore after {fault}", "600 s", f"{times['healed'] - times['heal']:.0f} s")
