"""`nines up` refuses a design with an unaccepted error before it changes anything."""

from __future__ import annotations

import re
from pathlib import Path
from types import SimpleNamespace

import pytest
from cli_result import Nines

from fournines.cli import bring_up, build, recovery_key
from fournines.model import Cloud
from fournines.state import State

GOOD = Path(__file__).parents[2] / "support/good.yaml"


@pytest.fixture
def built(monkeypatch: pytest.MonkeyPatch, ssh_down: None) -> list[str]:
    """The cloud names and accepted problems that reached the faked build. No host or BMC is contacted."""
    seen: list[str] = []

    def fake_build(cloud: Cloud, state: State, *rest: object, always_verify: bool, accepted: list[str]) -> object:
        seen.extend([cloud.name, *accepted])
        return SimpleNamespace(
            cloud=cloud,
            text=lambda: "did nothing",
            as_json=lambda: {"cloud": cloud.name},
            verified=(),
            require_guests=lambda: None,
        )

    monkeypatch.setattr(build, "build", fake_build)
    monkeypatch.setattr(recovery_key, "is_missing", lambda cloud, state: False)
    monkeypatch.setattr(bring_up, "power_on_all", lambda site: [])
    monkeypatch.setattr(bring_up.hardware, "gather", lambda cloud, fleet, state: cloud)
    return seen


@pytest.fixture
def cloud(tmp_path: Path) -> Path:
    """The good design, reduced to one power feed, with a readable BMC password."""
    password = tmp_path / "password"
    password.write_text("secret\n")
    text = GOOD.read_text().replace("feeds: [a, b], switches: [s1, s2]", "feeds: [a], switches: [s1, s2]")
    file = tmp_path / "cloud.yaml"
    file.write_text(text.replace("password_file: /etc/p", f"password_file: {password}"))
    return file


ACCEPTED = ("--accept", "SPOF-FEED", "--accept", "QUORUM-DOMAIN")


def test_an_error_blocks_the_build(nines: Nines, built: list[str], cloud: Path, tmp_path: Path) -> None:
    result = nines("up", str(cloud))
    assert (result.code, result.codes, result.out) == (1, ["DESIGN-REJECTED"], "")
    assert not built
    assert not (tmp_path / "state").exists()
    assert f"{cloud}:" in result.err
    assert "SPOF-FEED" in result.err
    assert "nines check" in result.err
    assert {*re.findall(r"--accept ([A-Z-]+)", result.err)} == {*ACCEPTED[1::2]}


def test_accept_is_not_suggested_for_an_unsupported_design(nines: Nines, built: list[str]) -> None:
    result = nines("up", "two-controllers")
    assert (result.code, result.codes, built) == (1, ["DESIGN-UNSUPPORTED"], [])
    assert "with STRATEGY-INCOMPLETE" in " ".join(result.err.split())
    assert "--accept" not in result.err


def test_accept_does_not_allow_an_unsupported_design(nines: Nines, built: list[str], cloud: Path) -> None:
    cloud.write_text(cloud.read_text().replace("services:\n", "services:\n  ceph-osd: {strategy: external}\n"))
    result = nines("up", str(cloud), *ACCEPTED, "--accept", "STRATEGY-UNSUPPORTED")
    assert (result.code, result.codes, built) == (1, ["DESIGN-UNSUPPORTED"], [])


def test_accepting_every_error_allows_the_build(nines: Nines, built: list[str], cloud: Path) -> None:
    result = nines("up", str(cloud), *ACCEPTED)
    assert (result.code, built) == (0, ["good"])
    assert "did nothing" in result.out


def test_errors_accepted_in_the_file_count_too(nines: Nines, built: list[str], cloud: Path) -> None:
    with cloud.open("a") as file:
        file.write("accept: {SPOF-FEED: a test}\n")
    assert nines("up", str(cloud)).code == 1
    assert nines("up", str(cloud), *ACCEPTED[2:], "--json").code == 0
    assert built == ["good"]


def test_accepting_only_some_errors_is_not_enough(nines: Nines, built: list[str], cloud: Path, tmp_path: Path) -> None:
    for accepted in (ACCEPTED[:2], ACCEPTED[2:], ("--accept", "NO-SUCH-CODE"), ("--accept", "spof-feed")):
        result = nines("up", str(cloud), *accepted)
        assert result.code == 1
        assert not built
        assert not (tmp_path / "state").exists()
    assert "SPOF-FEED" not in nines("up", str(cloud), *ACCEPTED[:2]).err


def test_the_remedy_of_a_stopped_restart_works_with_up(nines: Nines, built: list[str], cloud: Path) -> None:
    result = nines("up", str(cloud), *ACCEPTED, "--accept", "HEARTBEAT-STALE:neutron")
    assert (result.code, built[1:]) == (0, ["HEARTBEAT-STALE:neutron"])


def test_an_unknown_code_suggests_a_similar_one(nines: Nines, built: list[str], cloud: Path) -> None:
    result = nines("up", str(cloud), "--accept", "SPOF-FED")
    assert (result.code, result.codes, built) == (1, ["FINDING-UNKNOWN"], [])
    assert "did you mean SPOF-FEED?" in result.err


def test_accept_ignores_case(nines: Nines, built: list[str], cloud: Path) -> None:
    assert nines("up", str(cloud), *(word.lower() for word in ACCEPTED)).code == 0
    assert built == ["good"]
