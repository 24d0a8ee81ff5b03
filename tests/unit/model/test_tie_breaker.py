"""Tie breakers: hosts that vote in a service's quorum but serve no requests."""

from __future__ import annotations

from pathlib import Path

import pytest

from fournines.deploy import stages
from fournines.errors import NinesError, SpecError
from fournines.model import Cloud, load
from fournines.services import catalogue

LAB = (Path(__file__).parents[3] / "clouds/lab.yaml").read_text()


def read(tmp_path: Path, services: str) -> Cloud:
    file = tmp_path / "cloud.yaml"
    file.write_text(f"services: {services}\n{LAB}")
    return load(file, catalogue())


def test_a_tie_breaker_is_a_host_but_not_a_member(tmp_path: Path) -> None:
    galera = read(tmp_path, "{galera: {tie_breaker: n1}}").services["galera"]
    assert galera.tie_breaker
    assert galera.tie_breaker.name == "n1"
    assert [host.name for host in galera.hosts] == ["c1", "c2", "c3"]


def test_the_arbitrators_run_on_the_tie_breakers_only(tmp_path: Path) -> None:
    assert read(tmp_path, "{}").services.keys().isdisjoint({"garbd", "corosync-qnetd"})
    cloud = read(tmp_path, "{galera: {tie_breaker: n1}, corosync: {tie_breaker: s1}}")
    assert [[host.name for host in cloud.services[name].hosts] for name in ("garbd", "corosync-qnetd")] == [
        ["n1"],
        ["s1"],
    ]
    assert {"galera-arbitrator-4", "corosync-qdevice", "corosync-qnetd"} <= {*stages.packages(cloud)}


@pytest.mark.parametrize(
    ("services", "code", "pattern"),
    [
        ("{galera: {tie_breaker: m1}}", "FILE-UNKNOWN-NAME", r":1:34: services\.galera\.tie_breaker: .*'m1'.* s1\?"),
        (
            "{corosync: {tie_breaker: c2}}",
            "FILE-BAD-TIE-BREAKER",
            r":1:36: services\.corosync\.tie_breaker: c2 .*member",
        ),
        ("{galera: {strategy: active-backup, tie_breaker: n1}}", "FILE-BAD-TIE-BREAKER", r":1:59: .*quorum"),
        ("{garbd: {}}", "FILE-BAD-TIE-BREAKER", r":1:12: .*services\.galera\.tie_breaker"),
        ("{rabbitmq: {tie_breaker: n1}}", "FILE-UNKNOWN-KEY", r":1:23: .*'services\.rabbitmq\.tie_breaker'"),
    ],
)
def test_invalid_tie_breakers_are_reported_with_positions(
    tmp_path: Path, services: str, code: str, pattern: str
) -> None:
    with pytest.raises(SpecError, match=pattern) as caught:
        read(tmp_path, services)
    assert caught.value.codes == (code,)


@pytest.mark.parametrize(
    ("services", "pattern", "key"),
    [
        ("{galera: {strategy: active-backup}}", "galera.*without address", "services.galera"),
        ("{ceph-osd: {strategy: external}}", "ceph-osd.*external", "services.ceph-osd.strategy"),
    ],
)
def test_designs_that_cannot_be_deployed_are_refused(tmp_path: Path, services: str, pattern: str, key: str) -> None:
    cloud = read(tmp_path, services)
    with pytest.raises(NinesError, match=pattern) as caught:
        stages.packages(cloud)
    assert key in str(caught.value.remedy)
