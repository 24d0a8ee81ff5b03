"""Deletes the staged files that no import will read. Glance deletes only those of deleted images, and only at start.

glance_staging_sweep.py FOLDER
"""

import sys
import time
from contextlib import closing, suppress
from pathlib import Path

from fournines.services.recovery.onhost.recovery_access import Access
from fournines.services.recovery.onhost.recovery_glance import STAGED_HOURS

_SETTLED_S = 60


def is_abandoned(status: "str | None", idle_s: float) -> bool:
    """`status`: of the file's image, read before `idle_s`; None if it is deleted."""
    return status != "importing" and idle_s > (STAGED_HOURS * 3600 if status == "uploading" else _SETTLED_S)


def sweep(folder: Path, access: Access) -> None:
    # ID, or ID.raw during a conversion.
    for file in folder.glob("*-*-*-*-*"):
        rows = access.rows("glance", "SELECT status FROM images WHERE deleted = 0 AND id = %s", file.stem)
        with suppress(FileNotFoundError):
            if is_abandoned(rows[0]["status"] if rows else None, time.time() - file.stat().st_mtime):
                file.unlink()
                print(f"deleted the staged data {file.name}")


if __name__ == "__main__":
    with closing(Access({})) as database:
        sweep(Path(sys.argv[1]), database)
