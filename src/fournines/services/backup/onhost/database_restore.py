"""Replaces databases by the compressed dump on standard input.

    database_restore.py SHA256 DATABASE...

The statements replicate like any others, so every member gets them and none can be ahead of them.
"""

import fcntl
import hashlib
import os
import shutil
import sys
import tempfile

from fournines.services.backup.onhost.backup_dump import load, progress, query

MARKER = f"{os.environ.get('NINES_ROOT', '')}/var/lib/fournines/restoring"
"""Exists on the database's hosts during a restore, and names the archive of the replaced databases once saved."""


def main(digest: str, *databases: str) -> None:
    with tempfile.TemporaryFile(dir="/var/tmp") as file, open(MARKER) as lock:
        progress("the upload")
        shutil.copyfileobj(sys.stdin.buffer, file)
        file.seek(0)
        if hashlib.file_digest(file, "sha256").hexdigest() != digest:
            sys.exit("the upload of the dump was incomplete")
        progress("the load of an interrupted run to finish")
        fcntl.flock(lock, fcntl.LOCK_EX)
        for name in databases:
            progress(f"the database {name} to be dropped")
            query(f"DROP DATABASE IF EXISTS `{name}`")
        load(file)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except OSError as error:
        sys.exit(str(error))
