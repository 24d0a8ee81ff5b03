"""Makes TOTP a second factor only, and limits wrong codes.

Upstream issues a token for the six digits alone unless the user has an MFA rule, and counts no wrong code. Here a code
is checked only after another method has identified the same user, in this request or by an auth receipt. So a stranger
can neither guess codes nor use up a user's attempts.
"""

import contextlib
from collections.abc import Callable, Generator
from importlib import import_module
from typing import Any

ATTEMPTS = 5
"""A user may send this many wrong codes within `WINDOW_S`."""
WINDOW_S = 900
_TOTP = "totp"


def _refusal(why: str) -> Exception:
    return import_module("keystone.exception").Unauthorized(why)


@contextlib.contextmanager
def _attempt(user_id: str) -> "Generator[None]":
    """Takes one of the user's attempts, and gives it back unless the code is wrong.

    The count is not Keystone's own for lockout, which every right password resets and which LDAP users lack. An `add`
    is atomic in this controller's memcached, and a `set` also reaches the others. Without memcached no code is checked.
    """
    servers = import_module("keystone.conf").CONF.cache.memcache_servers
    cache = import_module("memcache").Client(servers, socket_timeout=2)
    try:
        keys = (f"fournines-totp/{user_id}/{number}" for number in range(ATTEMPTS))
        key = next((each for each in keys if cache.add(each, "1", time=WINDOW_S)), None)
        if key is None:
            raise _refusal(f"User {user_id} has sent too many wrong TOTP codes, or memcached is down.")
        try:
            yield
        except import_module("keystone.exception").Unauthorized:
            cache.set(key, "1", time=WINDOW_S)
            raise
        cache.delete(key)
    finally:
        cache.disconnect_all()


def _by_receipt(user_id: str) -> bool:
    """Raises Unauthorized if the request has an invalid receipt, or another user's."""
    receipt = import_module("keystone.receipt.handlers").extract_receipt({"user_id": user_id})
    return bool(receipt) and any(method != _TOTP for method in receipt.methods)


def second_factor_only(authenticate: "Callable[[Any, Any], None]") -> "Callable[[Any, Any], None]":
    """Wraps Keystone's `authenticate`, which runs a request's methods in the client's order."""

    def call(info: Any, context: Any) -> None:
        methods = info.get_method_names()
        if _TOTP not in methods:
            authenticate(info, context)
            return
        identity = info.auth["identity"]
        payload = info.get_method_data(_TOTP)
        try:
            if first := [each for each in methods if each != _TOTP]:
                identity["methods"] = first
                authenticate(info, context)
            user_id = import_module("keystone.auth.plugins").TOTPUserInfo.create(payload, _TOTP).user_id
            identified = context["user_id"] == user_id if first else _by_receipt(user_id)
            if not identified:
                raise _refusal("A TOTP code is accepted only with or after another method, such as the password.")
            identity["methods"] = [_TOTP]
            with _attempt(user_id):
                authenticate(info, context)
        finally:
            identity["methods"] = methods

    return call
