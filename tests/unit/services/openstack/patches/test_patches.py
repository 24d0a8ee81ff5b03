"""An update that changes patched upstream code is noticed."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from fournines.cli.clouds import load
from fournines.deploy import base
from fournines.deploy.stages import stages
from fournines.model.resources import File, Unit
from fournines.services import catalogue
from fournines.services.openstack.patches import digests
from fournines.services.openstack.patches.digests import PATCHES
from fournines.services.openstack.patches.onhost.patch_digests import digest
from fournines.services.openstack.patches.startup import startup_module
from fournines.services.supervision.vulnerable_packages import FIXES
from fournines.state import State

SOURCE = """\
LIMIT = 5

class Other:
    def delete(self):
        return 0

class Queue:
    @first
    def before(self):
        return 1

    @retry(
        stop=5)
    def delete(
        self, unused=False
    ):
        # Why.

        return 2

    def delete_all(self):
        return 3
"""


@pytest.mark.parametrize(
    ("name", "old", "new", "changes"),
    [
        ("Queue.delete", "return 2", "return 4", True),
        ("Queue.delete", "unused=False", "unused=True", True),
        ("Queue.delete", "stop=5", "stop=6", True),
        ("Queue.delete", "class Queue", "class Renamed", True),
        ("Queue.delete", "# Why.", "# Because.", False),
        ("Queue.delete", "return 0", "return 4", False),
        ("Queue.delete", "return 1", "return 4", False),
        ("Queue.delete", "@first", "@second", False),
        ("Queue.delete", "return 3", "return 4", False),
        ("LIMIT", "LIMIT = 5", "LIMIT = 6", True),
        ("LIMIT", "class Other", "class Another", False),
    ],
)
def test_a_digest_covers_only_the_named_code(tmp_path, name, old, new, changes):
    file = tmp_path / "entity.py"
    file.write_text(SOURCE)
    before = digest(f"{file}:{name}")
    assert len(before) == 12
    file.write_text(SOURCE.replace(old, new))
    assert (digest(f"{file}:{name}") != before) == changes


def digest_commands(cloud, host):
    """Service -> facts command, for the services that report digests on that host."""
    here = cloud.host(host)
    commands = {
        name: catalogue()[name].facts(cloud, here)
        for name, placement in cloud.services.items()
        if here in placement.hosts
    }
    return {name: command for name, command in commands.items() if command and "def digest(" in command.stdin}


def symbols(*names):
    chosen = [patch for patch in PATCHES if patch.name in names]
    assert len(chosen) == len(names)
    return {
        code.symbol(name): value[0] for patch in chosen for code in patch.code for name, value in code.digests.items()
    }


@pytest.mark.parametrize(
    ("host", "names"),
    [
        (
            "ctl1",
            (
                "in_flight",
                "in_flight for Cinder",
                "in_flight for Heat",
                "nova_fail_build",
                "nova_orders",
                "nova_tpm",
                "nova_lists",
                "designate_pool",
                "designate_transfers",
                "cinder_backup_base",
                "cinder_backup_hosts",
                "etcd_locks",
                "login_retries",
                "cinder_quota_sync",
                "keep_queues",
                "broker_failover",
                "plugins",
                "keystone_public",
                "keystone_gateways",
                "keystone_totp",
                "keystone_token",
                "heat_cfn",
                "access_rules",
                "glance_owner",
                "cinder_messages",
                "cinder_initiators",
                "heat_urls",
                "cinder_conversion",
                "glance_free_space",
                "glance_import",
                "aodh_api",
                "aodh_evaluator",
                "ceilometer_polling",
                "neutron_l3_agent",
                "neutron_openvswitch_agent",
            ),
        ),
        (
            "cmp01",
            (
                "in_flight",
                "in_flight for Nova",
                "keep_queues",
                "broker_failover",
                "plugins",
                "nova_compute",
                "nova_grants",
                "nova_node",
                "nova_rebuild",
                "nova_resize",
                "nova_snapshots",
                "neutron_openvswitch_agent",
                "ceilometer_polling",
            ),
        ),
        ("sto1", ("ceph_mgr_bcrypt",)),
    ],
)
def test_each_host_reports_its_patches_once(metal, host, names):
    (command,) = digest_commands(metal(), host).values()
    assert set(command.argv[3:]) - FIXES.keys() == set(symbols(*names))


@pytest.mark.parametrize("name", ["cells", "lab", "ovn", "pair", "regions-two", "research"])
def test_every_host_with_a_patch_reports_digests(name):
    cloud = load(name)
    patched = [host.name for host in cloud.hosts if digests.packages(cloud, host)]
    assert {host: len(digest_commands(cloud, host)) for host in patched} == dict.fromkeys(patched, 1)


@pytest.mark.parametrize(("name", "host"), [("cells", "k1"), ("regions-two", "d1"), ("ovn", "g1")])
def test_every_rpc_client_holds_the_patched_libraries(name, host):
    cloud = load(name)
    assert {"python3-amqp", "python3-kombu", "python3-oslo.messaging"} <= digests.packages(cloud, cloud.host(host))


def test_a_changed_startup_patch_restarts_every_rpc_client(metal, tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    cloud = metal()
    found = [each for it in stages(cloud, State(cloud.name).vault()) for part in it.parts for each in part.resources]
    configs = {each.path for each in found if isinstance(each, File) and "\ntransport_url = " in each.content}
    clients = [each for each in found if isinstance(each, Unit) and configs & {*each.reads}]
    assert "nova-compute.service" in {each.name for each in clients}
    assert [each.name for each in clients if startup_module(cloud) not in each.reads] == []


def test_a_changed_startup_patch_restarts_every_api(metal, vault):
    cloud = metal()
    found = [each for it in stages(cloud, vault) for part in it.parts for each in part.resources]
    units = {each.name: each for each in found if isinstance(each, Unit) and each.running}
    apis = [name for name in units if name.endswith("-api.service") or name == "keystone.service"]
    assert "keystone.service" in apis
    assert [name for name in apis if startup_module(cloud) not in units[name].reads] == []


def test_upstreams_own_fix_does_not_stop_an_update():
    (patch,) = (each for each in PATCHES if each.name == "access_rules")
    ((name, (_, fixed)),) = patch.code[0].digests.items()
    assert not list(digests.status_lines({"ctl1": {"digests": {patch.code[0].symbol(name): fixed}}}))


def test_status_names_patch_host_and_package_of_changed_code(metal, tmp_path):
    cloud = metal()
    ((service, command),) = digest_commands(cloud, "cmp01").items()
    same = {"digests": symbols("keep_queues", "nova_node")}
    assert not list(catalogue()[service].status_lines(cloud, {service: {"cmp01": same, "cmp02": {}}}))
    (tmp_path / "entity.py").write_text(SOURCE)
    argv = [sys.executable, *command.argv[1:3], f"{tmp_path}/entity.py:Queue.delete", f"{tmp_path}/gone.py:main"]
    reported = json.loads(subprocess.run(argv, input=command.stdin, capture_output=True, text=True, check=True).stdout)
    symbol = "/usr/lib/python3/dist-packages/kombu/entity.py:Queue.delete"
    assert len(reported["digests"]) == 2
    for found in reported["digests"].values():
        facts = {service: {"cmp01": same, "cmp02": {"digests": same["digests"] | {symbol: found}}}}
        (remark,) = catalogue()[service].status_lines(cloud, facts)
        assert (remark.code, remark.trouble) == ("PATCH-CODE-CHANGED", False)
        assert all(word in remark.text for word in ("keep_queues", "cmp02", "python3-kombu", "Queue.delete"))
        assert "cmp01" not in remark.text


def test_unattended_upgrades_hold_the_patched_packages(metal, vault):
    cloud = metal()
    (part,) = (part for part in base.stage(cloud, vault).parts if part.host == "cmp01")
    (held,) = (each.content for each in part.resources if isinstance(each, File) and "Blacklist" in each.content)
    patched = {
        f"python3-{name}"
        for name in ("oslo.messaging", "amqp", "kombu", "os-ken", "nova", "neutron", "neutron-lib", "ceilometer")
    } | {"python3-stevedore"}
    assert digests.packages(cloud, cloud.host("cmp01")) == patched
    assert all(f'"{name}$";' in held for name in patched)


def test_the_page_lists_every_patch():
    page = (Path(__file__).parents[5] / "docs/internals/upstream-patches.md").read_text()
    assert [patch.name for patch in PATCHES if f"`{patch.name}`" not in page] == []
