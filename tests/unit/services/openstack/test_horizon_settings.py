"""What Horizon offers in each kind of cloud, and our additions to its login form and its plugins."""

from __future__ import annotations

import sys
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from fournines.model import Cloud
from fournines.model.cloud import Public
from fournines.model.resources import File, Unit
from fournines.services import services_in
from fournines.services.openstack.horizon import Horizon, glance_cors
from fournines.services.openstack.horizon.onhost import horizon_login, horizon_overrides
from fournines.state import Vault


def without(cloud: Cloud, *services: str) -> Cloud:
    return replace(cloud, services={name: each for name, each in cloud.services.items() if name not in services})


def files(cloud: Cloud, vault: Vault) -> dict[str, str]:
    resources = services_in(cloud)["horizon"].resources(cloud, cloud.host("c1"), vault)
    return {each.path: each.content for each in resources if isinstance(each, File)}


def settings(cloud: Cloud, vault: Vault) -> dict[str, Any]:
    """Executes our snippet as Horizon does, among settings that it has already."""
    found: dict[str, Any] = {
        "MIDDLEWARE": (),
        "HORIZON_CONFIG": {},
        "TEMPLATES": [{"DIRS": ["upstream"]}],
        "POLICY_FILES": {"compute": "nova_policy.yaml"},
        "DEFAULT_POLICY_FILES": {},
    }
    exec(files(cloud, vault)["/etc/openstack-dashboard/local_settings.d/_9999_fournines.py"], found)
    return found


def test_backups_need_ceph_and_routers_need_network_hosts(cloud: Cloud, vault: Vault) -> None:
    for each, offered in ((cloud, True), (without(cloud, "ceph", "ceph-osd", "neutron-l3"), False)):
        found = settings(each, vault)
        assert found["OPENSTACK_CINDER_FEATURES"]["enable_backup"] is offered
        assert found["OPENSTACK_NEUTRON_NETWORK"]["enable_router"] is offered


def test_flat_and_vlan_networks_need_an_external_network(cloud: Cloud, vault: Vault) -> None:
    assert settings(cloud, vault)["OPENSTACK_NEUTRON_NETWORK"]["physical_networks"] == ["external"]
    isolated = replace(cloud, physical_networks={})
    assert settings(isolated, vault)["OPENSTACK_NEUTRON_NETWORK"]["supported_provider_types"] == ["vxlan"]


def test_a_plugin_comes_and_goes_with_its_service(cloud: Cloud, vault: Vault) -> None:
    assert list(Horizon().extra_packages(cloud)) == ["python3-heat-dashboard", "python3-masakari-dashboard"]
    found = settings(cloud, vault)
    assert (set(found["POLICY_FILES"]), found["FOURNINES_HIDDEN_PLUGINS"]) == (
        {"compute", "orchestration", "instance-ha"},
        [],
    )
    fewer = without(cloud, "heat")
    assert list(Horizon().extra_packages(fewer)) == ["python3-masakari-dashboard"]
    assert settings(fewer, vault)["FOURNINES_HIDDEN_PLUGINS"] == ["heat_dashboard"]


def test_what_the_settings_name_is_installed_and_restarts_horizon(cloud: Cloud, vault: Vault) -> None:
    found = settings(cloud, vault)
    modules = (found["MIDDLEWARE"][-1].rpartition(".")[0], found["HORIZON_CONFIG"]["customization_module"])
    paths = {f"/usr/lib/python3/dist-packages/{module.replace('.', '/')}.py" for module in modules}
    paths.add(f"{found['TEMPLATES'][0]['DIRS'][0]}/horizon/_custom_head_js.html")
    units = {
        each.name: each
        for each in services_in(cloud)["horizon"].resources(cloud, cloud.host("c1"), vault)
        if isinstance(each, Unit)
    }
    assert paths <= set(files(cloud, vault)) & set(units["horizon.service"].reads)


def test_glance_accepts_uploads_from_each_of_horizons_origins(cloud: Cloud) -> None:
    assert glance_cors(cloud) == {"cors": {"allowed_origin": [f"https://{cloud.vip}"]}}
    named = replace(cloud, public=Public("cloud.example.net", None))
    assert glance_cors(named)["cors"]["allowed_origin"] == [f"https://{cloud.vip}", "https://cloud.example.net"]
    assert glance_cors(without(cloud, "horizon")) == {}


@pytest.mark.parametrize(
    ("path", "sent", "seen"),
    [
        ("/auth/login/", None, "Default"),
        ("/auth/login/", "", "Default"),
        ("/auth/login/", "customer", "customer"),
        ("/identity/users/create/", None, None),
    ],
)
def test_the_login_form_defaults_to_the_default_domain(
    path: str, sent: str | None, seen: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    known = SimpleNamespace(LOGIN_URL="/auth/login/", OPENSTACK_KEYSTONE_DEFAULT_DOMAIN="Default")
    monkeypatch.setitem(sys.modules, "django.conf", SimpleNamespace(settings=known))
    form, cookies = ({}, {}) if sent is None else ({"domain": sent}, {"login_domain": sent})
    respond = horizon_login.default_domain(lambda got: (got.POST.get("domain"), got.COOKIES.get("login_domain")))
    assert respond(SimpleNamespace(path=path, method="POST", POST=form, COOKIES=cookies)) == (seen, seen)


def component(module: str, asked: list[str], *panels: object) -> Any:
    """A dashboard or panel of that module. It allows everyone, and records that it was asked."""
    members = {
        "__module__": f"{module}.panel",
        "policy_rules": (),
        "get_panels": lambda self: panels,
        "allowed": lambda self, context: asked.append(module) or True,
    }
    return type("Component", (), members)()


@pytest.mark.parametrize(
    ("hidden", "user", "shown"),
    [
        ((), "admin", ["openstack_dashboard", "heat_dashboard", "masakaridashboard"]),
        ((), "member", ["openstack_dashboard", "heat_dashboard"]),
        (("heat_dashboard", "masakaridashboard"), "admin", ["openstack_dashboard"]),
    ],
)
def test_a_hidden_panel_does_not_contact_its_service(
    hidden: tuple[str, ...], user: str, shown: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    policy = SimpleNamespace(check=lambda rules, request: request == "admin")
    monkeypatch.setitem(sys.modules, "openstack_dashboard.policy", policy)
    asked: list[str] = []
    stacks, masakari = component("heat_dashboard", asked), component("masakaridashboard", asked)
    project = component("openstack_dashboard", asked, stacks)
    horizon_overrides.restrict(SimpleNamespace(get_dashboards=lambda: [project, masakari]), hidden)
    allowed = [each for each in (project, stacks, masakari) if each.allowed({"request": user})]
    assert [type(each).__module__.removesuffix(".panel") for each in allowed] == asked == shown


def test_the_login_asks_for_a_totp_code_and_can_send_it(cloud: Cloud, vault: Vault) -> None:
    found = settings(cloud, vault)
    assert found["OPENSTACK_KEYSTONE_MFA_TOTP_ENABLED"] is True
    plugins = {each.removeprefix("openstack_auth.plugin.") for each in found["AUTHENTICATION_PLUGINS"]}
    assert plugins == {"totp.TotpPlugin", "password.PasswordPlugin", "token.TokenPlugin"}
