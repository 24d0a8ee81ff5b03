"""One lab with a whole cloud, shared by all tests: a build takes many times as long as a drill."""

from __future__ import annotations

import os
import re
import tempfile
from collections.abc import Generator
from pathlib import Path
from typing import Any

import ldap_server
import pytest
from external_site import external_lab  # noqa: F401 - a fixture that two files share
from openstack.config import OpenStackConfig
from openstack.connection import Connection
from pair_support import pair_file, tie_breaker_file
from regions_support import regions_file
from running_lab import NUMBER, REPOSITORY, RunningLab, with_services, write_edited

from fournines.clients.populate import Population

EXAMPLES = (
    (("test_ovn", "test_dns"), "ovn", "10.85."),
    (("test_cells",), "cells", "10.84."),
)
"""(prefixes of test files, the example cloud that they run on, its subnets)."""
POPULATED_TIMERS = """
timers:
  agent_report: 30
  agent_down: 120
  service_report: 20
  service_down: 90
  rpc_response: 60
  corosync_token: 5
  corosync_consensus: 6
  monitor_interval: 5
  monitor_patience: 5
  check_interval: 2
  check_timeout: 3
  connect: 2
  api_check_interval: 5
  evs_suspect: 5
  evs_inactive: 15
  etcd_heartbeat: 0.5
  etcd_election: 5
  rabbit_ticktime: 30
  mon_lease: 5
  osd_heartbeat_interval: 6
  osd_heartbeat_grace: 20
  guest_check_interval: 3
  guest_check_timeout: 3
"""
"""Close to upstream's defaults. The lab's own heartbeats leave two slow cores no time for customers, and a planned
operation must not rely on fast failure detection."""


@pytest.fixture(scope="session")
def file(tmp_path_factory: pytest.TempPathFactory, lab_state: None, request: pytest.FixtureRequest) -> Path:
    """clouds/lab.yaml with its own name and subnets. Tests of the site, the pair and tie-breakers get their own file.

    It has network and compute hosts only if a selected test is marked `guests`, and Heat only if one is marked `heat`.
    """
    if standing := os.environ.get("NINES_TEST_CLOUD"):
        return Path(standing)
    marks = {mark.name for item in request.session.items for mark in item.iter_markers()}
    text, path = (REPOSITORY / "clouds/lab.yaml").read_text(), tmp_path_factory.mktemp("cloud") / "test.yaml"
    if any(item.path.name.startswith("test_site_") for item in request.session.items):
        secrets = Path(os.environ["NINES_STATE"]) / "ldap"  # outlives the run, as a kept lab does
        ldap_server.write_secrets(secrets)
        site = (REPOSITORY / "tests/lab/clouds/site.yaml").read_text()
        return write_edited(site, path, ("/LDAP_FOLDER", str(secrets)), ("10.75.", f"10.{NUMBER}."))
    for prefix, write in (
        ("test_pair", pair_file),
        ("test_tie_breaker", tie_breaker_file),
        ("test_regions", regions_file),
    ):
        if any(item.path.name.startswith(prefix) for item in request.session.items):
            return write(path.parent)
    for prefixes, example, subnets in EXAMPLES:
        if any(item.path.name.startswith(prefixes) for item in request.session.items):
            text = (REPOSITORY / f"clouds/{example}.yaml").read_text()
            return write_edited(text, path, (f"name: {example}\n", "name: test\n"), (subnets, f"10.{NUMBER}."))
    if "guests" not in marks:
        text, number = re.subn(r"  [ng]\[1-2\]:\n(?:    .*\n)+\n", "", text)
        assert number == 2
    if any(item.path.name == "test_metering.py" for item in request.session.items):
        text = with_services(text, "  ceilometer: {interval_seconds: 60}\n  aodh: {}\n")
    if any("populated" in getattr(item, "fixturenames", ()) for item in request.session.items):
        text = text.replace("disks: {a: {}, b: {}}", "disks: {a: {}}") + POPULATED_TIMERS
    if "heat" in marks:
        text = with_services(text, "  heat: {}\n")
    return write_edited(text, path, ("name: lab\n", "name: test\n"), ("10.71.", f"10.{NUMBER}."))


@pytest.fixture(scope="session")
def built_lab(file: Path, lab_state: None, request: pytest.FixtureRequest) -> Generator[RunningLab]:
    lab, keep = RunningLab(file), request.config.getoption("--keep")
    if not keep:
        lab.purge()
    try:
        if not (keep and "NINES_TEST_CLOUD" in os.environ):
            lab.nines("up", timeout=1500)
        yield lab
    finally:
        if not keep:
            lab.nines("down")


@pytest.fixture(scope="session")
def unrecoverable() -> list[str]:
    """The test at which `nines up` failed to repair the lab, if any. Later tests then fail at once."""
    return []


@pytest.fixture
def lab(built_lab: RunningLab, unrecoverable: list[str], request: pytest.FixtureRequest) -> RunningLab:
    """The healthy lab, repaired if the previous test left it broken. The guest is not repaired."""
    if unrecoverable:
        pytest.fail(f"the lab is unrecoverable since {unrecoverable[0]}", pytrace=False)
    if (status := built_lab.nines("status", exits=(0, 1))).returncode:
        print(status.stdout)
        unrecoverable.append(request.node.nodeid)
        diagnostics = f"state before `up`:\n{status.stdout}\n{built_lab.diagnostics()}"
        try:
            built_lab.nines("up", "--no-guest", timeout=1500)
        except AssertionError as error:
            error.add_note(diagnostics)
            raise
        unrecoverable.clear()
    return built_lab


@pytest.fixture
def sdk(lab: RunningLab) -> Generator[Any]:
    """An OpenStack client with the admin account."""
    files = OpenStackConfig(config_files=[str(lab.state.clouds_yaml)], load_envvars=False)
    connection: Any = Connection(config=files.get_one(cloud=lab.cloud.name))
    yield connection
    connection.close()


@pytest.fixture(scope="session")
def populated(built_lab: RunningLab) -> Population:
    """Customers in the lab. After an operation, call `lab.assert_audit_ok()`."""
    built_lab.nines("demo", "--populate", timeout=1900)
    return Population(built_lab.cloud, built_lab.state)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, Any]:
    """Save the hosts' journals of a failed test, because they are deleted with the lab."""
    report = yield
    lab = (getattr(item, "funcargs", None) or {}).get("built_lab")
    if report.failed and lab and call.when != "teardown":
        folder = Path(tempfile.mkdtemp(prefix="nines-journals-"))
        lab.save_journals(folder, since=call.start - 60)
        report.sections.append(("journals of the hosts", str(folder)))
    return report
