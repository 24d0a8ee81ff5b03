"""The results of a run: their totals, their JSON, and JUnit XML."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal
from xml.etree import ElementTree

from fournines.clients.tempest.selection import AREAS, area

Status = Literal["passed", "failed", "skipped", "excluded"]
_TRACEBACK = "Traceback (most recent call last):\n"
_NOT_XML = re.compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


@dataclass(frozen=True, slots=True)
class Result:
    id: str
    """`module.Class.method`. The method is `tearDownClass` for a failure of that fixture."""
    status: Status
    reason: str = ""
    """One line: the cause of a failure, or why the test did not run."""
    seconds: float = 0
    traceback: str = ""

    def as_json(self) -> dict[str, Any]:
        fields = {"id": self.id, "area": area(self.id), "status": self.status, "reason": self.reason}
        return {**fields, "seconds": round(self.seconds, 3)}


@dataclass(frozen=True, slots=True)
class Totals:
    passed: int
    failed: int
    skipped: int
    excluded: int

    @property
    def pass_rate(self) -> float | None:
        """The fraction of the tests that ran; None if none did."""
        return self.passed / (self.passed + self.failed) if self.passed + self.failed else None

    def as_json(self) -> dict[str, Any]:
        counts = {"passed": self.passed, "failed": self.failed, "skipped": self.skipped, "excluded": self.excluded}
        return {**counts, "pass_rate": self.pass_rate}


def totals(results: Sequence[Result]) -> Totals:
    statuses = [each.status for each in results]
    return Totals(*(statuses.count(each) for each in ("passed", "failed", "skipped", "excluded")))


@dataclass(frozen=True, slots=True)
class Outcome:
    cloud: str
    selection: str
    admin: bool
    folder: Path
    results: tuple[Result, ...]
    unfinished: tuple[str, ...]
    """The IDs of selected tests without a result."""
    leftovers: tuple[str, ...]
    """What the cleanup could not delete."""
    interrupted: bool
    seconds: float

    @property
    def failures(self) -> tuple[Result, ...]:
        return tuple(sorted((each for each in self.results if each.status == "failed"), key=lambda each: each.id))

    @property
    def ok(self) -> bool:
        return totals(self.results).pass_rate == 1 and not (self.unfinished or self.leftovers or self.interrupted)

    def areas(self) -> dict[str, list[Result]]:
        """The results of each area that has any."""
        found: dict[str, list[Result]] = {name: [] for name in AREAS}
        for each in self.results:
            found.setdefault(area(each.id), []).append(each)
        return {name: results for name, results in found.items() if results}

    def as_json(self) -> dict[str, Any]:
        return {
            "cloud": self.cloud,
            "ok": self.ok,
            "selection": self.selection,
            "admin": self.admin,
            "interrupted": self.interrupted,
            "seconds": round(self.seconds, 1),
            "folder": str(self.folder),
            "totals": totals(self.results).as_json(),
            "areas": {name: totals(results).as_json() for name, results in self.areas().items()},
            "tests": [each.as_json() for each in self.results],
            "unfinished": list(self.unfinished),
            "leftovers": list(self.leftovers),
        }

    def junit(self) -> bytes:
        """A suite for each area. An unfinished test is an error, so that CI cannot take a partial run for a pass."""
        root = ElementTree.Element("testsuites", name="tempest", time=f"{self.seconds:.3f}")
        areas = self.areas()
        for name in dict.fromkeys([*areas, *map(area, self.unfinished)]):
            results, unfinished = areas.get(name, []), [each for each in self.unfinished if area(each) == name]
            counts = totals(results)
            suite = ElementTree.SubElement(
                root,
                "testsuite",
                name=name,
                tests=str(len(results) + len(unfinished)),
                failures=str(counts.failed),
                errors=str(len(unfinished)),
                skipped=str(counts.skipped + counts.excluded),
                time=f"{sum(each.seconds for each in results):.3f}",
            )
            for each in results:
                case = _case(suite, each.id, each.seconds)
                if each.status == "failed":
                    failure = ElementTree.SubElement(case, "failure", message=_xml(each.reason))
                    failure.text = _xml(each.traceback)
                elif each.status != "passed":
                    ElementTree.SubElement(case, "skipped", message=_xml(f"{each.status}: {each.reason}"))
            for test_id in unfinished:
                ElementTree.SubElement(_case(suite, test_id, 0), "error", message="the run ended before this test")
        ElementTree.indent(root)
        return ElementTree.tostring(root, encoding="utf-8", xml_declaration=True) + b"\n"


def one_line(text: str) -> str:
    """Without control characters, since the text may quote a guest's console or an API's response."""
    line = " ".join("".join(each if each.isprintable() else " " for each in text).split())
    return line if len(line) <= 400 else line[:397] + "..."


def cause(traceback: str) -> str:
    """The last exception's type and message. testtools puts the test's own failure after those of its cleanups."""
    lines = traceback.rpartition(_TRACEBACK)[2].splitlines()
    first = next((number for number, line in enumerate(lines) if line[:1].strip()), 0)
    return one_line(re.sub(r"^(\w+\.)+(?=\w+(:|$))", "", " ".join(lines[first:])))


def _case(suite: ElementTree.Element, test_id: str, seconds: float) -> ElementTree.Element:
    group, _, method = test_id.rpartition(".")
    return ElementTree.SubElement(suite, "testcase", classname=group, name=method, time=f"{seconds:.3f}")


def _xml(text: str) -> str:
    return _NOT_XML.sub("?", text)
