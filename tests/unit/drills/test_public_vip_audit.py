"""The audit one-vip-holder in a cloud with a public VIP."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import IPv6Address

import pytest
from views import cloud, healthy_views, with_facts

from fournines.clients.probes import Api
from fournines.drills.audits import Evidence
from fournines.drills.audits.one_vip_holder import OneVipHolder
from fournines.model.networks import PublicVip

VIP6 = "fd00::10"


@pytest.mark.parametrize(("holders", "outcome"), [(("c1",), "ok"), ((), "fail"), (("c1", "c3"), "fail")])
def test_it_needs_exactly_one_holder(holders: tuple[str, ...], outcome: str) -> None:
    views = healthy_views()
    for name in holders:
        views = with_facts(views, name, "pacemaker", {"vip": name == "c1", "public_vips": [VIP6]})
    public = replace(cloud(), public_vips=(PublicVip(IPv6Address(VIP6), "management"),))
    api = Api(endpoints={}, ca_file="", username="", password="", project="")
    found, detail = OneVipHolder().look(Evidence(public, {}, views, {}, api))
    assert found == outcome
    assert VIP6 in detail
