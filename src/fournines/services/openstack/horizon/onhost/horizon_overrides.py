"""Horizon's customization module, imported once all panels are registered. Decides who sees the plugins' panels."""

from collections.abc import Callable, Collection
from importlib import import_module
from typing import Any


def restrict(horizon: Any, hidden: Collection[str]) -> None:
    """`hidden`: the plugins, by module, whose service is not in the cloud."""
    for dashboard in horizon.get_dashboards():
        if _plugin(dashboard) == "masakaridashboard":
            dashboard.allowed = _policy_first(dashboard)
        for component in (dashboard, *dashboard.get_panels()):
            if _plugin(component) in hidden:
                component.allowed = _never


def _plugin(component: object) -> str:
    return type(component).__module__.partition(".")[0]


def _never(context: Any) -> bool:
    return False


def _policy_first(dashboard: Any) -> Callable[[Any], bool]:
    """Masakari's own check takes a new token and calls Masakari, for every page of every user."""
    allowed, check = dashboard.allowed, import_module("openstack_dashboard.policy").check
    return lambda context: check(dashboard.policy_rules, context["request"]) and allowed(context)


if __name__.startswith("openstack_dashboard."):
    restrict(import_module("horizon"), import_module("django.conf").settings.FOURNINES_HIDDEN_PLUGINS)
