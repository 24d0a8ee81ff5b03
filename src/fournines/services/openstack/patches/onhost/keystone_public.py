"""Keystone's WSGI script, with what it needs to run in several threads."""

from importlib import import_module

from fournines.services.openstack.patches.onhost.keystone_token import isolate_token

_enforcer = import_module("keystone.common.rbac_enforcer.enforcer")
application = import_module("keystone.server.wsgi").initialize_public_application()
isolate_token(import_module("keystone.server.flask.request_processing.middleware.auth_context").AuthContextMiddleware)
# Keystone loads its policy during the first request that needs it. A concurrent request finds no rules and gets 403.
_enforcer.RBACEnforcer()._enforcer.load_rules()
