"""The pages in docs/examples are up to date with scripts/pages.

Simulated columns are not compared, since other numpy versions may draw different numbers. Everything else is determined
by the cloud files, the rates and the texts of findings.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

REPOSITORY = Path(__file__).parents[3]
PAGES = REPOSITORY / "docs/examples"


def pages(*words: str | Path, hash_seed: int = 0) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, REPOSITORY / "scripts/pages.py", *words],
        env={**os.environ, "PYTHONHASHSEED": str(hash_seed)},
        capture_output=True,
        text=True,
        check=False,
    )


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A folder with a copy of one page."""
    shutil.copy(PAGES / "lab.md", tmp_path)
    return tmp_path


@pytest.mark.parametrize("hash_seed", [1, 2])
def test_every_page_is_fresh(hash_seed: int) -> None:
    done = pages("--check", hash_seed=hash_seed)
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
def test_a_stale_page_is_reported_and_regenerated(folder: Path, old: str, new: str) -> None:
    page = folder / "lab.md"
    fresh = page.read_text()
    stale = re.sub(old, new, fresh)
    assert stale != fresh
    page.write_text(stale)
    done = pages("--check", folder)
    (line,) = done.stdout.splitlines()
    assert (done.returncode, line.split()[0]) == (1, str(page))
    assert page.read_text() == stale
    assert pages(folder).returncode == 0
    assert pages("--check", folder).returncode == 0


def test_simulated_columns_may_differ(folder: Path) -> None:
    page = folder / "lab.md"
    simulated = re.compile(r"(?<= met\*\*)(?: \| [0-9.]+){2} \|")
    text, number = simulated.subn(" | 0.50 | 2 |", page.read_text())
    assert number > 5
    page.write_text(text)
    assert pages("--check", folder).returncode == 0


def test_prose_outside_the_blocks_is_preserved(folder: Path) -> None:
    page = folder / "lab.md"
    page.write_text(page.read_text().replace("# lab\n", "Prose.\n\n# lab\n"))
    assert pages("--check", folder).returncode == 0
    page.write_text(page.read_text().replace("0 errors", "7 errors"))
    assert pages(folder).returncode == 0
    assert "Prose.\n\n# lab\n" in page.read_text()


def test_an_unknown_block_is_an_error(folder: Path) -> None:
    page = folder / "lab.md"
    page.write_text(page.read_text().replace("scripts/pages: document", "scripts/pages: documen"))
    done = pages("--check", folder)
    assert done.returncode == 1
    assert "unknown block 'documen'" in done.stderr
