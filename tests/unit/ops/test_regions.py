"""Regions that share a Keystone: their files, the copies between their vaults, their hosts' state, and predictions."""

import datetime as dt
import json
import re
import shutil
from dataclasses import replace
from itertools import product
from types import SimpleNamespace

import pytest

from fournines.bundled import EXAMPLES
from fournines.cli.clouds import load, load_located
from fournines.cli.regions import dependent_labs
from fournines.clients.prober.selection import api_of, probes_of
from fournines.deploy.clouds_yaml import customer_cas
from fournines.deploy.stages import stages
from fournines.design.checks import Design
from fournines.design.checks.regions import Regions
from fournines.design.predict.prediction import predict
from fournines.errors import HostError, NinesError, SpecError
from fournines.model.cloud import Public
from fournines.model.resources import File
from fournines.ops import regions
from fournines.ops.secrets import run as secrets
from fournines.services.tls import REGIONS_FILE, authority_file
from fournines.state import State, admin_password, snapshot
from fournines.state.rotation import Rotation

ONE, TWO = State("regions"), State("regions-two")
EVERYTHING = [f"services.{name}={{}}" for name in ("heat", "designate", "ceilometer", "aodh", "masakari")]


@pytest.fixture(autouse=True)
def keystone(tmp_path, monkeypatch):
    """Stands in for the login to the identity region."""
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    server = SimpleNamespace(up=True)

    def project():
        if not server.up:
            raise OSError("no route to host")
        return "ab12"

    client = SimpleNamespace(sdk=SimpleNamespace(session=SimpleNamespace(get_project_id=project)), close=lambda: None)
    monkeypatch.setattr(regions, "clients", lambda *_: lambda: client)
    return server


def two(*changes):
    return load_located("regions-two", changes)[0]


def refresh(cloud):
    notes = []
    regions.refresh(cloud, State(cloud.name), notes.append)
    return notes


def refusal(cloud):
    with pytest.raises(NinesError) as raised:
        refresh(cloud)
    return raised.value.code


@pytest.fixture
def joined():
    ONE.vault().password("admin")
    ONE.vault().ca()
    TWO.vault().ca()
    assert refresh(two()) == refresh(load("regions")) == []


def files(cloud):
    parts = (part for stage in stages(cloud, State(cloud.name).vault()) for part in stage.parts)
    return {each.path: each.content for part in parts for each in part.resources if isinstance(each, File)}


@pytest.mark.parametrize(
    ("cloud", "change", "message"),
    [
        ("regions-two", "identity.cloud=east", "no east.yaml beside this file"),
        ("regions-two", "identity.cloud=regions-two", "names this cloud itself"),
        ("regions-two", "identity.cloud=lab", "add `RegionTwo: regions-two` to its identity.shared_with"),
        ("regions-two", "identity.cloud=metal-example", "another provider|declares the cloud"),
        ("regions-two", "identity.shared_with={West: west}", "this cloud has no Keystone"),
        ("regions-two", "region=regionone", "give each its own `region`"),
        ("regions-two", "region=West", "does not list this region"),
        ("regions-two", "services.keystone={threads: 2}", "move the entry"),
        ("regions-two", "services.horizon={}", "move the entry"),
        ("regions-two", "hosts.d1.networks.management=10.86.4.254", "the lab's router"),
        ("regions", "networks.management.cidr=10.86.0.0/16", "overlaps the management network of regions-two"),
        ("regions", "identity.shared_with.regiontwo=west", "another region has this name"),
        ("regions", "identity.shared_with.West=regions-two", "already another region"),
    ],
)
def test_files_that_disagree_are_refused(cloud, change, message):
    with pytest.raises(SpecError, match=message):
        load_located(cloud, [change])


def test_a_real_identity_region_needs_no_other_file():
    cloud, _ = load_located("metal-example", ["identity.shared_with={West: west}"])
    assert "apply" in refresh(cloud)[0]


def test_a_restore_finds_the_identity_regions_last_file():
    for state in (ONE, TWO):
        shutil.copy(EXAMPLES / f"{state.cloud}.yaml", state.cloud_file)
    assert load(str(TWO.cloud_file)).url("keystone") == "https://10.86.0.10:5000/v3"


def test_only_the_identity_lab_takes_others_down():
    assert [load(file).name for file in dependent_labs("regions")] == ["regions-two"]
    assert dependent_labs("regions-two") == dependent_labs("lab") == dependent_labs("missing") == []


