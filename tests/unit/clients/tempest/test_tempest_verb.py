"""`nines verify --tempest` against a fake cloud, with the workers replaced."""

import configparser
import json
import os
import signal
import stat
from pathlib import Path
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest
from fake_rest import CLOUDS, FakeRest, cloud_file

from fournines.clients.tempest import cleanup, config, fixtures, install, ledger, run
from fournines.clients.tempest.results import Result
from fournines.clients.verify.client import Client
from fournines.errors import NinesError
from fournines.state import State

TOKEN = "tempest.api.identity.v3.test_tokens.Tokens.test_create"
SERVER = f"tempest.api.compute.servers.test_{'long_' * 9}.Servers{'Long' * 8}.test_{'long_' * 18}"
SCENARIO = "tempest.scenario.test_server_basic_ops.Basic.test_ops"
EXCLUDED = "tempest.api.object_storage.test_account_services.AccountTest.test_list_no_account_metadata"
LAB, METAL = str(CLOUDS / "lab.yaml"), str(CLOUDS / "metal-example.yaml")


@pytest.fixture
def world(nines, monkeypatch, tmp_path, ssh_down):
    """`act` gives each test's result. `confs`, `environments` and `during` are what the workers saw."""
    world = SimpleNamespace(rest=FakeRest(cloud_file()), confs=[], environments=[], files={})
    world.act = lambda test_id: Result(test_id, "passed")
    (tmp_path / "tests.txt").write_text(f"{TOKEN}[smoke]\n{SERVER}[id-1]\n{SCENARIO}[smoke]\n{EXCLUDED}[id-2]\n")
    (tmp_path / "disk.raw").write_bytes(b"disk")

    def clients(cloud, vault, until, one_request):
        sdk = SimpleNamespace(session=world.rest, close=lambda: None)
        return lambda: Client(cloud=cloud, sdk=sdk, http=sdk, until=until, one_request=one_request)

    def run_groups(groups, launch, concurrency, record, observer):
        world.during, world.concurrency = world.rest.contents()[0], concurrency
        for group in groups:
            environment = launch.environment(0, group.validation)
            conf = configparser.ConfigParser(interpolation=None, default_section="none")
            conf.read(launch.folder / environment["TEMPEST_CONFIG"])
            world.confs.append({name: {key: text.strip('"') for key, text in conf[name].items()} for name in conf})
            world.environments.append(environment)
            world.files |= {
                path: (stat.S_IMODE(path.stat().st_mode), path.read_text()) for path in launch.folder.iterdir()
            }
            for test_id in group.ids:
                record(world.act(test_id))

    monkeypatch.setattr(install, "ensure", lambda observer: install.Installation(tmp_path))
    monkeypatch.setattr(run, "clients", clients)
    monkeypatch.setattr(run, "run_groups", run_groups)
    monkeypatch.setattr(run.shutil, "which", lambda name: name)
    monkeypatch.setattr(fixtures.external, "ensure", lambda at: "external-id")
    monkeypatch.setattr(fixtures.guest_image, "ensure", lambda observer, cloud: tmp_path / "disk.raw")
    monkeypatch.setattr(cleanup.clean, "__defaults__", (0.2,))
    return world


def left(world):
    """Without what Neutron deletes with a network."""
    return set(world.rest.contents()[0]) - {"keystone /roles", "neutron /subnets", "neutron /rbac-policies"}


@pytest.mark.parametrize(
    ("words", "selection"),
    [
        ((LAB, "--tempest"), "smoke"),
        (("--tempest", "-c", LAB), "smoke"),
        ((LAB, "--tempest", "api"), "api"),
        (("--tempest", "api", LAB), "api"),
        (("--tempest", "Tokens", "--cloud", LAB), "Tokens"),
    ],
)
def test_the_value_is_optional(nines, world, words, selection):
    done = nines("verify", *words, "--json")
    assert (done.code, json.loads(done.out)["selection"], left(world)) == (0, selection, set())


@pytest.mark.parametrize(
    "words",
    [
        ("--tempest", "("),
        ("--tempest", "nothing"),
        ("--tempest", "api", "extra"),
        ("--tempest", "--concurrency", "0"),
        ("--tempest", "--junit", "/missing/junit.xml"),
        ("--admin",),
        ("extra",),
    ],
)
def test_bad_arguments_touch_nothing(nines, world, words):
    assert (nines("verify", LAB, *words).code, world.rest.calls) == (2, [])


def test_the_configuration_describes_the_cloud(nines, world, monkeypatch):
    monkeypatch.setenv("https_proxy", "http://proxy.invalid")
    nines("verify", LAB, "--tempest")
    scenario, api = world.confs
    assert (scenario["validation"]["run_validation"], api["validation"]["run_validation"]) == ("true", "false")
    assert api["network-feature-enabled"]["api_extensions"] == "port-security,router"
    assert api["object-storage-feature-enabled"]["discoverable_apis"] == "bulk_delete,tempurl"
    assert [api[each]["max_microversion"] for each in ("compute", "volume", "placement")] == ["2.100", "3.71", "1.39"]
    assert [api["compute"][key] for key in ("image_ref", "image_ref_alt")] == [
        each["id"] for each in world.during["glance /images"]
    ]
    assert [each["ram"] for each in world.during["nova /flavors"]] == [96, 128]
    assert api["compute"]["fixed_network_name"] == world.during["neutron /networks"][0]["name"]
    assert (api["auth"]["create_isolated_networks"], api["network"]["public_network_id"]) == ("false", "external-id")
    assert (api["image"]["http_image"], api["image"]["http_qcow2_image"], world.concurrency) == ("", "", 2)
    urls = [text for section in api.values() for text in section.values() if "://" in text]
    assert {url.split("/")[2].partition(":")[0] for url in urls} == {cloud_file().vip}
    assert "https_proxy" not in world.environments[0]


