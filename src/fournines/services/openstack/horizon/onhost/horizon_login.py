"""Django middleware that makes the login form's domain optional. Horizon requires it, and has no initial value."""

from collections.abc import Callable
from importlib import import_module
from typing import Any


def default_domain(respond: Callable[[Any], Any]) -> Callable[[Any], Any]:
    settings = import_module("django.conf").settings

    def middleware(request: Any) -> Any:
        if request.path == settings.LOGIN_URL:
            default = settings.OPENSTACK_KEYSTONE_DEFAULT_DOMAIN
            # The form shows this cookie, which holds the domain of the last login.
            request.COOKIES["login_domain"] = request.COOKIES.get("login_domain") or default
            if request.method == "POST" and not request.POST.get("domain"):
                request.POST = request.POST.copy()
                request.POST["domain"] = default
        return respond(request)

    return middleware
