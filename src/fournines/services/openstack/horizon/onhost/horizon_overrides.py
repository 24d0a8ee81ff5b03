"""Horizon's customization module, imported once all panels are registered. Restricts the plugins' panels."""

from collections.abc import Callable, Collection
from importlib import import_module
from importlib.util import find_spec
from typing import Any

from fournines.services.openstack.horizon.onhost.horizon_templates import guard_heat_panel


def restrict(horizon: Any, hidden: Collection[str]) -> None:
    """`hidden`: the plugins, by module, whose service is not in the cloud."""
    for dashboard in horizon.get_dashboards():
        for component in (dashboard, *dashboard.get_panels()):
            if _plugin(component) in hidden:
                component.allowed = _never
            elif _plugin(component) == "masakaridashboard":
                component.allowed = _policy_first(dashboard.policy_rules, component.allowed)


def _plugin(component: object) -> str:
    return type(component).__module__.partition(".")[0]


def _never(context: Any) -> bool:
    return False


def _policy_first(rules: object, allowed: Callable[[Any], bool]) -> Callable[[Any], bool]:
    """Masakari's dashboard logs in to Keystone before it checks its policy, on every page. Its panels check none."""
    check = import_module("openstack_dashboard.policy").check
    return lambda context: check(rules, context["request"]) and allowed(context)


if __name__.startswith("openstack_dashboard."):
    restrict(import_module("horizon"), import_module("django.conf").settings.FOURNINES_HIDDEN_PLUGINS)
    if find_spec("heat_dashboard"):
        guard_heat_panel()