def test_the_password_is_only_in_a_private_file_that_is_removed(nines, world):
    done = nines("verify", LAB, "--tempest")
    state = State(cloud_file().name)
    password = state.vault().password("admin")
    assert [(mode, path.exists()) for path, (mode, text) in world.files.items() if password in text] == [(0o600, False)]
    stored = [path.read_text() for path in (state.folder / "tempest").rglob("*") if path.is_file()]
    assert password not in "".join([*stored, done.out, done.err, str(world.environments)])


def test_real_hosts_get_no_administrator_and_share_no_network_with_customers(nines, world):
    done = nines("verify", METAL, "--tempest", "--json")
    assert (done.code, json.loads(done.out)["admin"], left(world)) == (0, False, set())
    auth = world.confs[0]["auth"]
    assert (auth["use_dynamic_credentials"], [key for key in auth if "admin" in key]) == ("false", [])
    accounts = json.loads(world.files[Path(auth["test_accounts_file"])][1])
    assert [each["roles"] for each in accounts] == [["member"]] * 3 + [["reader"]] * 3
    projects = {each["id"] for each in world.during["keystone /projects"] if "account" in each["name"]}
    assert {each["target_tenant"] for each in world.during["neutron /rbac-policies"]} == projects


def test_real_hosts_with_admin_get_isolated_networks(nines, world):
    assert nines("verify", METAL, "--tempest", "--admin").code == 0
    assert world.confs[0]["auth"]["create_isolated_networks"] == "true"
    assert "neutron /networks" not in world.during


def test_failures_are_summarized_and_can_be_rerun(nines, world, tmp_path):
    world.act = lambda each: Result(each, *(("failed", "Bad <" * 50, 1, "\x1b[0m") if each == SERVER else ("passed",)))
    done = nines("verify", LAB, "--tempest", "api", "--junit", str(tmp_path / "out.xml"))
    assert done.code == 1
    assert [line for line in done.out.splitlines() if len(line) > 80 and str(tmp_path) not in line] == []
    assert [line.split()[:6] for line in done.out.splitlines() if line.startswith("total")] == [
        ["total", "1", "1", "0", "1", "50.0"]
    ]
    folder = State(cloud_file().name).folder / "tempest/latest"
    assert (folder / "junit.xml").read_bytes() == (tmp_path / "out.xml").read_bytes()
    cases = ElementTree.parse(tmp_path / "out.xml").iter("testcase")
    assert [[child.tag for child in case] for case in cases] == [[], ["failure"], ["skipped"]]
    again = nines("verify", LAB, "--tempest", (folder / "failed.regex").read_text().strip(), "--json")
    assert [each["id"] for each in json.loads(again.out)["tests"]] == [SERVER]


def test_a_run_of_only_skipped_tests_fails(nines, world):
    world.act = lambda each: Result(each, "skipped", "off")
    assert nines("verify", LAB, "--tempest").code == 1


def test_sigterm_keeps_the_results_and_cleans_up(nines, world):
    world.act = lambda each: os.kill(os.getpid(), signal.SIGTERM) if each == TOKEN else Result(each, "passed")
    done = nines("verify", LAB, "--tempest", "--json")
    found = json.loads(done.out)
    assert (done.code, found["ok"], found["unfinished"], left(world)) == (130, False, [TOKEN], set())
    assert json.loads((Path(found["folder"]) / "results.jsonl").read_text())["id"] == SCENARIO


def test_the_next_run_cleans_up_after_a_killed_one(nines, world):
    root = State(cloud_file().name).folder / "tempest"
    ledger.create(root / "pending").add_project("killed")
    world.rest.add("nova /servers", tenant_id="killed")
    (root / "private").mkdir()
    assert nines("verify", LAB, "--tempest").code == 0
    assert ("nova /servers" in world.during, ledger.pending(root / "pending")) == (False, [])


@pytest.mark.parametrize(
    ("refused", "code", "remains"),
    [
        ("POST", "TEMPEST-PREPARE-FAILED", set()),
        ("DELETE", "TEMPEST-CLEANUP-FAILED", {"nova /flavors", "keystone /projects"}),
    ],
)
def test_an_api_that_refuses(nines, world, refused, code, remains):
    world.rest.refuse = lambda method, path: method == refused and path.startswith("nova /flavors")
    done = nines("verify", LAB, "--tempest")
    assert (done.code, f"code: {code}" in done.err, left(world)) == (1, True, remains)


def test_scenarios_need_ping(nines, world, monkeypatch):
    monkeypatch.setattr(run.shutil, "which", lambda name: None)
    assert "code: TEMPEST-PREREQUISITE" in nines("verify", LAB, "--tempest").err
    assert nines("verify", LAB, "--tempest", "api").code == 0


def test_text_is_escaped_for_oslo_config():
    assert config.render({"s": {"a": ' "$x\\$ ', "b": ("y", "z")}}) == '[s]\na = " "\\$x\\\\$ "\nb = "y,z"\n'
    with pytest.raises(NinesError) as caught:
        config.render({"s": {"a": "x\n[auth]"}})
    assert caught.value.code == "TEMPEST-CONFIG-INVALID"


def test_a_failed_installation_leaves_no_venv(nines, monkeypatch, tmp_path):
    (tmp_path / "uv").write_text('#!/bin/sh\n[ "$1" = --version ]\n')
    (tmp_path / "uv").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert "code: TEMPEST-INSTALL-FAILED" in nines("verify", LAB, "--tempest").err
    assert list((tmp_path / "state/images/tempest").glob("[0-9a-f]*")) == []
