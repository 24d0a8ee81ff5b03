"""One signed S3 request."""

from __future__ import annotations

import importlib
from typing import Any

from fournines.clients.probes._http import Answer, Api, Session

# Any: botocore is untyped. Imported up front, since so slow an import would stall the prober during a run.
_AUTH: Any = importlib.import_module("botocore.auth")
_REQUEST: Any = importlib.import_module("botocore.awsrequest").AWSRequest
_KEY: Any = importlib.import_module("botocore.credentials").Credentials

GATEWAY = "radosgw"


def signed(api: Api, method: str, path: str, data: bytes) -> dict[str, str]:
    """The request's headers, including the signature and the body's digest."""
    request = _REQUEST(method=method, url=api.endpoints[GATEWAY] + path, data=data)
    _AUTH.S3SigV4Auth(_KEY(api.access, api.secret), "s3", api.region).add_auth(request)
    return dict(request.headers.items())


async def ask(session: Session, method: str, path: str, data: bytes = b"") -> Answer:
    """Returns the response whatever its status. Raises as `ApiProbe.once`."""
    return await session.request(method, GATEWAY, path, data=data, headers=signed(session.api, method, path, data))
