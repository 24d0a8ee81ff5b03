"""The operator's Redfish client against the mock BMC."""

from __future__ import annotations

import socket
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest
from mock_bmc import DENIED, NOT_READY, SYSTEM, MockBmc, serving

from fournines.errors import HostError
from fournines.hosts.onhost.redfish_protocol import INVALID_RESET, error_text, reset_target
from fournines.hosts.redfish import Redfish
from fournines.model.cloud import Bmc
from fournines.state.vault import Vault


@pytest.fixture
def server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Generator[MockBmc]:
    monkeypatch.setattr("fournines.hosts.redfish._RETRY_S", 0)
    monkeypatch.setattr("fournines.hosts.redfish._POLL_S", 0)
    with serving(tmp_path) as bmc:
        yield bmc


@contextmanager
def raises(code: str, match: str = "") -> Generator[pytest.ExceptionInfo[HostError]]:
    with pytest.raises(HostError, match=match or None) as caught:
        yield caught
    assert caught.value.code == code


def test_power_is_switched_once_and_awaited(server: MockBmc) -> None:
    bmc = server.client()
    assert bmc.power() == "on"
    bmc.power_on()
    assert server.posts == []
    bmc.power_off()
    assert bmc.power() == "off"
    bmc.power_off()
    bmc.power_on()
    assert bmc.power() == "on"
    assert server.posts == ["ForceOff", "On"]


def test_a_power_state_that_never_changes_times_out(server: MockBmc) -> None:
    server.lag = 1000
    with raises("BMC-POWER-TIMEOUT", "PowerState On"):
        server.client().power_off(bound=0)


def test_errors_have_the_bmcs_reason_but_not_the_password(server: MockBmc) -> None:
    with raises("BMC-LOGIN-FAILED", r"401 to GET .*invalid credentials") as caught:
        server.client(password="guess").power()
    assert "guess" not in str(caught.value)
    with raises("BMC-BAD-SYSTEM", "no such system"):
        server.client(system="/redfish/v1/Systems/2").power()
    assert "secret" not in repr(server.client())


@pytest.mark.parametrize("body", ["<html>", "[]", "{}", ""])
def test_a_response_that_is_not_redfish_is_reported(server: MockBmc, body: str) -> None:
    server.body = body
    with raises("BMC-BAD-SYSTEM", r"Redfish|PowerState"):
        server.client().power()
    with raises("BMC-BAD-SYSTEM", r"Redfish|Reset"):
        server.client().power_off()


def test_an_untrusted_certificate_is_refused(server: MockBmc, tmp_path: Path) -> None:
    other_ca = Vault(tmp_path / "stranger")
    other_ca.ca()
    with raises("BMC-CERT-UNTRUSTED", "CERTIFICATE_VERIFY_FAILED") as caught:
        replace(server.client(), ca_file=other_ca.ca_file).power()
    assert "bmc.verify" in caught.value.remedy


def test_an_untrusted_certificate_is_accepted_without_verify(server: MockBmc, tmp_path: Path) -> None:
    bmc = Bmc("127.0.0.1", server.server_address[1], SYSTEM, "admin", None, verify=False)
    other_ca = Vault(tmp_path / "stranger")
    other_ca.ca()
    assert Redfish("c1", bmc, "secret", other_ca.ca_file, timeout=5).power() == "on"


@pytest.mark.parametrize("call", [Redfish.power, Redfish.power_on, Redfish.check_privileges])
def test_an_unreachable_bmc(call) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with raises("BMC-UNREACHABLE", "127.0.0.1"):
            call(Redfish("c1", Bmc("127.0.0.1", closed.getsockname()[1], SYSTEM, "admin", None), "x"))


def test_the_password_is_read_from_a_file(server: MockBmc, tmp_path: Path) -> None:
    (tmp_path / "password").write_text("secret\n")
    assert replace(server.client(), password=tmp_path / "password").power() == "on"


