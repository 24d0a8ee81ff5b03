"""The search for the fewest changes, checked by loading and predicting what it proposes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import combinations

import pytest
from designs import FILES, OWN, REPOSITORY, cloud, predicted

from fournines.design.predict.prediction import predict
from fournines.design.remedies import search
from fournines.design.remedies.change import Change, Remedies
from fournines.design.remedies.text import text
from fournines.design.remedies.topology import RULES
from fournines.design.remedies.tuning import settings
from fournines.model import load_with_places
from fournines.model.spec.document import plain
from fournines.services import catalogue


def searched(service: str, name: str, *changes: str) -> Remedies:
    def load(more: Sequence[str]):
        return load_with_places(FILES[name], catalogue(), [*changes, *more])

    found = search.remedies([predicted(service, name, *changes)], load(())[1], load)
    assert found is not None
    assert max(map(len, text(found))) <= 80
    return found


def edits(changes: Iterable[Change]) -> list[str]:
    return [edit for change in changes for edit in change.edits]


@pytest.mark.parametrize(
    ("service", "changes", "kinds"),
    [
        ("create-guest", ["sla=99.99"], ["timer"]),
        ("token", ["sla=99.99", "rates.hardware.repair_hours=72"], ["repair"]),
        ("token", ["sla=99.99", "hosts.ctl3="], ["host"]),
        ("token", ["sla=99.99", "hosts.ctl2.rack=r1", "rates.rack.per_year=1"], ["rack"]),
        ("dhcp", ["sla=99.99", "racks.r[1-3].feeds=[a]", "rates.feed.per_year=1"], ["feed"]),
        ("guest", ["sla=99.99", "hosts.cmp1.bmc="], ["bmc"]),
        ("volume-io", ["sla=99.99", "services.ceph.min_size=3"], ["service"]),
        ("volume-io", ["sla=99.995", "services.ceph.failure_domain=host"], ["service"]),
        (
            "token",
            ["sla=99.99", "hosts.ctl3=", "racks.r[1-3].switches=s1", "rates.switch.per_year=3"],
            ["host", "switch"],
        ),
    ],
)
def test_the_changes_meet_the_slo_and_each_is_needed(service: str, changes: list[str], kinds: list[str]) -> None:
    changes = [*OWN, *changes]
    found = searched(service, "good", *changes)
    assert found.fewest
    assert [change.kind for change in found.options[0].changes] == kinds
    for option in found.options:
        again = predicted(service, "good", *changes, *edits(option.changes))
        assert again.sla_met
        assert again.downtime_s == pytest.approx(option.worst.downtime_s)
        for fewer in combinations(option.changes, len(kinds) - 1):
            assert not predicted(service, "good", *changes, *edits(fewer)).sla_met


@pytest.mark.parametrize(
    ("service", "changes", "kinds"),
    [
        ("token", [], ["site"]),
        ("token", ["rates.site={mttf_hours: 8760, repair_hours: 24}"], ["site"]),
        ("token", ["rates.hardware.repair_hours=72"], ["site", "repair"]),
    ],
)
def test_an_slo_out_of_reach_for_one_site_gets_the_rates_that_reach_it(service, changes, kinds) -> None:
    changes = ["sla=99.99", *changes]
    found = searched(service, "good", *changes)
    (option,) = found.options
    assert [change.kind for change in option.changes] == kinds
    assert "out of reach for one site" in text(found)[0]
    again = predicted(service, "good", *changes, *edits(option.changes))
    assert again.downtime_s == pytest.approx(option.worst.downtime_s)
    assert 0.85 * again.budget_s < again.downtime_s <= again.budget_s, "met, and no more is asked than needed"
    for fewer in combinations(option.changes, len(kinds) - 1):
        assert not predicted(service, "good", *changes, *edits(fewer)).sla_met


def test_the_site_is_left_alone_if_the_design_can_meet_the_slo() -> None:
    found = searched("token", "good", "sla=99.98", "rates.hardware.repair_hours=72")
    assert [[change.kind for change in option.changes] for option in found.options] == [["repair"]]


def test_a_repair_time_is_lowered_no_further_than_needed() -> None:
    (option,) = searched("token", "good", *OWN, "sla=99.99", "rates.hardware.repair_hours=72").options
    assert edits(option.changes) == ["rates.hardware.repair_hours=12"]
    assert not predicted("token", "good", *OWN, "sla=99.99", "rates.hardware.repair_hours=24").sla_met


def test_an_slo_out_of_reach_gets_the_closest_design() -> None:
    found = searched("token", "lab", "sla=99.9999")
    (closest,) = found.options
    assert (found.fewest, closest.worst.sla_met) == (False, False)
    assert closest.worst.downtime_s < predicted("token", "lab").downtime_s
    assert "site outages and operator errors" in "\n".join(text(found))


def test_an_unfinished_search_does_not_claim_the_fewest(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "_WORK", 0)
    found = searched("token", "good", *OWN, "sla=99.9978")
    assert (found.fewest, found.options[0].worst.sla_met) == (False, True)
    assert "at most" in text(found)[0]


def test_no_timer_is_proposed_that_is_short_enough_or_contradicts_another() -> None:
    assert {each.kind for each in settings(cloud("lab"))} == {"repair"}
    names = {each.name for each in settings(cloud("good"))}
    assert "corosync_token" in names
    assert names.isdisjoint({"corosync_consensus", "fence"})


@pytest.mark.parametrize("name", ["two-controllers", "hosting", "research", "community", "small"])
def test_every_proposal_loads_and_is_not_made_again(name: str) -> None:
    path, made = REPOSITORY / f"clouds/{name}.yaml", []
    design, document = load_with_places(path, catalogue())
    for rule in RULES:
        if change := rule(design, plain(document)):
            made += change.edits
            design, document = load_with_places(path, catalogue(), made)
            assert change.kind == "host" or rule(design, plain(document)) is None
    assert made
    assert next(predict(design)).own.sla_met
