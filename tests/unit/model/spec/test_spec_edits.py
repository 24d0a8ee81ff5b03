"""`--set PATH=VALUE` on a cloud file."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.errors import SpecError
from fournines.model.spec import Spec, load_spec
from fournines.model.spec.rates import Rate

LAB = Path(__file__).parents[4] / "clouds/lab.yaml"


def changed(*changes: str) -> Spec:
    return load_spec(LAB, changes=changes)


def test_a_value_is_replaced():
    assert changed("sla=99.9").sla == 99.9
    assert changed("networks.tunnel.mtu=9000").networks["tunnel"].mtu == 9000


def test_missing_keys_are_created():
    spec = changed("rates.disk.per_year=0.03", "services.ceph.min_size=1", "services.ceph.size=2")
    assert spec.rates.disk == Rate(per_year=0.03)
    assert spec.services["ceph"].options == {"min_size": "1", "size": "2"}


def test_a_new_host_may_have_ranges():
    text = 'hosts.n[1-2]={roles: [network], rack: "r[1-2]", networks: {management: "10.71.0.[21-22]"}}'
    assert [name for name in changed(text).hosts if name.startswith("n")] == ["n1", "n2"]
    assert changed(text).hosts["n2"].rack == "r2"


def test_one_host_of_a_range_is_changed_or_removed():
    assert changed("hosts.c2.rack=r1").hosts["c2"].rack == "r1"
    assert changed("hosts.c2.rack=r1").hosts["c3"].rack == "r3"
    assert "c3" not in changed("hosts.c3=").hosts
    assert "s1" not in changed("hosts.s[1-3]=").hosts


def test_the_last_override_wins():
    assert changed("sla=99", "sla=98").sla == 98


@pytest.mark.parametrize(
    ("change", "code", "fragment"),
    [
        ("sla", "FILE-BAD-OVERRIDE", "PATH=VALUE"),
        ("=1", "FILE-BAD-OVERRIDE", "PATH=VALUE"),
        ("hosts..c1=1", "FILE-BAD-OVERRIDE", "PATH=VALUE"),
        ("hosts.c1.=1", "FILE-BAD-OVERRIDE", "PATH=VALUE"),
        ("sla={", "FILE-BAD-OVERRIDE", "invalid YAML"),
        ("sla=1\nname: x", "FILE-BAD-OVERRIDE", "one YAML value"),
        ("hosts.c9=", "FILE-BAD-OVERRIDE", "'c9' to remove"),
        ("name.x=1", "FILE-BAD-OVERRIDE", "'name' is not a mapping"),
        ("slaa=1", "FILE-UNKNOWN-KEY", "'slaa'"),
        ("hosts.c1.rack=r9", "FILE-UNKNOWN-NAME", "'r9'"),
    ],
)
def test_invalid_overrides(change: str, code: str, fragment: str):
    with pytest.raises(SpecError, match=r"lab\.yaml:\d+:\d+: ") as raised:
        changed(change)
    assert raised.value.codes == (code,)
    assert fragment in raised.value.message


def test_a_removed_key_gets_its_default():
    assert changed("sla=").sla == 99.99


@settings(max_examples=200)
@given(st.text(max_size=40), st.sampled_from(["", "hosts.", "hosts.c1.", "services.", "rates.disk.", "accept."]))
def test_any_argument_raises_nothing_but_spec_error(text: str, before: str):
    with suppress(SpecError):
        changed(before + text)
