"""Takes and lists backups. SETTINGS is a JSON file, or `-` for standard input.

    database_backup.py SETTINGS take [verify]   write an archive, print it as JSON, and delete the expired ones
    database_backup.py SETTINGS nightly         the same, unless there is one from since the scheduled hour; waits for
                                                another controller's run
    database_backup.py SETTINGS list            print the cloud's archives as JSON, oldest first
    database_backup.py SETTINGS get NAME        print that archive
    database_backup.py SETTINGS age [PLACE]     print the service's facts; exit 1 without an archive, or if the settings
                                                name another folder or bucket than PLACE, or its archives are older
                                                than the keys

The archive's format is in docs/recover/backup.md.
"""

import contextlib
import fcntl
import hashlib
import hmac
import io
import json
import os
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path
from typing import IO, Any

from fournines.commands import capture
from fournines.polling import attempts
from fournines.services.backup.onhost.backup_dump import dump, progress, query
from fournines.services.backup.onhost.backup_lease import lease, other_holder
from fournines.services.backup.onhost.backup_retention import DAY_S, STAMP, UNVERIFIED, archives, discard, prune
from fournines.services.backup.onhost.backup_space import HOME, TEMPORARY, NoSpaceError, require_space
from fournines.services.backup.onhost.backup_stores import Folder, Store, store_of
from fournines.services.backup.onhost.backup_verify import SCRATCH, MismatchError, verify
from fournines.services.backup.onhost.database_restore import MARKER

FORMAT = 1
MANIFEST, DUMP, STATE = "manifest.json", "databases.sql.gz", "state.tar.age"
SIGNATURE = "manifest.hmac"
TIME = "%Y-%m-%dT%H:%M:%SZ"
BOOT_WAIT_S = 900
"""A nightly run that was missed starts at boot, before the database does."""


class TerminatedError(Exception):
    """Raised at SIGTERM, whose default action would skip the cleanup."""


def await_database(seconds: float) -> str:
    """The server's version. Reads a table, which a Galera member refuses unless it is in the primary component."""
    error = ""
    for _ in attempts(seconds, 10):
        if not (done := capture("mariadb", "-N", "-B", "-e", "SELECT @@version FROM mysql.db LIMIT 1")).returncode:
            return done.stdout.strip()
        error = done.stderr.strip()
    sys.exit(f"the database is not available: {error}")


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


def signature_of(manifest: bytes, key: str) -> bytes:
    return hmac.new(key.encode(), manifest, "sha256").hexdigest().encode()


def keys_changed(settings: "dict[str, Any]") -> int:
    """Unix time; 0 if unknown. An earlier archive does not open with a new key."""
    with contextlib.suppress(KeyError, OSError):
        if (changed := int(os.stat(settings["keys_file"]).st_mtime)) <= time.time():
            return changed
    return 0


def cell_dump(cell: str) -> str:
    """The archive's member with that cell's databases."""
    return f"cell-{cell}.sql.gz"


def dump_cells(cells: "dict[str, Any]", files: contextlib.ExitStack, reserve: int) -> "dict[str, IO[bytes]]":
    """Omits a cell whose dump fails: while one is down, the rest of the cloud still needs its backups."""
    found: dict[str, IO[bytes]] = {}
    for cell, own in cells.items():
        progress(f"the dump of {cell}")
        file = files.enter_context(tempfile.TemporaryFile(dir=TEMPORARY))  # noqa: SIM115
        with contextlib.suppress(SystemExit):
            dump(own["databases"], file, own["server"], reserve)
            found[cell] = file
    return found


def put_checked(store: Store, name: str, file: "IO[bytes]", flags: "list[str]") -> "dict[str, Any]":
    """Stores the archive and reads it back. The flags go first, so that it never appears better than it is."""
    digest, size = sha256(file), file.seek(0, os.SEEK_END)
    file.seek(0)
    try:
        for flag in flags:
            store.touch(f"{name}.{flag}")
        store.put(name, file)
    except (OSError, SystemExit):
        with contextlib.suppress(OSError, SystemExit):
            discard(store, name)
        raise
    stored = hashlib.sha256()
    for block in store.read(name):
        stored.update(block)
    if stored.hexdigest() != digest:
        discard(store, name)
        sys.exit(f"{store.place(name)} differed when it was read back")
    return {"name": name, "place": store.place(name), "bytes": size, "sha256": digest}


def verify_stored(store: Store, name: str, dumps: "list[Any]", reserve: int) -> "dict[str, int]":
    """`dumps`: (file, databases, server). The archive stays unless it is proven bad."""
    try:
        counts = [verify(file, databases, server, reserve) for file, databases, server in dumps]
    except MismatchError as error:
        discard(store, name)
        sys.exit(f"{store.place(name)} failed its verification and was deleted: {error}")
    except (OSError, SystemExit, TerminatedError) as error:
        sys.exit(f"{store.place(name)} is stored, but could not be verified: {error}")
    store.delete(f"{name}.{UNVERIFIED}")
    return {key: sum(each[key] for each in counts) for key in counts[0]}


