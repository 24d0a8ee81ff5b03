"""An alarm reads its own project only, and calls no internal address. The webhook rule is pure: nothing connects."""

from __future__ import annotations

import random
import sys
from pathlib import Path

import pytest
import requests
from real_prometheus import prometheus

from fournines.services.metering.onhost.alarm_rule import scoped

VALID = [
    "ceilometer_cpu",
    "avg by (resource) ( rate ( ceilometer_cpu { resource_name =~ 'web.*' , } [15m] ) ) / 1e9",
    'ceilometer_cpu { project = "other" } or ceilometer_cpu { project != "mine" }',
    'count ( ceilometer_cpu { resource_name != "}\\"{" } offset 1m ) > bool .5',
    "ceilometer_cpu * on ( resource ) group_left ( resource_name ) ceilometer_cpu { }",
    "max_over_time ( sum ( ceilometer_cpu ) without ( project ) [10m:1m] )",
    'count ( { __name__ =~ ".+" } )',
    '{ project = "other" } or up',
    "ceilometer_cpu { resource_name != `}` } # comment",
]
INVALID = ["", "ceilometer_cpu{", "1up", "ceilometer_cpu{}{}", '"open', "rate(up)", "1+" * 2000]


@pytest.fixture(autouse=True)
def promtool(monkeypatch):
    """See scripts/promtool."""
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=":")


@pytest.mark.needs("prometheus", "promtool")
def test_every_selector_gets_the_project():
    both = 'ceilometer_a{project="p"} / ceilometer_b{project="p",x="ceilometer_c"}'
    assert scoped('ceilometer_a/ceilometer_b{x="ceilometer_c"}', "p").split() == both.split()


@pytest.mark.parametrize(("query", "project"), [*((each, "p") for each in INVALID), (VALID[0], ""), (VALID[0], 'a"')])
@pytest.mark.needs("prometheus", "promtool")
def test_an_invalid_query_is_refused(query: str, project: str):
    with pytest.raises(ValueError, match=r"PromQL|characters|project"):
        scoped(query, project)


@pytest.mark.needs("prometheus", "promtool")
def test_a_query_is_neither_an_option_nor_a_file(tmp_path: Path):
    (tmp_path / "arguments").write_text("up")
    assert scoped("--help", "p") == '--help{project="p"}'
    with pytest.raises(ValueError, match="PromQL"):
        scoped(f"@{tmp_path}/arguments", "p")


@pytest.mark.needs("prometheus", "promtool")
def test_other_projects_make_no_difference_to_prometheus(tmp_path: Path):
    """One day has only the project's own samples, and the next has others too. Queries are valid ones, mutated."""
    alone, shared = 1_772_323_200, 1_772_409_600
    mine, other = (
        f'ceilometer_cpu{{project="{name}",resource="{name}",resource_name="web"}}' for name in ("mine", "other")
    )
    stored = ((mine, alone), (mine, shared), (other, shared), ('up{job="compute"}', shared))
    samples = [f"{series} {9 - back} {at - 60 * back}" for series, at in stored for back in range(5)]
    rng, words = random.Random(1), " ".join(VALID + INVALID[:-1]).split()
    with prometheus(tmp_path, samples) as url, requests.Session() as http:
        http.trust_env = False

        def result(query: str, at: int) -> list | None:
            data = http.post(f"{url}/api/v1/query", {"query": query, "time": at}).json().get("data", {})
            vector = data.get("resultType") == "vector"
            return [(each["metric"], each["value"][1]) for each in data["result"]] if vector else None

        assert result(VALID[0], alone) != result(VALID[0], shared)
        for query in VALID:
            assert result(scoped(query, "mine"), shared) == result(query, alone) is not None
        for _ in range(100):
            parts = rng.choice(VALID).split()
            at = rng.randrange(len(parts))
            parts[at : at + rng.randrange(3)] = rng.sample(words, rng.randrange(3))
            try:
                query = scoped(rng.choice(("", " ")).join(parts), "mine")
            except ValueError:
                continue
            assert result(query, shared) == result(query, alone), query
