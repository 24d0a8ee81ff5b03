"""Argument parsing, help, error output and exit codes of the command line."""

from __future__ import annotations

import errno
import importlib
import json
import os
import subprocess
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest
from cli_result import CliResult, Nines

from fournines.cli import app, build, clouds, verbs
from fournines.deploy import apply, inspect
from fournines.deploy.inspect import HostView
from fournines.errors import HostError, NinesError
from fournines.hosts import Fleet
from fournines.model import Cloud
from fournines.model.steps import Stage
from fournines.state import State


@pytest.fixture
def nines(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Nines:
    """Like the shared fixture, but allows the report of a bug."""
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    monkeypatch.delenv("NINES_CLOUD", raising=False)

    def run(*words: str) -> CliResult:
        monkeypatch.setattr(sys, "argv", ["nines", *words])
        with pytest.raises(SystemExit) as ended:
            app.run()
        seen = capsys.readouterr()
        code = ended.value.code
        assert isinstance(code, int)
        assert "Traceback" not in seen.out + seen.err
        return CliResult(code, seen.out, seen.err)

    return run


@dataclass(frozen=True)
class RecordingHost:
    """A host whose command lines are recorded instead of run."""

    name: str

    def argv(self, command: Sequence[str]) -> list[str]:
        return ["on", self.name, *command]


@pytest.fixture
def execs(monkeypatch: pytest.MonkeyPatch) -> list[list[str]]:
    """The argument lists that verbs passed to `execvp`."""
    seen: list[list[str]] = []

    def connect(given: str | None) -> tuple[Cloud, State, Fleet]:
        cloud = clouds.load(given)
        return cloud, State(cloud.name), {host.name: RecordingHost(host.name) for host in cloud.hosts}

    def execvp(file: str, argv: list[str]) -> None:
        assert file == argv[0]
        seen.append(argv)

    monkeypatch.setattr(clouds, "connect", connect)
    monkeypatch.setattr(os, "execvp", execvp)
    return seen


def test_help_lists_every_verb_with_its_whole_summary(nines: Nines) -> None:
    result = nines("--help")
    assert result.code == 0
    files = {path.stem for path in Path(verbs.__path__[0]).glob("[a-z]*.py")}
    assert {"schema", "plan", "apply", "up", "down", "status", "ssh", "logs", "drill", "certs"} <= files
    for verb in files:
        summary = getattr(importlib.import_module(f"{verbs.__name__}.{verb}"), verb).__doc__.splitlines()[0]
        assert f"\n  {verb:<9} {summary}\n" in result.out
        own = nines(verb, "--help")
        assert own.code == 0
        assert "\nOptions:\n" in own.out
        assert max(map(len, own.out.splitlines())) <= 80, verb
    assert "..." not in result.out.split("Options:")[1]


def test_an_unknown_verb_suggests_a_similar_one(nines: Nines) -> None:
    result = nines("shema")
    assert result.code == 2
    assert "'schema'" in result.err


def test_all_problems_of_an_invalid_file_are_reported_with_positions(nines: Nines, tmp_path: Path) -> None:
    path = tmp_path / "bad.yaml"
    path.write_text("name: lab\nhost: {}\nnetworks:\n  management: {cidr: nonsense}\n")
    for verb in ("plan", "apply", "up", "status"):
        result = nines(verb, str(path))
        assert (result.code, result.out) == (2, "")
        assert f"{path}:2:1: " in result.err
        assert f"{path}:4:" in result.err
        assert {"FILE-UNKNOWN-KEY", "FILE-BAD-VALUE"} <= {*result.codes}


def test_an_unknown_cloud_suggests_a_similar_one(nines: Nines) -> None:
    result = nines("plan", "labb")
    assert (result.code, result.codes) == (2, ["FILE-NOT-FOUND"])
    assert "did you mean lab?" in result.err


def test_the_schema_includes_the_services(nines: Nines) -> None:
    result = nines("schema")
    assert result.code == 0
    schema = json.loads(result.out)
    assert schema["$schema"].startswith("https://json-schema.org/")
    assert "keystone" in json.dumps(schema["properties"]["services"])


def test_a_concurrent_run_is_refused_and_names_the_lock_holder(nines: Nines) -> None:
    with State("lab").lock("up"):
        for verb in ("plan", "apply"):
            result = nines(verb)
            assert (result.code, result.codes) == (4, ["CLOUD-LOCKED"])
            assert f"nines up (pid {os.getpid()})" in result.err


def test_conflicting_clouds_are_refused(nines: Nines) -> None:
    assert nines("plan", "lab", "--cloud", "other").code == 2


def test_an_error_is_printed_with_its_remedy_and_code(nines: Nines, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(given: object) -> None:
        raise HostError("c1", "is down", "power it on", code="HOST-POWERED-OFF")

    monkeypatch.setattr(clouds, "connect", fail)
    footer = "code: HOST-POWERED-OFF (see nines explain HOST-POWERED-OFF)\n"
    assert nines("status") == CliResult(5, "", f"c1: is down\nto do: power it on\n{footer}")


@pytest.mark.parametrize(
    ("codes", "footer"),
    [
        (["UNIT-FAILED", "TIMEOUT", "UNIT-FAILED"], "code: UNIT-FAILED, TIMEOUT (see nines explain CODE)"),
        (["TIMEOUT", "TIMEOUT"], "code: TIMEOUT (see nines explain TIMEOUT)"),
    ],
)
def test_a_combined_error_lists_each_code_once_on_one_line(
    nines: Nines, monkeypatch: pytest.MonkeyPatch, codes: list[str], footer: str
) -> None:
    def fail(given: object) -> None:
        error = NinesError("several hosts failed")
        error.failures = tuple(HostError("c1", "failed", code=code) for code in codes)
        raise error

    monkeypatch.setattr(clouds, "connect", fail)
    result = nines("status")
    assert result.err.splitlines() == ["several hosts failed", footer]
    assert result.codes == [*dict.fromkeys(codes)]


def test_a_bug_is_reported_in_two_lines_and_its_traceback_saved(nines: Nines, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(given: object) -> None:
        raise ZeroDivisionError("division by zero")

    monkeypatch.setattr(clouds, "connect", fail)
    result = nines("status")
    assert (result.code, result.out) == (70, "")
    first, second = result.err.splitlines()
    assert first == "this is a bug in nines: ZeroDivisionError: division by zero"
    saved = Path(second.split()[-1])
    assert saved.stat().st_mode & 0o777 == 0o600
    assert "ZeroDivisionError: division by zero" in saved.read_text()


def test_a_full_local_disk_is_not_a_bug(nines: Nines, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(given: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(clouds, "connect", fail)
    result = nines("status")
    assert (result.code, result.codes, result.out) == (1, ["LOCAL-WRITE-FAILED"], "")
    assert os.environ["NINES_STATE"] in result.err
    assert ": No space left on device\nto do: " in result.err


def test_interrupted(nines: Nines, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(given: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(clouds, "connect", interrupt)
    result = nines("status")
    assert (result.code, result.out, result.err) == (130, "", "interrupted\n")


def test_a_failed_cleanup_after_an_interrupt_is_reported(nines: Nines, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(given: object) -> None:
        raise KeyboardInterrupt("SIGINT") from HostError("c1", "timed out after 60 s", code="HOST-COMMAND-TIMEOUT")

    monkeypatch.setattr(clouds, "connect", interrupt)
    result = nines("status")
    assert (result.code, result.codes) == (130, ["HOST-COMMAND-TIMEOUT"])
    first, _, last = result.err.splitlines()
    assert (first, last) == ("c1: timed out after 60 s", "interrupted")


def test_a_broken_pipe_is_not_a_bug() -> None:
    read, write = os.pipe()
    os.close(read)
    done = subprocess.run([sys.executable, "-m", "fournines.cli", "schema"], stdout=write, stderr=subprocess.PIPE)
    os.close(write)
    assert (done.returncode, done.stderr) == (1, b"")


def test_ssh_execs_the_command_on_the_host(nines: Nines, execs: list[list[str]]) -> None:
    nines("ssh", "c1")
    nines("ssh", "c2", "systemctl status | head -1")
    nines("ssh", "-c", "lab", "c3", "ls", "-l", "--help", "a b")
    nines("ssh", "c1", "--", "ls", "-l")
    assert execs == [
        ["on", "c1", "bash", "-l"],
        ["on", "c2", "bash", "-c", "systemctl status | head -1"],
        ["on", "c3", "ls", "-l", "--help", "a b"],
        ["on", "c1", "ls", "-l"],
    ]


def test_ssh_refuses_options_after_the_host(nines: Nines, execs: list[list[str]]) -> None:
    """Otherwise `-c` would go to the command, which would run in the default cloud."""
    result = nines("ssh", "c1", "-c", "small", "--", "reboot")
    assert result.code == 2
    assert "nines ssh -c ... c1" in result.err
    assert execs == []


def test_ssh_to_an_unknown_host_suggests_a_similar_one(nines: Nines, execs: list[list[str]]) -> None:
    result = nines("ssh", "c11")
    assert (result.code, result.codes) == (5, ["HOST-UNKNOWN"])
    assert "did you mean c1?" in result.err
    assert execs == []


def test_logs_of_a_service_are_those_of_its_units(nines: Nines, execs: list[list[str]]) -> None:
    nines("logs", "c1")
    nines("logs", "c2", "keystone", "-f", "-n", "5")
    units = ["--unit=keystone.service", "--unit=keystone-fernet.service", "--unit=keystone-purge.service"]
    assert execs == [
        ["on", "c1", "journalctl", "--no-pager", "--lines=100"],
        ["on", "c2", "journalctl", "--no-pager", "--lines=5", "--follow", *units],
    ]


def test_logs_of_an_unknown_service_suggest_a_similar_one(nines: Nines, execs: list[list[str]]) -> None:
    result = nines("logs", "c1", "keyston")
    assert (result.code, result.codes) == (1, ["LOGS-SERVICE-UNKNOWN"])
    assert "did you mean keystone?" in result.err
    assert execs == []


def test_an_unknown_fault_suggests_a_similar_one(nines: Nines) -> None:
    result = nines("drill", "power-los")
    assert (result.code, result.codes) == (7, ["FAULT-UNKNOWN"])
    assert "power-loss" in result.err


def test_a_fault_without_a_default_needs_a_target(nines: Nines) -> None:
    result = nines("drill", "power-loss")
    assert result.code == 2
    assert "--target" in result.err


def test_listing_certificates_issues_none(nines: Nines, execs: list[list[str]]) -> None:
    result = nines("certs")
    assert result.code == 0
    assert "galera-c2       none yet              c2\n" in result.out
    vault = State("lab").vault()
    assert vault.certificates() == {}
    vault.certificate("api", ["10.71.0.10"])
    assert "api             396 days" in nines("certs").out
    assert json.loads(nines("certs", "--json").out)["api"]["hosts"] == ["c1", "c2", "c3"]


def fake_inspect(*unreachable: str) -> Callable[[Cloud, Fleet], dict[str, HostView]]:
    def inspected(cloud: Cloud, fleet: Fleet) -> dict[str, HostView]:
        return {host.name: HostView(host.name not in unreachable, "", {}) for host in cloud.hosts}

    return inspected


def test_certs_rotate_skips_an_unreachable_host(
    nines: Nines, execs: list[list[str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    renewed: list[set[str]] = []

    def applied(stages: tuple[Stage, ...], *rest: object, **more: object) -> None:
        renewed.append({part.host for stage in stages for part in stage.parts})

    monkeypatch.setattr(apply, "apply", applied)
    monkeypatch.setattr(inspect, "inspect", fake_inspect("c3"))
    result = nines("certs", "rotate")
    assert result.code == 1
    assert "skipped unreachable c3" in result.err
    assert renewed == [{host.name for host in clouds.load("lab").hosts} - {"c3"}]


def test_certs_rotate_deploys_new_certificates_under_the_lock(
    nines: Nines, execs: list[list[str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    vault = State("lab").vault()
    for name in ("api", "galera-c1", "bmc"):
        vault.certificate(name, [name])
    old = vault.certificates()
    left: list[list[str]] = []

    def rolled(cloud: object, state: State, *rest: object, always_verify: bool) -> None:
        assert always_verify
        with pytest.raises(NinesError), state.lock("another"):
            pass
        left.append(list(state.vault().certificates()))

    monkeypatch.setattr(build, "build", rolled)
    monkeypatch.setattr(inspect, "inspect", fake_inspect())
    assert nines("certs", "rotate").code == 0
    assert left == [["bmc", "ca"]], "the daemons' certificates are dropped, so that the build issues new ones"
    assert vault.certificates()["ca"] == old["ca"]
    assert nines("certs", "rotte").code == 2


def test_down_refuses_real_hosts(nines: Nines) -> None:
    result = nines("down", "metal-example")
    assert (result.code, result.codes) == (1, ["CLOUD-NOT-A-LAB"])


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("name: prod\n", "prod"),
        ("# a cloud\nname: 'prod'  # ours\nhosts: [\n", "prod"),
        ("hosts: [\n", "file"),
        ("", "file"),
    ],
)
def test_the_name_is_read_from_an_invalid_file(tmp_path: Path, text: str, name: str) -> None:
    path = tmp_path / "file.yaml"
    path.write_text(text)
    assert clouds.name(str(path)) == name


def test_the_name_without_a_file(monkeypatch: pytest.MonkeyPatch) -> None:
    assert clouds.name("t1") == "t1"
    monkeypatch.delenv("NINES_CLOUD", raising=False)
    assert clouds.name(None) == "lab"
    monkeypatch.setenv("NINES_CLOUD", "t2")
    assert clouds.name(None) == "t2"


@pytest.mark.parametrize("given", ["..", "UPPER", "a" * 17, "."])
def test_an_invalid_name_is_refused(given: str) -> None:
    with pytest.raises(NinesError) as caught:
        clouds.name(given)
    assert caught.value.code == "CLOUD-BAD-NAME"
