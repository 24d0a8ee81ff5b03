"""The WSGI script of Heat's CloudFormation API, which authenticates its calls to Keystone's /v3/ec2tokens.

Keystone has required a service token there since CVE-2025-65073, and Heat 24.0.0 sends none: every pre-signed URL, such
as a wait condition's handle or a scaling policy's webhook, is answered with 403.
"""

from importlib import import_module
from typing import Any

from fournines.services.openstack.patches.onhost.heat_urls import guard_templates


class AuthenticatedRequests:
    """Replaces the `requests` module in Heat's EC2 middleware, which only calls `post`."""

    def __init__(self, session: Any) -> None:
        self._session = session

    def post(self, url: str, *, data: str, headers: "dict[str, str]", timeout: float, **_: object) -> Any:
        # The request's body holds the signature. The middleware reads errors from the response itself.
        return self._session.post(url, data=data, headers=headers, timeout=timeout, raise_exc=False, log=False)


def load() -> Any:
    application = import_module("heat.api.cfn.wsgi").init_application()
    loading, conf = import_module("keystoneauth1.loading"), import_module("oslo_config.cfg").CONF
    group = "keystone_authtoken"
    user = loading.load_auth_from_conf_options(conf, group)
    session = import_module("keystoneauth1.session").Session(user, verify=conf[group].cafile)
    middleware: Any = import_module("heat.api.aws.ec2token")
    middleware.requests = AuthenticatedRequests(session)
    guard_templates()
    return application


application = load()
