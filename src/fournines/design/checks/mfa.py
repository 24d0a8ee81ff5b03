"""Whether Keystone enforces its users' MFA rules."""

from __future__ import annotations

from collections.abc import Iterable
from typing import cast

from fournines.design.checks import Check, Code, Design, Finding
from fournines.model.overrides import file_of
from fournines.services import overrides
from fournines.services.openstack.keystone_identity import AUTH_METHODS

METHODS = Code(
    "OVERRIDE-MFA",
    "error",
    "an override of auth.methods weakens MFA rules",
    "Keystone drops the methods that it has not loaded from each MFA rule. Without `totp`, the password alone meets "
    "the rule `password,totp`; a rule that loses all its methods is met by any login. Tokens and auth receipts store "
    "their methods by position in the list, so all controllers need the same one.",
    "Append the missing methods to `auth.methods` under services.keystone.config, or remove the override. "
    "Accept the finding only if no user's rule will name them.",
)


class AuthMethods(Check):
    name = "mfa"
    codes = (METHODS,)

    def check(self, design: Design) -> Iterable[Finding]:
        keystone = design.cloud.services.get("keystone")
        for entry in keystone.overrides.values() if keystone else ():
            for each in overrides.settings(entry):
                if (each.section, each.name) == ("auth", "methods") and (why := _problem(each.value, entry.host)):
                    yield METHODS.found("keystone", f"auth.methods {why}", each.loc)


def _problem(value: object, host: str | None) -> str | None:
    if host:
        return f"is set for {host} alone, so controllers may disagree about a token's methods"
    if file_of(value):
        return "comes from a file, so it cannot be checked for missing methods"
    names = cast("list[str]", value) if isinstance(value, list) else [each.strip() for each in str(value).split(",")]
    missing = [each for each in AUTH_METHODS if each not in names]
    return f"omits {', '.join(missing)}, which MFA rules then do not require" if missing else None
