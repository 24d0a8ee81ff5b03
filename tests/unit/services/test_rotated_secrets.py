"""The desired state of real hosts in each phase of a rotation."""

import datetime as dt
import json
import re
import subprocess

import pytest
from real_hosts import metal_cloud

from fournines.cli.clouds import load
from fournines.deploy import stages
from fournines.model.resources import File, Unit
from fournines.services.ceph.cluster import cephx
from fournines.services.openstack.nova import guest_keys
from fournines.state import Vault
from fournines.state.rotation import KINDS, Rotation

ADDED = Rotation().added(KINDS, dt.datetime(2027, 1, 4, tzinfo=dt.UTC))
LABEL = "20270104000000"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    gateway = {"config": {"client.rgw": {"rgw_max_put_size": 1000}}}
    return metal_cloud(tmp_path_factory.mktemp("metal"), radosgw=gateway)


@pytest.fixture(scope="module")
def rotated(site, tmp_path_factory):
    """The vault, its first secrets, and the stages before and in each phase."""
    folder = tmp_path_factory.mktemp("vault")
    vault = Vault(folder)
    found = {None: stages.stages(site, vault)}
    first = json.loads((folder / "secrets.json").read_text())
    for rotation in (ADDED, ADDED.switched(), ADDED.switched().retired([])):
        vault.rotate(rotation)
        found[rotation.phase] = stages.stages(site, vault)
    return vault, first, found


def restarted(before, after):
    def inputs(deployed):
        every = [(part.host, each) for stage in deployed for part in stage.parts for each in part.resources]
        content = {(host, each.path): each.content for host, each in every if isinstance(each, File)}
        units = [(host, each) for host, each in every if isinstance(each, Unit)]
        return {(host, unit.name): [content.get((host, path)) for path in unit.reads] for host, unit in units}

    old = inputs(before)
    return {unit.removesuffix(".service") for (host, unit), now in inputs(after).items() if now != old[host, unit]}


def test_no_old_secret_is_left(rotated):
    vault, first, found = rotated
    accounts = ("database ", "rabbitmq ", "service ", "heat domain admin", "admin", "keystone fernet master")
    old = {name: secret for name, secret in first.items() if name.startswith(accounts)}
    clients = {name for name in first if name.startswith("ceph client.") and name != "ceph client.admin"}
    old |= {name: cephx(vault, name.removeprefix("ceph ")) for name in clients}
    assert len(old) > 25
    before, after = repr(found[None]), repr(found["retire"])
    assert [name for name, secret in old.items() if secret not in before or secret in after] == []


def test_only_the_switch_restarts_openstack_and_nothing_restarts_the_database_or_ceph(rotated):
    found = rotated[2]
    servers = {"etcd", "libvirtd", "ceph-radosgw", "radosgw-suspension", "rabbitmq-server"}
    assert restarted(found[None], found["add"]) == servers
    assert restarted(found["switch"], found["retire"]) == servers | {"heat-api", "heat-api-cfn", "heat-engine"}
    switched = restarted(found["add"], found["switch"])
    assert switched >= {"keystone", "horizon", "nova-compute", "neutron-l3-agent", "cinder-volume", "ceph-radosgw"}
    assert not [unit for unit in switched if unit.startswith(("mariadb", "rabbitmq", "ceph-osd", "ceph-mon"))]


def test_a_pair_rotates_its_database_administrator_without_a_restart(tmp_path):
    pair, vault, new = load("pair"), Vault(tmp_path), f"nines_admin.{LABEL}"
    first = stages.stages(pair, vault)
    old = [
        it for name, it in json.loads((tmp_path / "secrets.json").read_text()).items() if name.startswith("database ")
    ]
    for rotation, client, accepted in (
        (ADDED, "nines_admin", ["nines_admin", new]),
        (ADDED.switched(), new, ["nines_admin", new]),
        (ADDED.switched().retired([]), new, [new]),
    ):
        vault.rotate(rotation)
        found = stages.stages(pair, vault)
        (stage,) = (each for each in found if each.name == "galera")
        files = {each.path: each.content for each in stage.parts[0].resources if isinstance(each, File)}
        init = files["/etc/mysql/fournines-init.sql"]
        granted = dict(re.findall(r"TO '(.+)'@'%' IDENTIFIED BY '(.+)'", init))
        assert list(granted) == accepted
        assert f"user = {client}\npassword = {granted[client]}\n" in files["/etc/mysql/conf.d/fournines-standalone.cnf"]
        assert len({step.host for step in stage.steps if "nines_admin" in step.name}) == 2
        assert "mariadb" not in restarted(first, found)
    assert "DROP USER IF EXISTS 'nines_admin'@'%';" in init
    assert not any(map(repr(found).count, old))


def test_a_gateways_own_options_follow_its_new_name(rotated):
    (part,) = (part for it in rotated[2]["retire"] for part in it.parts if (it.name, part.host) == ("radosgw", "sto1"))
    (conf,) = (each.content for each in part.resources if isinstance(each, File) and "rgw_frontends" in each.content)
    (section,) = (each for each in conf.split("\n[") if each.startswith("client.rgw"))
    assert section.startswith(f"client.rgw.sto1.{LABEL}]")
    assert "rgw_max_put_size = 1000" in section


@pytest.mark.parametrize("operation", ["migrate", "restore", "start"])
def test_the_hook_replaces_only_our_old_keys(site, rotated, operation):
    def domain(*keys):
        auth = "  <auth username='{}'>\n    <secret type='ceph' uuid='{}'/>\n  </auth>\n"
        return "<domain>\n" + "".join(auth.format(*key) for key in keys) + "</domain>\n"

    replaced = guest_keys.outdated(site, rotated[0])
    assert [(old.user, new.user) for old, new in replaced.items()] == [
        (it, f"{it}.{LABEL}") for it in ("nova", "cinder")
    ]
    foreign, argv = ("cinder", "457eb676-33da-42ec-9a8c-9293d545c337"), ("sh", "guest", operation, "begin", "-")
    hook = ["sh", "-c", guest_keys.hook(replaced), *argv]
    output = subprocess.check_output(hook, input=domain(foreign, *replaced), text=True)
    assert output == ("" if operation == "start" else domain(foreign, *replaced.values()))
