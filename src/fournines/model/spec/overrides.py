"""The keys that set any option or policy rule of a service. The service validates their content."""

from __future__ import annotations

from typing import Any

from pydantic import ConfigDict

from fournines.model.spec.base import Model


class Overrides(Model):
    """Options and policy rules in the service's own terms."""

    config: dict[str, Any] = {}
    """Any upstream option, as `SECTION: {OPTION: VALUE}`; for Horizon, `SETTING: VALUE`. A value is text, a list, or
    `{file: PATH}` for a secret in a file on this machine."""
    policy: dict[str, str] = {}
    """oslo.policy rules by name, such as `"identity:list_users": "role:reader"`."""
    unchecked: tuple[str, ...] = ()
    """Names in `config` and `policy` that the service's schema lacks, such as an out-of-tree driver's: SECTION,
    SECTION.OPTION, a setting or a rule."""


class HostService(Overrides):
    """Overrides of `services.NAME` for one host or group. Also takes those options of the service that may differ
    between hosts. Ranges are not expanded here."""

    model_config = ConfigDict(extra="allow")
