"""The HTML page is reproducible, self-contained and accessible, and escapes everything from the evidence."""

from __future__ import annotations

import itertools
import os
import re
import shutil
import subprocess
import sys
from html.parser import HTMLParser
from pathlib import Path
from xml.etree import ElementTree

from evidence_folders import GOOD, FakeDrill, write_campaign, write_drill

from fournines.clients.probes import catalogue
from fournines.clients.workload.history import Entry
from fournines.design.faulttree.streams import Stream
from fournines.design.predict.rates import defaults
from fournines.drills.audits import Verdict
from fournines.drills.evidence import read
from fournines.report.document import document
from fournines.report.draw.svg import element, number
from fournines.report.page import MAX_EXPANDED, page
from fournines.report.posterior.model import Cut, Design, Model
from fournines.report.posterior.posterior import posterior

HOSTILE = "<script>alert(1)</script>\"'&amp;{{ 7*7 }}</style>"
MIXED = (
    FakeDrill(down={"token": [(0.0, 4.5), (6.0, 6.9), (8.0, 9.0)]}),
    FakeDrill(down={"write": [(36.0, 100.0)]}),
    FakeDrill(down={"token": [(0.0, 18.0)]}, void=("late",)),
    FakeDrill(audits=(*GOOD, Verdict("recovered", "fail", HOSTILE))),
    "the baseline is not clean",
    FakeDrill(fault="null", target="none", hosts=()),
)
_VOID = {"meta", "use", "circle", "line", "path", "rect", "br"}


class Nesting(HTMLParser):
    """Collects tags and attributes, and fails on mismatched tags."""

    def __init__(self) -> None:
        super().__init__()
        self.stack: list[str] = []
        self.tags: list[tuple[str, dict[str, str | None]]] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append((tag, dict(attrs)))
        if tag not in _VOID or tag in {"path", "rect", "line", "circle", "use"}:
            self.stack.append(tag)
        if tag == "meta":
            return

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append((tag, dict(attrs)))

    def handle_endtag(self, tag: str) -> None:
        assert self.stack.pop() == tag


def parsed(text: str) -> Nesting:
    found = Nesting()
    found.feed(text)
    assert found.stack == []
    return found


def test_the_same_evidence_gives_the_same_bytes_at_any_location(tmp_path: Path) -> None:
    first = write_campaign(tmp_path / "first", MIXED)
    second = tmp_path / "elsewhere/second"
    shutil.copytree(first, second)
    program = (
        "import sys; from pathlib import Path; from fournines.drills.evidence import read;"
        "from fournines.report.document import document; from fournines.report.page import page;"
        "sys.stdout.write(page(document(read(Path(sys.argv[1])))))"
    )
    made = {
        subprocess.run(
            [sys.executable, "-c", program, folder],
            env={**os.environ, "PYTHONHASHSEED": seed, "TZ": zone},
            capture_output=True,
            check=True,
        ).stdout
        for folder, seed, zone in ((first, "1", "UTC"), (second, "2", "Asia/Tokyo"))
    }
    assert len(made) == 1
    assert str(tmp_path).encode() not in made.pop()


def test_the_page_has_no_scripts_or_external_resources(tmp_path: Path) -> None:
    found = parsed(page(document(read(write_campaign(tmp_path, MIXED)))))
    assert not {tag for tag, _ in found.tags} & {"script", "link", "img", "iframe", "object", "embed", "base", "form"}
    for tag, attributes in found.tags:
        assert not [name for name in attributes if name.startswith("on")]
        for name in ("href", "src"):
            assert (attributes.get(name) or "#").startswith("#"), (tag, attributes)
    style = re.findall(r"<style>(.*?)</style>", page(document(read(tmp_path))), re.DOTALL)
    assert len(style) == 1
    assert "url(" not in style[0]
    assert "@import" not in style[0]


def test_every_link_has_a_target_and_every_image_a_label(tmp_path: Path) -> None:
    found = parsed(page(document(read(write_campaign(tmp_path, MIXED)))))
    ids = [attributes["id"] for _, attributes in found.tags if "id" in attributes]
    assert len(ids) == len(set(ids))
    for _, attributes in found.tags:
        if target := attributes.get("href"):
            assert target[1:] in ids
    for tag, attributes in found.tags:
        if tag == "svg":
            assert attributes.get("aria-hidden") == "true" or (
                attributes.get("role") == "img" and attributes.get("aria-label")
            )
        if tag == "th":
            assert attributes.get("scope") in ("row", "col")
    headings = [int(tag[1]) for tag, _ in found.tags if re.fullmatch(r"h[1-6]", tag)]
    assert headings.count(1) == 1
    assert all(after - before <= 1 for before, after in itertools.pairwise(headings))


