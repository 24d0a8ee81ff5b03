"""The audit's rules, the checksum, the layout and the verb. Lab suites build the population itself."""

import json

import pytest
from fake_rest import cloud_file
from hypothesis import given
from hypothesis import strategies as st

from fournines.clients.populate import Population, layout
from fournines.clients.populate.access import Access
from fournines.clients.populate.compare import Difference, Unreadable, compare, with_changes
from fournines.clients.populate.onhost.rbd_data import BLOCK, checksum
from fournines.errors import NinesError
from fournines.state import State

FIELDS = st.fixed_dictionaries({"status": st.sampled_from(["ACTIVE", "VERIFY_RESIZE"]), "size": st.integers(1, 2)})
INVENTORIES = st.dictionaries(st.sampled_from(["guest/a", "guest/b", "volume/a"]), FIELDS)


@given(INVENTORIES, INVENTORIES)
def test_only_equal_inventories_pass(manifest, found):
    assert compare(manifest, manifest, 0) == []
    assert (compare(manifest, found, 0) == []) == (manifest == found)


@given(INVENTORIES, INVENTORIES)
def test_changes_are_recorded_but_earlier_damage_is_not(manifest, other):
    assert with_changes(manifest, manifest, other) == other
    assert with_changes(manifest, other, other) == manifest


def test_a_guest_may_move_and_only_nova_may_confirm_its_resize():
    manifest = {"guest/a": {"host": "g1", "status": "VERIFY_RESIZE", "auto_confirm_at": 100}}
    found = {"guest/a": {"host": "g2", "status": "ACTIVE"}}
    assert compare(manifest, found, 99) == [Difference("guest/a", "status", "VERIFY_RESIZE", "ACTIVE")]
    assert compare(manifest, found, 100) == []


class Image:
    def __init__(self, data, *extents):
        self.data, self.extents = data, extents or [(0, len(data))]

    def size(self):
        return len(self.data)

    def read(self, offset, length):
        return self.data[offset : offset + length]

    def diff_iterate(self, start, length, snapshot, callback, include_parent):
        for extent in self.extents:
            callback(*extent, True)


def test_the_checksum_depends_on_content_and_position_but_not_on_allocation():
    data = bytes(2 * BLOCK - 1) + b"ab"
    assert checksum(Image(data, (2 * BLOCK - 1, 2))) == checksum(Image(data + bytes(3 * BLOCK)))
    assert len({checksum(Image(each)) for each in (data, data[:-1], data[BLOCK:], data[:-1] + b"c", b"")}) == 5


@pytest.mark.parametrize(("name", "members"), [("small", 1), ("lab", 1), ("medium", 2)])
def test_anti_affinity_leaves_a_host_free(name, members):
    assert [each.group for each in layout.guests(cloud_file(name))].count("anti-affinity") == members


@pytest.fixture
def population(tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    found = Population(cloud_file(), State("lab"))
    found.file.parent.mkdir()
    return found


def test_apis_that_do_not_respond_fail_the_audit_and_are_never_recorded(population, monkeypatch):
    def refuse(*_):
        raise OSError("refused")

    monkeypatch.setattr(Access, "member", refuse)
    population.save({"volume/a": {"size": 1}})
    differences = population.audit()
    assert {each.found for each in differences} == {"unreadable: refused"}
    assert {"guest/*", "volume/*", "object/*"} <= {each.resource for each in differences}
    with pytest.raises(NinesError) as error:
        population.save(population.read())
    assert error.value.code == "POPULATION-UNREADABLE"


@pytest.mark.parametrize(("size", "shown"), [(2, None), (1, 1), (Unreadable("timeout"), "unreadable: timeout")])
def test_the_verb_names_differences(nines, population, monkeypatch, size, shown):
    population.save({"volume/a": {"size": 2}})
    monkeypatch.setattr(Population, "read", lambda _: {"volume/a": {"size": size}})
    result = nines("demo", "lab", "--audit", "--json")
    listed = [{"resource": "volume/a", "field": "size", "expected": 2, "found": shown}] if shown else []
    assert json.loads(result.out) == {"cloud": "lab", "ok": not listed, "checked": 1, "differences": listed}
    assert result.code == len(listed)


@pytest.mark.parametrize("text", [None, "{", "[]"])
def test_an_audit_needs_a_valid_manifest(nines, population, text):
    if text:
        population.file.write_text(text)
    assert nines("demo", "lab", "--audit").codes == ["POPULATION-NO-MANIFEST"]


def test_the_options_exclude_each_other(nines):
    assert nines("demo", "lab", "--audit", "--delete").code == 2
