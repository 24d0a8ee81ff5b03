"""The objects of disabled and deleted projects are suspended, and nothing else is. tests/lab/default has a real RGW."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from real_hosts import files

from fournines.services.ceph.onhost import radosgw_suspension
from fournines.services.ceph.onhost.radosgw_suspension import AdminError, Projects, Suspender
from fournines.services.openstack.common.onhost.openstack_client import ApiError

SHOP = "a" * 32


class Keystone:
    """Lists one record a page."""

    def __init__(self):
        self.records = {"default": {"enabled": True}, "first": {"enabled": True, "domain_id": "default"}}
        self.records[SHOP] = {"enabled": True, "domain_id": "default"}
        self.unlisted = set()
        self.error = None
        self.error_of_one = None

    def request(self, method, path):
        if self.error:
            raise self.error
        records = [{"id": key, **value} for key, value in self.records.items()]
        if "?" not in path:
            wanted = path.rpartition("/")[2]
            if self.error_of_one or wanted not in self.records:
                raise self.error_of_one or ApiError(f"404 Could not find project: {wanted}.", 404)
            return {"project": {"id": wanted, **self.records[wanted]}}
        kind = [each for each in records if ("domain_id" in each) == ("is_domain=false" in path)]
        kind = [each for each in kind if each["id"] not in self.unlisted]
        start = next((at + 1 for at, each in enumerate(kind) if path.endswith(f"marker={each['id']}")), 0)
        return {"projects": kind[start : start + 1], "links": {"next": kind[start + 1 :]}}


class Gateway:
    """The RGW user of one project."""

    errors = (AdminError,)

    def __init__(self):
        self.data = {"suspended": 0, "keys": [], "quota": 0}
        self.number = 1
        self.marks = {}
        self.calls = 0
        self.failing = ""

    def write(self, **fields):
        self.data |= fields
        self.number += 1

    def admin(self, *words):
        self.calls += 1
        if words[0] == "metadata":
            return {"data": self.data, "ver": {"ver": self.number}}
        if self.failing != "before":
            self.write(suspended=int(words[1] == "suspend"))
        if self.failing:
            raise AdminError
        return None

    def projects(self):
        return {SHOP}

    def marked(self):
        return {*self.marks}

    def version(self, project):
        return self.number

    def mark(self, project):
        return self.marks.get(project)

    def set_mark(self, project, mark):
        self.marks = {project: mark} if mark else {}


class Site:
    def __init__(self):
        self.keystone = Keystone()
        self.gateway = Gateway()
        self.restart()

    def restart(self):
        self.suspender = Suspender(Projects(self.keystone), self.gateway)

    def suspended(self):
        """After a round."""
        self.suspender.round()
        return bool(self.gateway.data["suspended"])


@pytest.mark.parametrize("record", [SHOP, "default"])
def test_a_disabled_project_or_domain_is_suspended_until_it_is_enabled(record):
    site = Site()
    assert (site.suspended(), site.gateway.calls) == (False, 0)
    site.keystone.records[record]["enabled"] = False
    assert site.suspended()
    site.keystone.records[record]["enabled"] = True
    assert (site.suspended(), site.gateway.marks) == (False, {})


def test_a_deleted_project_is_suspended_and_then_costs_no_command():
    site = Site()
    del site.keystone.records[SHOP]
    assert site.suspended()
    site.suspended()
    calls = site.gateway.calls
    assert (site.suspended(), site.gateway.calls) == (True, calls)


@pytest.mark.parametrize("error", [None, ApiError("timed out"), ApiError("403", 403), ApiError("a proxy's 404", 404)])
@pytest.mark.parametrize("missing", [SHOP, "default"])
def test_a_partial_answer_suspends_nobody(missing, error):
    site = Site()
    site.keystone.unlisted = {missing}
    site.keystone.error_of_one = error
    assert not site.suspended()


def test_an_unreachable_keystone_suspends_nobody():
    site = Site()
    site.keystone.error = ApiError("no route to host")
    with pytest.raises(ApiError):
        site.suspended()
    assert site.gateway.calls == 0


def test_a_restore_finishes_before_its_user_is_suspended():
    site = Site()
    del site.keystone.records[SHOP]
    site.gateway.write(keys=[{"access_key": f"fournines-offsite-0-{SHOP}"}])
    assert not site.suspended()
    site.gateway.write(keys=[])
    assert site.suspended()


@given(st.lists(st.sampled_from(["disable", "enable", "suspend", "quota", "round", "restart", "killed"]), max_size=12))
def test_only_an_operators_suspension_outlasts_the_projects(history):
    site = Site()
    for event in history:
        if event in ("disable", "enable"):
            site.keystone.records[SHOP]["enabled"] = event == "enable"
        elif event == "suspend":
            site.gateway.write(suspended=1)
        elif event == "quota":
            site.gateway.write(quota=site.gateway.number)
            site.suspended()
        elif event == "restart":
            site.restart()
        else:
            site.gateway.failing = "after" if event == "killed" else ""
            site.suspended()
            site.gateway.failing = ""
    assert site.suspended() == ("suspend" in history or not site.keystone.records[SHOP]["enabled"])


def test_a_failed_suspension_is_tried_again():
    site = Site()
    site.keystone.records[SHOP]["enabled"] = False
    site.gateway.failing = "before"
    assert not site.suspended()
    site.gateway.failing = ""
    assert site.suspended()


def test_every_gateway_runs_it_and_another_takes_over_within_the_minute(metal, vault):
    for host in metal().services["radosgw"].hosts[:2]:
        assert "/etc/systemd/system/radosgw-suspension.service" in files(metal(), vault, host.name)
    assert radosgw_suspension.LEASE_S + radosgw_suspension.INTERVAL_S < 45
