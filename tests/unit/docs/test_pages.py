"""The pages in docs/examples are up to date with scripts/pages.

Simulated columns are not compared, since other numpy versions may draw different numbers. Everything else is determined
by the cloud files, the rates and the texts of findings.
"""

from __future__ import annotations

import contextlib
import os
import re
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

REPOSITORY = Path(__file__).parents[3]
PAGES = REPOSITORY / "docs/examples"
SCRIPT = REPOSITORY / "scripts/pages.py"


@pytest.fixture(scope="module")
def pages():
    """Runs the script in this process, where it computes each cloud once, and returns its exit status."""
    with contextlib.chdir(REPOSITORY):
        main = runpy.run_path(str(SCRIPT))["main"]
        yield lambda *words: main([str(word) for word in words])


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A folder with a copy of one page."""
    shutil.copy(PAGES / "lab.md", tmp_path)
    return tmp_path


@pytest.mark.parametrize("hash_seed", [1, 2])
def test_every_page_is_fresh(hash_seed: int) -> None:
    environment = {**os.environ, "PYTHONHASHSEED": str(hash_seed)}
    done = subprocess.run([sys.executable, SCRIPT, "--check"], env=environment, capture_output=True, text=True)
    assert (done.returncode, done.stdout, done.stderr) == (0, "", ""), "run scripts/pages"


def test_every_page_has_a_cloud_file_and_is_in_the_index() -> None:
    index = (PAGES / "README.md").read_text()
    for page in PAGES.glob("*.md"):
        if page.name != "README.md":
            assert (REPOSITORY / f"clouds/{page.stem}.yaml").exists()
            assert f"]({page.name})" in index


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("0 errors", "7 errors"),
        (r"rack r1 ", "rack r9 "),
        (r"(Token issuance .*% \| )[0-9.]+", r"\g<1>99.9"),
        ("NO-SPARE", "SPARE"),
    ],
)
def test_a_stale_page_is_reported_and_regenerated(pages, capsys, folder: Path, old: str, new: str) -> None:
    page = folder / "lab.md"
    fresh = page.read_text()
    stale = re.sub(old, new, fresh)
    assert stale != fresh
    page.write_text(stale)
    assert pages("--check", folder) == 1
    (line,) = capsys.readouterr().out.splitlines()
    assert line.split()[0] == str(page)
    assert page.read_text() == stale
    assert pages(folder) == 0
    assert pages("--check", folder) == 0


def test_simulated_columns_may_differ(pages, folder: Path) -> None:
    page = folder / "lab.md"
    simulated = re.compile(r"(?<= met\*\*)(?: \| [0-9.]+){2} \|")
    text, number = simulated.subn(" | 0.50 | 2 |", page.read_text())
    assert number > 5
    page.write_text(text)
    assert pages("--check", folder) == 0


def test_prose_outside_the_blocks_is_preserved(pages, folder: Path) -> None:
    page = folder / "lab.md"
    page.write_text(page.read_text().replace("# lab\n", "Prose.\n\n# lab\n"))
    assert pages("--check", folder) == 0
    page.write_text(page.read_text().replace("0 errors", "7 errors"))
    assert pages(folder) == 0
    assert "Prose.\n\n# lab\n" in page.read_text()


def test_an_unknown_block_is_an_error(pages, folder: Path) -> None:
    page = folder / "lab.md"
    page.write_text(page.read_text().replace("scripts/pages: document", "scripts/pages: documen"))
    with pytest.raises(SystemExit, match="unknown block 'documen'"):
        pages("--check", folder)
