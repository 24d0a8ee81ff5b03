"""An S3 client for round trips: botocore with a deadline and no retries, trusting only the cloud's CA."""

from __future__ import annotations

import contextlib
import importlib
import json
import os
import secrets
import time
from collections.abc import Generator
from typing import Any

from fournines.clients.verify.client import Client, regional
from fournines.model.regions import by_address


def s3(at: Client, endpoint: str, access: str, secret: str) -> Any:
    """A client for that endpoint's host and port. Its errors are among `client.failures`."""
    session: Any = importlib.import_module("botocore.session")
    config: Any = importlib.import_module("botocore.config")
    # Ignore the caller's AWS profile and configuration files.
    nothing = (None, None, os.devnull, None)
    here = {"profile": (None, None, None, None), "config_file": nothing, "credentials_file": nothing}
    left = max(0.001, min(at.one_request, at.until - time.monotonic()))
    return session.Session(session_vars=here).create_client(
        "s3",
        region_name=at.cloud.region,
        endpoint_url=by_address(at.cloud, at.cloud.url(endpoint)).removesuffix(at.cloud.endpoints[endpoint].path),
        aws_access_key_id=access,
        aws_secret_access_key=secret,
        verify=at.http.verify,
        config=config.Config(
            signature_version="s3v4",
            s3={"addressing_style": "path"},
            retries={"total_max_attempts": 1},
            connect_timeout=left,
            read_timeout=left,
            # Ignore proxy settings in the environment.
            proxies={},
            # Ceph 18 does not support the newer checksums that botocore adds by default.
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        ),
    )


def new_key(at: Client, prefix: str) -> tuple[Any, str, str]:
    """Create an S3 key for the client's user in Keystone: (credential, access, secret).

    The access key is new each time, because gateways and Keystone cache the secret of a known one.
    """
    access, secret = f"{regional(at, prefix)}-{secrets.token_hex(8)}", secrets.token_hex(16)
    credential = at.sdk.identity.create_credential(
        type="ec2",
        user_id=at.sdk.current_user_id,
        project_id=at.sdk.current_project_id,
        blob=json.dumps({"access": access, "secret": secret}),
    )
    return credential, access, secret


def keys(at: Client, prefix: str) -> list[tuple[Any, str, str]]:
    """This region's keys with this prefix, in the form that `new_key` returns."""
    prefix = regional(at, prefix)
    known = at.sdk.identity.credentials(type="ec2", user_id=at.sdk.current_user_id)
    blobs: list[tuple[Any, dict[str, str]]] = [(each, json.loads(each.blob)) for each in known]
    return [(each, blob["access"], blob["secret"]) for each, blob in blobs if blob["access"].startswith(prefix)]


@contextlib.contextmanager
def with_temporary_key(at: Client, prefix: str) -> Generator[Any]:
    """An S3 client. Its key is deleted afterwards, with those that killed runs have left."""
    _, access, secret = new_key(at, prefix)
    try:
        yield s3(at, "radosgw", access, secret)
    finally:
        for credential, _, _ in keys(at, prefix):
            at.sdk.identity.delete_credential(credential)


def buckets(client: Any) -> list[str]:
    return [bucket["Name"] for bucket in client.list_buckets()["Buckets"]]


def remove_bucket(client: Any, name: str) -> None:
    """Delete the bucket and its objects, if it exists."""
    if name in buckets(client):
        for each in client.list_objects_v2(Bucket=name).get("Contents", ()):
            client.delete_object(Bucket=name, Key=each["Key"])
        client.delete_bucket(Bucket=name)
