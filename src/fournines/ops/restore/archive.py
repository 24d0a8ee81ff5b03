"""Opens a backup archive, and checks that it is intact. `origin.py` tells who wrote it.

The format is in docs/recover/backup.md.
"""

from __future__ import annotations

import contextlib
import datetime as dt
import hashlib
import shutil
import tarfile
import tempfile
from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Annotated

from pydantic import AwareDatetime, BaseModel, Field, ValidationError

from fournines.errors import NinesError
from fournines.model.spec.cells import CellName
from fournines.services.backup.onhost.database_backup import DUMP, FORMAT, MANIFEST, SIGNATURE, STATE, cell_dump
from fournines.state import age
from fournines.state.snapshot import Snapshot, unseal

_SYSTEM_DATABASES = ("mysql", "sys", "information_schema", "performance_schema")


class _Format(BaseModel):
    format: int


class Manifest(_Format):
    cloud: Annotated[str, Field(pattern=r"^[a-z][a-z0-9-]*$")]
    time: AwareDatetime
    databases: Annotated[list[Annotated[str, Field(pattern=r"^\w+$")]], Field(min_length=1)]
    sha256: dict[str, str]
    cells: list[CellName] = []


@dataclass(frozen=True, slots=True)
class Archive:
    name: str
    manifest: Manifest
    dump: IO[bytes]
    state: Snapshot | None
    """None if it has none, or one that was encrypted for other keys."""
    cells: Mapping[str, IO[bytes]] = field(default_factory=dict[str, "IO[bytes]"])
    """Cell -> the dump of its databases."""
    manifest_text: bytes = b""
    signature: bytes | None = None
    """Of `manifest_text`. None if it has none."""

    @property
    def time(self) -> str:
        """UTC, as SQL takes it."""
        return self.manifest.time.astimezone(dt.UTC).strftime("%Y-%m-%d %H:%M:%S")


@contextlib.contextmanager
def opened(name: str, file: IO[bytes], identities: Sequence[age.Identity], scratch: Path) -> Generator[Archive]:
    """Raises NinesError. The decrypted data is in unnamed files of the folder `scratch`, so not even SIGKILL leaves
    it behind."""
    dumps: dict[str, IO[bytes]] = {}
    with contextlib.ExitStack() as files:

        def create(member: str) -> IO[bytes]:
            dumps[member] = files.enter_context(tempfile.TemporaryFile(dir=scratch))
            return dumps[member]

        try:
            with tempfile.TemporaryFile(dir=scratch) as plain:
                age.decrypt(file, plain, identities)
                plain.seek(0)
                manifest, text, signature, sealed = _unpack(name, plain, create)
        except age.DecryptionError as error:
            if error.wrong_key:
                remedy = "name the recovery key, or a key of services.backup.recipients_file, as of that time"
                raise NinesError(f"{name} is not encrypted for this key", remedy, code="BACKUP-KEY-WRONG") from None
            raise _damaged(name, str(error)) from None
        state = None
        with contextlib.suppress(age.DecryptionError):
            state = unseal(sealed, identities) if sealed else None
        cells = {cell: dumps[cell_dump(cell)] for cell in manifest.cells}
        yield Archive(name, manifest, dumps[DUMP], state, cells, text, signature)


def _unpack(
    name: str, plain: IO[bytes], create: Callable[[str], IO[bytes]]
) -> tuple[Manifest, bytes, bytes | None, bytes]:
    """Copies each dump into the file that `create` gives for it. Returns the manifest, its text, its signature
    and the encrypted state."""
    try:
        with tarfile.open(fileobj=plain, mode="r:") as tar:

            def member(wanted: str) -> IO[bytes]:
                if (found := tar.extractfile(wanted)) is None:
                    raise KeyError(wanted)
                return found

            text = member(MANIFEST).read()
            if (version := _Format.model_validate_json(text).format) != FORMAT:
                message = f"{name} has archive format {version}, and this version of nines reads {FORMAT}"
                raise NinesError(message, "use a newer nines", code="BACKUP-DAMAGED")
            manifest = Manifest.model_validate_json(text)
            dumps = {DUMP, *map(cell_dump, manifest.cells)}
            if dumps - manifest.sha256.keys() or {*manifest.databases} & {*_SYSTEM_DATABASES}:
                raise _damaged(name, "its manifest is not valid")
            for each, digest in manifest.sha256.items():
                if _sha256(member(each)) != digest:
                    raise _damaged(name, f"{each} does not match its checksum")
            for each in dumps:
                shutil.copyfileobj(member(each), dump := create(each))
                dump.flush()
            signature = member(SIGNATURE).read() if SIGNATURE in tar.getnames() else None
            return manifest, text, signature, member(STATE).read() if STATE in manifest.sha256 else b""
    except (tarfile.TarError, KeyError, ValidationError):
        raise _damaged(name, "it is not a backup of nines") from None


def _sha256(file: IO[bytes]) -> str:
    digest = hashlib.sha256()
    while block := file.read(1 << 20):
        digest.update(block)
    return digest.hexdigest()


def _damaged(name: str, why: str) -> NinesError:
    return NinesError(f"{name} is truncated or altered: {why}", "copy it again, or use another", code="BACKUP-DAMAGED")
