"""The client for round trips: openstacksdk with a deadline, trusting only the cloud's CA."""

from __future__ import annotations

import contextlib
import importlib
import logging
import time
import warnings
from collections.abc import Callable, Generator, Iterable
from dataclasses import dataclass
from typing import Any

from fournines.model.cloud import Cloud
from fournines.model.regions import by_address
from fournines.polling import Pacer
from fournines.services.ceph import s3_member
from fournines.services.openstack.common.oslo import admin_password
from fournines.state import Vault
from fournines.state.admin_password import alternatives, vaults

NAME = "fournines-verify"
"""The name of the resources that round trips create."""
ONE_REQUEST = 15.0
"""The timeout of one request, in seconds."""
_POLL = 0.3


class TripError(Exception):
    """The cloud responded, but incorrectly."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Client:
    """An admin client for the cloud. Use one per thread."""

    cloud: Cloud
    sdk: Any
    """An `openstack.connection.Connection`. Any, because its module takes 0.5 s to import and is half untyped."""
    http: Any
    """A `requests.Session` that trusts the cloud's CA, for endpoints that are not OpenStack APIs."""
    until: float
    """The deadline for all requests, on CLOCK_MONOTONIC."""
    one_request: float
    """The connect and read timeout of one request, in seconds."""
    member: Callable[[], Client] | None = None
    """Logs in as a plain member."""

    @property
    def project(self) -> str:
        """The ID of its project. Neutron, Glance and Octavia show an administrator all projects' resources, so every
        search by name needs it: a customer can use any name."""
        return str(self.sdk.current_project_id)

    @contextlib.contextmanager
    def as_member(self) -> Generator[Client]:
        """A client for S3 and Swift, whose servers must see neither a token nor a key of an administrator."""
        if self.member is None:
            raise TripError("this client has no member's login")
        with contextlib.closing(self.member()) as client:
            yield client

    def close(self) -> None:
        """Close the connections of all clients that share this login. Otherwise the SDK holds them until the process
        exits, even after the client is dropped."""
        self.sdk.close()
        self.http.close()

    def wait(self, done: Callable[[], bool], what: str) -> None:
        """Poll until `done`. Raises TripError at the deadline."""
        pacer = Pacer(_POLL)
        while not done():
            if time.monotonic() + _POLL > self.until:
                raise TripError(f"timed out waiting for {what}")
            pacer.sleep(self.until)


def regional(at: Client, name: str) -> str:
    """The name of something in Keystone. Regions share it, and must not clean up after each other."""
    return f"region-{at.cloud.name}-{name}" if at.cloud.joined else name


def want(truth: object, what: str) -> None:
    """Raises TripError(what) unless `truth` holds."""
    if not truth:
        raise TripError(what)


def all_up(services: Iterable[Any], wanted: Iterable[tuple[str, str]]) -> str:
    """Check that all enabled daemons in a Nova or Cinder service list are up, and return a summary.

    `wanted` has the (binary, host) pairs that must be listed. Raises TripError naming the down or missing ones.
    """
    listed = list(services)
    down = [f"{each.binary} on {each.host}" for each in listed if each.status == "enabled" and each.state != "up"]
    known = {(each.binary, each.host.partition("@")[0]) for each in listed}
    down += [f"{binary} on {host} (not listed)" for binary, host in wanted if (binary, host) not in known]
    want(not down, f"not up: {', '.join(down)}")
    return f"{len(listed)} daemon{'' if len(listed) == 1 else 's'} up"


def clients(
    cloud: Cloud, vault: Vault, until: float, one_request: float = ONE_REQUEST, account: tuple[str, str] | None = None
) -> Callable[[], Client]:
    """A factory of clients that share one login, with a request timeout of `one_request` seconds.

    `account`: the name and password of a user whose project has the same name. Default: the administrator.
    """
    import requests

    with warnings.catch_warnings():
        # The SDK's import-time warnings are about features that are not used here.
        warnings.simplefilter("ignore")
        from keystoneauth1.exceptions import Unauthorized
        from keystoneauth1.identity import V3Password
        from keystoneauth1.session import Session
        from openstack.connection import Connection
    for name in ("keystoneauth", "openstack", "urllib3"):
        # Their log messages only repeat the exceptions that they raise.
        if not (logger := logging.getLogger(name)).handlers:
            logger.addHandler(logging.NullHandler())

    class Http(requests.Session):
        def request(self, method: Any, url: Any, *args: Any, **more: Any) -> requests.Response:
            more["timeout"] = max(0.001, min(one_request, until - time.monotonic()))
            return super().request(method, by_address(cloud, url), *args, **more)

    class Login(V3Password):
        def get_auth_ref(self, session: Any, **more: Any) -> Any:
            try:
                return super().get_auth_ref(session, **more)
            except Unauthorized:
                method: Any = self.auth_methods[0]
                for other in () if account else alternatives(vaults(vault), method.password):
                    method.password = other
                    with contextlib.suppress(Unauthorized):
                        return super().get_auth_ref(session, **more)
                raise

    http = Http()
    # Ignore proxy settings in the environment.
    http.trust_env = False
    http.verify = str(vault.api_ca_file)
    name, password = account or ("admin", admin_password(cloud, vault))
    login = Login(
        cloud.url("keystone"),
        username=name,
        password=password,
        project_name=name,
        user_domain_name="Default",
        project_domain_name="Default",
    )
    session = Session(auth=login, verify=str(vault.api_ca_file), session=http)
    return lambda: Client(
        cloud=cloud,
        sdk=Connection(session=session, region_name=cloud.region, interface="internal"),
        http=http,
        until=until,
        one_request=one_request,
        member=lambda: clients(cloud, vault, until, one_request, s3_member.login(cloud, vault))(),
    )


def failures() -> tuple[type[Exception], ...]:
    """The exceptions that a failed request raises. Any other one is a bug."""
    import requests
    from keystoneauth1.exceptions import ClientException
    from openstack.exceptions import SDKException

    s3: Any = importlib.import_module("botocore.exceptions")
    return (
        *(TripError, ClientException, SDKException, requests.RequestException),
        *(s3.BotoCoreError, s3.ClientError, OSError),
    )
