"""Writes, loads and summarizes compressed dumps, with MariaDB's clients."""

import contextlib
import gzip
import hashlib
import os
import re
import subprocess
import sys
from collections.abc import Callable, Generator, Iterable, Sequence
from typing import IO

from fournines.commands import output_of
from fournines.services.backup.onhost.backup_space import TEMPORARY, require_space

_HEADING = re.compile(rb"(USE|CREATE TABLE) `([^`]+)`")
_PACKET = "--max-allowed-packet=1G"


def progress(text: str) -> None:
    print(f"progress: {text}", file=sys.stderr, flush=True)


@contextlib.contextmanager
def dumping(databases: Sequence[str], server: Sequence[str]) -> "Generator[IO[bytes]]":
    """One transaction covers all databases. `server`: client options for another server than the cloud's.

    Galera does not support LOCK TABLES, limits the size of a transaction, and stalls for each ALTER TABLE.
    """
    for_galera = ("--skip-add-locks", "--skip-no-autocommit", "--skip-disable-keys")
    options = ("--single-transaction", "--hex-blob", "--default-character-set=utf8mb4", _PACKET, *for_galera)
    argv = ["mariadb-dump", *server, *options, "--databases", *databases]
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None  # noqa: S101
        try:
            yield process.stdout
            process.wait()
        finally:
            process.kill()
    if process.returncode:
        sys.exit(f"the dump failed: mariadb-dump exit {process.returncode}")


def dump(databases: Sequence[str], file: "IO[bytes]", server: Sequence[str], reserve: int) -> None:
    """Compresses into a file of `TEMPORARY`. Its size is not known in advance, so each block needs space."""
    with dumping(databases, server) as text, gzip.GzipFile("", "wb", 6, file) as compressed:
        while block := text.read(1 << 20):
            require_space(TEMPORARY, len(block), reserve)
            compressed.write(block)
    file.flush()


def load(file: "IO[bytes]", server: Sequence[str] = (), check: Callable[[], None] = lambda: None) -> None:
    """Load a dump into a server that has none of its databases. `check` runs after each statement, and may raise."""
    size = file.seek(0, os.SEEK_END)
    file.seek(0)
    database = shown = ""
    client = subprocess.Popen(["mariadb", *server, _PACKET], stdin=subprocess.PIPE)
    assert client.stdin is not None  # noqa: S101
    # The pipe breaks only if the client has failed, and it has printed why.
    with contextlib.suppress(BrokenPipeError), client, gzip.open(file) as lines:
        for line in lines:
            if line.endswith(b";\n"):
                check()
                if (heading := _HEADING.match(line)) and heading[1] == b"USE":
                    database = heading[2].decode()
                if database and shown != (text := f"the database {database} to load ({100 * file.tell() // size} %)"):
                    progress(shown := text)
            if not line.startswith(b"DROP TABLE IF EXISTS "):
                client.stdin.write(line)
    if client.wait():
        sys.exit(f"the dump did not load: mariadb exit {client.returncode}")


def summary(lines: Iterable[bytes]) -> "dict[str, tuple[int, int]]":
    """Table -> (rows, checksum of the rows in any order). A dump has one row on each line."""
    found: dict[str, tuple[int, int]] = {}
    database = table = ""
    for line in lines:
        if line.startswith(b"("):
            rows, total = found[table]
            found[table] = rows + 1, total + int.from_bytes(hashlib.sha256(line.rstrip(b",;\n")).digest()[:16])
        elif heading := _HEADING.match(line):
            if heading[1] == b"USE":
                database = heading[2].decode()
            else:
                found[table := f"{database}.{heading[2].decode()}"] = 0, 0
    return found


def query(statements: str, server: Sequence[str] = ()) -> "list[str]":
    """The result's lines. Exits if a statement fails."""
    return output_of("mariadb", *server, "-N", "-B", stdin=statements).splitlines()
