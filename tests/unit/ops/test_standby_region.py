"""A standby region: the roles that files resolve to, the copies between vaults, the guards, and predictions."""

import re
import shutil
from types import SimpleNamespace

import pytest
from running_lab import with_services

from fournines.bundled import EXAMPLES
from fournines.cli.clouds import load, load_located
from fournines.cli.regions import dependent_labs
from fournines.deploy.stages import packages, stages
from fournines.design.checks import Design
from fournines.design.checks.regions import Regions
from fournines.design.predict.prediction import predict
from fournines.errors import NinesError, SpecError
from fournines.model.resources import File
from fournines.ops import promote, regions
from fournines.services import services_in
from fournines.services.openstack.replica.service import ReplicaFacts
from fournines.state import State, peers, primary, snapshot

ONE, TWO = State("regions"), State("regions-two")
COPY = {"term": 0, "deployed_term": 0, "primary": False, "taken": 100.0, "age": 30.0}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    """Both regions' files, and their vaults as after a build."""
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    client = SimpleNamespace(sdk=SimpleNamespace(session=SimpleNamespace(get_project_id=lambda: "ab12")), close=tuple)
    monkeypatch.setattr(regions, "clients", lambda *_: lambda: client)
    (examples := tmp_path / "clouds").mkdir()
    monkeypatch.chdir(tmp_path)
    for state in (ONE, TWO):
        text = (EXAMPLES / f"{state.cloud}.yaml").read_text()
        (examples / f"{state.cloud}.yaml").write_text(text.replace("# standby:", "standby:"))
        state.vault().ca()
    for state in (ONE, TWO):
        files(load(state.cloud))
    return examples


def files(cloud):
    regions.refresh(cloud, State(cloud.name), print)
    parts = (part for stage in stages(cloud, State(cloud.name).vault()) for part in stage.parts)
    return {each.path: each.content for part in parts for each in part.resources if isinstance(each, File)}


def promoted(state=TWO, term=1):
    state.vault().store("admin", state.vault().password(peers.IDENTITY_ADMIN))
    primary.record(state.vault_folder, primary.Primary(term, state.cloud))


def logins(cloud):
    """(the service users, the addresses of their Keystone)."""
    text = "\n".join(content for path, content in files(cloud).items() if path.endswith(".conf"))
    return {*re.findall(r"^username = (.*)", text, re.M)}, {*re.findall(r"https://([\d.]+):5000", text)}


def third(folder):
    text = (folder / "regions-two.yaml").read_text().replace("regions-two", "third").replace("RegionTwo", "Third")
    (folder / "third.yaml").write_text(text.replace("10.86.", "10.87."))
    home = folder / "regions.yaml"
    home.write_text(home.read_text().replace("regions-two}", "regions-two, Third: third}"))
    return str(folder / "third.yaml")


def test_a_promotion_moves_every_login_and_renames_no_user(folder):
    names = (third(folder), str(folder / "regions.yaml"), str(folder / "regions-two.yaml"))
    before = [logins(load(name)) for name in names]
    promoted()
    assert [logins(load(name)) for name in names] == [(users, {"10.86.4.10"}) for users, _ in before]
    assert [bool(load(name).services["keystone"].hosts) for name in names] == [False, False, True]
    assert load(names[0]).networks["management"].routed.keys() == {"regions", "regions-two"}
    promoted(ONE, 2)
    assert [logins(load(name)) for name in names] == before


def test_the_new_primary_decrypts_credentials_and_accepts_no_old_token():
    old, taken = files(load("regions")), [snapshot.take(each.vault_folder, b"", (), "") for each in (ONE, TWO)]
    promoted()
    new = files(load("regions-two"))
    files(load("regions"))
    same = {path for path in new if path.startswith("/etc/keystone/") and new[path] == old[path]}
    assert {f"/etc/keystone/credential-keys/{number}" for number in "01"} <= same
    assert "/etc/keystone/fernet-master" in new.keys() - same
    assert [[it.belongs_to(each.vault_folder) for each in (ONE, TWO)] for it in taken] == [[True, False], [False, True]]


def test_keystones_options_follow_it(folder):
    home, entries = (
        folder / "regions.yaml",
        "  keystone: {threads: 7}\n  pacemaker: {supervises: [keystone, horizon]}\n",
    )
    home.write_text(with_services(home.read_text(), entries))
    promoted()
    assert load(str(folder / "regions-two.yaml")).services["keystone"].options["threads"] == 7
    assert load(str(home)).services["pacemaker"].options["supervises"] == ()


def test_the_standby_has_the_packages_of_a_primary():
    before = packages(load("regions-two"))
    promoted()
    assert packages(load("regions-two")) == before


