"""The default page size of port lists. `scripts/bench rows` lists more than a page."""

import pytest

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2400)]


def test_a_port_list_gets_a_limit_and_keeps_its_query(sdk):
    def get(query):
        return sdk.network.get(f"/ports{query}").json()

    default, unlimited = get(""), get("?limit=0")
    assert "limit=1000" in default["ports_links"][0]["href"]
    assert "ports_links" not in unlimited
    first, *others = sorted(each["id"] for each in unlimited["ports"])
    assert others
    assert [each["id"] for each in default["ports"]] == [first, *others]
    assert get(f"?id={first}&fields=id")["ports"] == get("?limit=1&fields=id")["ports"] == [{"id": first}]
    assert len(get("?fields=name")["ports"]) == len(default["ports"])


def test_qos_rule_types_are_listed(sdk):
    assert "bandwidth_limit" in [each.type for each in sdk.network.qos_rule_types()]
