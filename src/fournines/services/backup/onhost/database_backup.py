"""Takes and lists backups. SETTINGS is a JSON file, or `-` for standard input.

    database_backup.py SETTINGS take [verify]   write an archive, print it as JSON, and delete the expired ones
    database_backup.py SETTINGS nightly         the same, unless there is one from since the scheduled hour
    database_backup.py SETTINGS list            print the cloud's archives as JSON, oldest first
    database_backup.py SETTINGS get NAME        print that archive
    database_backup.py SETTINGS age [PLACE]     print the service's facts; exit 1 without an archive, or if the settings
                                                name another folder or bucket than PLACE

The archive's format is in docs/backup.md.
"""

import calendar
import contextlib
import fcntl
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

from fournines.services.backup.onhost.backup_dump import dump, progress, query
from fournines.services.backup.onhost.backup_stores import store_of
from fournines.services.backup.onhost.backup_verify import verify
from fournines.services.backup.onhost.database_restore import MARKER

FORMAT = 1
MANIFEST, DUMP, STATE = "manifest.json", "databases.sql.gz", "state.tar.age"
STAMP, TIME = "%Y%m%dT%H%M%SZ", "%Y-%m-%dT%H:%M:%SZ"
HOME = Path(f"{os.environ.get('NINES_ROOT', '')}/var/lib/fournines")
DAY_S = 86400
BOOT_WAIT_S = 900
"""A nightly run that was missed starts at boot, before the database does."""


def archives(cloud: str, sizes: "dict[str, int]") -> "list[dict[str, Any]]":
    """The cloud's archives, oldest first. The store may also hold those of other clouds."""
    own = re.compile(rf"{re.escape(cloud)}-(\d{{8}}T\d{{6}}Z)-[\w.-]+\.tar\.age")
    names = sorted((name[1], name[0]) for name in map(own.fullmatch, sizes) if name)
    return [
        {"name": name, "time": calendar.timegm(time.strptime(at, STAMP)), "bytes": sizes[name]} for at, name in names
    ]