def test_a_refusal_has_the_reason_from_extended_info(server: MockBmc) -> None:
    server.role = "ReadOnly"
    with raises("BMC-PERMISSION-DENIED", f"403 to POST .*{DENIED}$") as caught:
        server.client().power_off()
    assert "Operator" in caught.value.remedy
    assert server.posts == ["ForceOff"]


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ({"error": {"message": "plain"}}, "plain"),
        ({"error": {"message": "see", "@Message.ExtendedInfo": [{"MessageId": "iLO.2.Off"}]}}, "iLO.2.Off"),
        ({"@Message.ExtendedInfo": [{"Message": "Too\nearly.", "Resolution": "Wait."}]}, "Too early. Wait."),
        ({"error": {"message": 3, "@Message.ExtendedInfo": [None, "x"]}}, ""),
        (None, ""),
    ],
)
def test_error_bodies(body: object, text: str) -> None:
    assert error_text(body) == text


def test_a_link_that_is_not_a_path_is_not_followed() -> None:
    assert reset_target({"Actions": {"#ComputerSystem.Reset": {"target": "@bmc.invalid/reset"}}}) == ""


def test_a_busy_bmc_is_retried(server: MockBmc) -> None:
    server.failing_reads = [503, 200, 503, 503, 503, 503]
    server.client().power_off()
    assert (server.state, server.posts) == ("Off", ["ForceOff"])
    server.failing_reads = [503]
    assert server.client().power() == "off"
    server.failing_reads = [503] * 3
    with raises("BMC-REQUEST-FAILED", "503"):
        server.client().power()


def test_on_is_sent_once_a_power_off_has_ended(server: MockBmc) -> None:
    server.state, server.next_state, server.delay = "PoweringOff", "Off", 3
    server.client().power_on()
    assert (server.state, server.posts) == ("On", ["On"])


def test_a_power_on_under_way_is_awaited(server: MockBmc) -> None:
    server.state, server.next_state, server.delay = "PoweringOn", "On", 3
    server.client().power_on()
    assert (server.state, server.posts) == ("On", [])


def test_an_early_on_is_retried_a_limited_number_of_times(server: MockBmc) -> None:
    server.state, server.refusals = "Off", {"On": [409, 409]}
    server.client().power_on()
    assert (server.state, server.posts) == ("On", ["On"] * 3)
    server.state, server.refusals = "Off", {"On": [409] * 100}
    with raises("BMC-REQUEST-FAILED", NOT_READY):
        server.client().power_on()


def test_a_concurrent_reset_by_a_fence_agent_is_not_an_error(server: MockBmc) -> None:
    server.state, server.next_state, server.delay, server.refusals = "Off", "On", 1, {"On": [400]}
    server.client().power_on()
    assert (server.state, server.resets) == ("On", [])


def test_a_null_power_state_is_neither_on_nor_off(server: MockBmc) -> None:
    server.state = None
    with raises("BMC-BAD-SYSTEM", "no PowerState"):
        server.client().power()
    server.client().power_on()
    assert (server.state, server.resets) == ("On", ["On"])


@pytest.mark.parametrize(
    ("quirks", "denied", "posts"),
    [
        ({}, None, []),
        ({"role": "ReadOnly"}, "ReadOnly lacks the privilege ConfigureComponents", []),
        ({"lists_accounts": False}, None, [INVALID_RESET]),
        ({"role": "ReadOnly", "lists_accounts": False}, DENIED, [INVALID_RESET]),
        ({"role": "ReadOnly", "oem_privileges": ["OemPower"], "may_reset": True}, None, [INVALID_RESET]),
        ({"role": "ReadOnly", "lists_accounts": False, "validates_first": True}, None, [INVALID_RESET]),
    ],
    ids=["operator", "read-only", "hidden role", "hidden read-only role", "vendor privilege", "cannot be known"],
)
def test_privileges_are_checked_without_a_change_of_power(server: MockBmc, quirks, denied, posts) -> None:
    vars(server).update(quirks)
    if denied:
        with raises("BMC-PERMISSION-DENIED", denied) as caught:
            server.client().check_privileges()
        assert "Operator" in caught.value.remedy
    else:
        server.client().check_privileges()
    assert (server.posts, server.resets) == (posts, [])


def test_a_wrong_password_is_tried_once(server: MockBmc) -> None:
    """BMCs lock an account after a few failed logins."""
    with raises("BMC-LOGIN-FAILED", "401 to GET") as caught:
        server.client(password="guess").check_privileges()
    assert "bmc.password_file" in caught.value.remedy
    assert server.logins_refused == 1
