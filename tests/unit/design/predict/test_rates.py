"""Failure rates: the documented defaults, and overrides in the cloud file."""

from __future__ import annotations

import math
import re
from pathlib import Path

import pytest
from designs import analysed, changed, cloud, predicted
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from fournines.design.predict.outages import outages
from fournines.design.predict.prediction import predict
from fournines.design.predict.rates import Rate, defaults, ranges_of, rates
from fournines.errors import SpecError
from fournines.model.spec.edits import parse
from fournines.model.spec.rates import Rates

LAB = (Path(__file__).parents[4] / "clouds/lab.yaml").read_text()
BASES = {"published", "assumed"}


def of(kind: str, *changes: str) -> Rate:
    return rates(cloud("lab", *changes))[kind]


def test_every_default_has_a_source_a_date_and_a_range_around_it() -> None:
    assert {*defaults()} >= {"hardware", "system", "daemon", "disk", "rack", "feed", "switch", "failover", "site"}
    for kind, rate in defaults().items():
        for figure, name in ranges_of(kind).items():
            (low, high), value = getattr(rate, name), getattr(rate, figure)
            assert 0 < low < value < high or not (low or value or high), (kind, figure)
        assert rate.basis in BASES
        assert rate.source
        assert re.fullmatch(r"20\d\d-\d\d", rate.date), kind
        assert not rate.own
        assert rate.counted


def test_the_cloud_file_schema_has_the_same_kinds_as_the_defaults() -> None:
    assert [*Rates.model_fields] == [*defaults()]


def test_published_figures_are_as_published() -> None:
    assert defaults()["hardware"].per_year == pytest.approx(1)
    assert defaults()["system"].per_year == pytest.approx(8760 / 2893)
    assert defaults()["daemon"].per_year == pytest.approx(8760 / 788.4)
    assert defaults()["disk"].per_year == 0.0157


def test_mttf_hours_and_per_year_are_equivalent() -> None:
    by_time, by_number = of("disk", "rates.disk.mttf_hours=87600"), of("disk", "rates.disk.per_year=0.1")
    assert by_time == by_number
    assert by_time.per_year == pytest.approx(0.1)


def test_an_override_replaces_only_its_own_value() -> None:
    default, changed_rate = of("switch"), of("switch", "rates.switch={per_year: 1, repair_hours: 9}")
    assert (changed_rate.per_year, changed_rate.repair_hours, changed_rate.beta) == (1, 9, default.beta)
    assert (changed_rate.own, changed_rate.basis, changed_rate.source) == (True, "yours", "the cloud file")
    assert changed_rate.range == (1, 1), "the default range does not apply to an overridden value"
    assert of("switch", "rates.switch.repair_hours=9").range == default.range
    assert changed_rate.repair_range == (9, 9)
    assert changed_rate.beta_range == default.beta_range
    own = of("switch", "rates.switch={per_year: 1, range: [0.5, 2], repair_range: [1, 9], beta_range: [0, 1]}")
    assert (own.range, own.repair_range, own.beta_range) == ((0.5, 2), (1, 9), (0, 1))
    assert of("failover", "rates.failover.coverage=0.9").range == (0.9, 0.9)
    others = rates(cloud("lab", "rates.switch.per_year=1"))
    assert {kind for kind, rate in others.items() if rate.own} == {"switch"}


def test_an_override_changes_the_probabilities() -> None:
    default = analysed("volume-io", "lab")
    often = analysed("volume-io", "lab", "rates.disk.per_year=1.57")
    for name, part in default.structure.parts.items():
        if part.kind == "disk":
            assert often.probabilities[name] == pytest.approx(100 * default.probabilities[name], rel=2e-3)
        else:
            assert often.probabilities[name] == default.probabilities[name]
    assert often.unavailability > default.unavailability


def test_an_uncounted_rate_adds_no_downtime() -> None:
    without = predicted("volume-io", "lab", "rates.disk.counted=false")
    assert without.analysis.probabilities["disk a of s1"] == 0
    never = analysed("volume-io", "lab", "rates.disk.per_year=0")
    assert without.analysis.unavailability == never.unavailability
    assert predicted("volume-io", "lab").losses
    assert not predicted("volume-io", "lab", "rates.failover.counted=false").losses


def test_a_part_that_never_fails_is_always_up() -> None:
    never = of("rack", "rates.rack.per_year=0")
    assert (never.unavailability, never.failures_per_year) == (0, 0)
    assert of("rack", "rates.rack.repair_hours=0").unavailability == 0


