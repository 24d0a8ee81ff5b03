"""Clouds with several Nova cells: the file, what is deployed, and what the operations and the prediction make of it."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from backup_job import BackupJob
from edited_cloud import edited, refused
from real_hosts import files
from views import galera, host, member

from fournines.deploy import firewall
from fournines.deploy.stages import renewal
from fournines.design import checks
from fournines.design.checks import Design
from fournines.drills import audits, faults, minority, targets
from fournines.errors import DrillError, NinesError
from fournines.ops.maintain import in_maintenance
from fournines.ops.restore import cells as restore
from fournines.ops.restore.archive import opened
from fournines.ops.update.order import Room, batch, order
from fournines.services import catalogue, overrides
from fournines.services.openstack.nova import cell_mappings
from fournines.state import age

CELLS = Path(__file__).parents[3] / "tests/support/cells.yaml"
NOVA, COMPUTE, PROXY = "/etc/nova/nova.conf", "/etc/nova/fournines-compute.conf", "/etc/haproxy/local.cfg"
THIRD = (
    "cells.cell3={id: 3}",
    "hosts.m1={roles: [cell, compute], cell: cell3}",
    "hosts.m1.networks={management: 10.84.0.61, tunnel: 10.84.1.61, storage: 10.84.2.61}",
)


@pytest.fixture(scope="module")
def two():
    return edited(file=CELLS)


@pytest.fixture(scope="module")
def three():
    return edited(*THIRD, file=CELLS)


@pytest.mark.parametrize(
    ("changes", "where"),
    [
        (["cells.cell3={id: 3}"], "cells.cell3: has no controllers"),
        (["cells.cell0={id: 3}"], "cells.cell0"),
        (["cell=cell2"], "cells.cell2"),
        ([*THIRD, "cells.cell3.id=2"], "cells.cell3.id"),
        (["cells.cell2.id=100"], "cells.cell2.id"),
        (['cells={"it\'s": {id: 2}}'], "lower-case"),
        (["hosts.g3.cell=cel2"], "hosts.g3.cell"),
        (["hosts.k1.cell=cell1"], "hosts.k1"),
        (["hosts.c1.cell=cell2"], "hosts.c1"),
        (["hosts.g3.roles=[network]"], "hosts.g3.cell"),
        (["services.rabbitmq={strategy: external}"], "services.rabbitmq.strategy"),
        (["services={galera.cell2: {}}"], "galera.cell2"),
    ],
)
def test_a_wrong_declaration_is_refused_at_its_key(changes, where):
    assert where in refused(*changes, file=CELLS).message


def test_a_cell_uses_only_its_own_database_and_broker(three, vault):
    cell = files(three, vault, "k1")
    assert "api_database" not in cell[NOVA]
    for text in (cell[NOVA], cell[PROXY], files(three, vault, "g3")[COMPUTE]):
        assert [f"10.84.0.{n}:" in text for n in (11, 52, 61)] == [False, True, False]
    cookies = {files(three, vault, name)["/var/lib/rabbitmq/.erlang.cookie"] for name in ("c1", "k1", "k2", "m1")}
    assert len(cookies) == 3
    assert "nova" in [each["name"] for each in json.loads(cell["/etc/rabbitmq/definitions.json"])["vhosts"]]
    assert "neutron" not in cell["/etc/rabbitmq/definitions.json"]


def test_a_cells_database_is_open_to_the_controllers_and_its_own_members(three):
    def trusted(name):
        addresses = firewall.ruleset(three, three.host(name)).partition("set control")[2].partition("}")[0]
        return [f"10.84.0.{n}" in addresses for n in (11, 52, 61)]

    assert (trusted("k1"), trusted("c2")) == ([True, True, False], [True, False, False])
    assert trusted("g3") == trusted("k1"), "the cell's console proxies connect to its compute hosts"


def test_the_mappings_lead_to_the_proxy_and_hold_no_password(three, vault):
    statements, proxy = cell_mappings.step(three).run.stdin, files(three, vault, "c1")[PROXY]
    for cell, port in (("cell2", 3402), ("cell3", 3403)):
        assert f"listen galera.{cell}\n    bind 127.0.0.1:{port}\n" in proxy
        assert f"{{password}}@{{hostname}}:{port}/" in statements


def test_a_new_cell_changes_no_other_cell_and_restarts_the_controllers_nova(two, three, vault):
    def declared(cloud, service, name):
        return list(catalogue()[service].resources(cloud, cloud.host(name), vault))

    assert files(two, vault, "k1") == files(three, vault, "k1")
    for service, name in (("nova-compute", "g1"), ("nova-compute", "g3"), ("galera", "c1"), ("rabbitmq", "c1")):
        assert declared(two, service, name) == declared(three, service, name)
    before, after = declared(two, "nova", "c1"), declared(three, "nova", "c1")
    (changed,) = (each.path for each in after if each not in before)
    readers = {each.name for each in after if changed in getattr(each, "reads", ())}
    assert readers >= {"nova-api.service", "nova-scheduler.service", "nova-conductor.service"}


def test_a_cell_inherits_novas_overrides_and_takes_its_own(vault):
    cloud = edited(
        "services.nova={config: {DEFAULT: {debug: true}, database: {max_overflow: 77}}}",
        "services.nova-cell={config: {database: {max_pool_size: 66}}}",
        "hosts.k1.services={nova-cell: {config: {conductor: {workers: 55}}}}",
        file=CELLS,
    )
    service, here = catalogue()["nova-cell.cell2"], cloud.host("k1")
    resources = overrides.applied(cloud, service, here, service.resources(cloud, here, vault))
    (text,) = (each.content for each in resources if getattr(each, "path", "") == NOVA)
    assert [line in text for line in ("debug = true", "= 77", "= 66", "= 55")] == [True, False, True, True]


def test_certificates_of_a_cell_are_renewed(two, vault):
    assert {"galera.cell2", "rabbitmq.cell2"} <= {stage.name for stage in renewal(two, vault, ["k1"])}


def test_a_cell_of_one_host_is_a_single_point_of_failure_only_for_its_own_guests(three):
    design = Design(three)
    assert [name for name, each in design.analyses.items() if "host m1" in each.structure.spofs] == ["guests-cell3"]
    found = checks.catalogue()["cells"].check(design)
    assert [(each.code, each.loc) for each in found] == [("CELL-NO-EVACUATION", ("cells", "cell3"))]


def test_guest_creation_needs_a_cell_only_if_no_other_has_compute_hosts(two):
    alone = edited("hosts.g1.cell=cell2", "hosts.g2.cell=cell2", file=CELLS)
    spofs = [Design(cloud).analyses["create-guest"].structure.spofs for cloud in (two, alone)]
    assert ["all of galera.cell2 at once" in each for each in spofs] == [False, True]


def test_drills_can_target_a_cell(two, vault):
    assert targets.resolve("cell2:all", {}, two) == ("k1", "k2", "k3")
    assert targets.resolve("mariadb.cell2:k2", {}, two) == ("k2",)
    assert faults.named("kill").aimed("nova-conductor.cell2").stops == "nova-cell.cell2"
    assert faults.named("kill").aimed("nova-conductor").stops == "nova"
    assert {*minority.trials("apart", ["k1"], two)} == {("galera.cell2", "k1"), ("rabbitmq.cell2", "k1")}
    with pytest.raises(DrillError) as caught:
        faults.named("cell-loss").equipped(targets.means(two, {}, vault, {}), ["k1"])
    assert caught.value.code == "TARGET-NOT-A-CELL"


def test_a_split_brain_in_a_cell_fails_the_audit(two):
    views = {f"c{n}": host(galera=member(galera())) for n in (1, 2, 3)}
    views |= {f"k{n}": host(**{"galera.cell2": member(galera(uuid="cell"))}) for n in (1, 2, 3)}
    audit, evidence = audits.catalogue()["one-primary-component"], audits.Evidence(two, {}, views, {}, None)
    assert audit.look(evidence)[0] == "ok"
    views["k3"] = host(**{"galera.cell2": member(galera(uuid="other"))})
    assert audit.look(evidence)[0] == "fail"


def test_maintenance_marks_are_read_from_each_cell(two):
    facts = {"disabled": {"g3": "nines maintain"}, "drained": {"k1": "nines maintain", "k2": ""}}
    assert in_maintenance(two, {"k2": host(**{"nova-cell.cell2": member(facts)})}) == {
        "k1": ("cell",),
        "g3": ("compute",),
    }


def test_an_update_counts_no_room_in_another_cell(two):
    assert order(two, ["g1", "k1", "k2", "c1"]) == ["c1", "k2", "k1", "g1"]
    rooms = {f"g{n}": Room("nova", {"VCPU": 8}, {"VCPU": 1}, "cell2" if n < 3 else None) for n in range(1, 9)}
    assert batch(list(rooms), rooms, 3) == ["g1"]


@pytest.mark.needs("age")
def test_a_backup_without_a_dead_cell_fails_and_keeps_the_last_archive_with_it(tmp_path):
    job = BackupJob(tmp_path)
    job.out.mkdir()
    old = {job.out / f"{job.cloud.name}-2020010{day}T000000Z-c1.tar.age" for day in (1, 2, 3)}
    for path in old:
        path.touch()
    cells = {name: {"server": [name], "databases": ["nova"]} for name in ("dead", "alive")}
    done = job("take", dump='test "$1" != dead && echo "$@"', cells=cells, keep=1)
    assert (done.returncode, "lacks dead" in done.stderr, old & {*job.out.iterdir()}) == (1, True, {max(old)})
    (path,) = {*job.out.glob("*.tar.age")} - old
    with path.open("rb") as file, opened(path.name, file, age.read_identities(job.key), tmp_path) as archive:
        assert list(archive.cells) == ["alive"]
        with pytest.raises(NinesError) as caught:
            restore.require_declared(job.cloud, archive)
    assert caught.value.code == "RESTORE-CELL-UNKNOWN"
