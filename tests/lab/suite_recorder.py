"""A pytest plugin that writes a suite's result to `last-runs/NAME.json`. `scripts/test --suite NAME` loads it.

A result stands for the whole suite, on new hosts and on committed code. Other runs leave the last result alone.
"""

import json
import os
import subprocess
import time
from datetime import UTC, datetime
from pathlib import Path

import suites

FOLDER = "tests/lab/last-runs"


def pytest_addoption(parser):
    parser.addoption("--suite", required=True, help="the suites to record, separated by commas")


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
    """Records each suite when its last test ends, so an interrupted run keeps the results of the finished suites."""

    def __init__(self, config):
        self.repository = config.rootpath
        self.commit, self.start = clean_commit(self.repository), time.monotonic()
        hosts = Path(os.environ["NINES_STATE"]).glob("*/lab/hosts")
        self.reused = "NINES_TEST_CLOUD" in os.environ or (config.getoption("--keep") and any(hosts))
        names = config.getoption("--suite").split(",")
        self.suite_of = {file: name for name in names for file in suites.files(name)}
        self.collected = {name: [] for name in names}
        self.messages = dict.fromkeys(names, "result not recorded: only part of the suite ran")
        self.outcomes, self.broken = {}, False

    def obstacle(self):
        """Why a result would not count; None if it would."""
        if self.reused:
            return "the hosts are those of an earlier run"
        if self.commit is None or clean_commit(self.repository) != self.commit:
            return "the code is not committed, or changed during the run"
        return None

    def pytest_report_header(self):
        return [f"no result will be recorded: {reason}"] if (reason := self.obstacle()) else []

    def pytest_collectreport(self, report):
        self.broken |= report.failed

    def pytest_itemcollected(self, item):
        if suite := self.suite_of.get(item.path):
            self.collected[suite].append(item.nodeid)

    def pytest_runtest_logreport(self, report):
        if report.when == "call" or not report.passed:
            self.outcomes[report.nodeid] = report.outcome

    def pytest_runtest_logfinish(self, nodeid):
        for suite, tests in self.collected.items():
            if nodeid in tests and set(tests) <= set(self.outcomes) and not self.broken:
                self.messages[suite] = self.record(suite, {test: self.outcomes[test] for test in tests})
                self.start = time.monotonic()

    def record(self, suite, outcomes):
        """Write the result if it counts, and return the message for the summary."""
        if reason := self.obstacle():
            return f"result not recorded: {reason}"
        result = {
            "commit": self.commit,
            "date": datetime.now(UTC).date().isoformat(),
            "minutes": round((time.monotonic() - self.start) / 60),
            "tests": len(outcomes),
            **{kind: [test for test, it in outcomes.items() if it == kind] for kind in ("failed", "skipped")},
        }
        file = self.repository / FOLDER / f"{suite}.json"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(json.dumps(result, indent=2) + "\n")
        return f"result recorded in {FOLDER}/{file.name}; now run scripts/pages"

    def pytest_terminal_summary(self, terminalreporter):
        for suite, message in self.messages.items():
            terminalreporter.write_line(f"{suite}: {message}")
