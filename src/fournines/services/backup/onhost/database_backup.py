"""Takes a backup of the databases, with root's `mariadb-dump`.

    database_backup.py SETTINGS take    write an archive, then delete this host's oldest ones
    database_backup.py SETTINGS age     print {"age": seconds since the newest archive}; exit 1 if there is none

The archive's format is in docs/backup.md. It gets its name only once it is complete and on disk.
"""

import calendar
import contextlib
import hashlib
import io
import json
import os
import re
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path
from typing import IO, Any

FORMAT = 1
DUMP = "databases.sql.gz"
STAMP = "%Y%m%dT%H%M%SZ"
DATABASE_WAIT_S = 900
"""A run that was missed starts at boot, before the database does."""


def archives(settings: "dict[str, Any]") -> "list[tuple[int, Path]]":
    """This host's archives with their times, oldest first. The folder may hold those of other hosts and clouds."""
    own = re.compile(rf"{re.escape(settings['cloud'])}-(\d{{8}}T\d{{6}}Z)-{re.escape(settings['host'])}\.tar\.age")
    found = ((own.fullmatch(path.name), path) for path in Path(settings["folder"]).glob("*.tar.age"))
    return sorted((calendar.timegm(time.strptime(name[1], STAMP)), path) for name, path in found if name)


def await_database() -> str:
    """The server's version. Reads a table, which a Galera member refuses unless it is in the primary component."""
    end = time.monotonic() + DATABASE_WAIT_S
    argv = ["mariadb", "-N", "-B", "-e", "SELECT @@version FROM mysql.db LIMIT 1"]
    while (done := subprocess.run(argv, capture_output=True, text=True, check=False)).returncode:
        if time.monotonic() > end:
            sys.exit(f"timed out after {DATABASE_WAIT_S} s waiting for the database: {done.stderr.strip()}")
        time.sleep(10)
    return done.stdout.strip()


def dump(databases: "list[str]", file: "IO[bytes]") -> None:
    """One transaction covers all databases. Galera does not support LOCK TABLES, so the dump has none."""
    options = ("--single-transaction", "--skip-add-locks", "--hex-blob", "--max-allowed-packet=1G")
    argv = ["mariadb-dump", *options, "--default-character-set=utf8mb4", "--databases", *databases]
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as dumping:
        compressed = subprocess.run(["gzip"], stdin=dumping.stdout, stdout=file, check=False)
    if dumping.returncode or compressed.returncode:
        sys.exit(f"the dump failed: mariadb-dump exit {dumping.returncode}, gzip exit {compressed.returncode}")


def encrypt(members: "dict[str, IO[bytes]]", recipients: "list[str]", began: int, output: "IO[bytes]") -> None:
    argv = ["age", *(f"--recipient={each}" for each in recipients)]
    age = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=output)
    # The pipe breaks only if age has failed, and it has printed why.
    with contextlib.suppress(BrokenPipeError), age, tarfile.open(fileobj=age.stdin, mode="w|") as tar:
        for name, file in members.items():
            member = tarfile.TarInfo(name)
            member.size, member.mtime, member.mode = file.seek(0, os.SEEK_END), began, 0o600
            file.seek(0)
            tar.addfile(member, file)
    if age.wait():
        sys.exit(f"the encryption failed: age exit {age.returncode}")


def take(settings: "dict[str, Any]") -> None:
    os.umask(0o077)
    folder, cloud, host = Path(settings["folder"]), settings["cloud"], settings["host"]
    folder.mkdir(parents=True, exist_ok=True)
    server, began = await_database(), int(time.time())
    archive = folder / f"{cloud}-{time.strftime(STAMP, time.gmtime(began))}-{host}.tar.age"
    # One name for all runs, so that killed ones leave at most one file.
    partial = folder / f".{cloud}.{host}.partial"
    try:
        with tempfile.TemporaryFile(dir="/var/tmp") as sql, open(partial, "wb") as output:
            dump(settings["databases"], sql)
            sql.seek(0)
            manifest = {key: settings[key] for key in ("cloud", "host", "databases")}
            manifest |= {"format": FORMAT, "time": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(began))}
            manifest |= {"server": server, "sha256": {DUMP: hashlib.file_digest(sql, "sha256").hexdigest()}}
            members: dict[str, IO[bytes]] = {"manifest.json": io.BytesIO(json.dumps(manifest).encode()), DUMP: sql}
            encrypt(members, settings["recipients"], began, output)
            os.fsync(output.fileno())
        partial.rename(archive)
    finally:
        partial.unlink(missing_ok=True)
    os.fsync(os.open(folder, os.O_RDONLY))
    print(f"wrote {archive}, {archive.stat().st_size} bytes")
    # Never the new one, even if the clock was set back.
    older = [path for _, path in archives(settings) if path != archive]
    for path in older[::-1][settings["keep"] - 1 :]:
        path.unlink()


def print_age(settings: "dict[str, Any]") -> None:
    found = archives(settings)
    print(json.dumps({"age": max(0, int(time.time()) - found[-1][0]) if found else None}))
    sys.exit(0 if found else 1)


if __name__ == "__main__":
    try:
        {"take": take, "age": print_age}[sys.argv[2]](json.loads(Path(sys.argv[1]).read_text()))
    except OSError as error:
        sys.exit(str(error))
