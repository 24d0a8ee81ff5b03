"""Where archives are stored: a folder or an S3 bucket. An archive gets its name only once it is complete."""

import contextlib
import importlib
import json
import os
import shutil
import sys
import threading
from collections.abc import Generator
from pathlib import Path
from typing import IO, Any

from fournines.services.backup.onhost.backup_space import HOME, require_space

_LISTING = HOME / "backup-bucket.json"
_FSTAB = Path(f"{os.environ.get('NINES_ROOT', '')}/etc/fstab")


def _require_mounted(folder: Path) -> None:
    """Raises OSError. The empty folder beneath a missing mount would pass for a store without archives."""
    for line in _FSTAB.read_text(errors="replace").splitlines() if _FSTAB.exists() else ():
        words = line.partition("#")[0].split()
        if len(words) > 1 and words[1] != "/" and folder.is_relative_to(words[1]) and not _is_mounted(words[1]):
            raise OSError(f"{words[1]} is not mounted")


def _is_mounted(path: str) -> bool:
    """Unlike `os.path.ismount`, also true of a bind mount."""
    mounts = Path("/proc/self/mounts").read_text(errors="replace").splitlines()
    return os.path.realpath(path) in (line.split()[1] for line in mounts)


class Folder:
    def __init__(self, settings: "dict[str, Any]") -> None:
        self._folder, self._reserve = Path(settings["folder"]), settings["reserve"]
        # One name for all runs, so that killed ones leave at most one file.
        self._partial = self._folder / f".{settings['cloud']}.{settings['host']}.partial"

    def place(self, name: str) -> str:
        return str(self._folder / name)

    def sizes(self) -> "dict[str, int]":
        """Name -> bytes. Raises OSError."""
        _require_mounted(self._folder)
        try:
            paths = list(self._folder.iterdir())
        except FileNotFoundError:
            paths = []
        found: dict[str, int] = {}
        for path in paths:
            # Another controller may delete it meanwhile.
            with contextlib.suppress(FileNotFoundError):
                found[path.name] = path.stat().st_size
        return found

    def known_sizes(self) -> "dict[str, int]":
        """For `nines status`, which reports a controller that sees no archive."""
        try:
            return self.sizes()
        except OSError:
            return {}

    def clean(self) -> None:
        """Deletes what a killed run has left."""
        self._partial.unlink(missing_ok=True)

    def touch(self, name: str) -> None:
        self._folder.mkdir(parents=True, exist_ok=True)
        (self._folder / name).touch()

    def put(self, name: str, file: "IO[bytes]") -> None:
        self._folder.mkdir(parents=True, exist_ok=True)
        require_space(self._folder, os.fstat(file.fileno()).st_size, self._reserve)
        try:
            with open(self._partial, "wb") as output:
                shutil.copyfileobj(file, output)
                output.flush()
                os.fsync(output.fileno())
            self._partial.rename(self._folder / name)
        finally:
            self._partial.unlink(missing_ok=True)
        os.fsync(os.open(self._folder, os.O_RDONLY))

    def read(self, name: str) -> Generator[bytes]:
        with open(self._folder / name, "rb") as stored:
            yield from iter(lambda: stored.read(1 << 20), b"")

    def delete(self, name: str) -> None:
        (self._folder / name).unlink(missing_ok=True)


class Bucket:
    def __init__(self, settings: "dict[str, Any]") -> None:
        self._settings = settings["s3"]
        self._bucket, self._prefix = self._settings["bucket"], self._settings["prefix"]
        self._listing: str = self._settings.get("listing", str(_LISTING))
        """The file that caches the listing; empty for none."""
        self._made: Any = None

    def place(self, name: str) -> str:
        return f"{self._settings['endpoint']}/{self._bucket}/{self._prefix}{name}"

    def sizes(self) -> "dict[str, int]":
        with self._client() as client:
            # Without subfolders, where an off-site backup has millions of objects.
            where = {"Bucket": self._bucket, "Prefix": self._prefix, "Delimiter": "/"}
            pages = client.get_paginator("list_objects_v2").paginate(**where)
            objects = [each for page in pages for each in page.get("Contents", ())]
        found = {each["Key"].removeprefix(self._prefix): each["Size"] for each in objects}
        if self._listing:
            # Atomic, since `nines status` may read it at any time.
            new = Path(self._listing).with_suffix(f".{threading.get_native_id()}")
            new.write_text(json.dumps({self.place(""): found}))
            new.replace(self._listing)
        return found

    def known_sizes(self) -> "dict[str, int]":
        """As last listed, so that `nines status` does not depend on the bucket."""
        try:
            return json.loads(Path(self._listing).read_text()).get(self.place(""), {})
        except (OSError, ValueError):
            return {}

    def put(self, name: str, file: "IO[bytes]") -> None:
        # The upload closes its file.
        with self._client() as client, open(os.dup(file.fileno()), "rb") as own:
            own.seek(0)
            client.upload_fileobj(own, self._bucket, self._prefix + name)

    def touch(self, name: str) -> None:
        with self._client() as client:
            client.put_object(Bucket=self._bucket, Key=self._prefix + name)

    def read(self, name: str) -> Generator[bytes]:
        with self._client() as client:
            yield from client.get_object(Bucket=self._bucket, Key=self._prefix + name)["Body"].iter_chunks(1 << 20)

    def delete(self, name: str) -> None:
        with self._client() as client:
            client.delete_object(Bucket=self._bucket, Key=self._prefix + name)

    @contextlib.contextmanager
    def _client(self) -> Generator[Any]:
        """Exits with the server's error."""
        boto3, config, errors = map(importlib.import_module, ("boto3", "botocore.config", "botocore.exceptions"))
        self._made = self._made or boto3.client(
            "s3",
            endpoint_url=self._settings["endpoint"],
            region_name=self._settings["region"],
            aws_access_key_id=self._settings["access_key"],
            aws_secret_access_key=self._settings["secret_key"],
            verify=self._settings["authority"],
            # Many servers other than AWS reject the library's default checksums.
            config=config.Config(
                s3={"addressing_style": "path"},
                connect_timeout=10,
                request_checksum_calculation="when_required",
                response_checksum_validation="when_required",
            ),
        )
        try:
            yield self._made
        except (errors.EndpointConnectionError, errors.ConnectTimeoutError, errors.ReadTimeoutError) as error:
            sys.exit(f"the store {self.place('')} is unreachable: {error}")
        except (errors.BotoCoreError, errors.ClientError, boto3.exceptions.Boto3Error) as error:
            sys.exit(f"{self.place('')}: {error}")


Store = Folder | Bucket


def store_of(settings: "dict[str, Any]") -> Store:
    return Bucket(settings) if settings.get("s3") else Folder(settings)
