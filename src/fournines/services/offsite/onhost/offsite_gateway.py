"""Access to projects' buckets, as their owner: the project's RGW user gets an S3 key for the duration."""

import contextlib
import importlib
import json
import secrets
import time
from collections import defaultdict
from collections.abc import Generator
from typing import Any

from fournines.commands import capture
from fournines.services.offsite.onhost.offsite_repository import OffsiteError

CONNECTIONS = 8
_KEY = "fournines-offsite-"
_READER = "fournines-offsite"
_KEY_AGE_S = 15 * 86400
"""A key that is older than the job's time limit was left by a killed run."""


def client(login: "dict[str, str]") -> Any:
    session, config = map(importlib.import_module, ("boto3.session", "botocore.config"))
    made = session.Session().client(
        "s3",
        region_name="default",
        **login,
        config=config.Config(
            signature_version="s3v4",
            s3={"addressing_style": "path"},
            proxies={},
            # Enough for a failover of the VIP or a gateway.
            retries={"mode": "standard", "max_attempts": 8},
            max_pool_connections=2 * CONNECTIONS,
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        ),
    )
    # Swift allows names that S3 does not.
    validate = importlib.import_module("botocore.handlers").validate_bucket_name
    made.meta.events.unregister("before-parameter-build.s3", validate)
    return made


def status_of(error: Exception) -> "tuple[int, str]":
    """The HTTP status and S3's error code; (0, "") without a response."""
    response: Any = getattr(error, "response", None) or {}
    return response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0), response.get("Error", {}).get("Code", "")


@contextlib.contextmanager
def errors(subject: str) -> "Generator[None]":
    boto3, botocore = map(importlib.import_module, ("boto3.exceptions", "botocore.exceptions"))
    try:
        yield
    except (botocore.BotoCoreError, botocore.ClientError, boto3.Boto3Error) as error:
        raise OffsiteError(f"{subject}: {error}") from error


class Gateway:
    def __init__(self, settings: "dict[str, Any]", ceph_login: "list[str]") -> None:
        self._where, self._login = settings["gateway"], ceph_login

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

    def ensure_user(self, project: str, name: str, quota: "dict[str, int] | None") -> None:
        """As RGW would at the project's first request."""
        if f"{project}${project}" not in self.admin("metadata", "list", "user"):
            # It insists on a key, which `owner` removes as an expired one. Until then, the user of a project that is
            # disabled or deleted is not suspended (`radosgw_suspension.py`).
            self.admin(
                "user",
                "create",
                _uid(project),
                f"--display-name={name}",
                f"--access-key={_KEY}0-{project}",
                "--gen-secret",
            )
            if quota:
                limits = (f"--max-size={quota['max_size']}", f"--max-objects={quota['max_objects']}")
                self.admin("quota", "set", _uid(project), "--quota-scope=user", *limits)
                self.admin("quota", "enable", _uid(project), "--quota-scope=user")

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
