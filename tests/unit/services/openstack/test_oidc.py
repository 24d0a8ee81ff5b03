"""Identity providers in the cloud file. tests/lab/control/test_sso.py logs in against a real one."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
import yaml

from fournines.deploy.stages import stages
from fournines.errors import NinesError, SpecError
from fournines.model import Cloud, load
from fournines.model.resources import File, Unit
from fournines.services import catalogue, services_in
from fournines.state import Vault

LAB = (Path(__file__).parents[4] / "clouds/lab.yaml").read_text()
SECRET = 'exec:${HOME} "\\'
APACHE = "/etc/keystone-oidc/apache2.conf"


def provider(folder: Path, **changes: object) -> dict[str, object]:
    (folder / "secret").write_text(SECRET + "\n")
    keys = {"issuer": "https://id.example.net/", "jwks_uri": "https://id.example.net/keys", "client_id": "cloud"}
    return {**keys, "client_secret": {"file": str(folder / "secret")}, **changes}


def read(folder: Path, providers: object, more: str = "", **services: object) -> Cloud:
    text = yaml.safe_dump({"services": {"oidc": {"providers": providers}, **services}})
    (folder / "lab.yaml").write_text(LAB + more + text)
    return load(folder / "lab.yaml", catalogue())


def files(cloud: Cloud, vault: Vault, host: str = "c1") -> dict[str, File]:
    parts = (part for stage in stages(cloud, vault) for part in stage.parts if part.host == host)
    return {each.path: each for part in parts for each in part.resources if isinstance(each, File)}


def test_secrets_stay_out_of_apaches_syntax_and_restart_it(tmp_path: Path, vault: Vault) -> None:
    cloud = read(tmp_path, {"corp": provider(tmp_path)})
    first, second = (list(services_in(cloud)["oidc"].resources(cloud, host, vault)) for host in cloud.hosts[:2])
    secrets = [each for each in first if isinstance(each, File) and each.secret]
    assert [each.path.rpartition("/")[2] for each in secrets] == ["corp.secret", "corp.passphrase"]
    assert secrets[0].content == SECRET + "\n"
    assert all(each in second for each in secrets), "another controller could not continue a login"
    (unit,) = (each for each in first if isinstance(each, Unit))
    assert {each.path for each in secrets} <= {*unit.reads}
    assert tmp_path / "secret" in cloud.secret_files()


def test_browsers_use_the_public_name_and_keystone_trusts_every_dashboard(tmp_path: Path, vault: Vault) -> None:
    keystone = {"config": {"federation": {"caching": False}}}
    cloud = read(tmp_path, {"corp": provider(tmp_path)}, "public: {name: cloud.example.net}\n", keystone=keystone)
    found = files(cloud, vault)
    assert "OIDCRedirectURI https://cloud.example.net:5000/v3/auth/" in found[APACHE].content
    horizon = found["/etc/openstack-dashboard/local_settings.d/_9999_fournines.py"].content
    assert "WEBSSO_KEYSTONE_URL = 'https://cloud.example.net:5000/v3'" in horizon
    for name in ("cloud.example.net", cloud.vip):
        assert f"trusted_dashboard = https://{name}/auth/websso/\n" in found["/etc/keystone/keystone.conf"].content


def test_a_keystone_that_pacemaker_moves_has_apache_beside_it_everywhere(tmp_path: Path, vault: Vault) -> None:
    cloud = read(tmp_path, {"corp": provider(tmp_path)}, keystone={"strategy": "active-backup"})
    found = files(cloud, vault, "c3")
    assert "ProxyPass /alive unix:/var/lib/keystone-oidc/uwsgi.sock|" in found[APACHE].content
    assert "uwsgi-socket = /var/lib/keystone-oidc/uwsgi.sock\n" in found["/etc/keystone/fournines-uwsgi.ini"].content


def test_claims_are_named_as_apache_passes_them(tmp_path: Path, vault: Vault) -> None:
    groups = {"a": [{"project": "web"}, {"project": "demo", "domain": "Default", "roles": ["reader"]}], "b": None}
    cloud = read(tmp_path, {"corp": provider(tmp_path, claims={"groups": "https://x.net/groups"}, groups=groups)})
    (step,) = (step for step in stages(cloud, vault)[-1].steps if "identity providers" in step.name)
    (described,) = json.loads(step.run.stdin)["providers"]
    assert described["claims"]["groups"] == "OIDC-https---x.net-groups"
    assert described["groups"] == {"a": [["corp", "web", "member"], ["Default", "demo", "reader"]], "b": []}


@pytest.mark.parametrize(
    "changes",
    [
        {"issuer": "http://id.example.net"},
        {"issuer": "https://id.example.net/.well-known/openid-configuration"},
        {"jwks_uri": 'https://id.example.net/"\nRequire all granted'},
        {"client_id": "${HOME}"},
        {"client_secret": "in the file"},
        {"audiences": ["%{HTTP_HOST}"]},
        {"scopes": ["two words"]},
        {"groups": {"a;b": None}},
        {"groups": {"管理": None}},
        {"groups": {"Ops": None, "ops": None}},
        {"groups": {"a": [{"project": "web", "roles": []}]}},
    ],
    ids=str,
)
def test_a_bad_key_is_named(tmp_path: Path, changes: dict[str, object]) -> None:
    with pytest.raises(SpecError, match=next(iter(changes))):
        read(tmp_path, {"corp": provider(tmp_path, **changes)})


@pytest.mark.parametrize("names", [("default",), ("Corp",), ("staff",), ("one", "same-issuer")], ids=str)
def test_providers_that_cannot_work_are_refused(tmp_path: Path, names: tuple[str, ...]) -> None:
    keystone = {"domains": {"Staff": {"ldap": {"url": "ldap://one", "suffix": "dc=net"}}}}
    with pytest.raises(SpecError, match=r"services\.oidc"):
        read(tmp_path, {name: provider(tmp_path) for name in names}, keystone=keystone)


def test_a_missing_secret_is_named(tmp_path: Path, vault: Vault) -> None:
    cloud = read(tmp_path, {"corp": provider(tmp_path)})
    (tmp_path / "secret").unlink()
    with pytest.raises(NinesError) as raised:
        files(cloud, vault)
    assert raised.value.code == "SERVICE-FILE-UNUSABLE"


def test_a_dependent_region_has_no_providers(tmp_path: Path) -> None:
    first = LAB.replace("name: lab\n", "name: first\n").replace("10.71.", "10.72.")
    (tmp_path / "first.yaml").write_text(first + "identity: {shared_with: {Two: lab}}\n")
    with pytest.raises(SpecError, match=r"services\.oidc: first runs it for all regions"):
        read(tmp_path, {"corp": provider(tmp_path)}, "region: Two\nidentity: {cloud: first}\n")
