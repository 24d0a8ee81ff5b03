import copy

import pytest
from fake_rest import FakeRest, cloud_file

from fournines.clients.tempest import kinds, ledger, settings
from fournines.clients.tempest.api import Api
from fournines.clients.tempest.cleanup import clean
from fournines.clients.tempest.selection import Group, Selection
from fournines.events import silent

CLOUD = cloud_file()
KINDS = (*kinds.SERVERS, *kinds.STORAGE, *kinds.NETWORKS, *kinds.SHARED, *kinds.IDENTITY, kinds.DOMAINS)


@pytest.fixture
def rest():
    return FakeRest(CLOUD)


@pytest.fixture
def run(tmp_path):
    return ledger.create(tmp_path)


def cleaned(rest, run):
    return clean(Api(CLOUD, rest), run, silent, patience=0.2)


def populate(rest, project, name):
    for kind in KINDS:
        fields = {kind.owner: project, "name": name} if kind.owner else {kind.names[-1]: name}
        item = rest.add(f"{kind.service} {kind.path}", hosts=[], device_owner="", **fields)
        if kind.id == "project_id":
            item["id"] = project
        item[kind.id] = item["id"]


def test_it_deletes_all_of_the_run_and_nothing_else(rest, run):
    for number, name in enumerate(("tempest-Servers-1", run.prefix, "shop")):
        populate(rest, rest.add("keystone /projects", name=name)["id"], name)
        rest.objects[f"customer{number}", "photos"] = ["a"]
    # In a customer's project, even our prefix does not make a resource ours.
    rest.add("nova /servers", tenant_id="customer", name=f"{run.prefix}-server")
    before = copy.deepcopy(rest.contents())
    ours = rest.add("keystone /projects", name=f"{run.prefix}-Test-1")["id"]
    unrecorded = rest.add("keystone /projects", name=f"{run.prefix}-Test-2")["id"]
    for project in (ours, "deleted"):
        run.add_project(project)
    for project in (ours, unrecorded, "deleted"):
        populate(rest, project, f"{run.prefix}-x")
    rest.objects[ours, "a b"] = ["dir/ü?", "c"]
    rest.add("cinder /volumes", **{"os-vol-tenant-attr:tenant_id": "deleted", "name": None})

    assert cleaned(rest, run) == []
    assert rest.contents() == before
    assert ledger.pending(run.folder.parent) == []


def test_what_blocks_a_deletion_goes_first(rest, run):
    run.add_project("p")
    router = rest.add("neutron /routers", project_id="p")["id"]
    port = rest.add("neutron /ports", project_id="", device_id=router, device_owner="network:router_interface")["id"]
    user = rest.add("keystone /users", name=f"{run.prefix}-u")["id"]
    rest.add("nova /os-keypairs", id="key", user_id=user, keypair={"name": "key"})
    aggregate = rest.add("nova /os-aggregates", name=f"{run.prefix}-a", hosts=["g1"])["id"]
    assert cleaned(rest, run) == []
    assert [call for call in rest.calls if call[0] != "GET"] == [
        ("PUT", f"neutron /routers/{router}/remove_router_interface", {"port_id": port}),
        ("DELETE", f"neutron /routers/{router}", None),
        ("POST", f"nova /os-aggregates/{aggregate}/action", {"remove_host": {"host": "g1"}}),
        ("DELETE", f"nova /os-aggregates/{aggregate}", None),
        ("DELETE", "nova /os-keypairs/key", None),
        ("DELETE", f"keystone /users/{user}", None),
    ]


def test_a_stuck_volume_is_reset_reported_and_deleted_by_the_next_run(rest, run):
    project = rest.add("keystone /projects", name=f"{run.prefix}-p")["id"]
    rest.add("keystone /users", name=f"{run.prefix}-admin")
    volume = rest.add("cinder /volumes", **{"os-vol-tenant-attr:tenant_id": project})["id"]
    rest.refuse = lambda method, path: method == "DELETE" and path.startswith("cinder")
    (left,) = clean(Api(CLOUD, rest), run, silent, patience=1)
    assert volume in left
    assert ("POST", f"cinder /volumes/{volume}/action") in [call[:2] for call in rest.calls]
    assert (len(rest.items["keystone /projects"]), rest.items["keystone /users"]) == (1, [])

    rest.refuse = lambda method, path: False
    (again,) = ledger.pending(run.folder.parent)
    assert cleaned(rest, again) == []
    assert list(rest.contents()[0]) == ["keystone /roles"]


@pytest.mark.parametrize("service", ["keystone", "neutron"])
def test_a_failed_listing_is_not_taken_for_an_empty_one(rest, run, service):
    rest.refuse = lambda method, path: path.startswith(service)
    assert cleaned(rest, run)
    assert ledger.pending(run.folder.parent) == [run]


def test_settings_that_tests_change_are_restored(rest, run):
    hosts = [
        rest.add("nova /os-services", status=each, disabled_reason=None) for each in ["enabled"] * 2 + ["disabled"]
    ]
    groups = tuple(Group(f"tempest.{name}", ("test",)) for name in ("QuotaClassesAdminTestJSON", "ServersAffinityTest"))
    run.save_settings(settings.save(Api(CLOUD, rest), Selection(groups, {})))
    quotas = rest.documents["nova /os-quota-class-sets/default"]["quota_class_set"]
    quotas["cores"] = 120
    hosts[0].update(status="disabled")
    hosts[1].update(status="disabled", disabled_reason="maintenance")
    assert cleaned(rest, run) == []
    assert (quotas["cores"], [each["status"] for each in hosts]) == (20, ["enabled", "disabled", "disabled"])
