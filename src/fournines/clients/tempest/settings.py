"""Saves and restores the cloud-wide settings that some admin tests change.

The tests of quota classes restore the defaults unless they are interrupted. The affinity tests disable all compute
hosts but two, and never enable them again.
"""

from __future__ import annotations

from typing import Any

from fournines.clients.tempest.api import Api
from fournines.clients.tempest.selection import Selection

_QUOTA_TESTS = {"nova": r"\.QuotaClassesAdmin", "cinder": r"\.VolumeQuotaClassesTest\."}
_QUOTAS = "/os-quota-class-sets/default"
_COMPUTES = "/os-services?binary=nova-compute"


def save(api: Api, selection: Selection) -> dict[str, Any]:
    """Only the settings that the selected tests change."""
    changed = [name for name, regex in _QUOTA_TESTS.items() if name in api.cloud.services and selection.has(regex)]
    saved: dict[str, Any] = {"quotas": {name: _quotas(api, name) for name in changed}}
    if "nova" in api.cloud.services and selection.has(r"\.ServersAffinityTest\."):
        saved["enabled"] = [
            each["id"] for each in api.all("nova", _COMPUTES, "services") if each["status"] == "enabled"
        ]
    return saved


def restore(api: Api, saved: dict[str, Any]) -> None:
    for service, before in saved.get("quotas", {}).items():
        now = _quotas(api, service)
        if changed := {key: value for key, value in before.items() if now.get(key, value) != value}:
            api.call("PUT", service, _QUOTAS, {"quota_class_set": changed})
    if saved.get("enabled"):
        for each in api.all("nova", _COMPUTES, "services"):
            # Tempest gives no reason. Maintenance and instance HA do.
            if each["id"] in saved["enabled"] and each["status"] == "disabled" and not each["disabled_reason"]:
                api.call("PUT", "nova", f"/os-services/{each['id']}", {"status": "enabled"})


def _quotas(api: Api, service: str) -> dict[str, Any]:
    return api.call("GET", service, _QUOTAS)["quota_class_set"]
