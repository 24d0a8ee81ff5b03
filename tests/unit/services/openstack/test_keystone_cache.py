"""Access that was taken away ends within a minute: the sum of every cache on the way, as the hosts get them."""

from __future__ import annotations

import configparser
import datetime as dt
import json
from dataclasses import replace
from types import SimpleNamespace

import pytest
from edited_cloud import edited
from real_hosts import files

from fournines.services import catalogue
from fournines.services.openstack.common import oslo
from fournines.services.openstack.patches.onhost.keystone_gateways import expiring_soon

UPSTREAM_S = {"identity": 600, "revoke": 3600}
"""The sections of keystone.conf whose `cache_time` does not default to `[cache] expiration_time`."""
RECORDS = ("identity", "resource", "credential", "application_credential", "federation", "revoke")
MIDDLEWARE_DEFAULT_S = 300
IN_FLIGHT_S = 5


def parsed(text):
    conf = configparser.RawConfigParser()
    conf.read_string(text)
    return conf


def keystone_s(cloud, vault, chosen=None):
    """How stale the answer of a Keystone that gets no invalidation can be."""
    placement = replace(cloud.services["keystone"], options={"cache_seconds": chosen})
    cloud = replace(cloud, services={**cloud.services, "keystone": placement})
    found = catalogue()["keystone"].resources(cloud, placement.hosts[0], vault)
    conf = parsed(next(each.content for each in found if getattr(each, "path", "").endswith("/keystone.conf")))

    def seconds(section):
        default = UPSTREAM_S.get(section) or conf.getint("cache", "expiration_time")
        return conf.getint(section, "cache_time", fallback=default)

    # get_roles_for_user_and_project is cached, and so is list_role_assignments, which it calls.
    return max(2 * seconds("role"), *map(seconds, RECORDS)) + seconds("token")


def told_s(roles, left_s):
    """The lifetime that Keystone reports for a token to a caller with these roles."""
    now = dt.datetime.now(dt.UTC)
    expires = (now + dt.timedelta(seconds=left_s)).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    bodies = [json.dumps({"token": {"expires_at": expires}})]
    response = SimpleNamespace(get_data=lambda: bodies[-1], set_data=bodies.append)
    expiring_soon(lambda _: response)(SimpleNamespace(oslo_context=SimpleNamespace(roles=roles)))
    return (dt.datetime.fromisoformat(json.loads(bodies[-1])["token"]["expires_at"]) - now).total_seconds()


@pytest.mark.parametrize("chosen", [None, 5])
@pytest.mark.parametrize("provider", ["lab", "ssh"])
def test_the_caches_add_up_to_less_than_a_minute(cloud, vault, provider, chosen):
    cloud = replace(cloud, provider=provider)
    middleware_s = oslo.auth_token(cloud, vault, "nova").get("token_cache_time", MIDDLEWARE_DEFAULT_S)
    gateway_s = int(told_s(["service", *catalogue()["radosgw"].keystone_roles], 3600))
    assert keystone_s(cloud, vault, chosen) + max(middleware_s, gateway_s) + IN_FLIGHT_S <= 60


@pytest.mark.parametrize(("chosen", "stale_s"), [(1, 3), (600, 1260)])
def test_the_option_sets_keystones_caches(cloud, vault, chosen, stale_s):
    assert keystone_s(cloud, vault, chosen) == stale_s


def test_every_api_has_the_short_cache(metal, vault):
    found = [parsed(text) for text in files(metal(), vault, "ctl1").values() if "\n[keystone_authtoken]\n" in text]
    assert len(found) >= 6
    assert {conf.getint("keystone_authtoken", "token_cache_time") for conf in found} == {30}


def test_only_a_gateway_is_told_an_earlier_expiry_and_nobody_a_later_one():
    assert told_s(["service", "s3-gateway"], 3600) == pytest.approx(30, abs=2)
    assert told_s(["service", "s3-gateway"], 7) == 7
    assert told_s(["service", "admin"], 3600) == 3600


def test_keystone_loads_the_patch_for_tokens_and_for_s3_keys(cloud, vault):
    script = files(cloud, vault, "c1")["/usr/local/lib/fournines/keystone_public.py"]
    assert "expiring_soon(_tokens.get)" in script
    assert "expiring_soon(_s3.post)" in script


@pytest.mark.parametrize(("prompt_s", "timeout_s"), [(0.2, 3), (1, 3), (2.5, 8)])
def test_a_validation_outlasts_a_keystone_that_counts_as_prompt(vault, prompt_s, timeout_s):
    cloud = edited(f"timers.api_prompt_timeout={prompt_s}")
    assert oslo.auth_token(cloud, vault, "neutron")["http_connect_timeout"] == timeout_s
