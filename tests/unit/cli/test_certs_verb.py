"""`nines certs` without a running cloud."""

from __future__ import annotations

from cli_result import Nines

from fournines.cli.clouds import load
from fournines.ops import certs
from fournines.state import State


def test_rotate_keeps_the_certificates_if_no_host_is_reachable(nines: Nines) -> None:
    vault = State("lab").vault()
    before = vault.certificate("api", ["10.71.0.10"])
    result = nines("certs", "rotate")
    assert (result.code, result.codes, result.out) == (1, ["HOST-UNREACHABLE"], "")
    assert vault.certificate("api", ["10.71.0.10"]) == before


def test_the_certificate_of_a_removed_host_is_not_monitored(nines: Nines) -> None:
    vault = State("lab").vault()
    for name in ("galera-c1", "galera-c9"):
        vault.certificate(name, [name])
    assert list(certs.expiries(load("lab"), vault)) == ["ca", "galera-c1"]


def test_the_list_names_unreachable_hosts(nines: Nines) -> None:
    assert "unreachable hosts: c1, c2, c3, " in nines("certs").out
