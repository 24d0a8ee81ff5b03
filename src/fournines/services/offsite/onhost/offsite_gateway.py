"""Access to projects' buckets, as their owner: the project's RGW user gets an S3 key for the duration."""

import contextlib
import importlib
import json
import re
import secrets
import time
from collections import defaultdict
from collections.abc import Generator
from typing import Any

from fournines.commands import capture
from fournines.services.offsite.onhost.offsite_restic import OffsiteError

CONNECTIONS = 8
_KEY = "fournines-offsite-"
_READER = "fournines-offsite"
_KEY_AGE_S = 15 * 86400
"""A key that is older than the job's time limit was left by a killed run."""


def _signer() -> str:
    """botocore collapses all of Unicode's spaces in a signed header, and RGW only those of ASCII."""
    auth: Any = importlib.import_module("botocore.auth")

    def header_value(_self: object, value: str) -> str:
        return re.sub(r"[ \t]+", " ", value).strip(" ")

    auth.AUTH_TYPE_MAPS["s3v4"]._header_value = header_value
    return "s3v4"


def client(login: "dict[str, str]") -> Any:
    session, config = map(importlib.import_module, ("boto3.session", "botocore.config"))
    made = session.Session().client(
        "s3",
        region_name="default",
        **login,
        config=config.Config(
            signature_version=_signer(),
            s3={"addressing_style": "path"},
            proxies={},
            # Enough for a failover of the VIP or a gateway.
            retries={"mode": "standard", "max_attempts": 8},
            max_pool_connections=2 * CONNECTIONS,
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        ),
    )
    # Swift allows names and metadata that S3 does not.
    handlers = importlib.import_module("botocore.handlers")
    made.meta.events.unregister("before-parameter-build.s3", handlers.validate_bucket_name)
    for call in ("PutObject", "CreateMultipartUpload"):
        made.meta.events.unregister(f"before-parameter-build.s3.{call}", handlers.validate_ascii_metadata)
    return made


def status_of(error: Exception) -> "tuple[int, str]":
    """The HTTP status and S3's error code; (0, "") without a response."""
    response: Any = getattr(error, "response", None) or {}
    return response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0), response.get("Error", {}).get("Code", "")


@contextlib.contextmanager
def errors() -> "Generator[None]":
    boto3, botocore = map(importlib.import_module, ("boto3.exceptions", "botocore.exceptions"))
    try:
        yield
    except (botocore.BotoCoreError, botocore.ClientError, boto3.Boto3Error) as error:
        raise OffsiteError(str(error)) from error


class Gateway:
    def __init__(self, settings: "dict[str, Any]", ceph_login: "list[str]") -> None:
        self._where = settings["gateway"]
        self._login = ceph_login

    def admin(self, *words: str) -> Any:
        if (done := capture("radosgw-admin", *self._login, "--admin_socket=", *words)).returncode:
            raise OffsiteError(f"radosgw-admin {words[0]} {words[1]}: {done.stderr.strip()[-300:]}")
        return json.loads(done.stdout or "null")

    def buckets(self) -> "dict[str, list[str]]":
        """By project. A user that an operator has created in RGW has the project ""."""
        found = defaultdict[str, list[str]](list)
        for key in self.admin("metadata", "list", "bucket"):
            project, _, name = key.rpartition("/")
            found[project].append(name)
        return found

    def sizes(self) -> "dict[str, int]":
        """By `project/bucket`. It may lack some."""
        found = self.admin("bucket", "stats")
        return {f"{it['tenant']}/{it['bucket']}": it["usage"].get("rgw.main", {}).get("size", 0) for it in found}

    def projects(self) -> "set[str]":
        """Those that have a user."""
        return {each.partition("$")[0] for each in self.admin("metadata", "list", "user")}

    def ensure_user(self, project: str, name: str) -> bool:
        """As RGW would at the project's first request. False if it exists."""
        if f"{project}${project}" in self.admin("metadata", "list", "user"):
            return False
        # It insists on a key, which `owner` removes as an expired one. Until then, the user of a project that is
        # disabled or deleted is not suspended (`radosgw_suspension.py`).
        key = f"--access-key={_KEY}0-{project}"
        self.admin("user", "create", _uid(project), f"--display-name={name}", key, "--gen-secret")
        return True

    def set_quota(self, project: str, quota: "dict[str, int] | None") -> None:
        if quota:
            limits = (f"--max-size={quota['max_size']}", f"--max-objects={quota['max_objects']}")
            self.admin("quota", "set", _uid(project), "--quota-scope=user", *limits)
        self.admin("quota", "enable" if quota else "disable", _uid(project), "--quota-scope=user")

    def remove_user(self, project: str) -> None:
        self.admin("user", "rm", _uid(project), "--purge-data")

    def rename(self, project: str, bucket: str, name: str) -> None:
        self.admin("bucket", "link", _uid(project), f"--bucket={project}/{bucket}", f"--bucket-new-name={name}")

    def _login_with(self, access: str, secret: str) -> "dict[str, str]":
        where = {"endpoint_url": self._where["url"], "verify": self._where["authority"]}
        return where | {"aws_access_key_id": access, "aws_secret_access_key": secret}

    def user(self, project: str) -> "dict[str, Any]":
        return self.admin("user", "info", _uid(project))

    @contextlib.contextmanager
    def reader(self, project: str) -> "Generator[tuple[dict[str, str], dict[str, Any]]]":
        """Like `owner`, also if that user is suspended: then only a system user can read its buckets."""
        user = self.user(project)
        if not user["suspended"]:
            with self.owner(project) as found:
                yield found
            return
        uid = f"--uid={project}${_READER}"
        if f"{project}${_READER}" in self.admin("metadata", "list", "user"):
            self.admin("user", "rm", uid)
        (key,) = self.admin("user", "create", uid, f"--display-name={_READER}", "--system")["keys"]
        try:
            yield self._login_with(key["access_key"], key["secret_key"]), user
        finally:
            self.admin("user", "rm", uid)

    @contextlib.contextmanager
    def owner(self, project: str) -> "Generator[tuple[dict[str, str], dict[str, Any]]]":
        """The argument of `client`, and the user's record."""
        access = f"{_KEY}{int(time.time())}-{secrets.token_hex(4)}"
        user = self.admin("key", "create", _uid(project), "--key-type=s3", f"--access-key={access}", "--gen-secret")
        keys = {each["access_key"]: each["secret_key"] for each in user["keys"] if each["access_key"].startswith(_KEY)}
        try:
            yield self._login_with(access, keys[access]), user
        finally:
            for key in keys:
                if key == access or time.time() - int(key.split("-")[2]) > _KEY_AGE_S:
                    self.admin("key", "rm", _uid(project), "--key-type=s3", f"--access-key={key}")


def _uid(project: str) -> str:
    return f"--uid={project}${project}"
