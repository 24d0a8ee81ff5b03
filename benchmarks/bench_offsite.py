"""How off-site backups and restores scale with the number of volumes (see scripts/bench). Needs root.

    bench_offsite.py [SMALL LARGE]

The hosts' own code runs against one small Ceph, which is both the site and the store; see `offsite_at_scale.py`.
"""

from __future__ import annotations

import json
import math
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from bench import row

from fournines.programs import bundle
from fournines.services.offsite.onhost.offsite_plan import BATCH_BYTES, REPOSITORY_BYTES

sys.path += [str(Path(__file__).parents[1] / "tests" / each) for each in ("support", "lab/support")]
import offsite_store

VOLUMES = 10_000
BYTES = 50e12
CHANGED = 0.02
STREAMS = 7 * 4
"""Six storage hosts and a controller, with the default `streams`."""
PIECES = 16
"""The mean length of a busy volume's chain."""


def project(night_s: float, restore_s: float, large: dict[str, float]) -> None:
    """`night_s`, `restore_s`: of one stream, for a volume with next to no data. Each piece is taken to be too large for
    a bundle."""
    repositories = math.ceil(BYTES / REPOSITORY_BYTES)
    batches = math.ceil(BYTES / BATCH_BYTES) + repositories
    verified = VOLUMES * PIECES / 30
    night = {
        "restic's starts": (VOLUMES + 2 * batches + 7 * repositories + verified) * large["start_s"],
        "RBD": VOLUMES * night_s,
        "data": BYTES * ((CHANGED + 1 / 30) * large["backup_s_per_byte"] + large["restore_s_per_byte"] / 30),
    }
    restore = {
        "restic's starts": (VOLUMES * PIECES + 2 * batches) * large["start_s"],
        "RBD": VOLUMES * PIECES / 2 * restore_s,
        "data": BYTES * (1 + CHANGED * (PIECES - 1)) * large["restore_s_per_byte"],
    }
    for title, parts in (("a night", night), ("a whole restore", restore)):
        row(f"{title}, 10,000 volumes, 50 TB, 7 hosts", "4 h", f"{sum(parts.values()) / STREAMS / 3600:.1f} h")
        for name, seconds in parts.items():
            row(f"  {name}", "-", f"{seconds / STREAMS / 3600:.1f} h")


def main(small: str = "100", large: str = "1000") -> None:
    with tempfile.TemporaryDirectory() as folder, offsite_store.with_program(Path(folder)) as box:
        box.write("/srv/bench.py", bundle(Path(__file__).with_name("offsite_at_scale.py")))

        def measure(*words: str) -> Any:
            return json.loads(subprocess.check_output(box.command("python3", "/srv/bench.py", *words)))

        cinder = measure("cinder")["seconds"]
        row("a volume's increment by Cinder", "-", f"{cinder:.2f} s")
        index = measure("index")
        row("restic's start with a full repository's index", "-", f"{index['start_s']:.2f} s")
        for phase in ("backup", "restore"):
            row(f"one stream's {phase} of random data", "-", f"{1e-6 / index[f'{phase}_s_per_byte']:.0f} MB/s")
        found: dict[int, Any] = {}
        for count in (int(small), int(large)):
            measure("fill", str(count))
            measure("night", str(count))
            measure("change", str(count))
            found[count] = {phase: measure(phase, str(count)) for phase in ("night", "restore")}
            for phase, each in found[count].items():
                row(f"{phase} of {count} changed volumes", "-", f"{each['seconds']:.1f} s, {each['megabytes']:.0f} MB")
        few, many = found.values()
        for phase in ("night", "restore"):
            target = f"{1.2 * int(large) / int(small):.0f}"
            row(f"{phase}: time, {large} / {small}", target, f"{many[phase]['seconds'] / few[phase]['seconds']:.1f}")
        ours = few["night"]["seconds"] / int(small)
        row("a volume's increment: ours / Cinder's", "0.5", f"{ours:.2f} s / {cinder:.2f} s = {ours / cinder:.2f}")
        per_stream = {phase: many[phase]["seconds"] * many[phase]["streams"] / int(large) for phase in many}
        project(per_stream["night"], per_stream["restore"], index)


if __name__ == "__main__":
    main(*sys.argv[1:])
