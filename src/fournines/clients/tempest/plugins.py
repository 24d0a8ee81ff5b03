"""The Tempest plugins of optional services. All are installed; their tests run only in a cloud with the service."""

from __future__ import annotations

from fournines.services import catalogue
from fournines.services.protocols import TempestPlugin


def with_smoke_tag(tagged: str) -> str:
    """A line of the test list, with that tag if `tempest_smoke` names the test."""
    plugin = plugin_of(tagged)
    named = plugin and ".scenario." in tagged and any(f".{name}[" in tagged for name in plugin.tempest_smoke)
    return f"{tagged[:-1]},smoke]" if named else tagged


def plugin_of(test_id: str) -> TempestPlugin | None:
    plugins = (each for each in catalogue().values() if isinstance(each, TempestPlugin))
    return next((each for each in plugins if test_id.startswith(f"{each.tempest_package}.")), None)