def test_an_invalid_file_still_takes_the_others_down(tmp_path):
    for state in (ONE, TWO):
        shutil.copy(EXAMPLES / f"{state.cloud}.yaml", state.cloud_file)
    (file := tmp_path / "regions.yaml").write_text("name: regions\nhosts: [")
    assert dependent_labs(str(file)) == [str(TWO.cloud_file)]


@pytest.mark.parametrize(("own", "keystones"), list(product((None, "public.pem"), repeat=2)))
def test_a_customer_trusts_both_its_region_and_keystone(joined, tmp_path, monkeypatch, own, keystones):
    (system := tmp_path / "system.pem").write_text("the system's CAs")
    monkeypatch.setenv("SSL_CERT_FILE", str(system))
    identity = replace(load("regions"), public=Public("one.example.net", keystones))
    cloud = replace(two(), public=Public("two.example.net", own), identity=identity)
    trusted = customer_cas(cloud, TWO.vault()) or system.read_text()
    for state, external in ((ONE, keystones), (TWO, own)):
        assert (system.read_text() if external else state.vault().ca()) in trusted


def test_a_customer_trusts_public_cas_where_openssl_has_no_bundle(joined, tmp_path, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "missing.pem"))
    cloud = replace(two(), public=Public("two.example.net", "public.pem"))
    assert customer_cas(cloud, TWO.vault()).count("BEGIN CERTIFICATE") > 50


def test_a_new_region_needs_its_keystone_but_a_built_one_does_not(keystone):
    assert refusal(two()) == "REGION-NO-IDENTITY"
    password, authority, keystone.up = ONE.vault().password("admin"), ONE.vault().ca(), False
    assert refusal(two()) == "REGION-NO-IDENTITY"
    keystone.up = True
    refresh(two())
    keystone.up = False
    shutil.rmtree(ONE.folder)
    assert "no route to host" in refresh(two())[0]
    assert api_of(two(), TWO.vault()).password == password
    assert authority in TWO.vault().api_ca_file.read_text()


def test_no_cloud_moves_to_another_keystone(joined):
    assert refusal(two("identity=")) == "REGION-IDENTITY-CHANGED"
    shutil.rmtree(TWO.folder)
    files(two("identity="))
    assert refusal(two()) == "REGION-IDENTITY-CHANGED"


def test_an_outdated_vault_does_not_take_trust_back(joined, tmp_path):
    shutil.copytree(ONE.vault_folder, tmp_path / "old")
    ONE.vault().rotate(Rotation("add", ("ca",)))
    snapshot.take(ONE.vault_folder, b"", (), "")
    refresh(two())
    shutil.rmtree(ONE.vault_folder)
    shutil.copytree(tmp_path / "old", ONE.vault_folder)
    refresh(two())
    assert TWO.vault().api_cas().count("BEGIN CERTIFICATE") == 3


def test_a_region_follows_the_admin_password_and_never_back(joined, tmp_path):
    shutil.copytree(ONE.vault_folder, tmp_path / "old")
    ONE.vault().rotate(Rotation().added(["admin"], dt.datetime.now(dt.UTC)).switched())
    snapshot.take(ONE.vault_folder, b"", (), "")
    api, new = api_of(two(), TWO.vault()), ONE.vault().password("admin")
    assert admin_password.alternatives(api.vaults, api.password) == [new]
    refresh(two())
    shutil.rmtree(ONE.vault_folder)
    shutil.copytree(tmp_path / "old", ONE.vault_folder)
    refresh(two())
    assert api_of(two(), TWO.vault()).password == new


def test_tokens_and_the_admin_password_rotate_only_by_name_and_where_keystone_runs(joined, monkeypatch):
    def begun(cloud, *kinds):
        site = SimpleNamespace(cloud=cloud, vault=State(cloud.name).vault(), stages=tuple)
        return secrets.Rotator(site, None, None, None)._begun(kinds).kinds

    monkeypatch.setattr(secrets, "require_applied", lambda *_: None)
    monkeypatch.setattr(secrets, "runner_for", lambda *_: SimpleNamespace(finish=tuple))
    assert begun(load("lab")) == ("keystone", "database", "rabbitmq", "ceph", "ca")
    assert begun(load("regions"), "admin", "fernet") == ("fernet", "admin")
    for kind in ("admin", "fernet"):
        with pytest.raises(NinesError, match=f"no secrets of the kind {kind}") as raised:
            begun(two(), kind)
        assert raised.value.remedy.endswith("--cloud regions")


