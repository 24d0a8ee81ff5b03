"""Status lines from the services' databases: stale heartbeats, disabled daemons, and guests in a bad state."""

from __future__ import annotations

import re
from typing import Any

from fournines.model import Cloud
from fournines.services import FactsByHost, StatusLine, catalogue


def remarks(cloud: Cloud, service: str, reachable: tuple[str, ...], **facts: Any) -> list[StatusLine]:
    all_facts: dict[str, FactsByHost] = {
        service: {"c1": {}, "c2": {"silent": {}, **facts}},
        "pacemaker": {host: {"online": []} if host in reachable else {} for host in ("c1", "c2")},
    }
    return list(catalogue()[service].status_lines(cloud, all_facts))


def test_a_stale_heartbeat_is_a_problem(cloud: Cloud) -> None:
    silent = {"nova-conductor on c1": "2026-12-22 03:00:00"}
    (remark,) = remarks(cloud, "nova", ("c1", "c2"), silent=silent)
    assert (remark.code, remark.trouble) == ("HEARTBEAT-STALE", True)
    assert "nova-conductor on c1" in remark.text
    assert remarks(cloud, "nova", ("c2",), silent=silent) == [], "the host itself is reported as unreachable"


def test_an_active_backup_cinder_volume_is_reported_under_the_clouds_name(cloud: Cloud) -> None:
    (remark,) = remarks(cloud, "cinder", ("c2",), silent={f"cinder-volume on {cloud.name}": "2026-12-22 03:00:00"})
    assert remark.code == "HEARTBEAT-STALE"
    assert f"cinder-volume on {cloud.name}" in remark.text


def test_disabled_daemons_are_reported_unless_in_maintenance(cloud: Cloud) -> None:
    (remark,) = remarks(cloud, "nova", ("c2",), disabled={"g1": "nines maintain", "g2": "broken fan"})
    assert all(value in remark.text for value in ("g2", "disabled", "broken fan"))
    assert not remark.trouble
    closed = {"neutron-l3-agent on n1": "nines maintain", "neutron-l3-agent on n2": ""}
    (remark,) = remarks(cloud, "neutron", ("c2",), closed=closed)
    assert all(value in remark.text for value in ("neutron-l3-agent on n2", "disabled", "no reason"))
    assert not remark.trouble


def test_guests_in_error_are_reported_but_are_no_problem_of_the_cloud(cloud: Cloud) -> None:
    (remark,) = remarks(cloud, "nova", ("c2",), errors={"g1": 2, "no host": 1})
    assert all(value in remark.text for value in ("2 on g1, 1 on no host", "--status ERROR"))
    assert not remark.trouble


def test_guests_paused_by_the_hypervisor_are_reported(cloud: Cloud) -> None:
    (remark,) = remarks(cloud, "nova", ("c2",), paused={"g1": 2})
    assert {"2", "g1", "paused"} <= set(re.findall(r"\w+", remark.text))
    assert not remark.trouble


def test_guests_on_a_removed_host_are_reported(cloud: Cloud) -> None:
    (remark,) = remarks(cloud, "nova", ("c2",), stranded={"g9": 3})
    assert {"3", "g9", "evacuate"} <= set(re.findall(r"\w+", remark.text))
    assert not remark.trouble
