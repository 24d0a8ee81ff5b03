"""Redfish error messages and privilege checks, shared by `hosts/redfish.py` and the fence agent `fence_checked.py`.

This module makes no connections itself.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any, cast

Send = Callable[[str, str, "dict[str, str] | None"], "tuple[int, object]"]
"""Method, path, JSON body -> HTTP status and decoded body. Status 0: no response."""

BUSY = frozenset({409, 429, 500, 502, 503, 504})
"""HTTP statuses after which the same request may succeed a moment later."""
RESET_PRIVILEGE = "ConfigureComponents"
"""What Redfish's privilege registry requires for a POST to a ComputerSystem."""
INVALID_RESET = "PrivilegeCheckOnly"
"""Not a ResetType of any BMC."""
_LOOKUP_S = 15.0
"""Time limit for finding the account's role: some BMCs list 16 account slots and take a second for each."""


def member(document: object, *keys: str) -> Any:
    """The value below these keys of nested JSON objects; None where one is missing."""
    for key in keys:
        document = cast("dict[str, object]", document).get(key) if isinstance(document, dict) else None
    return document


def _items(value: object) -> list[object]:
    return cast("list[object]", value) if isinstance(value, list) else []


def _path(value: object) -> str:
    """Accept only a path on the same BMC, because every request carries the password."""
    return value if isinstance(value, str) and value.startswith("/") else ""


def reset_target(system: object) -> str:
    """Path of a system's Reset action; empty without one."""
    return _path(member(system, "Actions", "#ComputerSystem.Reset", "target"))


def error_text(body: object) -> str:
    """The reason in an error response, on one line. `message` is mostly generic and ExtendedInfo has the cause."""
    error = member(body, "error") or body
    details = _items(member(error, "@Message.ExtendedInfo"))
    parts = [
        part
        for each in details
        for part in (member(each, "Message") or member(each, "MessageId"), member(each, "Resolution"))
    ]
    texts = [part for part in parts if isinstance(part, str) and part not in ("", "None", "None.")]
    general = member(error, "message")
    return " ".join(" ".join(dict.fromkeys(texts) or [general if isinstance(general, str) else ""]).split())[:400]


def reset_denied(send: Send, username: str, system: object) -> str:
    """Why the account may not reset the system; empty if it may, or if that cannot be determined. Never changes power.

    The account's role decides where it can be read. Otherwise a Reset with an invalid ResetType is sent: a BMC that
    checks privileges first answers 403 to an account without them, and 400 to any other.
    """
    role = _role(send, username)
    privileges = member(role, "AssignedPrivileges")
    if RESET_PRIVILEGE in _items(privileges):
        return ""
    # A vendor's own privilege may allow it too.
    if _items(privileges) and not member(role, "OemPrivileges"):
        return f"its role {member(role, 'Id')} lacks the privilege {RESET_PRIVILEGE}"
    if not (target := reset_target(system)):
        return ""
    status, body = send("POST", target, {"ResetType": INVALID_RESET})
    if status in (401, 403) or "InsufficientPrivilege" in str(body):
        return f"HTTP {status} to POST {target}: {error_text(body)}".rstrip(": ")
    return ""


def _role(send: Send, username: str) -> object:
    """The Role resource of that account; None where it cannot be read."""
    end = time.monotonic() + _LOOKUP_S

    def follow(link: object) -> object:
        path = _path(member(link, "@odata.id"))
        if not path or time.monotonic() > end:
            return None
        status, body = send("GET", path, None)
        return body if status == 200 else None

    service = follow(member(follow({"@odata.id": "/redfish/v1/"}), "AccountService"))
    for link in _items(member(follow(member(service, "Accounts")), "Members")):
        account = follow(link)
        if member(account, "UserName") == username:
            return follow(member(account, "Links", "Role"))
    return None
