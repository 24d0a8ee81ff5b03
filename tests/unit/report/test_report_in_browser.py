"""The page in Debian's Chromium, at phone, desktop and print widths."""

from __future__ import annotations

from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

import pytest
from evidence_folders import GOOD, FakeDrill, write_campaign, write_drill
from playwright.sync_api import Page, sync_playwright

from fournines.clients.probes import catalogue
from fournines.drills.audits import Verdict
from fournines.drills.evidence import read
from fournines.report.document import document
from fournines.report.page import page

CHROMIUM = Path("/usr/bin/chromium")
pytestmark = [
    pytest.mark.needs("chromium"),
    pytest.mark.timeout(600),
]
PAPER = 688
"""The printable width of an A4 page, in pixels."""
LONG_WORD = "a" * 300
"""An unbreakable string longer than any line, as in daemon output."""


@contextmanager
def browser() -> Generator[Page]:
    with sync_playwright() as playwright:
        started = playwright.chromium.launch(
            executable_path=CHROMIUM, args=["--no-sandbox", "--disable-gpu"], timeout=300_000
        )
        try:
            tab = started.new_page()
            # Generous, because the cores are shared.
            tab.set_default_timeout(300_000)
            yield tab
        finally:
            started.close()


@pytest.fixture
def pages(tmp_path: Path) -> list[Path]:
    every = tuple(name for name in catalogue() if name != "guest-http")
    worst = FakeDrill(
        probes=every,
        down={name: [(0.0, 3.0 + place), (24.0, 26.0)] for place, name in enumerate(every)},
        audits=(*GOOD, Verdict("recovered", "fail", LONG_WORD)),
        void=(LONG_WORD,),
        notes=(LONG_WORD,),
    )
    many = write_campaign(
        tmp_path / "many", [worst, FakeDrill(down={"write": [(0.0, 99.0)]}), LONG_WORD, *[FakeDrill()] * 40]
    )
    write_drill(tmp_path / "one", FakeDrill(down={"token": [(0.0, 4.5)]}))
    found: list[Path] = []
    for folder in (many, tmp_path / "one"):
        file = tmp_path / f"{folder.name}.html"
        file.write_text(page(document(read(folder))), encoding="utf-8")
        found.append(file)
    return found


def test_the_page_does_not_overflow_and_loads_nothing_else(pages: list[Path]) -> None:
    with browser() as tab:
        requested: list[str] = []
        errors: list[str] = []
        tab.on("request", lambda request: requested.append(request.url))
        tab.on("console", lambda message: errors.append(message.text))
        tab.on("pageerror", lambda error: errors.append(str(error)))
        for file in pages:
            for width in (390, 1200):
                tab.set_viewport_size({"width": width, "height": 844})
                tab.goto(file.as_uri())
                tab.evaluate("document.querySelectorAll('details').forEach(each => each.open = true)")
                wide = tab.evaluate("[document.documentElement.scrollWidth, document.body.scrollWidth]")
                assert max(wide) <= width, f"{file.name} at {width}"
                small = tab.evaluate(
                    "Math.min(...[...document.querySelectorAll('svg text')].map("
                    "each => parseFloat(getComputedStyle(each).fontSize)"
                    " * (each.ownerSVGElement.viewBox.baseVal.width"
                    " ? each.ownerSVGElement.getBoundingClientRect().width / each.ownerSVGElement.viewBox.baseVal.width"
                    " : 1)))"
                )
                assert small >= 9.5, "the smallest legible font size, in pixels"
        assert {url.partition(":")[0] for url in requested} == {"file"}
        assert len(requested) == 4
        assert errors == []
        tab.emulate_media(media="print")
        tab.set_viewport_size({"width": PAPER, "height": 1000})
        assert tab.evaluate("document.documentElement.scrollWidth") <= PAPER
        paper = tab.pdf(format="A4")
        assert paper.startswith(b"%PDF")
