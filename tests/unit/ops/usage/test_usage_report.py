"""Spans against brute force, the three formats, and the verb's arguments."""

from __future__ import annotations

import csv
import io
import random

import pytest
from edited_cloud import GOOD
from rich.cells import cell_len
from typer.testing import CliRunner

from fournines.cli.app import application
from fournines.ops.usage import formats, period
from fournines.ops.usage.model import FIGURES, Gap, Project, Usage
from fournines.ops.usage.spans import integral, without

MARCH = period.parse("2026-03")
NAMES = ["=1+1", "+1", "-1", "@A1", "007", "mar-1", 'a,"b";c', "日本語" * 20, "x" * 64]


def usage(names: list, value: float | None = 1.5, gaps: tuple[Gap, ...] = ()) -> Usage:
    figures = {figure.name: value for figure in FIGURES}
    projects = tuple(Project(f"{number}e" * 16, name, figures) for number, name in enumerate(names))
    return Usage("lab", MARCH, MARCH + 86_400, projects, gaps, {})


def test_spans_agree_with_counting_seconds():
    rng = random.Random(1)
    for _ in range(300):
        levels = [(at := rng.randrange(30), at + rng.randint(1, 9), rng.randrange(5)) for _ in range(rng.randrange(9))]
        seen = [[value for start, end, value in levels if start <= second < end] for second in range(40)]
        assert integral(levels * 2) == sum(max(values, default=0) for values in seen)
        left = [second for span in without([(5, 35)], [each[:2] for each in levels]) for second in range(*span)]
        assert left == [second for second in range(5, 35) if not seen[second]]


@pytest.mark.parametrize("value", [0, 1e-9, 9_999_999.999, 1e17, 1e30, None])
def test_the_table_fits_80_columns(value: float | None):
    gaps = tuple(Gap("guests", "h" * 63, MARCH + 9 * at, MARCH + 9 * at + 1) for at in range(30))
    lines = formats.as_table(usage([*NAMES, "\x1b[2J\n", None], value, gaps)).split("\n")
    assert all(cell_len(line) <= 80 and line.isprintable() for line in lines)


def test_projects_of_one_name_are_told_apart():
    assert {"web~0e0e0e0e", "web~1e1e1e1e"} <= set(formats.as_table(usage(["web", "web"])).split())


def test_names_and_ids_stay_text_in_csv_and_unchanged_in_json():
    rows = list(csv.DictReader(io.StringIO(formats.as_csv(usage(NAMES)))))
    assert [row["name"] for row in rows] == [f"'{name}" for name in NAMES]
    assert {(row["id"][0], row["guest_hours"]) for row in rows} == {("'", "1.5")}
    assert [each["name"] for each in formats.as_json(usage(NAMES))["projects"]] == NAMES


def test_every_format_tells_of_gaps():
    found = usage(["a"], gaps=(Gap("images", None, MARCH, MARCH + 1800), Gap("guests", "g1", MARCH, MARCH + 900)))
    assert formats.as_json(found)["unmeasured_hours"] == 0.5
    assert formats.as_csv(found).endswith(",0.5\r\n")
    assert "2026-03-01T00:15:00Z  guests on g1" in formats.as_table(found)


def test_times_are_utc_unless_they_have_an_offset():
    assert {period.parse(each) for each in ("2026-03-01", "2026-03-01T01:00+01:00", period.written(MARCH))} == {MARCH}
    assert period.month_before(period.parse("2026-04")) == MARCH


@pytest.mark.parametrize(
    "arguments",
    ["--from yesterday", "--to 2026-02-30", "--from 0001-01", "--to 2026-03 --from 2026-03", "--csv --json"],
)
def test_bad_arguments_are_named(arguments: str):
    result = CliRunner().invoke(application("usage"), ["usage", "-c", str(GOOD), *arguments.split()])
    assert result.exit_code == 2
    assert arguments.split(maxsplit=1)[0] in result.output


def test_a_cloud_without_metering_is_refused():
    assert CliRunner().invoke(application("usage"), ["usage", "-c", str(GOOD)]).exception.code == "USAGE-NO-METERING"
