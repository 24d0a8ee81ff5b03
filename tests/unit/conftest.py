"""Fixtures for all unit tests."""

from __future__ import annotations

import gc
import sys
from collections.abc import Iterator
from pathlib import Path

import loopback_only
import memoized
import needs
import pytest
from cli_result import CliResult, Nines
from fake_cloud import FakeCloud

from fournines.cli import app
from fournines.hosts.ssh import SshHost
from fournines.state import Vault, masking


def pytest_collection_finish():
    """Every full garbage collection would otherwise scan all modules and thousands of collected tests."""
    gc.freeze()
    gc.set_threshold(20_000)


def pytest_runtest_setup(item):
    needs.skip_unless_met(item)


@pytest.fixture(scope="session", autouse=True)
def _memoized():
    with pytest.MonkeyPatch.context() as patch:
        memoized.install(patch)
        yield


@pytest.fixture
def nines(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Iterator[Nines]:
    """Runs command lines in this process, on a terminal of 80 columns, with a state folder of its own."""
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.delenv("NINES_CLOUD", raising=False)

    def run(*words: str) -> CliResult:
        monkeypatch.setattr(sys, "argv", ["nines", *words])
        with pytest.raises(SystemExit) as ended:
            app.run()
        seen = capsys.readouterr()
        code = ended.value.code
        assert isinstance(code, int)
        assert "Traceback" not in seen.out + seen.err
        assert "a bug in nines" not in seen.err, seen.err
        return CliResult(code, seen.out, seen.err)

    yield run
    # Verbs that end soon do without.
    gc.enable()


@pytest.fixture
def keystone(tmp_path):
    with FakeCloud(Vault(tmp_path / "vault")).running() as server:
        yield server


@pytest.fixture
def ssh_down(monkeypatch):
    """Every SSH host is unreachable, without a connection attempt."""
    monkeypatch.setattr(SshHost, "argv", lambda self, command: ["sh", "-c", "exit 255"])
    monkeypatch.setattr(SshHost, "offered_key", lambda self: None)


@pytest.fixture(autouse=True)
def _own_secrets():
    """One test's BMC password must not be masked in another test's messages."""
    yield
    masking.forget()


@pytest.fixture(scope="session")
def refused_log(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        yield loopback_only.install(patch, tmp_path_factory.mktemp("loopback"))


@pytest.fixture(autouse=True)
def _loopback_only(refused_log):
    yield
    if refused := sorted({*refused_log.read_text().splitlines()}):
        refused_log.write_text("")
        pytest.fail(f"unit tests must stay on loopback, but this one tried: {', '.join(refused)}", pytrace=False)
