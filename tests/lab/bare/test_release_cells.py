"""A release upgrade of two cells while a compute host is dead, and that host's return."""

import contextlib

import pytest
from growing_site import boot_of_the_guest
from kills import kill_at_random
from release_support import SERVICES, assert_nothing_is_left, built, declare_release, major, service_versions
from running_lab import error_codes, wait_until

from fournines.errors import HostError
from fournines.hosts import run

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

HOSTS = ("c1", "c2", "s1", "s2", "s3", "k1", "g1", "g2", "g3")
EDITS = (
    ("hosts:\n", "cells:\n  cell2: {id: 2}\nhosts:\n"),
    *((f"  {host}:\n", f"  {host}:\n    cell: cell2\n") for host in ("k1", "g2", "g3")),
)
POINTS = ("nova +k1 +installing", "nova +k1 +schema", "nova +c1 +installing", " g2 +installing", " k1 +restart ")
WITHOUT = ("--without", "g3")


@pytest.fixture(scope="module")
def site(lab_state, request):
    with built(request, HOSTS, {"c1": ("c2",), "s1": ("s2", "s3"), "g1": ("g2", "g3")}, *EDITS) as found:
        yield found


def forced_down(site):
    return site.on("k1", "mariadb", "-NBe", "SELECT host FROM nova.services WHERE forced_down AND NOT deleted").split()


def test_a_host_in_service_cannot_be_skipped(site):
    declare_release(site, HOSTS)
    site.nines("apply", *WITHOUT, timeout=1800)
    assert error_codes(site.nines("upgrade", *WITHOUT, exits=(1,)).stderr) == {"UPGRADE-HOST-NOT-DOWN"}


def test_both_cells_are_upgraded_without_the_dead_host_also_after_kills(site):
    site.fleet["g3"].power_off()
    wait_until(lambda: forced_down(site) == ["g3"], "instance HA to force g3 down", 600)
    guest = boot_of_the_guest(site)
    kill_at_random(site, 6, "upgrade", *WITHOUT, after=POINTS)
    assert site.json("upgrade", *WITHOUT, timeout=2600)["upgraded"] == SERVICES
    assert all(major(site, host, "nova") > 31 for host in ("c1", "c2", "k1", "g1", "g2"))
    assert service_versions(site, "c1") < service_versions(site, "k1")
    assert boot_of_the_guest(site) == guest


def test_the_host_returns_to_service_once_it_is_upgraded(site):
    def booted():
        with contextlib.suppress(HostError):
            return run(site.fleet["g3"], ["systemctl", "is-active", "basic.target"])

    site.fleet["g3"].power_on()
    wait_until(booted, "g3 to boot", 300)
    assert forced_down(site) == ["g3"]
    assert site.json("upgrade", timeout=1800)["upgraded"] == ["nova"]
    wait_until(lambda: not forced_down(site), "instance HA to admit g3", 300)
    assert service_versions(site, "k1") == service_versions(site, "c1")
    assert_nothing_is_left(site)
