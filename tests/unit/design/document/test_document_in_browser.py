"""The page in Debian's Chromium: on a phone, on a desktop, and printed to PDF."""

import re
import unicodedata
from pathlib import Path

import pypdfium2
import pytest
from design_documents import ACCEPT_WITH_MARKUP, MARKUP, document, many_racks
from playwright.sync_api import sync_playwright

from fournines.design.document.to_html import to_html

CHROMIUM = Path("/usr/bin/chromium")
pytestmark = [
    pytest.mark.needs("chromium"),
    pytest.mark.timeout(600),
]

MISPLACED_LABELS = """() => [...document.querySelectorAll('svg')].flatMap(svg => {
  const frame = svg.viewBox.baseVal, labels = [...svg.querySelectorAll('text')].map(t => [t.textContent, t.getBBox()]);
  const overlap = (a, b) => a.x < b.x + b.width && b.x < a.x + a.width && Math.abs(a.y - b.y) < 12;
  return labels.filter(([, a]) => a.x < 0 || a.x + a.width > frame.width || a.y + a.height > frame.height
    || labels.some(([, b]) => a !== b && overlap(a, b))).map(([text]) => text);
})"""


@pytest.fixture(scope="module")
def browser():
    with sync_playwright() as playwright:
        started = playwright.chromium.launch(
            executable_path=CHROMIUM, args=["--no-sandbox", "--disable-gpu"], timeout=300_000
        )
        yield started
        started.close()


@pytest.fixture
def show(browser, tmp_path):
    """Opens a cloud's page, and checks afterwards that it loaded nothing else and logged nothing."""
    tab, file, events = browser.new_page(), tmp_path / "design.html", []
    tab.set_default_timeout(300_000)
    tab.on("request", lambda request: events.append(request.url))
    tab.on("console", lambda message: events.append(message.text))

    def opened(*cloud):
        file.write_text(to_html(document(*cloud)), encoding="utf-8")
        tab.goto(file.as_uri())
        return tab

    yield opened
    tab.close()
    assert set(events) == {file.as_uri()}


def test_pages_fit_the_screen_and_labels_their_diagrams(show, tmp_path):
    for name in ("community", "research", many_racks(tmp_path, 10)):
        tab = show(name)
        assert all(tab.locator(f"#{each} svg").count() for each in ("racks", "networks", "dependencies"))
        for width in (390, 1280):
            tab.set_viewport_size({"width": width, "height": 800})
            assert tab.evaluate("document.documentElement.scrollWidth") <= width, name
        assert tab.evaluate(MISPLACED_LABELS) == [], name
    tab.get_by_role("link", name="Ports and flows").click()
    assert tab.locator(":target h2").inner_text() == "Ports and flows"


def test_the_operators_text_stays_text(show):
    tab = show("small", ACCEPT_WITH_MARKUP)
    assert MARKUP in tab.locator("#accepted-risks td").all_inner_texts()
    assert tab.locator("script, b, img").count() == 0


def letters(text):
    return re.sub(r"[\W_]", "", unicodedata.normalize("NFKC", text))


@pytest.mark.parametrize("paper", ["A4", "Letter"])
def test_print_has_all_text_within_the_margins(show, paper):
    tab = show("two-controllers")
    tab.emulate_media(color_scheme="dark")
    headings = {*map(letters, tab.locator("h2, h3").all_text_contents())}
    pdf, printed = pypdfium2.PdfDocument(tab.pdf(format=paper)), ""
    for number, page in enumerate(pdf, 1):
        text = page.get_textpage()
        boxes = [text.get_rect(at) for at in range(text.count_rects())]
        assert all(left > 36 and right < page.get_width() - 36 for left, _, right, _ in boxes), number
        assert text.get_text_bounded(top=42).strip() == f"{number} / {len(pdf)}"
        body = text.get_text_bounded(bottom=42)
        assert letters(body.splitlines()[-1]) not in headings, f"page {number} ends with a heading"
        printed += letters(body)
    shown = tab.locator("h1, h2, h3, p, li, th, td, figcaption, svg text").all_text_contents()
    assert [each for each in shown if letters(each) not in printed] == []
    pixels = pdf[0].render(grayscale=True).to_numpy()
    assert pixels.mean() > 220, "white paper, even in dark mode"
    assert pixels.min() < 60, "dark ink"
