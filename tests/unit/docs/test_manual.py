"""The manual stays short, its links and paths resolve, and its lists are complete."""

import re
from pathlib import Path

import pytest

from fournines.cli.help import TASKS
from fournines.clients import probes
from fournines.drills import audits, faults

REPOSITORY = Path(__file__).parents[3]
SOURCE = REPOSITORY / "src/fournines"
PACKAGES = {path.parent.name for path in SOURCE.glob("*/__init__.py")}
PAGES = [REPOSITORY / "README.md", REPOSITORY / "CHANGELOG.md", *sorted((REPOSITORY / "docs").rglob("*.md"))]
MAX_BYTES = 25_000

each_page = pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(REPOSITORY)))


def prose(page):
    """The page without its fenced code blocks."""
    return re.sub(r"^```.*?^```", "", page.read_text(), flags=re.MULTILINE | re.DOTALL)


def code_spans(page):
    return re.findall(r"`([^`]+)`", prose(page))


def anchors(page):
    headings = re.findall(r"^#+ (.+)", prose(page), flags=re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def resolves(page, link):
    path, _, anchor = link.partition("#")
    target = page.parent / path if path else page
    return target.exists() and (not anchor or target.suffix != ".md" or anchor in anchors(target))


@each_page
def test_page_is_short(page):
    assert page.stat().st_size <= MAX_BYTES


@each_page
def test_relative_links_resolve(page):
    links = re.findall(r"\]\((?![a-z]+:)([^)\s]+)\)", prose(page))
    assert [link for link in links if not resolves(page, link)] == []


@each_page
def test_paths_exist(page):
    """A path starts at the repository's root, or at one of the source packages."""
    roots = dict.fromkeys(("src", "tests", "scripts", "benchmarks"), REPOSITORY) | dict.fromkeys(PACKAGES, SOURCE)
    words = [word for span in code_spans(page) for word in span.split() if "/" in word]
    paths = [(word, roots[first]) for word in words if (first := word.partition("/")[0]) in roots]
    assert [path for path, root in paths if not any(root.glob(path.rstrip("/")))] == []


@pytest.mark.parametrize("package", [faults, audits, probes], ids=lambda package: package.__name__)
def test_drills_page_lists_the_catalogue(package):
    assert set(package.catalogue()) - set(code_spans(REPOSITORY / "docs/prove/drills.md")) == set()


def test_patches_page_lists_every_file():
    files = {path.stem for path in (SOURCE / "services/openstack/patches/onhost").glob("[!_]*.py")}
    assert files
    assert files - set(code_spans(REPOSITORY / "docs/internals/upstream-patches.md")) == set()


def test_the_index_lists_every_page_under_its_task():
    docs = REPOSITORY / "docs"
    sections = dict(re.findall(r"^## (\w+)\n([^#]+)", (docs / "README.md").read_text(), re.M))
    for task in TASKS:
        listed = {docs / link for link in re.findall(r"\]\(([^)]+)\)", sections[task])}
        assert listed == {*(docs / task.lower()).iterdir()}


def test_pages_that_the_source_names_exist():
    files = [*SOURCE.rglob("*.py"), *SOURCE.rglob("*.toml"), *(REPOSITORY / "clouds").iterdir()]
    named = {link for file in files for link in re.findall(r"docs/[\w/-]+\.md(?:#[\w-]+)?", file.read_text())}
    assert named
    assert [link for link in named if not resolves(REPOSITORY / "README.md", link)] == []
