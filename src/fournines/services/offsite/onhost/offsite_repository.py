"""The restic repository. Each piece is one file in a restic snapshot of its own."""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import threading
from collections.abc import Generator, Iterable, Sequence
from typing import IO, Any

FORMAT = 1
CACHE = "/var/cache/fournines/restic"
_FORGET_AT_ONCE = 1000


class OffsiteError(Exception):
    """A piece, disk or bucket failed. The others may still work."""


def _last_lines(text: str) -> str:
    """restic's errors, some of which are JSON."""
    lines: list[str] = []
    for line in text.strip().splitlines():
        with contextlib.suppress(ValueError, AttributeError):
            line = json.loads(line).get("message", line)
        lines.append(line)
    return "; ".join(lines[-3:])[-600:]


class Repository:
    def __init__(self, settings: "dict[str, Any]") -> None:
        s3, limit = settings["s3"], settings["upload_megabits"]
        self._environment = os.environ | {
            "RESTIC_REPOSITORY": f"s3:{s3['endpoint']}/{s3['bucket']}/{s3['prefix']}restic",
            "RESTIC_PASSWORD": settings["password"],
            "RESTIC_CACERT": s3["authority"],
            "RESTIC_CACHE_DIR": CACHE,
            "AWS_ACCESS_KEY_ID": s3["access_key"],
            "AWS_SECRET_ACCESS_KEY": s3["secret_key"],
            "AWS_DEFAULT_REGION": s3["region"],
        }
        self._argv = ["restic", "--option=s3.bucket-lookup=path"]
        self._limit = [f"--limit-upload={max(1, limit * 122 // settings['streams'])}"] if limit else []
        self._cloud, self._mutex = settings["cloud"], threading.Lock()
        self.pieces: dict[str, str] = {}
        """Name -> restic's ID, as of `load` and with the later additions."""
        self._duplicates: list[str] = []
        self.bytes_read = self.bytes_sent = 0

    def run(self, *words: str) -> str:
        done = subprocess.run([*self._argv, *words], env=self._environment, capture_output=True, text=True, check=False)
        if done.returncode:
            raise OffsiteError(f"restic {words[0]}: {_last_lines(done.stderr)}")
        return done.stdout

    def interactive(self, *words: str) -> None:
        sys.exit(subprocess.call([*self._argv, *words], env=self._environment))

    def load(self) -> None:
        """Omits what `restic repair snapshots` has rewritten, since those lack a part of their data."""
        self.pieces, self._duplicates = {}, []
        for each in json.loads(self.run("snapshots", "--no-lock", "--json")):
            name = each["paths"][0].removeprefix("/")
            if "original" in each or self.pieces.setdefault(name, each["id"]) != each["id"]:
                self._duplicates.append(each["id"])

    def add(self, name: str, command: "Sequence[str]") -> None:
        """Stores the command's output. If the command fails or is killed, restic stores no snapshot."""
        options = ("--json", "--quiet", "--force", f"--host={self._cloud}", f"--stdin-filename={name}", *self._limit)
        summary = json.loads(self.run("backup", *options, "--stdin-from-command", "--", *command).splitlines()[-1])
        with self._mutex:
            self.pieces[name] = summary["snapshot_id"]
            self.bytes_read += summary["total_bytes_processed"]
            self.bytes_sent += summary["data_added_packed"]

    def add_json(self, name: str, value: object) -> None:
        with tempfile.NamedTemporaryFile("w", dir="/run") as file:
            json.dump(value, file)
            file.flush()
            self.add(name, ("cat", file.name))

    @contextlib.contextmanager
    def read(self, name: str) -> "Generator[IO[bytes]]":
        """Raises OffsiteError at the end of the block if the piece is damaged, and then in place of other errors.

        It takes no lock, so that a read-only key suffices, and the lock of a lost site blocks nothing."""
        if name not in self.pieces:
            raise OffsiteError(f"{name} is missing")
        argv = [*self._argv, "dump", "--no-lock", self.pieces[name], f"/{name}"]
        with (
            tempfile.TemporaryFile("w+") as errors,
            subprocess.Popen(argv, env=self._environment, stdout=subprocess.PIPE, stderr=errors) as restic,
        ):
            assert restic.stdout is not None  # noqa: S101
            try:
                yield restic.stdout
                while restic.stdout.read(1 << 20):
                    pass
            except BaseException:
                if restic.stdout.read(1):
                    restic.kill()
                raise
            finally:
                if restic.wait() > 0:
                    errors.seek(0)
                    raise OffsiteError(f"{name} is damaged: {_last_lines(errors.read())}")
            if restic.returncode:
                raise OffsiteError(f"restic was killed while it read {name}")

    def read_json(self, name: str) -> Any:
        with self.read(name) as piece:
            return json.load(piece)

    def manifest(self, point: str) -> "dict[str, Any]":
        if not self.pieces:
            self.load()
        if (found := self.read_json(manifest_name(point)))["format"] != FORMAT:
            raise OffsiteError(f"{point} has format {found['format']}, and this version of nines reads {FORMAT}")
        return found

    def forget(self, names: "Iterable[str]") -> None:
        """Deletes those pieces, and the data that only they had."""
        ids = [*self._duplicates, *(self.pieces.pop(name) for name in names)]
        for start in range(0, len(ids), _FORGET_AT_ONCE):
            self.run("forget", "--quiet", *ids[start : start + _FORGET_AT_ONCE])
        if ids:
            self.run("prune", "--quiet", "--max-unused=10%", *self._limit)


def manifest_name(point: str) -> str:
    return f"manifest.{point.removesuffix('.tar.age')}.json"
