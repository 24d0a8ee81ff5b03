"""`nines up` ends with a responding guest in a lab. The build itself is faked."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from types import SimpleNamespace

import pytest
from cli_result import Nines

from fournines.cli import bring_up
from fournines.cli.clouds import load
from fournines.clients.demo.find import Guest
from fournines.errors import WaitError
from fournines.events import silent
from fournines.model import Cloud
from fournines.state import State

LAB = Path(__file__).parents[3] / "clouds/lab.yaml"
GUEST = Guest(address="10.71.3.99", fixed="192.168.172.5", server="8f0e", host="g2")


class FakeBuild:
    """Records the steps in `done`. The first `failures` waits for the guest time out."""

    def __init__(self) -> None:
        self.done: list[str] = []
        self.failures = 0
        self.pace = 1.0
        self.off: Mapping[str, str] = {}

    def up(self, cloud: Cloud, *rest: object) -> None:
        self.done.append("hosts")

    def build(self, cloud: Cloud, *rest: object, always_verify: bool, accepted: object) -> object:
        self.done.append("services")
        data = {"cloud": cloud.name, "changed": False}
        return SimpleNamespace(
            cloud=cloud, text=lambda: "did nothing", as_json=lambda: data, verified=(), require_guests=lambda: None
        )

    def ensure(self, cloud: Cloud, *rest: object) -> Guest:
        self.done.append("guest")
        if self.failures:
            self.failures -= 1
            raise WaitError("demo: timed out waiting for the guest to run", "nines status")
        return GUEST


@pytest.fixture
def fake(monkeypatch: pytest.MonkeyPatch, ssh_down: None) -> FakeBuild:
    steps = FakeBuild()
    monkeypatch.setattr(bring_up.lab, "up", steps.up)
    monkeypatch.setattr(bring_up.lab, "running", lambda state: steps.off)  # pyright: ignore[reportUnknownLambdaType, reportUnknownArgumentType]
    monkeypatch.setattr(bring_up.build, "build", steps.build)
    monkeypatch.setattr(bring_up, "ensure", steps.ensure)
    monkeypatch.setattr(bring_up, "power_on_all", lambda site: steps.done.append("power"))
    monkeypatch.setattr(bring_up.hardware, "gather", lambda cloud, fleet, state: cloud)
    monkeypatch.setattr(bring_up, "fleet", lambda cloud, state: {})  # pyright: ignore[reportUnknownLambdaType, reportUnknownArgumentType]
    monkeypatch.setattr(bring_up.request_rate, "pace", lambda: steps.pace)
    monkeypatch.setattr(bring_up, "OFF_WITHIN_S", 0.0)
    return steps


def test_the_summary_gives_the_guests_host_and_url(nines: Nines, fake: FakeBuild) -> None:
    result = nines("up", "lab")
    assert result.code == 0
    assert fake.done == ["hosts", "services", "guest"]
    line = next(line for line in result.out.splitlines() if line.startswith("lab is up after "))
    assert line.endswith("; the guest on g2 answers over TCP.")
    assert "  curl http://10.71.3.99/\n" in result.out


def test_as_json(nines: Nines, fake: FakeBuild) -> None:
    found = json.loads(nines("up", "lab", "--json").out)
    assert found["guest"] == {"url": "http://10.71.3.99/", "host": "g2", "seconds": found["seconds"]}


def test_without_a_guest(nines: Nines, fake: FakeBuild) -> None:
    assert json.loads(nines("up", "lab", "--no-guest", "--json").out)["guest"] is None
    result = nines("up", "lab", "--no-guest")
    assert fake.done == ["hosts", "services"] * 2
    assert "answers" not in result.out
    assert "curl" not in result.out


@pytest.mark.parametrize("section", ["  n[1-2]:", "  s[1-3]:", "  g[1-2]:"])
def test_a_lab_that_cannot_run_guests(nines: Nines, fake: FakeBuild, tmp_path: Path, section: str) -> None:
    text = LAB.read_text()
    start = text.index(section)
    file = tmp_path / "lab.yaml"
    file.write_text(text[:start] + text[text.index("\n\n", start) + 2 :])
    result = nines("up", str(file))
    assert (result.code, fake.done) == (0, ["hosts", "services"]), result.err
    assert "answers" not in result.out


def test_real_hosts_get_no_guest(fake: FakeBuild, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    assert bring_up.bring_up(load("metal-example"), State("metal"), silent, 0, guest=True).guest is None
    assert fake.done == ["power", "services"]


@pytest.mark.parametrize(
    ("cloud", "verbs"), [("lab", ["status", "drill", "down"]), ("metal-example", ["status", "demo"])]
)
def test_suggested_next_commands(nines: Nines, fake: FakeBuild, cloud: str, verbs: list[str], tmp_path: Path) -> None:
    done = nines("up", cloud, "--recovery-key", str(tmp_path / "key"))
    hints = [line.split() for line in done.out.partition("Next:")[2].splitlines() if line]
    assert [words[1] for words in hints if words[0].endswith("nines")] == verbs


def test_an_unresponsive_guest_fails_the_command(nines: Nines, fake: FakeBuild) -> None:
    fake.failures = 1
    result = nines("up", "lab")
    assert (result.code, result.codes, result.out) == (6, ["TIMEOUT"], "")
    assert "waiting for the guest to run" in result.err
    assert "to do: nines status" in result.err
    assert "cores" not in result.err


def test_the_remedy_mentions_slow_cores(nines: Nines, fake: FakeBuild) -> None:
    fake.failures, fake.pace = 1, 0.21
    result = nines("up", "lab")
    assert result.code == 6
    (remedy,) = [line for line in result.err.splitlines() if line.startswith("to do: nines status; ")]
    assert "cores" in remedy
    assert "21%" in remedy


def test_a_host_that_was_fenced_meanwhile_is_powered_on_again(nines: Nines, fake: FakeBuild) -> None:
    fake.failures, fake.off = 1, {"g1": "on", "g2": "off"}
    assert nines("up", "lab").code == 0
    assert fake.done == ["hosts", "services", "guest"] * 2
