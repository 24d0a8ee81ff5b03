"""A model of the RADOS Gateway, as far as off-site backups use it. The suite `offsite-engines` runs the real one."""

import datetime as dt
import hashlib
import io
import time
from dataclasses import dataclass, field
from functools import partial
from types import SimpleNamespace

from botocore.exceptions import ClientError

DEFAULT_QUOTA = {"enabled": True, "max_size": 1000, "max_objects": -1}
EVERYONE = {"Grantee": {"Type": "Group", "URI": "AllUsers"}, "Permission": "READ"}
_WRAPPED = {"bucket_acl": "AccessControlPolicy", "bucket_versioning": "VersioningConfiguration"}


def refusal(status, code, message=""):
    return ClientError(
        {"Error": {"Code": code, "Message": message}, "ResponseMetadata": {"HTTPStatusCode": status}}, ""
    )


@dataclass
class Object:
    data: bytes
    metadata: dict = field(default_factory=dict)
    public: bool = False
    tags: list = field(default_factory=list)
    kms_key: str = ""
    locked: bool = field(default=False, compare=False)
    """By SSE-C."""
    manifest: bool = field(default=False, compare=False)
    """A large object of Swift: its listing says nothing about its data."""
    lost: bool = field(default=False, compare=False)
    time: float = field(default_factory=time.perf_counter, compare=False)

    @property
    def etag(self):
        return hashlib.md5(self.data).hexdigest()


@dataclass
class Bucket:
    objects: dict = field(default_factory=dict)
    settings: dict = field(default_factory=dict)
    created: float = field(default_factory=lambda: time.time(), compare=False)

    def denies(self, action):
        policy = self.settings.get("bucket_policy", {}).get("Policy", "")
        return '"Deny"' in policy and action in policy


class Gateway:
    def __init__(self, event):
        self.event = event
        self.buckets = {}
        """By (project, name)."""
        self.users = {}
        self.kms_down = False

    def user(self, project):
        return self.users.setdefault(project, {"keys": [], "suspended": 0, "user_quota": dict(DEFAULT_QUOTA)})

    def admin(self, *words):
        flags = dict(word[2:].partition("=")[::2] for word in words if word.startswith("--"))
        project = flags.get("uid", "").partition("$")[0]
        match [word for word in words if not word.startswith("--")]:
            case ["metadata", "list", "bucket"]:
                return [f"{owner}/{name}" for owner, name in [*self.buckets]]
            case ["metadata", "list", "user"]:
                return [f"{each}${each}" for each in [*self.users]]
            case ["bucket", "stats"]:
                return []
            case ["user", "rm"]:
                del self.users[project]
                self.buckets = {key: each for key, each in self.buckets.items() if key[0] != project}
                return None
            case ["user", "create"] | ["key", "create"]:
                self.user(project)["keys"].append({"access_key": flags["access-key"], "secret_key": project})
            case ["key", "rm"]:
                self.users[project]["keys"].remove({"access_key": flags["access-key"], "secret_key": project})
            case ["quota", "set"]:
                self.users[project]["user_quota"]["max_size"] = int(flags["max-size"])
            case ["quota", switch]:
                self.users[project]["user_quota"]["enabled"] = switch == "enable"
        return self.users[project]