def test_each_vault_remembers_a_promotion_by_itself():
    promoted()
    files(load("regions"))
    shutil.rmtree(TWO.folder)
    assert load("regions").identity.name == "regions-two"
    assert [load(file).name for file in dependent_labs("regions")] == ["regions-two"]


@pytest.mark.parametrize("change", ["identity=", "identity.standby="])
def test_no_edit_makes_the_old_primary_a_second_one(change):
    promoted()
    files(load("regions"))
    with pytest.raises(SpecError, match="regions-two was promoted"):
        load_located("regions", [change])


def test_a_promoted_region_cannot_leave():
    promoted()
    files(load("regions-two"))
    with pytest.raises(NinesError, match="cannot change to another"):
        files(load_located("regions-two", ["identity="])[0])


@pytest.mark.parametrize(
    ("cloud", "change", "message"),
    [
        ("regions", "identity.standby=RegionOne", "name a region of identity.shared_with"),
        ("regions-two", "identity.standby=RegionTwo", "move the key to the file of regions"),
        ("lab", "services.keystone-replica={}", "set identity.standby"),
        ("metal-example", "identity={shared_with: {West: west}, standby: West}", "no west.yaml"),
        ("metal-example", "identity={shared_with: {West: lab}, standby: West}", "the standby's file needs"),
    ],
)
def test_a_wrong_standby_is_refused(cloud, change, message):
    with pytest.raises(SpecError, match=message):
        load_located(cloud, [change])


def test_the_newest_copy_is_loaded_also_after_an_interrupted_run():
    found = {"a": COPY, "b": COPY | {"taken": 160.0, "term": 1}, "c": COPY | {"taken": None}}
    assert promote.newest_copy(load("regions-two").keystone_pair, ReplicaFacts.by_host(found)) == ("b", 160)


@pytest.mark.parametrize(
    ("facts", "code"),
    [({"taken": None}, "PROMOTE-NO-COPY"), ({"primary": True}, "PROMOTE-NO-COPY"), ({"term": 2}, "REGION-PROMOTED")],
)
def test_a_standby_without_current_data_is_not_promoted(facts, code):
    with pytest.raises(NinesError) as raised:
        promote.newest_copy(load("regions-two").keystone_pair, {"d1": ReplicaFacts(COPY | facts)})
    assert raised.value.code == code


def test_a_newer_schema_is_not_loaded():
    site = SimpleNamespace(cloud=load("regions-two"), run=lambda *_: "2:27.0.0-3")
    promote.require_loadable(site, "d1", "2:27.0.1-1")
    with pytest.raises(NinesError, match="Keystone 2:28"):
        promote.require_loadable(site, "d1", "2:28.0.0-1")


@pytest.mark.parametrize(
    ("name", "facts", "expected"),
    [
        ("regions-two", COPY, [("REGION-COPY-AGE", False)]),
        ("regions-two", COPY | {"age": 400.0}, [("REGION-COPY-STALE", True)]),
        ("regions-two", COPY | {"age": None}, [("REGION-COPY-STALE", True)]),
        ("regions-two", COPY | {"term": 1}, [("REGION-PROMOTED", True)]),
        ("regions", {"primary": True, "serving": True}, []),
        ("regions", {"primary": True}, [("REGION-STANDBY-AWAITED", True)]),
    ],
)
def test_status(name, facts, expected):
    cloud = load(name)
    lines = services_in(cloud)["keystone-replica"].status_lines(cloud, {"keystone-replica": {"h": facts}})
    assert [(each.code, each.trouble) for each in lines] == expected


def test_a_promotion_shortens_the_predicted_loss_of_the_site(folder):
    home = folder / "regions.yaml"
    home.write_text(home.read_text() + "rates: {site: {counted: true, per_year: 1, repair_hours: 48}}\n")

    def lost_s(*changes):
        found = next(it for it in predict(load_located(str(folder / "regions-two.yaml"), changes)[0]) if it.keystone)
        assert sum(cause.yearly_s for cause in found.causes) == pytest.approx(found.downtime_s)
        return next(cause.yearly_s for cause in found.causes if cause.what == "Keystone in RegionOne")

    assert 1800 * 0.99 < lost_s() < 3600
    assert 4 * 3600 * 0.95 < lost_s("rates.failover.repair_hours=4") < 5 * 3600
    assert [each.code for each in Regions().check(Design(load(str(home))))] == ["REGION-STANDBY"]
    home.write_text(re.sub(r"  standby: .*\n", "", home.read_text()))
    assert lost_s() > 47 * 3600