def write_archive(settings: "dict[str, Any]", store: Store, server: str, verified: bool) -> None:
    cloud, host, reserve, began = settings["cloud"], settings["host"], settings["reserve"], int(time.time())
    name = f"{cloud}-{time.strftime(STAMP, time.gmtime(began))}-{host}.tar.age"
    existing, cells = query("SHOW DATABASES"), settings.get("cells", {})
    databases = [each for each in settings["databases"] if each in existing or "keep" in settings]
    with contextlib.ExitStack() as files:
        sql = files.enter_context(tempfile.TemporaryFile(dir=TEMPORARY))
        progress("the dump")
        dump(databases, sql, (), reserve)
        dumps = dump_cells(cells, files, reserve)
        missing = [cell for cell in cells if cell not in dumps]
        flags = [f"lacks-{cell}" for cell in missing] + ([UNVERIFIED] if verified or settings.get("verify") else [])
        members: dict[str, IO[bytes]] = {DUMP: sql, **{cell_dump(cell): file for cell, file in dumps.items()}}
        if (HOME / STATE).exists():
            members[STATE] = io.BytesIO((HOME / STATE).read_bytes())
        manifest = {"format": FORMAT, "cloud": cloud, "host": host, "server": server, "databases": databases}
        manifest |= {"time": time.strftime(TIME, time.gmtime(began)), "verified": None}
        manifest |= {"cells": list(dumps)} if cells else {}
        manifest |= {"sha256": {member: sha256(file) for member, file in members.items()}}
        text = json.dumps(manifest).encode()
        signature = signature_of(text, settings["signing_key"])
        members = {MANIFEST: io.BytesIO(text), SIGNATURE: io.BytesIO(signature), **members}
        progress("the archive to be encrypted and stored")
        require_space(TEMPORARY, sum(file.seek(0, os.SEEK_END) for file in members.values()), reserve)
        with tempfile.TemporaryFile(dir=TEMPORARY) as sealed:
            encrypt(members, settings["recipients"], began, sealed)
            found = put_checked(store, name, sealed, flags) | {"time": began, "verified": None}
        # Also before the verification, which needs the space and may never end.
        prune(store, cloud, settings.get("keep"))
        if verified:
            of_cells = [(file, cells[cell]["databases"], cells[cell]["server"]) for cell, file in dumps.items()]
            found["verified"] = verify_stored(store, name, [(sql, databases, ()), *of_cells], reserve)
            prune(store, cloud, settings.get("keep"))
    if missing:
        sys.exit(f"{store.place(name)} lacks {', '.join(missing)}, whose dump failed; the last archive with it is kept")
    print(json.dumps(found))


def take(settings: "dict[str, Any]", verified: bool, wait_s: float = 0) -> None:
    store, cloud = store_of(settings), settings["cloud"]
    if not settings["recipients"]:
        sys.exit("there is no key to encrypt the archive for: run nines apply --recovery-key FILE")
    with open(HOME / "backup.lock", "w") as lock:
        progress("another backup to finish")
        fcntl.flock(lock, fcntl.LOCK_EX)
        shutil.rmtree(SCRATCH, ignore_errors=True)
        if isinstance(store, Folder):
            store.clean()
        # Fails before the dump if the store is unreachable.
        store.sizes()
        server = await_database(wait_s)
        # Half-loaded databases must not displace good archives. A restore saves what it replaces, without `keep`.
        if "keep" in settings and os.path.exists(MARKER):
            sys.exit("a restore is running or was interrupted")
        with lease(store, cloud, settings["host"]):
            try:
                write_archive(settings, store, server, verified)
            except NoSpaceError:
                # Otherwise a lower `keep` would never take effect on a full disk.
                if not prune(store, cloud, settings.get("keep")):
                    raise
                write_archive(settings, store, server, verified)


def nightly(settings: "dict[str, Any]") -> None:
    store, cloud, now = store_of(settings), settings["cloud"], int(time.time())
    # With some slack, for the clock of the host that took it.
    due = max(now - (now - settings["hour"] * 3600) % DAY_S - 60, keys_changed(settings))
    pause = 0.5
    while True:
        # In this order: a lease ends after its archive has appeared.
        holder = other_holder(store, cloud, settings["host"])
        if done := [each for each in archives(cloud, store.sizes()) if due <= each["time"] <= time.time() + 60]:
            print(f"skipped: there is {done[-1]['name']}")
            return
        if holder is None:
            break
        progress(f"the backup on {holder} to finish")
        time.sleep(pause := min(2 * pause, 60))
    take(settings, settings["verify"], BOOT_WAIT_S)


def listed(settings: "dict[str, Any]") -> "list[dict[str, Any]]":
    store = store_of(settings)
    return [{**each, "place": store.place(each["name"])} for each in archives(settings["cloud"], store.sizes())]


def print_age(settings: "dict[str, Any]", *place: str) -> None:
    store = store_of(settings)
    found = archives(settings["cloud"], store.known_sizes())
    age = max(0, int(time.time()) - found[-1]["time"]) if found else None
    print(json.dumps({"age": age, "restoring": os.path.exists(MARKER)}))
    if not found:
        sys.exit(1)
    if place and (place[0] != store.place("").rstrip("/") or found[-1]["time"] < keys_changed(settings)):
        sys.exit(1)


def terminate(*_: object) -> None:
    raise TerminatedError("stopped by SIGTERM, at the job's time limit or a shutdown")


def main(path: str, verb: str, *words: str) -> None:
    os.umask(0o077)
    settings: dict[str, Any] = {"reserve": 0} | json.loads(sys.stdin.read() if path == "-" else Path(path).read_text())
    if verb == "age":
        print_age(settings, *words)
    elif verb == "list":
        print(json.dumps(listed(settings)))
    elif verb == "get":
        sys.stdout.buffer.writelines(store_of(settings).read(words[0]))
    else:
        signal.signal(signal.SIGTERM, terminate)
        nightly(settings) if verb == "nightly" else take(settings, verified="verify" in words)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except (OSError, TerminatedError) as error:
        sys.exit(str(error))
