"""Sensitivity analysis and its tornado chart."""

from __future__ import annotations

import re
from xml.etree import ElementTree

import pytest
from designs import predicted

from fournines.design.predict import tornado
from fournines.design.predict.sensitivity import Bar, sensitivities

SVG = "{http://www.w3.org/2000/svg}"
WIDE = Bar("daemon", "per_year", "one service's daemons", 2, 24, 5.0, 65.0)
NARROW = Bar("failover", "coverage", "whether it succeeds & what <not>", 0.9, 0.999, 40.0, 10.0)
COMMON = ("per_year", "repair_hours", "beta")
BARS, NOW = (WIDE, NARROW), 20.0


def drawn(text: str) -> tuple[list[tuple[str, float, float]], float]:
    """From an SVG: each bar's label, left end and right end, top to bottom, and the x of the current-value line."""
    root = ElementTree.fromstring(text)
    assert root.tag == f"{SVG}svg"
    names = [
        each.text or "" for each in root.iter(f"{SVG}text") if each.get("text-anchor") == "end" and not is_number(each)
    ]
    bars = [each for each in root.iter(f"{SVG}rect") if each.get("x") is not None]
    bars.sort(key=lambda each: number(each, "y"))
    assert len({number(each, "y") for each in bars}) == len(bars), "bars do not overlap"
    ends = [(number(each, "x"), number(each, "x") + number(each, "width")) for each in bars]
    (line,) = root.iter(f"{SVG}line")
    assert line.get("x1") == line.get("x2")
    return [(name, *end) for name, end in zip(names, ends, strict=True)], number(line, "x1")


def number(element: ElementTree.Element, key: str) -> float:
    return float(element.get(key, "nan"))


def is_number(element: ElementTree.Element) -> bool:
    return re.fullmatch(r"[0-9.]+", element.text or "") is not None


def test_bars_are_the_figures_at_the_ends_of_each_range_the_widest_first() -> None:
    found = predicted("token", "lab")
    bars = sensitivities(found)
    assert [bar.width for bar in bars] == sorted((bar.width for bar in bars), reverse=True)
    drawn = [(bar.kind, bar.figure) for bar in bars]
    assert len({*drawn}) == len(drawn)
    shared = {(kind, figure) for kind in ("hardware", "system", "daemon", "feed", "switch") for figure in COMMON}
    assert {*drawn} >= shared | {("failover", "coverage"), ("failover", "repair_hours")}
    for bar in bars:
        for value, minutes in ((bar.low, bar.at_low), (bar.high, bar.at_high)):
            other = predicted("token", "lab", f"rates.{bar.kind}.{bar.figure}={value}")
            assert minutes == pytest.approx(other.downtime_s / 60, rel=1e-12), bar.label
        if bar.figure == "coverage":
            assert bar.at_low > found.downtime_s / 60 > bar.at_high, "higher coverage means less downtime"
        else:
            assert bar.at_low < found.downtime_s / 60 < bar.at_high


def test_overridden_or_uncounted_parameters_have_no_bar() -> None:
    kinds = {bar.kind for bar in sensitivities(predicted("token", "lab", "rates.hardware.per_year=2"))}
    assert {"hardware", "daemon"} <= kinds
    for figure in COMMON:
        found = sensitivities(predicted("token", "lab", f"rates.hardware.{figure}=0.03"))
        assert {bar.figure for bar in found if bar.kind == "hardware"} == {*COMMON} - {figure}
    assert "site" in kinds
    assert "site" not in {bar.kind for bar in sensitivities(predicted("token", "lab", "rates.site.counted=false"))}
    assert "disk" not in kinds, "tokens depend on no disk"


@pytest.mark.parametrize("width", [60, 80, 120])
def test_text_bars_span_the_line_width(width: int) -> None:
    wide, narrow = tornado.text(BARS, NOW, width)
    assert max(map(len, (wide, narrow))) <= width
    assert len(wide) > width - 12
    assert wide.startswith("daemon: 2 - 24 per year")
    assert narrow.startswith("failover: 90 - 99.9 % coverage")
    assert re.search(r" 5\.0 [=|]+ +65\.0$", wide)
    assert re.search(r" 10\.0 +[=|]+ +40\.0$", narrow), "the lower downtime is on the left, whichever bound gives it"
    assert wide.index("|") == narrow.index("|"), "the current value is in the same column"
    of_wide, of_narrow = (len(re.findall("[=|]", line)) for line in (wide, narrow))
    assert of_narrow == pytest.approx(of_wide / 2, abs=1)


def test_a_current_value_outside_all_bars_is_drawn_at_the_edge() -> None:
    for now in (-100.0, 1e6):
        for line in tornado.text(BARS, now, 80):
            assert line.count("|") == 1
            assert len(line) <= 80


def test_a_chart_without_bars_has_a_message() -> None:
    (line,) = tornado.text([], 3.0)
    assert "no uncertain parameter" in line
    text = tornado.svg([], 3.0, "token")
    assert drawn(text)[0] == []
    assert line in text


def test_a_single_zero_width_bar_is_drawn() -> None:
    flat = Bar("rack", "per_year", "a rack", 0.1, 0.2, 5.0, 5.0)
    (line,) = tornado.text([flat], 5.0)
    assert line.count("|") == 1
    (((_, left, right),), now) = drawn(tornado.svg([flat], 5.0, "flat"))
    assert left <= now <= right


def test_svg_bars_are_in_order_and_to_scale() -> None:
    ((wide, narrow), now) = drawn(tornado.svg(BARS, NOW, "a <token> & more"))
    assert [wide[0], narrow[0]] == ["daemon: 2 - 24 per year", "failover: 90 - 99.9 % coverage"]
    scale = (wide[2] - wide[1]) / 60
    assert narrow[1] - wide[1] == pytest.approx(5 * scale, abs=0.2)
    assert narrow[2] - wide[1] == pytest.approx(35 * scale, abs=0.2)
    assert now - wide[1] == pytest.approx(15 * scale, abs=0.2)


def test_svg_has_titles_and_stays_in_its_viewbox() -> None:
    root = ElementTree.fromstring(tornado.svg(BARS, NOW, "a <token> & more"))
    assert [each.text for each in root.iter(f"{SVG}title")] == [
        "a <token> & more",
        "one service's daemons: 5.00 to 65.00 minutes",
        "whether it succeeds & what <not>: 10.00 to 40.00 minutes",
    ]
    _, _, width, height = map(float, root.get("viewBox", "").split())
    for each in root.iter(f"{SVG}rect"):
        if each.get("x") is not None:
            assert 0 <= number(each, "x") <= number(each, "x") + number(each, "width") <= width
            assert 0 <= number(each, "y") <= number(each, "y") + number(each, "height") <= height


@pytest.mark.parametrize("service", ["token", "api-write", "volume-io"])
def test_the_chart_of_a_real_service_fits(service: str) -> None:
    found = predicted(service, "lab")
    bars = sensitivities(found)
    lines = tornado.text(bars, found.downtime_s / 60)
    assert max(map(len, lines)) <= 80
    names = [name for name, _, _ in drawn(tornado.svg(bars, found.downtime_s / 60, service))[0]]
    assert len(lines) == len(names) == len(bars)
    assert names == [bar.label for bar in bars]
    assert all(line.startswith(name) for line, name in zip(lines, names, strict=True))
