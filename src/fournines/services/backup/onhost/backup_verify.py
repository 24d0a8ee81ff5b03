"""Verifies a dump: loads it into a scratch server, dumps that again, and compares every table."""

import contextlib
import gzip
import shutil
import subprocess
import sys
import time
from collections.abc import Generator, Sequence
from pathlib import Path
from typing import IO

from fournines.services.backup.onhost.backup_dump import dumping, load, progress, query, summary
from fournines.services.backup.onhost.backup_space import HOME, require_space

SCRATCH = HOME / "backup-scratch"
START_S = 300
_MIN_POOL = 128 << 20
_LOG = 256 << 20


class MismatchError(Exception):
    """The dump is proven bad. Any other error leaves that open."""


def buffer_pool(source_pool: int, meminfo: str) -> int:
    """Bytes: as many as the server that holds the same data, within a quarter of the available memory."""
    available = int(meminfo.partition("MemAvailable:")[2].split()[0]) << 10
    return max(_MIN_POOL, min(source_pool, available // 4))


def verify(file: "IO[bytes]", databases: Sequence[str], source: Sequence[str], reserve: int) -> "dict[str, int]":
    """Returns the numbers of tables and rows. Raises MismatchError. `source`: the `server` of the dump."""
    names = ", ".join(f"'{name}'" for name in databases)
    live = query(
        "SELECT CONCAT(table_schema, '.', table_name), COALESCE(data_length + index_length, 0)"
        f" FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND table_schema IN ({names})",
        source,
    )
    sizes = {table: int(size) for table, size in (line.split("\t") for line in live)}
    require_space(HOME, sum(sizes.values()) + _LOG, reserve)
    pool = buffer_pool(int(query("SELECT @@innodb_buffer_pool_size", source)[0]), Path("/proc/meminfo").read_text())
    with scratch_server(pool) as server:
        # The sizes are only InnoDB's estimates.
        load(file, server, lambda: require_space(HOME, 64 << 20, reserve))
        progress("the comparison with the scratch server")
        with dumping(databases, server) as lines:
            restored = summary(lines)
    file.seek(0)
    with gzip.open(file) as lines:
        dumped = summary(lines)
    if wrong := sorted(table for table in {*sizes, *dumped} if restored.get(table) != dumped.get(table, "missing")):
        raise MismatchError(f"{len(wrong)} tables are missing, or differ after a restore: {', '.join(wrong[:10])}")
    return {"tables": len(restored), "rows": sum(rows for rows, _ in restored.values())}


@contextlib.contextmanager
def scratch_server(pool: int) -> Generator[Sequence[str]]:
    """Yields the client options of an empty server. It has no network port, and dies with this process."""
    progress("the scratch server to start")
    SCRATCH.mkdir(mode=0o700)
    shutil.chown(SCRATCH, "nobody")
    socket, log = f"--socket={SCRATCH}/socket", SCRATCH / "log"
    argv = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "--pdeathsig=KILL", "/usr/sbin/mariadbd"]
    argv += ["--no-defaults", f"--datadir={SCRATCH}", socket, "--skip-networking", "--skip-grant-tables"]
    argv += ["--max-allowed-packet=1G", "--innodb-flush-log-at-trx-commit=0", "--innodb-file-per-table=0"]
    argv += [f"--innodb-buffer-pool-size={pool}", f"--innodb-log-file-size={_LOG}", "--innodb-doublewrite=0"]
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
