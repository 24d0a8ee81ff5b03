"""A pytest plugin that writes a suite's result to `last-runs/NAME.json`. `scripts/test --suite NAME` loads it.

A result stands for the whole suite, on new hosts and on committed code. Other runs leave the last result alone.
"""

import json
import os
import subprocess
import time
from datetime import UTC, datetime
from pathlib import Path

import pytest

FOLDER = "tests/lab/last-runs"


def pytest_addoption(parser):
    parser.addoption("--suite", required=True, help="the name under which the result is recorded")


def pytest_configure(config):
    config.pluginmanager.register(Recorder(config))


def clean_commit(repository):
    """The commit of a work tree that has no changes but results; None otherwise, and outside git."""
    status, head = (
        subprocess.run(["git", "-C", repository, *args], capture_output=True, text=True, check=False)
        for args in (("status", "--porcelain", "--", ".", f":!{FOLDER}"), ("rev-parse", "--short=8", "HEAD"))
    )
    return None if status.stdout or head.returncode else head.stdout.strip()


class Recorder:
    def __init__(self, config):
        self.repository = config.rootpath
        self.file = self.repository / FOLDER / f"{config.getoption('--suite')}.json"
        self.commit, self.start = clean_commit(self.repository), time.monotonic()
        labs = Path(os.environ["NINES_STATE"]).glob("*/lab")
        self.reused = "NINES_TEST_CLOUD" in os.environ or (config.getoption("--keep") and any(labs))
        self.collected, self.outcomes = set(), {}

    def pytest_itemcollected(self, item):
        self.collected.add(item.nodeid)

    def pytest_runtest_logreport(self, report):
        if report.when == "call" or not report.passed:
            self.outcomes[report.nodeid] = report.outcome

    def why_unrecorded(self, exitstatus):
        if exitstatus not in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED) or self.collected - set(self.outcomes):
            return "only part of the suite ran"
        if self.reused:
            return "it ran on the hosts of an earlier run"
        if self.commit is None or clean_commit(self.repository) != self.commit:
            return "the code is not committed, or changed during the run"
        return None

    def pytest_terminal_summary(self, terminalreporter, exitstatus):
        if reason := self.why_unrecorded(exitstatus):
            terminalreporter.write_line(f"result not recorded: {reason}")
            return
        result = {
            "commit": self.commit,
            "date": datetime.now(UTC).date().isoformat(),
            "minutes": round((time.monotonic() - self.start) / 60),
            "tests": len(self.outcomes),
            **{kind: [test for test, it in self.outcomes.items() if it == kind] for kind in ("failed", "skipped")},
        }
        self.file.parent.mkdir(parents=True, exist_ok=True)
        self.file.write_text(json.dumps(result, indent=2) + "\n")
        terminalreporter.write_line(f"result recorded in {FOLDER}/{self.file.name}; now run scripts/pages")
