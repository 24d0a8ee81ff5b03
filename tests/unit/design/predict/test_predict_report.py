"""The text output of predictions."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence

import pytest
from designs import OWN, cloud

from fournines.design.predict import report
from fournines.design.predict.prediction import Prediction, predict
from fournines.design.predict.rates import rates
from fournines.design.predict.verdict import verdict


def predictions(name: str, *changes: str) -> Sequence[Prediction]:
    return tuple(predict(cloud(name, *changes), years=500))


def test_nines() -> None:
    assert report.nines(0.9999) == pytest.approx(4)
    assert report.nines(0.5) == pytest.approx(0.30103)
    assert report.nines(1) == math.inf
    assert f"{report.nines(0):.1f}" == "0.0"


@pytest.mark.parametrize("name", ["lab", "small", "good"])
@pytest.mark.parametrize("width", [80, 120])
def test_a_table_fits_the_terminal(name: str, width: int) -> None:
    found = predictions(name)
    lines = report.table(found, cloud(name), width)
    assert max(map(len, lines)) <= width
    assert all(line == line.rstrip() and line.isprintable() for line in lines)


def test_figures_of_the_worst_cloud_fit_too() -> None:
    never = "{mttf_hours: 0.01, repair_hours: 1000000}"
    found = predictions("lab", f"rates.hardware={never}", f"rates.daemon={never}")
    assert max(map(len, report.table(found, found[0].cloud, 80))) <= 80
    assert max(map(len, report.comparison(predictions("lab"), found))) <= 80


def test_each_service_has_a_line_and_its_worst_causes() -> None:
    found = predictions("good")
    lines = report.table(found, cloud("good"))
    assert re.fullmatch(r"good: SLO 99\.9 %.* 525\.6 minutes.*", lines[0])
    assert lines[2].split() == [
        "service",
        "nines",
        "availability",
        "min/year",
        "SLO",
        "P(SLO",
        "met)",
        "p50",
        "p90",
        "p95",
    ]
    for each in found:
        (row,) = [line for line in lines if re.match(rf"{each.name} +[0-9]", line)]
        words = row.split()
        assert 0 <= report.nines(each.availability) - float(words[1]) < 0.1
        assert float(words[4]) == pytest.approx(each.downtime_s / 60, abs=0.05)
        assert words[5] == ("met" if each.sla_met else "NOT")
        own = f"own share {each.own.downtime_s / 60:.1f}, met"
        at = lines.index(f"{each.name}: {each.analysis.visible.title}, {each.downtime_s / 60:.1f} min/year; {own}")
        shown = [line for line in lines[at + 1 : at + 8] if re.match(r" {1,7}[0-9]+\.[0-9][0-9]  ", line)]
        for line, cause in zip(shown, report.main_causes(each), strict=False):
            assert line.split()[0] == f"{cause.yearly_s / 60:.2f}"


@pytest.mark.parametrize("changes", [(), ("rates.daemon={per_year: 1000000, restart_seconds: 1, coverage: 1}",)])
def test_the_printed_causes_add_up(changes: tuple[str, ...]) -> None:
    for each in predictions("small", *changes):
        minutes = [float(line.split()[0]) for line in report.breakdown(each, 200)]
        assert sum(minutes) == pytest.approx(each.downtime_s / 60, abs=0.0051)
        assert sum(cause.yearly_s for cause in each.causes) == pytest.approx(each.downtime_s)


def test_a_near_miss_is_not_rounded_up() -> None:
    (token,) = predictions("lab", *OWN)[:1]
    hours = (token.budget_s - token.downtime_s + 1) / 3600
    site = f"rates.site={{per_year: 0.0001, repair_hours: {hours * 10_000}}}"
    found = predictions("lab", "rates.operator.per_year=0", site)[:1]
    assert 0 < found[0].downtime_s - found[0].budget_s < 1.1
    assert report.table(found, found[0].cloud)[3].split()[:3] == ["token", "3.9", "99.9899"]
    assert verdict(found) == "SLO 99.99 % NOT met by token: 52.57 of 52.56 min/year"


def test_the_shortest_timers_get_no_advice_to_shorten_them() -> None:
    for name, advised in (("lab", False), ("good", True)):
        assert any("shorten the failure" in cause.fix for cause in predictions(name)[2].causes) == advised


def test_each_fix_has_a_letter_and_is_listed_once() -> None:
    found = predictions("small")
    text = " ".join(" ".join(report.table(found, cloud("small"))).split())
    causes, _, remedies = text.partition("Fixes:")
    fixes = dict(re.findall(r"\[([a-z]+)\] ([^\[]+?)(?= \[| Based on)", remedies))
    assert [*fixes] == [chr(ord("a") + number) for number in range(len(fixes))]
    assert (
        len({*fixes.values()}) == len(fixes) == len({cause.fix for each in found for cause in report.main_causes(each)})
    )
    for each in found:
        for cause in report.main_causes(each):
            (letter,) = {*re.findall(rf" {re.escape(cause.what)} \[([a-z]+)\]", causes)}
            assert fixes[letter] == cause.fix


def test_assumptions_are_listed() -> None:
    assert "Not counted" not in " ".join(report.table(predictions("lab"), cloud("lab")))
    text = " ".join(report.table(predictions("lab", *OWN), cloud("lab")))
    text = " ".join(text.split())
    assert "no published source: rack, feed, failover, bmc." in text
    assert re.search(r"Not counted: [^;]*site \(0\.25 per year\); [^;]*human error[^;]*\(0\.17 per year\)\.", text)
    assert "not proof" in text
    text = " ".join(" ".join(report.table(predictions("lab", "rates.rack.counted=false"), cloud("lab"))).split())
    assert "no published source: feed, failover, bmc." in text
    own = [f"rates.{kind}={{per_year: 0.1, counted: true}}" for kind in ("rack", "feed", "site", "operator")]
    own += ["rates.failover.coverage=0.9", "rates.bmc.beta=0.2"]
    text = " ".join(report.table(predictions("lab", *own), cloud("lab")))
    assert "published" not in text
    assert "Not counted" not in text


def test_undeclared_failure_domains_are_mentioned() -> None:
    for changes, count in (((), 0), (("racks.r1.feeds=",), 1)):
        lines = report.table(predictions("good", *changes), cloud("good", *changes))
        assert len(re.findall(r"6 of 18 hosts.*DOMAIN-UNKNOWN", " ".join(lines))) == count


def test_a_cloud_without_user_visible_services() -> None:
    assert report.table([], cloud("lab")) == ["lab has no user-visible services"]


def test_a_comparison_shows_each_services_change() -> None:
    before, after = predictions("good", "sla=99.997", "racks.r1.switches=[s1]"), predictions("good", "sla=99.997")
    lines = report.comparison(before, after)
    assert len(lines) == 1 + len(after)
    assert {*map(len, lines)} == {len(lines[0])}
    assert len(lines[0]) <= 80
    for old, new, line in zip(before, after, lines[1:], strict=True):
        name, was, becomes, difference, gain, _, slo = line.split(maxsplit=6)
        assert name == new.name
        assert (float(was), float(becomes)) == pytest.approx((old.downtime_s / 60, new.downtime_s / 60), abs=0.05)
        for shown, exact, digits in (
            (difference, (new.downtime_s - old.downtime_s) / 60, 1),
            (gain, 100 * (new.availability - old.availability), 4),
        ):
            assert float(shown.lstrip("~")) == pytest.approx(exact, abs=0.5 * 10**-digits + 1e-9)
            assert shown[0] == ("0" if not exact else "~" if not round(exact, digits) else "+" if exact > 0 else "-")
        words = {True: "met", False: "NOT met"}
        same = old.sla_met == new.sla_met
        assert slo == (words[new.sla_met] if same else f"{words[old.sla_met]} -> {words[new.sla_met]}")


def test_a_changed_slo_verdict_is_shown() -> None:
    one_switch = "racks.r1.switches=[s1]"
    was, now = (predictions("good", *more)[0].availability for more in ((one_switch,), ()))
    sla = f"sla={50 * (was + now):.10f}"
    before, after = predictions("good", sla, one_switch), predictions("good", sla)
    assert report.comparison(before, after)[1].endswith(" NOT met -> met")
    assert report.comparison(after, before)[1].endswith(" met -> NOT met")


def test_added_and_removed_services_are_shown() -> None:
    without, lab = predictions("lab", "hosts.g1=", "hosts.g2="), predictions("lab")
    lines = report.comparison(without, lab)
    (new,) = [line for line in lines if line.startswith("create-guest")]
    assert new.split()[1] == "-"
    assert new.endswith("new")
    (gone,) = [line for line in report.comparison(lab, without) if line.startswith("create-guest")]
    assert gone.split()[2] == "-"
    assert gone.endswith("removed")


def test_rates_are_listed_with_their_sources() -> None:
    known = rates(cloud("lab", "rates.disk.per_year=0.5", "rates.site.counted=false"))
    lines = report.rates_table(known.values(), 80)
    assert max(map(len, lines)) <= 80
    text = "\n".join(lines)
    assert [line.split(":")[0] for line in lines if not line.startswith(" ")] == [*known]
    assert "site: the whole site (not counted)" in text
    disk = " ".join(text[text.index("disk: ") : text.index("rack: ")].split())
    for value in ("rate 0.5 per year", "MTTR 6 h", "(beta) 1%", "range 2 - 24 h MTTR, 0.1 - 5 % beta"):
        assert value in disk
    assert "yours: the cloud file" in disk
    assert "range 90 - 99.9 % coverage, 0.1 - 2 h MTTR" in " ".join(text.split())
    assert "99.0% succeed; an operator responds in 0.5 h" in text
    assert "Backblaze" not in text
    assert "Uptime Institute" in text


def test_letters_continue_after_z() -> None:
    letters = report._letters()  # pyright: ignore[reportPrivateUsage]
    first = [next(letters) for _ in range(26 + 26 * 26 + 1)]
    assert (first[0], first[25], first[26], first[-1]) == ("a", "z", "aa", "aaa")
    assert len({*first}) == len(first)


def test_other_failovers_are_listed_by_service() -> None:
    found = next(each for each in predictions("small") if each.name == "create-guest")
    (line,) = (each for each in report.breakdown(found, 400) if "other failovers" in each)
    minutes = {name: float(figure) for name, figure in map(str.split, line.split(": ")[1].split(", "))}
    assert {"galera", "haproxy"} <= minutes.keys()
    assert sum(minutes.values()) == pytest.approx(float(line.split()[0]), abs=0.05)


def test_only_identical_cells_share_a_row() -> None:
    found = [each for each in predictions("large") if each.name.startswith("guests-")]
    found[1].__dict__["causes"] = found[1].causes[1:]
    lines = report.table(found, found[0].cloud)
    assert [line.split()[0] for line in lines[3:6]] == ["guests-cell2", "the", "guests-cell3"]
    assert lines[4] == "  the same for cell4, cell5"