class Client:
    exceptions = SimpleNamespace(ClientError=ClientError)
    meta = SimpleNamespace(events=SimpleNamespace(unregister=lambda *_: None))

    def __init__(self, gateway, project):
        self._gateway = gateway
        self._project = project
        self._owner = {"ID": project}

    def _bucket(self, name):
        try:
            return self._gateway.buckets[self._project, name]
        except KeyError:
            raise refusal(404, "NoSuchBucket") from None

    def _object(self, where):
        found = self._bucket(where["Bucket"]).objects.get(where["Key"])
        if found is None or found.lost:
            raise refusal(404, "NoSuchKey")
        return found

    def __getattr__(self, call):
        verb, _, name = call.partition("_")
        return partial({"get": self._get_setting, "put": self._put_setting, "delete": self._put_setting}[verb], name)

    def _get_setting(self, name, Bucket):  # noqa: N803
        if name not in (settings := self._bucket(Bucket).settings):
            raise refusal(404, "NoSuchConfiguration")
        return settings[name]

    def _put_setting(self, name, Bucket, **value):  # noqa: N803
        self._bucket(Bucket).settings[name] = value.get(_WRAPPED.get(name), value)
        if not value:
            del self._bucket(Bucket).settings[name]

    def list_buckets(self):
        own = [(name, each) for (owner, name), each in [*self._gateway.buckets.items()] if owner == self._project]
        return {"Buckets": [{"Name": name, "CreationDate": _date(each.created)} for name, each in own]}

    def create_bucket(self, **where):
        self._gateway.buckets.setdefault((self._project, where["Bucket"]), Bucket())

    def list_objects_v2(self, Bucket, Prefix="", MaxKeys=None):  # noqa: N803
        found = [
            {"Key": key, "LastModified": _date(each.time)}
            | ({"Size": 0, "ETag": "manifest"} if each.manifest else {"Size": len(each.data), "ETag": each.etag})
            for key, each in sorted(self._bucket(Bucket).objects.items())
            if key.startswith(Prefix)
        ]
        return {"Contents": found[:MaxKeys]}

    def get_paginator(self, call):
        return SimpleNamespace(paginate=lambda **where: [self.list_objects_v2(**where)])

    def head_object(self, **where):
        found = self._object(where)
        # Python's HTTP client reads headers as Latin-1.
        metadata = {name: value.encode().decode("latin-1") for name, value in found.metadata.items()}
        described = {"Metadata": metadata, "TagCount": len(found.tags), "SSEKMSKeyId": found.kms_key}
        return {"ContentLength": len(found.data), "ETag": found.etag, **described}

    def get_object(self, **where):
        self._gateway.event("get")
        found = self._object(where)
        if self._bucket(where["Bucket"]).denies("s3:GetObject"):
            raise refusal(403, "AccessDenied")
        if found.locked:
            raise refusal(
                400, "InvalidArgument", "Requests specifying Server Side Encryption with Customer provided keys"
            )
        if found.kms_key and self._gateway.kms_down:
            raise refusal(400, "InvalidArgument", f"Failed to retrieve the actual key, kms-keyid: {found.kms_key}")
        return self.head_object(**where) | {"Body": io.BytesIO(found.data)}

    def put_object(self, Bucket, Key, Body, Metadata=None, SSEKMSKeyId=""):  # noqa: N803
        if self._bucket(Bucket).denies("s3:PutObject"):
            raise refusal(403, "AccessDenied")
        quota = self._gateway.users[self._project]["user_quota"]
        if quota["enabled"] and len(Body) > quota["max_size"]:
            raise refusal(403, "QuotaExceeded")
        self._bucket(Bucket).objects[Key] = Object(Body, Metadata or {}, kms_key=SSEKMSKeyId)

    def upload_fileobj(self, data, bucket, key, ExtraArgs, Config):  # noqa: N803
        self.put_object(bucket, key, data.read(), **ExtraArgs)

    def delete_object(self, **where):
        del self._bucket(where["Bucket"]).objects[where["Key"]]

    def get_object_acl(self, **where):
        own = {"Grantee": self._owner, "Permission": "FULL_CONTROL"}
        return {"Owner": self._owner, "Grants": [own, EVERYONE] if self._object(where).public else [own]}

    def put_object_acl(self, AccessControlPolicy, **where):  # noqa: N803
        self._object(where).public = EVERYONE in AccessControlPolicy["Grants"]

    def get_object_tagging(self, **where):
        return {"TagSet": self._object(where).tags}

    def put_object_tagging(self, Tagging, **where):  # noqa: N803
        self._object(where).tags = Tagging["TagSet"]


def _date(seconds):
    return dt.datetime.fromtimestamp(seconds, dt.UTC)
