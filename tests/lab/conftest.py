"""Each folder has one cloud, its fixture `cloud_file`. Its tests share one lab, since a build outlasts many drills."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Generator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from openstack.config import OpenStackConfig
from openstack.connection import Connection
from running_lab import RunningLab

from fournines.clients.populate import Population

UP_TIMEOUT_S = 1500


@dataclass
class SharedLab:
    """The lab that is up. There is at most one: they share a name, and each fills the machine."""

    keep: bool
    lab: RunningLab | None = None
    built: bool = False
    populated: bool = False
    unrecoverable_since: str = ""
    """The test at which `nines up` failed to repair the lab. Later tests then fail at once."""

    def use(self, file: Path) -> RunningLab:
        if self.lab is None or self.lab.file != file:
            self.down()
            self.lab = RunningLab(file)
            if not self.keep:
                self.lab.purge()
            if not (self.keep and "NINES_TEST_CLOUD" in os.environ):
                self.lab.nines("up", timeout=UP_TIMEOUT_S)
            self.built = True
        assert self.built, "the lab's build failed in an earlier test"
        return self.lab

    def repair(self, lab: RunningLab, test: str) -> None:
        """Runs `nines up` if the lab is unhealthy. The guest is not repaired."""
        if self.unrecoverable_since:
            pytest.fail(f"the lab is unrecoverable since {self.unrecoverable_since}", pytrace=False)
        if (status := lab.nines("status", exits=(0, 1))).returncode:
            print(status.stdout)
            self.unrecoverable_since = test
            diagnostics = f"state before `up`:\n{status.stdout}\n{lab.diagnostics()}"
            try:
                lab.nines("up", "--no-guest", timeout=UP_TIMEOUT_S)
            except AssertionError as error:
                error.add_note(diagnostics)
                raise
            self.unrecoverable_since = ""

    def down(self) -> None:
        if self.lab:
            self.lab.nines("down", "--yes")
        self.lab, self.built, self.populated, self.unrecoverable_since = None, False, False, ""


@pytest.fixture(scope="session")
def shared_lab(lab_state: None, request: pytest.FixtureRequest) -> Generator[SharedLab]:
    yield (shared := SharedLab(request.config.getoption("--keep")))
    if not shared.keep:
        shared.down()


@pytest.fixture(scope="module", autouse=True)
def free_machine(shared_lab: SharedLab, request: pytest.FixtureRequest) -> None:
    """Takes the shared lab down before a module that brings its own hosts."""
    if not any("built_lab" in item.fixturenames for item in request.session.items if item.path == request.path):
        shared_lab.down()


@pytest.fixture(scope="module")
def file(lab_state: None, cloud_file: Path) -> Path:
    return Path(os.environ.get("NINES_TEST_CLOUD") or cloud_file)


@pytest.fixture(scope="module")
def built_lab(shared_lab: SharedLab, file: Path, request: pytest.FixtureRequest) -> RunningLab:
    """The lab, healthy at the start of the module, whatever the previous module left."""
    previous = shared_lab.lab
    if (lab := shared_lab.use(file)) is previous:
        shared_lab.repair(lab, request.node.nodeid)
    return lab


@pytest.fixture
def lab(built_lab: RunningLab, shared_lab: SharedLab, request: pytest.FixtureRequest) -> RunningLab:
    """The lab, healthy at the start of the test, whatever the previous test left."""
    shared_lab.repair(built_lab, request.node.nodeid)
    return built_lab


@pytest.fixture
def sdk(lab: RunningLab) -> Generator[Any]:
    """An OpenStack client with the admin account."""
    files = OpenStackConfig(config_files=[str(lab.state.clouds_yaml)], load_envvars=False)
    connection: Any = Connection(config=files.get_one(cloud=lab.cloud.name))
    yield connection
    connection.close()


@pytest.fixture(scope="module")
def populated(built_lab: RunningLab, shared_lab: SharedLab) -> Population:
    """Customers in the lab. After an operation, call `lab.assert_audit_ok()`."""
    if not shared_lab.populated:
        built_lab.nines("demo", "--populate", timeout=1900)
        shared_lab.populated = True
    return Population(built_lab.cloud, built_lab.state)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """A test's timeout includes its fixtures, and any test may be the one that builds or repairs the lab."""
    default = float(config.getini("timeout"))
    for item in items:
        own = item.get_closest_marker("timeout")
        if "built_lab" in getattr(item, "fixturenames", ()) and (own.args[0] if own else default) < UP_TIMEOUT_S:
            item.add_marker(pytest.mark.timeout(UP_TIMEOUT_S + default), append=False)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, Any]:
    """Save the hosts' journals of a failed test, because they are deleted with the lab."""
    report = yield
    lab = next((it for it in (getattr(item, "funcargs", None) or {}).values() if isinstance(it, RunningLab)), None)
    if report.failed and lab and call.when != "teardown":
        folder = Path(tempfile.mkdtemp(prefix="nines-journals-"))
        lab.save_journals(folder, since=call.start - 60)
        report.sections.append(("journals of the hosts", str(folder)))
    return report