INVALID = {
    "disk: {per_year: -1}": "greater than or equal to 0",
    "disk: {per_year: 1000001}": "less than or equal to 1000000",
    "disk: {per_year: .nan}": "must be a number",
    "disk: {per_year: .inf}": "must be a number",
    "disk: {per_year: often}": "number",
    "disk: {mttf_hours: 0}": "0.01",
    "disk: {mttf_hours: -5}": "0.01",
    "disk: {mttf_hours: 1.0e-320}": "0.01",
    "disk: {repair_hours: -1}": "greater than or equal to 0",
    "disk: {beta: 1.01}": "less than or equal to 1",
    "disk: {beta: -0.01}": "greater than or equal to 0",
    "failover: {coverage: 2}": "less than or equal to 1",
    "disk: {counted: perhaps}": "true or false|boolean",
    "disk: {per_year: 1, mttf_hours: 8760}": "mttf_hours (and|or) per_year",
    "disk: {per_yaer: 1}": "did you mean per_year",
    "disc: {per_year: 1}": "did you mean disk",
    "disk: {range: [2, 1]}": r"first: \[1, 2\]",
    "disk: {range: [0, 1]}": "greater than or equal to 0.000001",
    "disk: {range: 3}": "must be a list",
    "disk: {beta_range: [0.1, 1.5]}": "less than or equal to 1",
    "failover: {range: [0.9, 1.5]}": "succeeds, at most 1",
    "failover: {beta_range: [0, 1]}": r"failover\.beta_range: .*failovers",
    "failover: {per_year: 4}": r"failover\.per_year: .*failovers.*coverage",
    "failover: {mttf_hours: 4}": r"failover\.mttf_hours: .*failovers",
    "failover: {beta: 0.1}": r"failover\.beta: .*failovers",
    "failover: {restart_seconds: 1}": r"failover\.restart_seconds: .*failovers",
}


@pytest.mark.parametrize("override", INVALID)
def test_an_invalid_rate_is_rejected_with_its_location(override: str, tmp_path: Path) -> None:
    file = tmp_path / "cloud.yaml"
    with pytest.raises(SpecError) as caught:
        changed(file, f"{LAB}\nrates:\n  {override}\n")
    (line,) = caught.value.message.splitlines()
    row = len(f"{LAB}\nrates:\n".splitlines()) + 1
    place = re.match(rf"{re.escape(str(file))}:{row}:(\d+): .*\brates\b", line)
    assert place, line
    assert 3 <= int(place[1]) <= 3 + len(override), "the column is within that line"
    assert re.search(INVALID[override], line), line


def test_parts_that_are_hardly_ever_up_have_no_negative_number_of_outages() -> None:
    """With these rates, rounding yields -3e-15 outages per year unless it is clamped."""
    words = ["rates.disk.mttf_hours=0.25", "rates.disk.repair_hours=4524.0", "rates.daemon.mttf_hours=1.75"]
    for found in predict(cloud("lab", *words), years=10):
        often = math.fsum(each.per_year for each in outages(found.analysis))
        assert often >= found.analysis.unavailability * (1 - 1e-12)
        assert 0 <= found.as_json()["availability"] <= 1


@settings(max_examples=60, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(
    st.dictionaries(
        st.sampled_from(sorted(defaults())),
        st.fixed_dictionaries(
            {},
            optional={
                "mttf_hours": st.floats(0.01, 1e9) | st.sampled_from([0.01, 1e9]),
                "repair_hours": st.floats(0, 1e6) | st.sampled_from([0.0, 1e6]),
                "restart_seconds": st.floats(0, 1e6),
                "coverage": st.floats(0, 1) | st.sampled_from([0.0, 1.0]),
                "beta": st.floats(0, 1) | st.sampled_from([0.0, 1.0]),
                "counted": st.booleans(),
            },
        ),
        max_size=4,
    )
)
@example({kind: {"mttf_hours": 0.01, "repair_hours": 1e6, "coverage": 0.0, "beta": 1.0} for kind in defaults()})
@example({kind: {"mttf_hours": 0.01, "repair_hours": 0.0, "coverage": 0.0, "beta": 0.0} for kind in defaults()})
@example({"disk": {"mttf_hours": 1.0, "repair_hours": 350_270.0}})
def test_any_valid_rates_can_be_predicted(override: dict[str, dict[str, float | bool]]) -> None:
    # Fixed-point notation: YAML requires a decimal point before an exponent.
    words = [
        f"rates.{kind}.{key}={str(value).lower() if isinstance(value, bool) else f'{value:.17f}'}"
        for kind, entry in override.items()
        for key, value in entry.items()
        if kind != "failover" or key in ("repair_hours", "coverage", "counted")
        if kind != "bmc" or key in ("beta", "counted")
    ]
    parse(words)
    for found in predict(cloud("lab", *words), years=10):
        output = found.as_json()
        assert 0 <= output["availability"] <= 1
        assert 0 <= output["unavailability_of_structure"] <= 1
        assert 0 <= output["p_sla_met"] <= 1
        assert all(0 <= cause["minutes_per_year"] < float("inf") for cause in output["causes"])