def test_text_from_evidence_is_escaped(tmp_path: Path) -> None:
    audits = (Verdict(HOSTILE, "fail", HOSTILE), Verdict("seen", "unknown", HOSTILE))
    entry = FakeDrill(audits=audits, void=(HOSTILE,), notes=(HOSTILE,), target=HOSTILE, hosts=(HOSTILE,), error=HOSTILE)
    write_campaign(tmp_path, [entry, HOSTILE], cloud=HOSTILE, started=HOSTILE, configuration=HOSTILE)
    text = page(document(read(tmp_path)))
    assert "<script" not in text
    assert "49" not in re.sub(r"\d{3,}|[0-9a-f]{64}|\d+\.\d+", "", text.split("</style>")[1])
    parsed(text)
    assert text.count("&lt;script&gt;alert(1)&lt;/script&gt;") >= 8


def test_unknown_void_and_unfinished_results_are_spelled_out(tmp_path: Path) -> None:
    text = page(document(read(write_campaign(tmp_path, MIXED))))
    for fragment in (
        "Not safe",
        "start or end was not observed",
        "void, not counted",
        "1 unfinished",
        "the baseline is not clean",
        "not measured",
        "container",
        "to ?",
    ):
        assert fragment in text
    assert "proved" not in text


def test_a_single_drill_and_an_empty_campaign(tmp_path: Path) -> None:
    write_drill(tmp_path / "one", MIXED[0])
    assert "Single drill" in page(document(read(tmp_path / "one")))
    assert "No drill has started" in page(document(read(write_campaign(tmp_path / "none", []))))


def test_the_slo_section_appears_only_with_yearly_statistics(tmp_path: Path) -> None:
    evidence = read(write_campaign(tmp_path, [FakeDrill()]))
    assert 'id="year"' not in page(document(evidence))
    cut = Cut(("host c1", "host c2"), 1e-6, ({"hardware": 1.0},) * 2, frozenset({"c1", "c2"}), frozenset(), True)
    token = Model("token", "a token", "token", 3153.6, (Stream("", 0.3, 1800.0),), (), (cut,))
    year = posterior([], Design("lab", (token,), {}, (0.99, 0.9, 0.999), "assumed"), defaults(), worlds=50)
    made = document(evidence, year)
    text = page(made)
    assert 'id="year"' in text
    (entry,) = made.as_json()["year"]["services"]
    assert f"{entry['p_sla_met']:.3f}" in text
    assert entry["name"] == "a token"
    assert entry["weakest"]
    assert entry["weakest"] in text
    assert "host c1, host c2" in text


def test_the_page_stays_small_with_hundreds_of_drills(tmp_path: Path) -> None:
    """Writes one drill and hard-links the rest, to save time."""
    names = tuple(name for name in catalogue() if name != "guest-http")[:20]
    flapping = [(at, at + 1.2) for at in range(0, 36, 6)]
    write_campaign(tmp_path, [FakeDrill(probes=names, down=dict.fromkeys(names, flapping))])
    for number_ in range(2, 201):
        folder = tmp_path / f"drills/{number_:04d}-power-loss"
        shutil.copytree(tmp_path / "drills/0001-power-loss", folder, copy_function=os.link)
        plan = (folder / "plan.json").read_text()
        (folder / "plan.json").unlink()
        (folder / "plan.json").write_text(plan.replace('"number": 1,', f'"number": {number_},'))
    text = page(document(read(tmp_path)))
    assert len(text) / 200 * 300 < 10e6
    assert text.count('<details class="drill"') == 200
    assert len(re.findall(r'<details class="drill"[^>]* open>', text)) == MAX_EXPANDED


def test_an_svg_element_is_well_formed_with_any_text() -> None:
    for text in (HOSTILE, "", "a & b", '"'):
        made = ElementTree.fromstring(str(element("text", text, class_=text, text_anchor=None, x=1.0)))
        assert (made.text or "", made.get("class"), made.get("x")) == (text, text, "1")
    assert [number(value) for value in (0.0, -0.01, 1.25, 1000.0)] == ["0", "0", "1.2", "1000"]


def test_operations_are_drawn_on_the_timeline_and_hashed(tmp_path):
    fault = write_drill(tmp_path, FakeDrill()).marks.inject
    without = read(tmp_path)
    begun = Entry(number=2, member="volume-1", operation="extend volume", start=fault - 2)
    earlier = Entry(number=1, member="volume-1", operation="create volume", start=fault - 9, end=fault - 3, result="ok")
    ended = begun.model_copy(update={"end": fault + 20, "result": "stuck", "detail": HOSTILE})
    (tmp_path / "operations.jsonl").write_text("".join(it.model_dump_json() + "\n" for it in (earlier, begun, ended)))
    html = page(document(read(tmp_path)))
    assert re.findall(r'aria-label="(\w+ volume.*?)"', html) == ["extend volume: stuck, from -2 s to 20 s"]
    assert "<script>" not in html
    assert read(tmp_path).digest != without.digest
