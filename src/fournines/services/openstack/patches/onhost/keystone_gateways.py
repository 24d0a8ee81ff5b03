"""Limits what RADOS Gateway gets from Keystone: how long it caches an answer, and what an S3 key's secret is good for.

RGW 18 caches a Swift token until it expires, and an S3 key for five minutes or until the token in Keystone's answer
expires. Neither time is an option, and without the caches it would log in anew for every request.
"""

import datetime as dt
import json
from collections.abc import Callable
from importlib import import_module
from typing import Any

GATEWAY_ROLE = "s3-gateway"
CLIENT_CACHE_S = 30
"""For this long an API or a gateway trusts Keystone's answer about a token or an S3 key."""


def expiring_soon(respond: "Callable[..., Any]") -> "Callable[..., Any]":
    """Wraps a view that describes a token: to a gateway, the token expires after `CLIENT_CACHE_S` at the latest."""

    def call(view: Any, *arguments: Any, **named: Any) -> Any:
        response = respond(view, *arguments, **named)
        if GATEWAY_ROLE in view.oslo_context.roles:
            body = json.loads(response.get_data())
            limit = dt.datetime.now(dt.UTC) + dt.timedelta(seconds=CLIENT_CACHE_S)
            if dt.datetime.fromisoformat(body["token"]["expires_at"]) > limit:
                body["token"]["expires_at"] = limit.strftime("%Y-%m-%dT%H:%M:%S.000000Z")
                response.set_data(json.dumps(body))
        return response

    return call


def no_administrator(authenticate: "Callable[[Any], Any]") -> "Callable[[Any], Any]":
    """Wraps the login of /v3/ec2tokens. Gateways know the secrets of S3 keys, and Heat's CloudFormation API logs in
    there for whoever signs a request with one."""

    def call(view: Any) -> Any:
        token = authenticate(view)
        if any(role["name"].lower() == "admin" for role in token.roles):
            raise import_module("keystone.exception").Unauthorized("An administrator's EC2 credential is only for S3.")
        return token

    return call
