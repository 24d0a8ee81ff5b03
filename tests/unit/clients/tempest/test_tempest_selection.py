import re

import pytest

from fournines.clients.tempest import install
from fournines.clients.tempest.selection import SelectionError, area, exclusions, regex_of, select

TOKEN = "tempest.api.identity.v3.test_tokens.Tokens.test_create"
LONGER = "tempest.api.identity.v3.test_tokens.Tokens.test_create_smoke"
SLOW = "tempest.api.compute.servers.test_servers.Servers.test_rebuild"
SCENARIO = "tempest.scenario.test_server_basic_ops.Basic.test_ops"
SERIAL = "tempest.serial_tests.api.compute.admin.test_aggregates.Aggregates.test_add"
EXCLUDED = "tempest.api.object_storage.test_account_services.AccountTest.test_list_no_account_metadata"


@pytest.fixture
def listing(tmp_path):
    lines = [f"{SERIAL}[id-0]", f"{TOKEN}[id-1,smoke]", f"{LONGER}[id-2]", f"{SLOW}[id-3,slow]", f"{EXCLUDED}[id-4]"]
    (tmp_path / "tests.txt").write_text("\n".join([*lines, f"{SCENARIO}[compute,id-5,smoke]"]))
    return tmp_path / "tests.txt"


@pytest.mark.parametrize(
    ("wanted", "ids", "excluded"),
    [
        ("smoke", (SCENARIO, TOKEN), []),
        ("api", (TOKEN, LONGER), [EXCLUDED]),
        ("id-3", (SLOW,), []),
        (".", (SCENARIO, TOKEN, LONGER, SLOW, SERIAL), [EXCLUDED]),
    ],
)
def test_selection(listing, wanted, ids, excluded):
    found = select(wanted, listing)
    assert (found.ids, list(found.excluded)) == (ids, excluded)


@pytest.mark.parametrize("wanted", ["(", "", "nothing", "test_list_no_account_metadata", "a{99999999999}"])
def test_a_selection_that_runs_nothing_is_refused(listing, wanted):
    with pytest.raises(SelectionError) as caught:
        select(wanted, listing)
    assert (caught.value.code, caught.value.exit_code) == ("TEMPEST-SELECTION-INVALID", 2)


def test_only_scenarios_log_in(listing):
    assert [group.validation for group in select("smoke", listing).groups] == [True, False]


def test_the_regex_of_tests_selects_exactly_them(listing):
    assert set(select(regex_of([TOKEN, SLOW]), listing).ids) == {TOKEN, SLOW}
    assert select(regex_of([TOKEN.replace("test_create", "tearDownClass")]), listing).ids == (TOKEN, LONGER)


def test_areas():
    assert list(map(area, (TOKEN, SERIAL, EXCLUDED, SCENARIO))) == ["identity", "compute", "object storage", "scenario"]


@pytest.mark.parametrize("exclusion", exclusions(), ids=lambda each: each.regex)
def test_each_exclusion_has_a_valid_reason(exclusion):
    assert not re.search(exclusion.regex, TOKEN)
    assert re.match(r"(Not offered|RGW is not Swift).{10}", exclusion.reason)


def test_the_lock_file_has_hashes_and_no_index_url():
    text = install.LOCK.read_text()
    assert all(f"\n{pin} " in text for pin in install.LOCK.with_suffix(".in").read_text().split())
    assert "://" not in text
    assert len(re.findall(r"^\S+==.*\n    --hash=sha256:", text, re.M)) == len(re.findall(r"^\w", text, re.M)) > 20
