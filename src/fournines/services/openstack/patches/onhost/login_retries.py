"""Applies keystonemiddleware's `http_request_max_retries` to the service user's login.

An API logs in before its first token validation, and again when its own token expires. Upstream gives that login the
timeout of a validation but none of its retries, so one slow or lost Keystone fails a customer's request with 500.
"""

from collections.abc import Callable
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import


def retry_logins(module: Any) -> None:
    create: Callable[..., Any] = module.AuthProtocol._create_session

    def create_session(middleware: Any, **options: Any) -> Any:
        options.setdefault("connect_retries", middleware._conf.get("http_request_max_retries"))
        return create(middleware, **options)

    module.AuthProtocol._create_session = create_session


after_import("keystonemiddleware.auth_token", retry_logins)
