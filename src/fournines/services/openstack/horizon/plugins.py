"""The panels of services that Horizon itself does not know.

Each Debian package enables its own panels, and a dpkg trigger then collects and compresses Horizon's static files
again. The compressed files must match the enabled plugins, so the plugin of a removed service stays enabled, and
`onhost/horizon_overrides.py` hides its panels.

Barbican has no panel: Debian does not package one.
"""

from __future__ import annotations

from dataclasses import dataclass

from fournines.model.cloud import Cloud

_MODULES = "/usr/lib/python3/dist-packages"


@dataclass(frozen=True, slots=True)
class Plugin:
    service: str
    package: str
    module: str
    scope: str
    """The service's name in Horizon's policy checks."""
    policy: str
    default_policy: str | None = None
    """Both policy files are relative to the module's `conf` folder."""


PLUGINS = (
    Plugin(
        service="heat",
        package="python3-heat-dashboard",
        module="heat_dashboard",
        scope="orchestration",
        policy="heat_policy.yaml",
        default_policy="default_policies/heat.yaml",
    ),
    Plugin(
        service="masakari",
        package="python3-masakari-dashboard",
        module="masakaridashboard",
        scope="instance-ha",
        policy="masakari_policy.yaml",
    ),
)


def used(cloud: Cloud) -> list[Plugin]:
    """The plugins of the cloud's services."""
    return [plugin for plugin in PLUGINS if plugin.service in cloud.services]


def hidden(cloud: Cloud) -> list[str]:
    """The modules of the other plugins. A removed service leaves its package and its catalogue entry behind."""
    return [plugin.module for plugin in PLUGINS if plugin.service not in cloud.services]


def policy_files(cloud: Cloud) -> dict[str, dict[str, str]]:
    """Setting -> its additional entries.

    Debian's packages name policy files that they do not install in Horizon's folder. Without its policy, a panel offers
    every user the actions of an administrator, which the API then refuses.
    """
    folders = {plugin: f"{_MODULES}/{plugin.module}/conf" for plugin in used(cloud)}
    return {
        "POLICY_FILES": {each.scope: f"{folder}/{each.policy}" for each, folder in folders.items()},
        "DEFAULT_POLICY_FILES": {
            each.scope: f"{folder}/{each.default_policy}" for each, folder in folders.items() if each.default_policy
        },
    }
