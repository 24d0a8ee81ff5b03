"""The pieces in one restic repository.

Each start of restic loads the repository's index. So a store has many small repositories, and small pieces share a
restic snapshot, the bundle. A large piece is the only file of its snapshot.
"""

import contextlib
import io
import json
import re
import tarfile
import tempfile
import threading
from collections import defaultdict, deque
from collections.abc import Callable, Collection, Generator, Mapping, Sequence
from dataclasses import dataclass
from typing import IO, Any, TypeVar

from fournines.services.offsite.onhost.offsite_restic import OffsiteError, Restic

_BUNDLED = re.compile(r"\d+@(.+)@(\d+)")
_AT_ONCE = 1000
"""Snapshots on one command line."""
K = TypeVar("K")


def bundled_name(position: int, name: str, size: int) -> str:
    """The position keeps a chain in order. The size exposes a file that `restic repair snapshots` has shortened."""
    return f"{position:05}@{name}@{size}"


@dataclass(frozen=True)
class Piece:
    snapshot: str
    file: str
    size: int
    order: int
    """Higher for a newer snapshot."""

    @property
    def bundled(self) -> bool:
        return bool(_BUNDLED.fullmatch(self.file))


def _name_of(file: str) -> str:
    match = _BUNDLED.fullmatch(file)
    return match[1] if match else file


