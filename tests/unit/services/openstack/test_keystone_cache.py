"""How long a Keystone that missed an invalidation may serve stale data."""

from __future__ import annotations

import configparser
from dataclasses import replace

import pytest

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault


@pytest.mark.parametrize(
    ("real", "chosen", "all_s", "tokens_s"),
    [(True, None, 60, 60), (False, None, 600, 60), (False, 60, 60, 60), (True, 600, 600, 60), (True, 10, 10, 10)],
)
def test_a_revoked_token_is_accepted_for_at_most_a_minute(
    cloud: Cloud, vault: Vault, real: bool, chosen: int | None, all_s: int, tokens_s: int
) -> None:
    placement = replace(cloud.services["keystone"], options={"cache_seconds": chosen})
    cloud = replace(cloud, provider="ssh" if real else "lab", services={**cloud.services, "keystone": placement})
    found = catalogue()["keystone"].resources(cloud, placement.hosts[0], vault)
    conf = configparser.RawConfigParser()
    conf.read_string(next(one.content for one in found if isinstance(one, File) and one.path.endswith("keystone.conf")))
    assert conf.getint("cache", "expiration_time") == all_s
    assert {conf.getint(section, "cache_time") for section in ("token", "revoke", "catalog")} == {tokens_s}
