"""Runs restic on one repository of the store."""

import contextlib
import json
import os
import subprocess
import tempfile
from collections.abc import Generator
from typing import IO, Any

CACHE = "/var/cache/fournines/restic"


class OffsiteError(Exception):
    """A piece, disk or bucket failed. The others may still work."""


def folder_name(number: int) -> str:
    return f"restic-{number}" if number else "restic"


def _last_lines(text: str) -> str:
    """restic's errors, some of which are JSON."""
    lines: list[str] = []
    for line in text.strip().splitlines():
        with contextlib.suppress(ValueError, AttributeError):
            line = json.loads(line).get("message", line)
        lines.append(line)
    return "; ".join(lines[-3:])[-600:]


class Restic:
    def __init__(self, settings: "dict[str, Any]", number: int) -> None:
        s3 = settings["s3"]
        self._environment = os.environ | {
            "RESTIC_REPOSITORY": f"s3:{s3['endpoint']}/{s3['bucket']}/{s3['prefix']}{folder_name(number)}",
            "RESTIC_PASSWORD": settings["password"],
            "RESTIC_CACERT": s3["authority"],
            "RESTIC_CACHE_DIR": CACHE,
            "AWS_ACCESS_KEY_ID": s3["access_key"],
            "AWS_SECRET_ACCESS_KEY": s3["secret_key"],
            "AWS_DEFAULT_REGION": s3["region"],
        }
        self._argv = ["restic", "--option=s3.bucket-lookup=path"]
        if megabits := settings["upload_megabits"]:
            streams = settings["streams"] * settings.get("hosts", 1)
            self._argv.append(f"--limit-upload={max(1, megabits * 122 // streams)}")

    def run(self, *words: str, folder: "str | None" = None) -> str:
        argv = [*self._argv, *words]
        done = subprocess.run(argv, env=self._environment, cwd=folder, capture_output=True, text=True, check=False)
        if done.returncode:
            raise OffsiteError(f"restic {words[0]}: {_last_lines(done.stderr)}")
        return done.stdout

    def interactive(self, *words: str) -> int:
        return subprocess.call([*self._argv, *words], env=self._environment)

    @contextlib.contextmanager
    def dump(self, snapshot: str, path: str, subject: str) -> "Generator[IO[bytes]]":
        """A file, or a folder as a tar file. Raises OffsiteError at the end of the block if it is damaged, and then in
        place of other errors.

        It takes no lock, so that a read-only key suffices, and the lock of a lost site blocks nothing."""
        argv = [*self._argv, "dump", "--no-lock", snapshot, path]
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
                    raise OffsiteError(f"{subject} is damaged: {_last_lines(errors.read())}")
            if restic.returncode:
                raise OffsiteError(f"restic was killed while it read {subject}")
