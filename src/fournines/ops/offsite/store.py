"""Fetches a recovery point's archive to this machine, when the cloud has no host that could."""

from __future__ import annotations

import contextlib
import importlib
import os
import re
import tempfile
from collections.abc import Generator
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from pydantic import ValidationError

from fournines.errors import NinesError, one_line
from fournines.model.cloud import Cloud
from fournines.ops.offsite.job import Point, choose, require_configured
from fournines.services.backup.options import Bucket
from fournines.services.external import read_password
from fournines.services.offsite.onhost.offsite_points import POINTS, folder_of, marked
from fournines.services.offsite.options import bucket

_VARIABLES = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
_CLOUD_FOLDER = re.compile(r"(.*/|)offsite/([a-z][a-z0-9-]*)/")


@dataclass(frozen=True, slots=True)
class Store:
    bucket: Bucket
    secret: str
    cloud: str = ""
    """Empty: the only one in the store, or the one whose folder the URL names."""

    @staticmethod
    def of(cloud: Cloud) -> Store:
        """Raises NinesError."""
        require_configured(cloud)
        found = bucket(cloud)
        assert found is not None  # noqa: S101
        return Store(found[0], read_password(found[0].key_file, f"{found[1]}.key_file"), cloud.name)

    @staticmethod
    def at(url: str) -> Store:
        """With the key, region and CA of AWS's environment variables. Raises NinesError."""
        if unset := [name for name in _VARIABLES if not os.environ.get(name)]:
            raise NinesError("--from needs the store's key", f"set {' and '.join(unset)}", code="OFFSITE-FAILED")
        access, secret = (os.environ[name] for name in _VARIABLES)
        more = {"region": os.environ.get("AWS_DEFAULT_REGION"), "ca_file": os.environ.get("AWS_CA_BUNDLE")}
        try:
            given = {"url": url, "access_key": access, "key_file": os.devnull}
            return Store(Bucket.model_validate(given | {key: it for key, it in more.items() if it}), secret)
        except ValidationError as error:
            raise NinesError(f"--from {url}: {error.errors()[0]['msg']}", code="OFFSITE-NOT-FOUND") from None

    @contextlib.contextmanager
    def archive(self, wanted: str, scratch: Path) -> Generator[tuple[str, IO[bytes]]]:
        """The name and content of that recovery point's archive. Raises NinesError."""
        errors: Any = importlib.import_module("botocore.exceptions")
        scratch.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryFile(dir=scratch) as file:
            try:
                with contextlib.closing(self._client()) as s3:
                    cloud, folder = self._folder(s3)
                    objects = self._list(s3, folder + POINTS, "Contents")
                    sizes = {each["Key"].removeprefix(folder + POINTS): each["Size"] for each in objects}
                    name = choose([Point(**each) for each in marked(cloud, sizes)], wanted).name
                    body = s3.get_object(Bucket=self.bucket.parts[1], Key=folder + POINTS + name)["Body"]
                    file.writelines(body.iter_chunks(1 << 20))
            except (errors.BotoCoreError, errors.ClientError) as error:
                message = f"cannot read {self.bucket.url}: {one_line(error)}"
                raise NinesError(message, "check the URL, the key and the region", code="OFFSITE-FAILED") from None
            file.seek(0)
            yield name, file

    def _folder(self, s3: Any) -> tuple[str, str]:
        """The cloud's name, and the prefix of its objects."""
        prefix = self.bucket.parts[2]
        if self.cloud:
            return self.cloud, prefix + folder_of(self.cloud)
        below = (each["Prefix"] for each in self._list(s3, f"{prefix}offsite/", "CommonPrefixes"))
        found = [(match[2], match[0]) for match in map(_CLOUD_FOLDER.fullmatch, (prefix, *below)) if match]
        if len(found) != 1:
            has = f"the clouds {', '.join(name for name, _ in found)}" if found else "no off-site backup"
            remedy = "give the URL of services.offsite.s3, followed by /offsite/CLOUD if it has several"
            raise NinesError(f"{self.bucket.url} has {has}", remedy, code="OFFSITE-NOT-FOUND")
        return found[0]

    def _list(self, s3: Any, prefix: str, key: str) -> list[Any]:
        pages = s3.get_paginator("list_objects_v2").paginate(Bucket=self.bucket.parts[1], Prefix=prefix, Delimiter="/")
        return [each for page in pages for each in page.get(key, ())]

    def _client(self) -> Any:
        session, config = map(importlib.import_module, ("botocore.session", "botocore.config"))
        return session.Session().create_client(
            "s3",
            endpoint_url=self.bucket.parts[0],
            region_name=self.bucket.region,
            aws_access_key_id=self.bucket.access_key,
            aws_secret_access_key=self.secret,
            verify=self.bucket.ca_file and str(Path(self.bucket.ca_file).expanduser()),
            config=config.Config(
                s3={"addressing_style": "path"}, connect_timeout=10, response_checksum_validation="when_required"
            ),
        )
