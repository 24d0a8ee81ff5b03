"""The shell scripts and lock files: installed packages, hashes, and no index URLs."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest
import suites

from fournines.hosts.lab import preflight

TOP = Path(__file__).parents[3]
ESSENTIAL = {"coreutils", "dpkg"}
SHELL = sorted([TOP / "nines", TOP / ".ci/run", *(path for path in (TOP / "scripts").glob("[!_]*") if not path.suffix)])


def test_the_launcher_installs_every_package_that_preflight_requires() -> None:
    match = re.search(r"^needed=\((.*)\)$", (TOP / "scripts/system-packages").read_text(), re.MULTILINE)
    assert match
    required = {*preflight._PROGRAMS.values(), *preflight._BUILD_PROGRAMS.values()}  # pyright: ignore[reportPrivateUsage]
    assert required - ESSENTIAL <= set(match[1].split())


@pytest.mark.parametrize("name", ["requirements.lock", "requirements-dev.lock"])
def test_lock_files_have_hashes_and_no_index_url(name: str) -> None:
    text = (TOP / name).read_text()
    assert "://" not in text
    pinned = re.findall(r"^[a-z0-9][^=\s]*==\S+.*(?:\n    --hash=sha256:[0-9a-f]{64}.*)*", text, re.MULTILINE)
    assert len(pinned) > 20
    assert all("--hash=sha256:" in each for each in pinned)


def test_the_runtime_lock_is_a_subset_of_the_dev_lock() -> None:
    run, dev = (
        set(re.findall(r"^([a-z0-9][^=\s]*==[^\s;]+)", (TOP / name).read_text(), re.MULTILINE))
        for name in ("requirements.lock", "requirements-dev.lock")
    )
    assert run < dev


@pytest.mark.parametrize("path", SHELL, ids=lambda path: path.name)
def test_shell_scripts_parse_and_are_executable(path: Path) -> None:
    assert path.read_text().startswith("#!/usr/bin/env bash\n")
    subprocess.run(["bash", "-n", path], check=True)
    assert path.stat().st_mode & 0o111


def test_every_lab_test_is_in_exactly_one_suite() -> None:
    listed = [file.name for name in suites.SUITES for file in suites.files(name)]
    assert sorted(listed) == sorted(file.name for file in (TOP / "tests/lab").rglob("test_*.py"))


def test_a_suite_builds_one_cloud() -> None:
    assert [name for name in suites.SUITES if len({file.parent for file in suites.files(name)}) > 1] == []