def test_a_new_ca_waits_for_every_host_of_the_other_region(joined, monkeypatch):
    hosts = dict.fromkeys(("d1", "g1"), files(two())[REGIONS_FILE])

    def cat(host, _):
        if host.name not in hosts:
            raise HostError(host.name, "off")
        return hosts[host.name]

    monkeypatch.setattr(regions, "run", cat)
    ONE.vault().rotate(Rotation("add", ("ca",)))
    with pytest.raises(NinesError, match="d1, g1 of regions-two"):
        regions.require_trusted(ONE.vault(), [two()])
    refresh(two())
    hosts = {"d1": files(two())[REGIONS_FILE]}
    with pytest.raises(NinesError, match="paused: g1 of"):
        regions.require_trusted(ONE.vault(), [two()])
    hosts["g1"] = hosts["d1"]
    regions.require_trusted(ONE.vault(), [two()])


def test_a_backup_belongs_to_one_region(joined):
    taken = snapshot.take(TWO.vault_folder, b"", (), "")
    assert TWO.vault().used
    assert taken.belongs_to(TWO.vault_folder)
    shutil.rmtree(TWO.folder)
    refresh(two())
    assert not taken.belongs_to(TWO.vault_folder)


def test_every_daemon_logs_in_as_its_regions_user(joined):
    found = files(two(*EVERYTHING))
    text = "\n".join(content for path, content in found.items() if path.endswith(".conf"))
    keys = "username|rgw_keystone_admin_user|stack_domain_admin|os_privileged_user_name"
    assert {user.partition("@")[2] for user in re.findall(rf"^(?:{keys}) = (.*)", text, re.M)} == {"RegionTwo"}
    assert {*re.findall(r"https://([\d.]+):5000", text)} == {"10.86.0.10"}
    assert {*re.findall(r"^cafile = (.*)", text, re.M)} == {REGIONS_FILE}
    assert not [path for path in found if path.startswith(("/etc/keystone", "/etc/horizon"))]
    # Any certificate of this CA opens etcd and Galera's replication.
    assert found[authority_file(two())] == TWO.vault().ca()
    assert not TWO.vault().has("admin")


def test_no_step_or_probe_reads_keystones_tables(joined):
    cloud = two(*EVERYTHING)
    found = stages(cloud, TWO.vault())
    actions = repr([(each.steps, each.preflight_checks) for each in found]) + repr(
        [each.rows for each in probes_of(cloud)]
    )
    assert not re.search(r"(FROM|JOIN|USE) keystone\b|table='keystone", actions)
    (catalog,) = next(each for each in found if each.name == "keystone").steps
    assert json.loads(catalog.done.stdin) == json.loads(catalog.run.stdin) | {"dry_run": True}


def test_a_further_region_changes_only_horizon_in_the_first(joined):
    before, after = files(load_located("regions", ["identity="])[0]), files(load("regions"))
    changed = {path for path in after if before.get(path) != after[path]}
    assert changed == {REGIONS_FILE, "/etc/openstack-dashboard/local_settings.d/_9999_fournines.py"}
    assert TWO.vault().ca() in after[REGIONS_FILE]


def test_keystones_downtime_counts_for_apis_but_not_for_guests():
    token = next(predict(load("regions")))
    found = {each.name: each for each in predict(two())}
    causes = {cause.what: cause.yearly_s for cause in found["api-read"].causes}
    assert causes["Keystone in RegionOne"] == pytest.approx(token.downtime_s)
    assert sum(causes.values()) == pytest.approx(found["api-read"].downtime_s)
    assert {name for name, each in found.items() if not each.keystone} == {"volume-io", "floating-ip", "dhcp", "guest"}


def test_check_names_what_depends_on_the_identity_region():
    (note,) = Regions().check(Design(two()))
    assert re.search("loses .*API reads.*Not affected: .*floating IPs", note.why)
    public = ("networks.management.public_vip=10.86.4.9", "services.haproxy.internal_clients=[10.9.0.0/24]")
    codes = [each.code for each in Regions().check(Design(two("services.heat={}", *public)))]
    assert codes == ["REGION-IDENTITY", "REGION-BLOCKED", "REGION-NO-PANEL"]
