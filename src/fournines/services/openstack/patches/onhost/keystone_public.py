"""Keystone's WSGI script, with what it needs to run in several threads, and the checks that it omits."""

from importlib import import_module
from typing import Any

from fournines.services.openstack.patches.onhost.keystone_gateways import expiring_soon, no_administrator
from fournines.services.openstack.patches.onhost.keystone_token import isolate_token
from fournines.services.openstack.patches.onhost.keystone_totp import second_factor_only


def _check_rules(user: Any) -> None:
    """Keystone would store an MFA rule with a misspelt method, and then not require that method."""
    known = import_module("keystone.conf").CONF.auth.methods
    options: Any = user.get("options") or {}
    rules: Any = options.get("multi_factor_auth_rules") or ()
    if unknown := sorted({method for rule in rules for method in rule} - {*known}):
        message = f"Unknown method in an MFA rule: {', '.join(unknown)}. Choose from {', '.join(known)}."
        raise import_module("keystone.exception").ValidationError(message=message)


def _checked(method: Any, position: int) -> Any:
    def call(*arguments: Any, **named: Any) -> Any:
        _check_rules(arguments[position] if len(arguments) > position else named["user_ref"])
        return method(*arguments, **named)

    return call


def _only_enabled(shadow_user: Any) -> Any:
    """Keystone would issue a token to a disabled user of an identity provider."""

    def call(users: Any, *arguments: Any, **named: Any) -> Any:
        user = shadow_user(users, *arguments, **named)
        if not users.get_user(user["id"]).get("enabled", True):
            raise import_module("keystone.exception").UserDisabled(user_id=user["id"])
        return user

    return call


_enforcer = import_module("keystone.common.rbac_enforcer.enforcer")
application = import_module("keystone.server.wsgi").initialize_public_application()
isolate_token(import_module("keystone.server.flask.request_processing.middleware.auth_context").AuthContextMiddleware)
# Keystone loads its policy during the first request that needs it. A concurrent request finds no rules and gets 403.
_enforcer.RBACEnforcer()._enforcer.load_rules()
_users: Any = import_module("keystone.identity.core").Manager
_users.create_user, _users.update_user = _checked(_users.create_user, 1), _checked(_users.update_user, 2)
_users.shadow_federated_user = _only_enabled(_users.shadow_federated_user)
_logins: Any = import_module("keystone.api._shared.authentication")
_logins.authenticate = second_factor_only(_logins.authenticate)
_tokens: Any = import_module("keystone.api.auth").AuthTokenResource
_tokens.get = expiring_soon(_tokens.get)
_s3: Any = import_module("keystone.api.s3tokens").S3Resource
_s3.post = expiring_soon(_s3.post)
_ec2: Any = import_module("keystone.api.ec2tokens").EC2TokensResource
_ec2.handle_authenticate = no_administrator(_ec2.handle_authenticate)
