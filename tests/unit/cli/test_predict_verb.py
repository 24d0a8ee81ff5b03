"""`nines predict`: text and JSON output, and exit status."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from cli_result import CliResult, Nines

GOOD = str(Path(__file__).parents[2] / "support/good.yaml")
QUICK = ("--years", "200")
SERVICES = (
    *("token", "api-read", "api-write", "create-guest", "attach-volume", "volume-io", "floating-ip", "dhcp"),
    *("image-download", "s3", "dashboard", "guest"),
)
"""The user-visible services of clouds/lab.yaml."""
GUEST_SERVICES = {"create-guest", "attach-volume", "guest"}
TREE = """<opsa-mef><define-fault-tree name="t">
<define-gate name="top"><or><event name="one"/><and><event name="two"/><event name="three"/></and></or></define-gate>
</define-fault-tree><model-data>
<define-basic-event name="one"><float value="0.1"/></define-basic-event>
<define-basic-event name="two"><float value="0.2"/></define-basic-event>
<define-basic-event name="three"><float value="0.5"/></define-basic-event>
</model-data></opsa-mef>"""


@pytest.fixture
def guestless(tmp_path: Path) -> str:
    """The lab without compute hosts."""
    text = (Path(__file__).parents[3] / "clouds/lab.yaml").read_text()
    start = text.index("  g[1-2]:")
    file = tmp_path / "guestless.yaml"
    file.write_text(text[:start].replace("name: lab", "name: guestless"))
    return str(file)


def parsed(result: CliResult) -> Any:
    assert (result.code, result.err) == (0, "")
    return json.loads(result.out)


def test_json_has_each_service_with_its_figures(nines: Nines) -> None:
    found = parsed(nines("predict", "lab", "--json", *QUICK))
    assert [*found] == ["cloud", "sla", "services", "remarks", "sla_met", "own_sla_met", "attainable_sla", "remedies"]
    assert "FENCE-RACK" in found["remarks"][0]
    assert (found["sla_met"], found["own_sla_met"], found["attainable_sla"]) == (False, True, 0.99982)
    assert (found["cloud"], found["sla"]) == ("lab", 0.9999)
    assert tuple(each["name"] for each in found["services"]) == SERVICES
    for each in found["services"]:
        assert {*each} >= {"name", "availability", "downtime_minutes_per_year", "p_sla_met", "sla_met"}
        assert 0.99 < each["availability"] < 1
        assert each["downtime_minutes_per_year"] == pytest.approx(525_600 * (1 - each["availability"]), rel=1e-6)
        assert 0 <= each["p_sla_met"] <= 1
        assert each["sla_met"] is (each["availability"] >= 0.9999)
        assert each["simulated_years"] == 200
        assert all([*cut] == ["parts", "probability"] and cut["parts"] for cut in each["cut_sets"])
        assert all(
            [*cause] == ["what", "minutes_per_year", "fix", "birnbaum", "fussell_vesely"] for cause in each["causes"]
        )
        assert each["cut_sets"]
        assert each["causes"]


def test_the_default_is_the_cloud_of_the_environment(nines: Nines, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NINES_CLOUD", "small")
    assert parsed(nines("predict", "--json", "--service", "guest", *QUICK))["cloud"] == "small"


def test_a_table_fits_80_columns_and_a_missed_slo_exits_0(nines: Nines) -> None:
    result = nines("predict", "lab", "--set", "sla=99.99999", *QUICK)
    assert (result.code, result.err) == (0, "")
    assert max(map(len, result.out.splitlines())) <= 80
    assert "NOT met" in result.out


@pytest.mark.parametrize(("words", "code"), [((), 1), (("-s", "token"), 1), (("--set", "sla=99.9"), 0)])
def test_the_verdict_is_the_last_line_and_can_fail(nines: Nines, words: tuple[str, ...], code: int) -> None:
    result = nines("predict", "lab", "--fail-below-slo", *words, *QUICK)
    last = result.out.splitlines()[-1]
    assert (result.code, last[:4], "NOT met" in last, "--set rates.site." in result.out) == (code, "SLO ", code, code)


def test_a_remedy_can_be_passed_back(nines: Nines) -> None:
    words = ("predict", "small", "--set", "sla=99.99", "--json", "--fail-below-slo", *QUICK)
    missed = nines(*words)
    assert missed.code == 1
    changes = json.loads(missed.out)["remedies"]["options"][0]["changes"]
    found = parsed(nines(*words, *(f"--set={edit}" for change in changes for edit in change["set"])))
    assert (found["sla_met"], found["remedies"]) == (True, None)


def test_a_skipped_search_is_offered(nines: Nines) -> None:
    out = nines("predict", "racks", "--no-search", *QUICK).out
    assert ("--search" in out, "--set" in out) == (True, False)


def test_failing_below_the_slo_needs_a_prediction(nines: Nines) -> None:
    assert nines("predict", "lab", "--rates", "--fail-below-slo").code == 2


def test_an_event_tree_is_said_to_be_left_out(nines: Nines, tmp_path: Path) -> None:
    file = tmp_path / "tree.xml"
    file.write_text(TREE.replace("<opsa-mef>", '<opsa-mef>\n<define-event-tree name="flood"/>'))
    result = nines("predict", "--open-psa", str(file), "--json")
    assert json.loads(result.out)["probability"] == pytest.approx(0.19)
    assert re.match(rf"{file}:2:1: event tree .?flood.? is left out", result.err)


def test_the_seed_makes_the_output_reproducible(nines: Nines) -> None:
    first, again, other = (nines("predict", "lab", "--json", "--seed", seed, *QUICK).out for seed in "112")
    assert first == again != other


def test_one_service_with_importance_and_sensitivity(nines: Nines) -> None:
    result = nines("predict", "lab", "--service", "token", *QUICK)
    assert result.code == 0
    table, _, rest = result.out.partition("Sensitivity of token")
    bars = rest.partition("\n")[2].partition("\n\n")[0]
    assert re.findall(r"^([a-z0-9-]+) +[0-9]+\.[0-9] ", table, re.MULTILINE) == ["token"]
    assert re.search(r"^ +1\.00e\+00 +\d+\.\d\d%  all control hosts at once$", table, re.MULTILINE), "Birnbaum and F-V"
    assert max(map(len, table.splitlines())) <= 80
    assert len(bars.splitlines()) >= 5
    assert all("|" in line and len(line) <= 80 for line in bars.splitlines())
    found = parsed(nines("predict", "lab", "--service", "token", "--json", *QUICK))
    depends = found["services"][0]["sensitivities"]
    assert (depends[0]["kind"], depends[0]["figure"]) == ("site", "repair_hours"), "the widest first"
    assert {*depends[0]} == {"kind", "figure", "what", "low", "high", "at_low", "at_high"}
    assert [each["name"] for each in found["services"]] == ["token"]


@pytest.mark.parametrize("option", ["--service", "--export"])
def test_a_similar_service_is_suggested(nines: Nines, option: str, guestless: str) -> None:
    result = nines("predict", "lab", option, "tokn")
    assert (result.code, result.out) == (1, "")
    assert all(value in result.err for value in ("PREDICT-SERVICE-UNKNOWN", "did you mean token?"))
    assert nines("predict", guestless, option, "guest").code == 1, "that cloud has no guests"


def test_an_override_is_shown_as_a_comparison(nines: Nines) -> None:
    change = "rates.daemon.per_year=0"
    result = nines("predict", "lab", "--set", change, *QUICK)
    assert result.code == 0
    rows = result.out.partition("\n\n")[0].splitlines()
    assert rows[0].split() == ["service", "min/year", "after", "difference", "availability", "SLO"]
    assert tuple(row.split()[0] for row in rows[1:]) == SERVICES
    assert all(float(row.split()[3]) < 0 for row in rows[1:])
    assert max(map(len, rows)) <= 80
    found = parsed(nines("predict", "lab", "--set", change, "--json", *QUICK))
    before = parsed(nines("predict", "lab", "--json", *QUICK))
    assert [*found] == [*before, "before"]
    assert found["before"] == before["services"]
    for was, now in zip(found["before"], found["services"], strict=True):
        assert was["availability"] < now["availability"]


def test_two_clouds_are_compared(nines: Nines, guestless: str) -> None:
    found = parsed(nines("predict", guestless, "lab", "--json", *QUICK))
    assert found["cloud"] == "lab"
    assert {each["name"] for each in found["before"]} == {*SERVICES} - GUEST_SERVICES
    assert tuple(each["name"] for each in found["services"]) == SERVICES
    result = nines("predict", guestless, "lab", *QUICK)
    assert re.search(r"^guest .* new$", result.out, re.MULTILINE)
    assert nines("predict", guestless, "--cloud", "lab", *QUICK) == result


@pytest.mark.parametrize(
    "words",
    [
        ("lab", "small", "lab"),
        ("lab", "small", "--set", "sla=99"),
        ("lab", "--years", "0"),
        ("lab", "--years", "many"),
        ("lab", "--seed", "-1"),
        ("lab", "--no-such-option"),
    ],
)
def test_invalid_arguments_are_a_usage_error(nines: Nines, words: tuple[str, ...]) -> None:
    result = nines("predict", *words)
    assert (result.code, result.out) == (2, "")
    assert "Usage: nines predict" in result.err


@pytest.mark.parametrize("change", ["nonsense", "sla=", "rates.disk.per_year=-1", "hosts.c9.rack=r1", "sla=[", ""])
def test_an_invalid_override_is_rejected(nines: Nines, change: str) -> None:
    result = nines("predict", "lab", "--set", change, *QUICK)
    if change == "sla=":
        assert result.code == 0, "removing the key restores the default"
        return
    assert (result.code, result.out) == (2, "")
    assert re.match(r"\S*lab\.yaml:[0-9]+:[0-9]+: ", result.err)


def test_an_invalid_file_exits_2_with_locations(nines: Nines, tmp_path: Path) -> None:
    file = tmp_path / "wrong.yaml"
    file.write_text("name: lab\nhost: {}\n")
    for words in ((str(file),), ("lab", str(file)), (str(file), "--json"), (str(file), "--rates")):
        result = nines("predict", *words)
        assert (result.code, result.out) == (2, "")
        assert result.err.startswith(f"{file}:")


def test_svg_chart(nines: Nines, tmp_path: Path) -> None:
    file = tmp_path / "token.svg"
    assert nines("predict", "lab", "--service", "token", "--svg", str(file), *QUICK).code == 0
    picture = ElementTree.parse(file).getroot()
    assert [each.text for each in picture][:1] == ["token issuance (token)"]


def test_svg_needs_a_service_and_a_writable_file(nines: Nines, tmp_path: Path) -> None:
    file = tmp_path / "all.svg"
    result = nines("predict", "lab", "--svg", str(file), *QUICK)
    assert (result.code, result.out) == (2, "")
    assert "--service" in result.err
    assert not file.exists()
    for unwritable in (tmp_path / "no/such/folder.svg", tmp_path):
        result = nines("predict", "lab", "--service", "token", "--svg", str(unwritable), *QUICK)
        assert (result.code, result.out) == (1, "")
        assert all(value in result.err for value in ("PREDICT-WRITE-FAILED", str(unwritable)))
    assert nines("predict", "lab", "--service", "token", "--svg", "a\x00b", *QUICK).code == 2


def test_rates_are_listed_with_sources(nines: Nines) -> None:
    result = nines("predict", "lab", "--rates", "--set", "rates.disk.per_year=0.5")
    assert result.code == 0
    assert "Backblaze" not in result.out
    assert "yours: the cloud file" in result.out
    assert max(map(len, result.out.splitlines())) <= 80
    found = {each["kind"]: each for each in parsed(nines("predict", "lab", "--rates", "--json"))}
    assert "Backblaze" in found["disk"]["source"]
    assert found["disk"]["range"][0] < found["disk"]["per_year"] < found["disk"]["range"][1]


def test_an_exported_tree_has_the_same_probability(nines: Nines, tmp_path: Path) -> None:
    services = {each["name"]: each for each in parsed(nines("predict", GOOD, "--json", *QUICK))["services"]}
    for name in ("token", "attach-volume", "guest"):
        result = nines("predict", GOOD, "--export", name)
        assert (result.code, result.err) == (0, "")
        file = tmp_path / "tree.xml"
        file.write_text(result.out)
        found = parsed(nines("predict", "--open-psa", str(file), "--json"))
        assert [*found] == ["probability", "cut_sets"]
        assert found["probability"] == pytest.approx(services[name]["unavailability_of_structure"], rel=1e-9)
        assert sum(found["cut_sets"]["by_order"].values()) == found["cut_sets"]["count"] > 50


def test_a_tree_is_solved(nines: Nines, tmp_path: Path) -> None:
    file = tmp_path / "tree.xml"
    file.write_text(TREE)
    found = parsed(nines("predict", "--open-psa", str(file), "--json"))
    assert found == {
        "probability": pytest.approx(0.19, rel=1e-12),
        "cut_sets": {"count": 2, "by_order": {"1": 1, "2": 1}},
    }
    few = parsed(nines("predict", "--open-psa", str(file), "--json", "--limit-order", "1"))
    assert few["cut_sets"] == {"count": 1, "by_order": {"1": 1}}
    result = nines("predict", "--open-psa", str(file))
    assert result.out.splitlines() == [
        "top: exact probability 0.19; 3 basic events",
        "2 minimal cut sets; by order: 1: 1, 2: 1",
        "  0.1  one",
        "  0.1  three, two",
    ]


def test_an_invalid_tree_is_reported_with_its_location(nines: Nines, tmp_path: Path) -> None:
    file = tmp_path / "tree.xml"
    file.write_text(TREE.replace('<float value="0.5"/>', '<float value="5"/>'))
    result = nines("predict", "--open-psa", str(file), "--json")
    assert (result.code, result.out) == (2, "")
    assert result.err.startswith(f"{file}:6:")
    assert nines("predict", "--open-psa", str(tmp_path / "none.xml")).code == 2
    file.write_text(TREE)
    result = nines("predict", "--open-psa", str(file), "--top", "tpo")
    assert result.code == 2
    assert "did you mean top?" in result.err


def test_predict_touches_no_state(nines: Nines, tmp_path: Path) -> None:
    nines("predict", "lab", *QUICK)
    assert not (tmp_path / "state").exists()


@pytest.mark.parametrize("option", [("--top", "g"), ("--limit-order", "2")])
def test_top_and_limit_order_require_open_psa(nines: Nines, option: tuple[str, str]) -> None:
    result = nines("predict", "lab", *option)
    assert result.code == 2
    assert "only with --open-psa" in result.err
