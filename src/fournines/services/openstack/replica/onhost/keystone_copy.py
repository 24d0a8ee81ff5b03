"""A copy of Keystone's database: a line of JSON, then a gzipped dump of one transaction. Errors raise SystemExit.

The line has `term`, `version` (of the package that migrated the schema), `admin_project` (its ID) and, on the standby,
`taken` (Unix time by the standby's clock).
"""

import gzip
import io
import json
import shutil
import sys
from pathlib import Path
from typing import Any

from fournines.atomic import write_atomic
from fournines.services.backup.onhost.backup_dump import dumping
from fournines.services.openstack.common.onhost.schema import program, record_version, recorded_version, sql


def _dump() -> bytes:
    packed = io.BytesIO()
    with dumping(["keystone"], ()) as text, gzip.GzipFile("", "wb", 1, packed) as file:
        shutil.copyfileobj(text, file)
    return packed.getvalue()


def take(term: int, restore_marker: str) -> bytes:
    if Path(restore_marker).exists():
        sys.exit("its databases are being restored")
    admin = "".join(sql("SELECT id FROM keystone.project WHERE name = 'admin' AND domain_id = 'default'"))
    header = {"term": term, "version": recorded_version("keystone"), "admin_project": admin}
    return json.dumps(header).encode() + b"\n" + _dump()


def store(path: Path, copy: bytes, taken: float, *, term: int, admin_project: str) -> None:
    """Keeps the previous copy unless this one is whole, of that term, and of the same Keystone: a region that was
    rebuilt on empty hosts must not erase it."""
    line, _, dump = copy.partition(b"\n")
    found = json.loads(line)
    if found["term"] != term:
        sys.exit(f"its data is of term {found['term']}, not {term}")
    if found["admin_project"] != admin_project:
        sys.exit("it has another Keystone's data, with another admin project")
    with gzip.GzipFile(fileobj=io.BytesIO(dump)) as text:
        if not text.seek(0, io.SEEK_END):
            sys.exit("its dump is empty")
    write_atomic(path, json.dumps({**found, "taken": taken}).encode() + b"\n" + dump, 0o600)


def header(path: Path, term: int) -> "dict[str, Any] | None":
    """None unless there is a copy of that term."""
    try:
        with path.open("rb") as file:
            found = json.loads(file.readline())
    except FileNotFoundError:
        return None
    return found if found["term"] == term else None


def load(path: Path, previous: Path, url: str, public_url: str) -> None:
    """Replaces this region's database with the copy, and points all regions' identity endpoints at these URLs.
    A database from an earlier term is first dumped to `previous`. Idempotent."""
    line, _, dump = path.read_bytes().partition(b"\n")
    text = gzip.decompress(dump)
    if not previous.exists():
        # Written also when empty, so that a repeated run does not save a half-loaded copy.
        write_atomic(previous, _dump() if sql("SHOW DATABASES LIKE 'keystone'") else b"", 0o600)
    sql("DROP DATABASE IF EXISTS keystone")
    program("mariadb", stdin=text)
    sql(
        "UPDATE keystone.endpoint e JOIN keystone.service s ON s.id = e.service_id"
        f" SET e.url = IF(e.interface = 'public', '{public_url}', '{url}') WHERE s.type = 'identity'"
    )
    record_version("keystone", json.loads(line)["version"], fresh=False)
