"""What status says of daemons that run and do nothing, and of guests in error, from what the database holds."""

from __future__ import annotations

from typing import Any

from fournines.model import Cloud
from fournines.services import Said, catalogue


def told(cloud: Cloud, service: str, there: tuple[str, ...], **facts: Any) -> list[tuple[str, bool]]:
    """`there`: hosts that answer."""
    said: dict[str, Said] = {
        service: {"c1": {}, "c2": {"silent": {}, **facts}},
        "pacemaker": {host: {"online": []} if host in there else {} for host in ("c1", "c2")},
    }
    return [(each.text, each.trouble) for each in catalogue()[service].remarks(cloud, said)]


def test_a_daemon_that_its_service_no_longer_hears_of_is_no_good(cloud: Cloud) -> None:
    silent = {"nova-conductor on c1": "2026-12-22 03:00:00"}
    ((text, trouble),) = told(cloud, "nova", ("c1", "c2"), silent=silent)
    assert trouble
    assert text.startswith("nova has not heard of nova-conductor on c1 for too long")
    assert told(cloud, "nova", ("c2",), silent=silent) == [], "that host is gone, and told of as that"


def test_a_volume_manager_that_pacemaker_moves_is_on_no_host_by_name(cloud: Cloud) -> None:
    ((text, _),) = told(cloud, "cinder", ("c2",), silent={f"cinder-volume on {cloud.name}": "2026-12-22 03:00:00"})
    assert f"cinder-volume on {cloud.name}" in text


def test_what_somebody_disabled_and_forgot_is_told_but_what_is_in_maintenance_is_not(cloud: Cloud) -> None:
    disabled = {"g1": "nines maintain", "g2": "broken fan"}
    assert told(cloud, "nova", ("c2",), disabled=disabled) == [
        ("nova: g2 is given no new guests, for somebody disabled it: broken fan", False)
    ]
    closed = {"neutron-l3-agent on n1": "nines maintain", "neutron-l3-agent on n2": ""}
    assert told(cloud, "neutron", ("c2",), closed=closed) == [
        ("neutron: neutron-l3-agent on n2 does nothing, for somebody disabled it: no reason", False)
    ]


def test_guests_in_error_are_told_and_no_trouble_of_the_cloud(cloud: Cloud) -> None:
    ((text, trouble),) = told(cloud, "nova", ("c2",), errors={"g1": 2, "no host": 1})
    assert text.startswith("guests in error: 2 on g1, 1 on no host: ")
    assert not trouble


def test_guests_that_stand_still_though_nobody_asked_are_told(cloud: Cloud) -> None:
    ((text, trouble),) = told(cloud, "nova", ("c2",), paused={"g1": 2})
    assert text.startswith("2 guests on g1 stand still, paused by their hypervisor, and nobody asked for that: ")
    assert not trouble


def test_guests_on_a_host_that_left_are_told(cloud: Cloud) -> None:
    ((text, trouble),) = told(cloud, "nova", ("c2",), stranded={"g9": 3})
    assert text.startswith("3 guests are on g9, which is no compute host by the cloud file")
    assert not trouble
