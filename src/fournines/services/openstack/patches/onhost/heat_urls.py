"""Keeps Heat from connecting to the cloud's own networks for a customer.

Heat fetches any `template_url` and nested template, and logs in at any `auth_url` of a remote stack's credential.
"""

from importlib import import_module
from typing import Any

from fournines.services.openstack.common.onhost.outbound_guard import guard, guarded

TEMPLATES = "/etc/heat/fournines-templates.json"
REMOTE_CLOUDS = "/etc/heat/fournines-remote-clouds.json"


def guard_templates() -> None:
    """Every template is fetched by this function. It reads `file:` only for the operator's global environment."""
    urlfetch: Any = import_module("heat.common.urlfetch")
    urlfetch.get = guarded(urlfetch.get, TEMPLATES)


def guard_remote_clouds() -> None:
    plugins: Any = import_module("heat.common.auth_plugin")
    original = plugins.get_keystone_plugin_loader

    def log_in(auth: str, keystone_session: Any) -> Any:
        # The session is this remote stack's own. It goes on to the endpoints in the remote cloud's catalogue.
        keystone_session.session.send = guarded(keystone_session.session.send, REMOTE_CLOUDS)
        with guard(REMOTE_CLOUDS):
            return original(auth, keystone_session)

    plugins.get_keystone_plugin_loader = log_in
