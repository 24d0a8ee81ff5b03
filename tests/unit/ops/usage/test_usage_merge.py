"""Reports from two real Prometheus replicas with different gaps. Each scenario has an hour of its own."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import pytest
from edited_cloud import edited
from real_prometheus import prometheus, scraped

from fournines.errors import NinesError
from fournines.ops.usage.merge import collect
from fournines.ops.usage.model import GIB, HOUR, Gap, Usage
from fournines.ops.usage.period import parse
from fournines.services.metering.onhost.meter_exporter import Reading, exposition

pytestmark = pytest.mark.needs("prometheus", "promtool")
WHOLE, COMPLEMENTARY, BLIND, NEW_INTERVAL = (parse(f"2026-03-0{day}T23:30") for day in (1, 2, 3, 4))
NAME = 'a "b" \\ é'
AN_HOUR = {"guest_hours": 2, "vcpu_hours": 6, "volume_byte_hours": 10 * GIB, "sent_bytes": 7 * HOUR}


def polls(host: str, minute: int) -> dict[str, list[Reading]]:
    """One guest stays on g2. Another migrates there, and is on both hosts from minute 20 to 30."""
    if not host:
        volumes = [Reading("volume.size", "p", "v", "old" if minute < 30 else "new", 10)]
        return {"volumes": volumes, "projects": [Reading("project.info", "p", "p", "x" if minute < 50 else NAME, 1)]}
    moving = [Reading("vcpus", "p", "moves", "", 4)] if (minute < 30 if host == "g1" else minute >= 20) else []
    if host == "g1":
        return {"guests": moving, "traffic": []}
    sent = Reading("network.outgoing.bytes.rate", "p", "tap", "", 7)
    return {"guests": [*moving, Reading("vcpus", "p", "stays", "", 2)], "traffic": [sent]}


def stored(replica: str) -> Iterator[str]:
    for began in (WHOLE, COMPLEMENTARY, BLIND, NEW_INTERVAL):
        for host, minute in ((host, minute) for host in ("", "g1", "g2") for minute in range(60)):
            at, interval = began + 60 * minute, 300
            yield from [f'up{{job="compute",host="{host}"}} 1 {at}'] if host else []
            missed = {"a": {"": range(10), "g1": range(15, 35)}, "b": {"": range(10, 25), "g2": range(15, 35)}}
            if began == COMPLEMENTARY and minute in missed[replica].get(host, ()):
                continue
            if began == BLIND and minute in {"": range(15, 45), "g1": range(15)}.get(host, ()):
                continue
            if began == NEW_INTERVAL and minute >= {"g1": 22, "g2": 41}.get(host, 12 if replica == "a" else 17):
                interval = 60
            for kind, readings in polls(host, minute).items() if at % interval == 0 else ():
                yield from scraped(exposition(kind, readings, at, interval), host)


@dataclass
class Controller:
    """Runs the query program here, until it has answered `answers` times."""

    name: str
    url: str
    answers: int

    def argv(self, command: Sequence[str]) -> list[str]:
        self.answers -= 1
        return [*command[:-1], self.url] if self.answers >= 0 else ["sh", "-c", "echo no route >&2; exit 255"]


@pytest.fixture(scope="module")
def report(tmp_path_factory: pytest.TempPathFactory):
    cloud = edited("services.ceilometer={}")
    folder = tmp_path_factory.mktemp
    with prometheus(folder("a"), stored("a")) as a, prometheus(folder("b"), stored("b")) as b:

        def read(start: int, seconds: int = HOUR, answers: tuple[int, ...] = (99, 99, 99)) -> Usage:
            names = [host.name for host in cloud.having("control")]
            fleet = {each[0]: Controller(*each) for each in zip(names, (a, b, b), answers, strict=True)}
            return collect(cloud, fleet, (start, start + seconds))

        yield read


def figures(usage: Usage) -> dict:
    (project,) = usage.projects
    return {name: project.figures[name] for name in AN_HOUR}


def gaps(usage: Usage) -> list[Gap]:
    return [gap for gap in usage.gaps if gap.kind in ("guests", "volumes")]


@pytest.mark.parametrize("start", [WHOLE, COMPLEMENTARY, NEW_INTERVAL])
def test_each_second_counts_once(report, start: int):
    usage = report(start)
    assert figures(usage) == pytest.approx(AN_HOUR)
    assert (gaps(usage), usage.unreachable, usage.projects[0].name) == ([], {}, NAME)


def test_adjacent_periods_add_up(report):
    first, second = figures(report(COMPLEMENTARY, 1234)), figures(report(COMPLEMENTARY + 1234, HOUR - 1234))
    assert first["guest_hours"] == pytest.approx(2 * 1234 / HOUR)
    assert {name: first[name] + second[name] for name in AN_HOUR} == pytest.approx(AN_HOUR)


def test_unmeasured_time_is_listed_and_not_counted(report):
    usage = report(BLIND)
    assert gaps(usage) == [Gap("guests", "g1", BLIND, BLIND + 900), Gap("volumes", None, BLIND + 900, BLIND + 2700)]
    assert figures(usage) == pytest.approx(
        AN_HOUR | {"guest_hours": 1.75, "vcpu_hours": 5, "volume_byte_hours": 5 * GIB}
    )
    assert usage.projects[0].figures["image_byte_hours"] is None


def test_years_without_samples_are_one_gap(report):
    start = parse("2020-01")
    assert Gap("volumes", None, start, WHOLE) in report(start, WHOLE + HOUR - start).gaps


@pytest.mark.parametrize("answers", [0, 1, 2])
def test_a_replica_may_fail_at_any_point(report, answers: int):
    usage = report(WHOLE, answers=(answers, 99, 99))
    assert figures(usage) == pytest.approx(AN_HOUR)
    assert list(usage.unreachable.values()) == ["no route"]


def test_no_replica_is_an_error(report):
    with pytest.raises(NinesError) as caught:
        report(WHOLE, answers=(0, 0, 0))
    assert caught.value.code == "USAGE-NO-REPLICA"
