"""Verifies a dump: loads it into a scratch server, dumps that again, and compares every table."""

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator, Sequence
from pathlib import Path
from typing import IO

from fournines.services.backup.onhost.backup_dump import dump, load, progress, query, summary

SCRATCH = Path(f"{os.environ.get('NINES_ROOT', '')}/var/lib/fournines/backup-scratch")
START_S = 300
MIN_FREE_SHARE = 0.1
"""Of the file system, after the load. A controller with a nearly full disk takes itself out of service."""


def verify(file: "IO[bytes]", databases: Sequence[str], source: Sequence[str] = ()) -> "dict[str, int]":
    """Returns the numbers of tables and rows. Exits with the differences. `source`: the `server` of the dump."""
    names = ", ".join(f"'{name}'" for name in databases)
    live = query(
        "SELECT CONCAT(table_schema, '.', table_name), COALESCE(data_length + index_length, 0)"
        f" FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND table_schema IN ({names})",
        source,
    )
    sizes = {table: int(size) for table, size in (line.split("\t") for line in live)}
    disk = shutil.disk_usage(SCRATCH.parent)
    if (needed := sum(sizes.values()) + int(disk.total * MIN_FREE_SHARE)) > disk.free:
        sys.exit(f"the scratch server needs {needed >> 20} MiB free in {SCRATCH.parent}, not {disk.free >> 20}")
    with scratch_server() as server, tempfile.TemporaryFile(dir="/var/tmp") as again:
        load(file, server)
        progress("the comparison with the scratch server")
        dump(databases, again, server)
        dumped, restored = summary(file), summary(again)
    if wrong := sorted(table for table in {*sizes, *dumped} if restored.get(table) != dumped.get(table, "missing")):
        sys.exit(f"{len(wrong)} tables are missing from the backup, or differ after a restore: {', '.join(wrong[:10])}")
    return {"tables": len(restored), "rows": sum(rows for rows, _ in restored.values())}


@contextlib.contextmanager
def scratch_server() -> Generator[Sequence[str]]:
    """Yields the client options of an empty server. It has no network port, and dies with this process."""
    progress("the scratch server to start")
    shutil.rmtree(SCRATCH, ignore_errors=True)
    SCRATCH.mkdir(mode=0o700)
    shutil.chown(SCRATCH, "nobody")
    socket, log = f"--socket={SCRATCH}/socket", SCRATCH / "log"
    argv = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "--pdeathsig=KILL", "/usr/sbin/mariadbd"]
    argv += ["--no-defaults", f"--datadir={SCRATCH}", socket, "--skip-networking", "--skip-grant-tables"]
    argv += ["--max-allowed-packet=1G", "--innodb-flush-log-at-trx-commit=0", "--innodb-file-per-table=0"]
    with open(log, "wb") as output:
        process = subprocess.Popen([*argv, "--debug-no-sync"], stdout=output, stderr=output, cwd=SCRATCH)
    server, end = ("--no-defaults", socket, "--skip-ssl"), time.monotonic() + START_S
    try:
        while subprocess.run(["mariadb", *server, "-e", "DO 1"], capture_output=True, check=False).returncode:
            if process.poll() is not None or time.monotonic() > end:
                sys.exit(f"the scratch server did not start: {log.read_text(errors='replace')[-500:]}")
            time.sleep(0.5)
        yield server
    finally:
        process.kill()
        process.wait()
        shutil.rmtree(SCRATCH, ignore_errors=True)
