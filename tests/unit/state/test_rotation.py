"""The phases of a rotation. During one, hosts are in that phase or in the previous one."""

import datetime as dt
import itertools

import pytest
from cryptography import x509
from hypothesis import given
from hypothesis import strategies as st

from fournines.state import Vault, snapshot
from fournines.state.rotation import KINDS, Rotation

NOW = dt.datetime(2027, 1, 4, 9, 30, tzinfo=dt.UTC)


def phases(before, kinds, now=NOW, held=()):
    added = before.added(kinds, now)
    return [added, added.switched(), retired := added.switched().retired(held), retired.finished()]


@given(st.lists(st.tuples(st.sets(st.sampled_from(KINDS), min_size=1), st.integers(-2, 2)), min_size=1, max_size=4))
def test_a_client_is_always_accepted_and_no_name_returns(rotations):
    """Also with a clock that stands still or goes back."""
    states = [Rotation()]
    for kinds, seconds in rotations:
        states += phases(states[-1], kinds, NOW + dt.timedelta(seconds=seconds))
    for (before, after), kind in itertools.product(itertools.pairwise(states), KINDS):
        assert Rotation.parse(after.as_text()) == after
        for client, server in itertools.product((before.of(kind), after.of(kind)), repeat=2):
            assert client.name("nova") in server.valid("nova")
        assert {*before.of(kind).invalid("nova")}.isdisjoint(after.of(kind).valid("nova"))
    for kind in KINDS:
        last = states[-1].of(kind)
        assert last.valid("nova") == [last.name("nova")]
        assert len({*last.invalid("nova")}) == sum(kind in kinds for kinds, _ in rotations)


def test_a_held_key_stays_valid_until_it_is_released():
    done = phases(Rotation(), ("ceph", "database"), held=["nova"])[-1]
    assert done.of("ceph").valid("nova") == ["nova", "nova.20270104093000"]
    assert done.of("ceph").invalid("glance") == ["glance"]
    assert done.of("database").invalid("nova") == done.retired([]).of("ceph").invalid("nova") == ["nova"]


def trusts(bundle, chain):
    certificate = x509.load_pem_x509_certificate(chain.encode())
    issuers = [each for each in x509.load_pem_x509_certificates(bundle.encode()) if each.subject == certificate.issuer]
    for each in issuers:
        certificate.verify_directly_issued_by(each)
    return bool(issuers)


@pytest.mark.parametrize("existed", [True, False])
def test_the_node_ca_rotates_with_the_ca_and_never_joins_it(tmp_path, existed):
    """`existed`: otherwise an earlier release made the vault."""

    def look():
        return vault.node_cas(), vault.certificate("libvirt-g1", ["g1"], node=True)[0]

    (vault := Vault(tmp_path)).ca()
    seen = [look()] if existed else []
    for rotation in phases(vault.rotation(), ["ca"]):
        vault.rotate(rotation)
        vault.rotate(rotation)
        seen.append(look())
        assert not trusts(vault.ca(), seen[-1][1])
    for pair in itertools.pairwise(seen):
        assert all(trusts(bundle, chain) for bundle, _ in pair for _, chain in pair)
    assert not trusts(seen[-1][0], seen[0][1])


@pytest.mark.parametrize("times", [1, 2])
def test_the_ca_is_replaced_and_other_operators_still_open_the_state(tmp_path, times):
    """`times`: how often each phase is entered, as after a kill."""
    vault = Vault(tmp_path)
    seen = [(vault.ca(), vault.certificate("api", ["10.0.0.1"])[0])]
    identity, old_key = snapshot.own_identity(tmp_path).recipient, (tmp_path / "ca.key").read_bytes()
    for _ in range(2):
        for rotation in phases(vault.rotation(), ["ca"]):
            for _ in range(times):
                vault.rotate(rotation)
            seen.append((vault.ca(), vault.certificate("api", ["10.0.0.1"])[0]))
    for pair in itertools.pairwise(seen):
        assert all(trusts(bundle, chain) for bundle, _ in pair for _, chain in pair)
    assert [bundle.count("BEGIN") for bundle, _ in seen] == [1, *(2, 2, 1, 1) * 2]
    assert not trusts(seen[4][0], seen[0][1])
    assert snapshot.own_identity(tmp_path).recipient == identity
    assert all(old_key not in path.read_bytes() for path in tmp_path.iterdir())


@pytest.mark.parametrize("times", [1, 2])
def test_the_admin_password_changes_at_the_switch(tmp_path, times):
    vault = Vault(tmp_path)
    for _ in range(2):
        old, seen = vault.password("admin"), []
        for rotation in phases(vault.rotation(), ["admin"]):
            for _ in range(times):
                vault.rotate(rotation)
            seen.append(vault.admin_passwords())
        assert (new := Vault(tmp_path).password("admin")) != old
        assert seen == [[old], [new, old], [new], [new]]
    for rotation in phases(vault.rotation(), ["keystone", "fernet"]):
        vault.rotate(rotation)
        assert vault.admin_passwords() == [new]
