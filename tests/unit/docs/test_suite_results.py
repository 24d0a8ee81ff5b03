"""Suites record their results, and the coverage page states them."""

import json
import os
import runpy
import subprocess
import sys
from pathlib import Path

import pytest
import suites

REPOSITORY = Path(__file__).parents[3]
tested = runpy.run_path(str(REPOSITORY / "scripts/tested.py"))

SUITE = """
import pathlib, pytest
@pytest.fixture
def broken_teardown():
    yield
    raise OSError
def test_fails(): assert False
def test_passes(): pass
def test_skips(): pytest.skip()
def test_teardown_fails(broken_teardown): pass
"""
SUITES = """
import pathlib
def files(suite): return [pathlib.Path(__file__).with_name({"one": "test_suite.py", "two": "test_two.py"}[suite])]
"""


def git(folder, *args):
    argv = ["git", "-C", folder, "-c", "user.name=test", "-c", "user.email=test@example.org", *args]
    return subprocess.run(argv, check=True, capture_output=True, text=True).stdout.strip()


def commit(folder, suite):
    (folder / "test_suite.py").write_text(suite)
    (folder / "suites.py").write_text(SUITES)
    (folder / ".gitignore").write_text("__pycache__\nstate\n")
    for args in (("init",), ("add", "."), ("commit", "-m", "A suite")):
        git(folder, *args)


def run(folder, *args):
    """The output and the recorded result."""
    path = os.pathsep.join(str(REPOSITORY / each) for each in ("tests", "tests/lab"))
    environment = {"PATH": os.environ["PATH"], "PYTHONPATH": path, "NINES_STATE": str(folder / "state")}
    argv = [sys.executable, "-m", "pytest", "-p", "conftest", "-p", "suite_recorder", "--suite=one", *args]
    environment |= {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "HYPOTHESIS_STORAGE_DIRECTORY": str(folder / "state")}
    output = subprocess.run(argv, cwd=folder, env=environment, capture_output=True, text=True, check=False).stdout
    file = folder / "tests/lab/last-runs/one.json"
    return output, json.loads(file.read_text()) if file.exists() else None


def test_a_whole_run_is_recorded_with_its_commit_and_failures(tmp_path):
    commit(tmp_path, SUITE)
    (tmp_path / "state/test/lab/ssh").mkdir(parents=True)  # outlives `nines down`
    output, result = run(tmp_path, "--keep")
    assert "no result will be recorded" not in output
    assert (result["commit"], result["tests"]) == (git(tmp_path, "rev-parse", "HEAD")[:8], 4)
    assert result["failed"] == ["test_suite.py::test_fails", "test_suite.py::test_teardown_fails"]
    assert result["skipped"] == ["test_suite.py::test_skips"]
    assert "result recorded" in run(tmp_path)[0], "an uncommitted result is no change of the code"


@pytest.mark.parametrize(
    ("args", "more", "reason"),
    [
        (("-k", "passes"), "", "only part of the suite ran"),
        (("-x",), "", "only part of the suite ran"),
        ((), "def test_interrupted(): raise KeyboardInterrupt", "only part of the suite ran"),
        (("--keep",), "", "the hosts are those of an earlier run"),
        ((), "def test_edits(): pathlib.Path('fix.py').touch()", "the code is not committed, or changed"),
    ],
    ids=["selected", "exitfirst", "interrupted", "reused", "edited"],
)
def test_other_runs_are_not_recorded(tmp_path, args, more, reason):
    commit(tmp_path, SUITE + more)
    (tmp_path / "state/test/lab/hosts").mkdir(parents=True)
    output, result = run(tmp_path, *args)
    assert result is None
    assert f"result not recorded: {reason}" in output


def test_a_run_that_cannot_count_says_so_before_its_first_test(tmp_path):
    commit(tmp_path, SUITE)
    (tmp_path / "fix.py").touch()
    header = run(tmp_path)[0].partition("collected")[0]
    assert "no result will be recorded: the code is not committed" in header


def test_a_finished_suite_keeps_its_own_result_when_the_next_is_interrupted(tmp_path):
    (tmp_path / "test_two.py").write_text("def test_passes(): pass\ndef test_interrupted(): raise KeyboardInterrupt")
    commit(tmp_path, SUITE)
    output, result = run(tmp_path, "--suite=one,two")
    assert result["tests"] == 4
    assert "two: result not recorded: only part of the suite ran" in output
    assert not (tmp_path / "tests/lab/last-runs/two.json").exists()


def test_the_page_shows_commits_failures_and_missing_runs():
    passed = {"commit": "aaaa1111", "date": "2027-01-04", "minutes": 9, "tests": 5, "failed": [], "skipped": []}
    results = {"update": passed, "pair": passed | {"failed": ["one"], "skipped": ["two"]}, "ovn": {}}
    page = f"| `update` | `update` (0000ffff): a cell | `pair`, `ovn` (0000ffff) |\n{tested['NOTICE']}old\n## Next\n"
    lines = tested["render"](page, results).splitlines()
    assert lines[0] == "| `update` | `update` (aaaa1111): a cell | `pair` (**failed** at aaaa1111), `ovn` |"
    assert lines[5:] == [
        "| `pair` | aaaa1111 | 2027-01-04 | 3 of 5, **1 failed**, **1 skipped** | 9 |",
        "| `update` | aaaa1111 | 2027-01-04 | 5 of 5 | 9 |",
        "",
        "No recorded run: `ovn`.",
        "",
        "## Next",
    ]


def test_the_page_is_up_to_date():
    assert set(tested["last_runs"]()) == set(suites.SUITES)
    assert tested["main"](["--check"]) == 0, "run scripts/pages"
