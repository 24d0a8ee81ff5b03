"""`rotate_logs.py FOLDER:BYTES:MEGABYTES` renames the files of that size, and trims the folder to that total.

rsyslog runs it when a file is full, and passes only one argument.
"""

import sys
import time
from pathlib import Path


def rotate(folder: Path, file_bytes: int, total_bytes: int) -> None:
    """A host that floods its log evicts only its own lines. The last file of a host stays, for when it dies."""
    for path in folder.glob("*.log"):
        if "_" not in path.name and path.stat().st_size >= file_bytes:
            path.rename(folder / f"{path.stem}_{time.time_ns()}.log")
    sizes = {path: path.stat().st_size for path in folder.glob("*.log")}
    by_host: dict[str, list[Path]] = {}
    for path in sorted(each for each in sizes if "_" in each.name):
        by_host.setdefault(path.name.partition("_")[0], []).append(path)
    excess = sum(sizes.values()) - total_bytes
    while excess > 0 and len(most := max(by_host.values(), key=len, default=list[Path]())) > 1:
        excess -= sizes[most[0]]
        most.pop(0).unlink()


if __name__ == "__main__":
    name, size, megabytes = sys.argv[1].split(":")
    rotate(Path(name), int(size), int(megabytes) * 10**6)