class Repository:
    def __init__(self, settings: "dict[str, Any]", number: int = 0) -> None:
        self.restic = Restic(settings, number)
        self._cloud = settings["cloud"]
        self._mutex = threading.Lock()
        self.pieces: dict[str, Piece] = {}
        """The newest intact copy of each, as of `load` and with the later additions."""
        self._files: dict[str, list[str]] = {}
        """By snapshot."""
        self.bytes_read = 0
        self.bytes_sent = 0

    def load(self) -> "Repository":
        snapshots = json.loads(self.restic.run("snapshots", "--no-lock", "--json"))
        listing: list[Any] = (
            json.loads(self.restic.run("find", "--no-lock", "--json", "*") or "[]") if snapshots else []
        )
        matches = {each["snapshot"]: each["matches"] for each in listing}
        pieces: dict[str, Piece] = {}
        files: dict[str, list[str]] = {}
        for order, snapshot in enumerate(snapshots):
            files[snapshot["id"]] = []
            for each in matches.get(snapshot["id"], ()):
                file = each["path"].removeprefix("/")
                files[snapshot["id"]].append(file)
                bundled = _BUNDLED.fullmatch(file)
                written = int(bundled[2]) if bundled else snapshot["summary"]["total_bytes_processed"]
                if each.get("size", 0) == written:
                    pieces[_name_of(file)] = Piece(snapshot["id"], file, written, order)
        self.pieces = pieces
        self._files = files
        return self

    def _back_up(self, files: "Sequence[str]", *words: str, folder: "str | None" = None) -> None:
        output = self.restic.run(
            "backup", "--json", "--quiet", "--force", f"--host={self._cloud}", *words, folder=folder
        )
        summary = json.loads(output.splitlines()[-1])
        with self._mutex:
            for file in files:
                bundled = _BUNDLED.fullmatch(file)
                size = int(bundled[2]) if bundled else summary["total_bytes_processed"]
                self.pieces[_name_of(file)] = Piece(summary["snapshot_id"], file, size, len(self._files))
            self._files[summary["snapshot_id"]] = [*files]
            self.bytes_read += summary["total_bytes_processed"]
            self.bytes_sent += summary["data_added_packed"]

    def add(self, name: str, command: "Sequence[str]") -> None:
        """Stores the command's output. If the command fails or is killed, restic stores no snapshot."""
        self._back_up([name], f"--stdin-filename={name}", "--stdin-from-command", "--", *command)

    def add_bundle(self, folder: str, files: "Sequence[str]") -> None:
        self._back_up(files, ".", folder=folder)

    def add_json(self, name: str, value: object) -> None:
        with tempfile.NamedTemporaryFile("w", dir="/dev/shm") as file:
            json.dump(value, file)
            file.flush()
            self.add(name, ("cat", file.name))

    def size(self, names: "Collection[str]") -> int:
        """Raises OffsiteError unless all are stored."""
        return sum(self._piece(name).size for name in names)

    def _piece(self, name: str) -> Piece:
        if name not in self.pieces:
            raise OffsiteError(f"{name} is missing")
        return self.pieces[name]

    @contextlib.contextmanager
    def read(self, name: str) -> "Generator[IO[bytes]]":
        """As `Restic.dump`."""
        piece = self._piece(name)
        with self.restic.dump(piece.snapshot, f"/{piece.file}", name) as data:
            yield data

    def read_json(self, name: str) -> Any:
        with self.read(name) as piece:
            return json.load(piece)

    def read_chains(
        self, chains: "Mapping[K, Sequence[str]]", consume: "Callable[[K, str, IO[bytes]], None]"
    ) -> "dict[K, str]":
        """Passes on the pieces of each chain in order, with one start of restic for all that share a bundle.

        Returns the error of each chain that ended early."""
        left = {key: deque(names) for key, names in chains.items()}
        errors: dict[K, str] = {}
        damaged: set[str] = set()

        def deliver(key: K, source: "contextlib.AbstractContextManager[IO[bytes]]") -> None:
            name = left[key].popleft()
            try:
                with source as data:
                    consume(key, name, data)
            except OffsiteError as error:
                errors[key] = str(error)
                left[key].clear()

        def waiting(snapshot: str) -> "list[K]":
            heads = {key: self.pieces.get(names[0]) for key, names in left.items() if names}
            return [key for key, piece in heads.items() if piece and piece.snapshot == snapshot]

        while pending := [key for key, names in left.items() if names]:
            if absent := [key for key in pending if left[key][0] not in self.pieces]:
                deliver(absent[0], self.read(left[absent[0]][0]))
                continue
            first = min((self.pieces[left[key][0]] for key in pending), key=lambda piece: piece.order)
            if not first.bundled or first.snapshot in damaged:
                key = waiting(first.snapshot)[0]
                deliver(key, self.read(left[key][0]))
                continue
            before = sum(map(len, left.values()))
            with contextlib.suppress(OffsiteError, tarfile.TarError):
                for file, data in self._members(first.snapshot):
                    for key in waiting(first.snapshot):
                        if self.pieces[left[key][0]].file == file:
                            deliver(key, io.BytesIO(data))
            if sum(map(len, left.values())) == before:
                # Its other pieces may be intact, or a backup has rewritten it meanwhile.
                damaged.add(first.snapshot)
                self.load()
        return errors

    def _members(self, snapshot: str) -> "Generator[tuple[str, bytes]]":
        with self.restic.dump(snapshot, "/", snapshot) as stream, tarfile.open(fileobj=stream, mode="r|") as tar:
            for member in tar:
                if file := tar.extractfile(member):
                    yield member.name, file.read()

    def retain(self, wanted: "Callable[[str], bool]") -> None:
        """Deletes all other pieces, and the data that only they had."""
        forgotten: list[str] = []
        rewritten = defaultdict[str, list[str]](list)
        for snapshot, files in self._files.items():
            unwanted = [file for file in files if not wanted(_name_of(file))]
            # Without files, its tree could not be read. That is for `restic check` to report.
            if files and unwanted == files:
                forgotten.append(snapshot)
            elif unwanted:
                rewritten[snapshot] = unwanted
        for start in range(0, len(forgotten), _AT_ONCE):
            self.restic.run("forget", "--quiet", *forgotten[start : start + _AT_ONCE])
        for start in range(0, len(rewritten), _AT_ONCE):
            snapshots = [*rewritten][start : start + _AT_ONCE]
            with tempfile.NamedTemporaryFile("w") as patterns:
                patterns.writelines(f"/{file}\n" for each in snapshots for file in rewritten[each])
                patterns.flush()
                self.restic.run("rewrite", "--quiet", "--forget", f"--exclude-file={patterns.name}", *snapshots)
        if forgotten or rewritten:
            self.restic.run("prune", "--quiet", "--max-unused=10%")
