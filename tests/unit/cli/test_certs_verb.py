"""`nines certs` on a cloud that is not there."""

from __future__ import annotations

from said import Nines

from fournines.cli.clouds import load
from fournines.ops import certs
from fournines.state import State


def test_no_certificate_is_given_up_while_no_host_answers(nines: Nines) -> None:
    vault = State("lab").vault()
    kept = vault.certificate("api", ["10.71.0.10"])
    said = nines("certs", "rotate")
    assert (said.code, said.out) == (1, "")
    assert "no host answers: nothing was renewed" in said.err
    assert vault.certificate("api", ["10.71.0.10"]) == kept


def test_what_a_host_had_that_left_the_cloud_may_end(nines: Nines) -> None:
    vault = State("lab").vault()
    for name in ("galera-c1", "galera-c9"):
        vault.certificate(name, [name])
    assert list(certs.expiries(load("lab"), vault)) == ["ca", "galera-c1"]


def test_the_list_says_which_hosts_were_not_seen(nines: Nines) -> None:
    assert "no answer from c1, c2, c3, " in nines("certs").out
