"""Options, fixtures and hooks for all tests."""

import os
import sys
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

# As `nines` does at its start, for the tests that run it in their own process.
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")

# Reproducible examples, and no failures that depend on CPU speed.
settings.register_profile("fixed", deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("fixed")


def pytest_addoption(parser):
    parser.addoption("--keep", action="store_true", help="leave test hosts running, and reuse those of an earlier run")


@pytest.fixture(scope="session")
def lab_state():
    """The state folder that scripts/test chose, else one that caches images between runs."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("NINES_STATE", os.environ.get("NINES_STATE") or str(Path.home() / ".cache/nines-test"))
        yield


@pytest.hookimpl(trylast=True)
def pytest_runtest_logreport(report):
    """Print a lab test's failure at once: the summary may be half an hour away."""
    if report.failed and "lab" in report.keywords:
        sys.stderr.write(f"\n{report.nodeid} ({report.when})\n{report.longreprtext[-6000:]}\n")