def expired(older: "list[dict[str, Any]]", now: int, keep: int) -> "list[str]":
    """Those outside today and the latest other days that have an archive, `keep` days in all."""
    days = sorted({each["time"] // DAY_S for each in older} - {now // DAY_S}, reverse=True)
    return [each["name"] for each in older if each["time"] // DAY_S in days[keep - 1 :]]


def await_database(seconds: float) -> str:
    """The server's version. Reads a table, which a Galera member refuses unless it is in the primary component."""
    end = time.monotonic() + seconds
    argv = ["mariadb", "-N", "-B", "-e", "SELECT @@version FROM mysql.db LIMIT 1"]
    while (done := subprocess.run(argv, capture_output=True, text=True, check=False)).returncode:
        if time.monotonic() >= end:
            sys.exit(f"the database is not available: {done.stderr.strip()}")
        time.sleep(10)
    return done.stdout.strip()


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


def sha256(file: Any) -> str:
    file.seek(0)
    return hashlib.file_digest(file, "sha256").hexdigest()


def cell_dump(cell: str) -> str:
    """The archive's member with that cell's databases."""
    return f"cell-{cell}.sql.gz"


def dump_cells(cells: "dict[str, Any]", files: contextlib.ExitStack) -> "dict[str, IO[bytes]]":
    """Omits a cell whose dump fails: while one is down, the rest of the cloud still needs its backups."""
    found: dict[str, IO[bytes]] = {}
    for cell, own in cells.items():
        progress(f"the dump of {cell}")
        file = files.enter_context(tempfile.TemporaryFile(dir="/var/tmp"))  # noqa: SIM115
        with contextlib.suppress(SystemExit):
            dump(own["databases"], file, own["server"])
            found[cell] = file
    return found


def take(settings: "dict[str, Any]", verified: bool, wait_s: float = 0) -> None:
    store, cloud, host = store_of(settings), settings["cloud"], settings["host"]
    # Half-loaded databases must not displace good archives. A restore itself saves what it replaces, without `keep`.
    if "keep" in settings and os.path.exists(MARKER):
        sys.exit("a restore is running or was interrupted")
    older = archives(cloud, store.sizes())
    server, began = await_database(wait_s), int(time.time())
    name = f"{cloud}-{time.strftime(STAMP, time.gmtime(began))}-{host}.tar.age"
    existing = query("SHOW DATABASES")
    databases = [each for each in settings["databases"] if each in existing or "keep" in settings]
    with contextlib.ExitStack() as files:
        sql, sealed, stored = (files.enter_context(tempfile.TemporaryFile(dir="/var/tmp")) for _ in range(3))
        progress("the dump")
        dump(databases, sql)
        cells = settings.get("cells", {})
        dumps = dump_cells(cells, files)
        compared = None
        if verified:
            counts = [verify(sql, databases)]
            counts += [verify(file, cells[cell]["databases"], cells[cell]["server"]) for cell, file in dumps.items()]
            compared = {key: sum(each[key] for each in counts) for key in counts[0]}
        members: dict[str, IO[bytes]] = {DUMP: sql, **{cell_dump(cell): file for cell, file in dumps.items()}}
        if (HOME / STATE).exists():
            members[STATE] = io.BytesIO((HOME / STATE).read_bytes())
        manifest = {"format": FORMAT, "cloud": cloud, "host": host, "server": server, "databases": databases}
        manifest |= {"time": time.strftime(TIME, time.gmtime(began)), "verified": compared}
        manifest |= {"cells": list(dumps)} if cells else {}
        manifest |= {"sha256": {member: sha256(file) for member, file in members.items()}}
        progress("the archive to be encrypted and stored")
        encrypt({MANIFEST: io.BytesIO(json.dumps(manifest).encode()), **members}, settings["recipients"], began, sealed)
        digest, size = sha256(sealed), sealed.seek(0, os.SEEK_END)
        sealed.seek(0)
        store.put(name, sealed)
        store.get(name, stored)
        if sha256(stored) != digest:
            store.delete(name)
            sys.exit(f"{store.place(name)} differed when it was read back")
    if missing := [cell for cell in cells if cell not in dumps]:
        store.sizes()
        sys.exit(f"{store.place(name)} lacks {', '.join(missing)}, whose dump failed; no older archive was deleted")
    for each in expired(older, began, settings["keep"]) if "keep" in settings else ():
        store.delete(each)
    store.sizes()
    found = {"name": name, "place": store.place(name), "time": began, "bytes": size, "sha256": digest}
    print(json.dumps(found | {"verified": compared}))


def nightly(settings: "dict[str, Any]") -> None:
    now = int(time.time())
    due = now - (now - settings["hour"] * 3600) % DAY_S
    # With some slack, for the clock of the host that took it.
    if done := [each for each in listed(settings) if due - 60 <= each["time"] <= now + 60]:
        print(f"skipped: there is {done[-1]['name']}")
    else:
        take(settings, settings["verify"], BOOT_WAIT_S)


def listed(settings: "dict[str, Any]") -> "list[dict[str, Any]]":
    store = store_of(settings)
    return [{**each, "place": store.place(each["name"])} for each in archives(settings["cloud"], store.sizes())]


def print_age(settings: "dict[str, Any]", *place: str) -> None:
    store = store_of(settings)
    found = archives(settings["cloud"], store.known_sizes())
    age = max(0, int(time.time()) - found[-1]["time"]) if found else None
    print(json.dumps({"age": age, "restoring": os.path.exists(MARKER)}))
    sys.exit(0 if found and {store.place("").rstrip("/")} >= {*place} else 1)


def main(path: str, verb: str, *words: str) -> None:
    os.umask(0o077)
    settings = json.loads(sys.stdin.read() if path == "-" else Path(path).read_text())
    if verb == "age":
        print_age(settings, *words)
    elif verb == "list":
        print(json.dumps(listed(settings)))
    elif verb == "get":
        store_of(settings).get(words[0], sys.stdout.buffer)
    else:
        with open(HOME / "backup.lock", "w") as lock:
            progress("another backup to finish")
            fcntl.flock(lock, fcntl.LOCK_EX)
            nightly(settings) if verb == "nightly" else take(settings, verified="verify" in words)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except OSError as error:
        sys.exit(str(error))
