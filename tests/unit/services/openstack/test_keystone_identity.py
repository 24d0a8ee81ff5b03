"""Keystone's domains and lockout. tests/lab/site/test_site_identity.py logs in against a real LDAP server."""

from __future__ import annotations

import configparser
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from fournines.errors import SpecError
from fournines.model import Cloud, load
from fournines.model.resources import File, Unit
from fournines.services import catalogue
from fournines.services.openstack.keystone_identity import FOLDER
from fournines.state import Vault

LAB = (Path(__file__).parents[4] / "clouds/lab.yaml").read_text()
KEYSTONE = catalogue()["keystone"]
USERS = """
ATTACH ':memory:' AS keystone;
CREATE TABLE keystone.user_option (user_id, option_id, option_value);
CREATE TABLE keystone.local_user (user_id, domain_id, name);
CREATE TABLE keystone.project (id, domain_id, name, is_domain);
CREATE TABLE keystone.assignment (actor_id, target_id);
INSERT INTO local_user VALUES ('admin', 'default', 'admin'), ('nova', 'default', 'nova'), ('customer', 'own', 'admin'),
    ('rotated', 'default', 'placement@two-2'), ('stack', 'h', 'heat_domain_admin');
INSERT INTO project VALUES ('s', 'default', 'service', 0), ('h', '', 'heat', 1), ('x', 'own', 'service', 0),
    ('y', 'own', 'heat', 0);
INSERT INTO assignment VALUES ('nova', 's'), ('rotated', 's'), ('stack', 'h'), ('customer', 'x'), ('customer', 'y');
"""


def read(folder: Path, options: str) -> Cloud:
    (folder / "cloud.yaml").write_text(f"{LAB}services:\n  keystone: {{{options}}}\n")
    return load(folder / "cloud.yaml", catalogue())


def ldap(more: str = "", url: str = "ldap://one") -> str:
    return f"domains: {{plain: , staff: {{ldap: {{url: {url}, suffix: dc=net, {more}}}}}}}"


def test_an_ldap_domain_has_a_secret_file_that_restarts_keystone(tmp_path: Path, vault: Vault) -> None:
    (tmp_path / "password").write_text(" $x\n")
    more = f"user: cn=a, password_file: {tmp_path}/password, ca_file: {Vault(tmp_path / 'ca').ca_file}"
    cloud = read(tmp_path, ldap(more))
    resources = list(KEYSTONE.resources(cloud, cloud.hosts[0], vault))
    file, authority = (each for each in resources if isinstance(each, File) and each.path.startswith(FOLDER))
    parser = configparser.RawConfigParser()
    parser.read_string(file.content)
    wanted = {"url": '"ldap://one"', "password": '" \\$x"', "use_tls": '"True"'}
    assert wanted.items() <= dict(parser["ldap"]).items()
    assert (file.path, file.secret) == (f"{FOLDER}/keystone.staff.conf", True)
    (unit,) = (each for each in resources if isinstance(each, Unit) and each.name == "keystone.service")
    assert {file.path, authority.path} <= {*unit.reads}
    assert any("LDAPTIMEOUT=2\n" in each.content for each in resources if isinstance(each, File))


@pytest.mark.parametrize(("options", "left"), [(ldap(), ["keystone.staff.conf"]), ("", [])])
def test_files_of_removed_domains_are_deleted(tmp_path: Path, vault: Vault, options: str, left: list[str]) -> None:
    step = next(each for each in KEYSTONE.steps(read(tmp_path, options), vault) if FOLDER in each.run.argv[-1])
    (folder := tmp_path / "domains").mkdir()
    for name in ("staff", "old"):
        (folder / f"keystone.{name}.conf").touch()
    scripts = [each.argv[-1].replace(FOLDER, str(folder)) for each in (step.done, step.run, step.done)]
    assert [subprocess.run(["sh", "-c", each], check=False).returncode for each in scripts] == [1, 0, 0]
    assert [each.name for each in folder.iterdir()] == left


@pytest.mark.parametrize(
    "policy", ["lockout: {attempts: 5}", "config: {security_compliance: {password_expires_days: 90}}"]
)
def test_domains_and_exemptions_precede_the_restart(tmp_path: Path, vault: Vault, policy: str) -> None:
    usual = {step.name for step in KEYSTONE.steps(read(tmp_path, ""), vault)}
    steps = KEYSTONE.steps(read(tmp_path, f"{ldap()}, {policy}"), vault)
    domains, exemptions = (step for step in steps if step.name not in usual)
    assert (domains.when, exemptions.when) == ("before", "before")
    with closing(sqlite3.connect(":memory:")) as database:
        database.executescript(USERS + exemptions.run.stdin)
        exempt = dict(database.execute("SELECT user_id, count(*) FROM user_option GROUP BY 1"))
    assert exempt == dict.fromkeys(("admin", "nova", "rotated", "stack"), 4)


@pytest.mark.parametrize(
    "options",
    [
        "domains: {Default: {}}",
        "domains: {heat: {}}",
        "domains: {a: {}, A: {}}",
        'domains: {"o\'hara": {}}',
        "lockout: {attempts: 0}",
        "lockout: {seconds: 60}",
        ldap(url="one.example.net"),
        ldap(url="[]"),
        ldap(url="ldaps://one"),
        ldap("ca_file: /ca.pem", "[ldaps://one, ldap://two]"),
        ldap("ca_file: /ca.pem", "[ldap://one, ldap://two]"),
        ldap("user: cn=a"),
        ldap('user_filter: "a\\nurl = b"'),
        ldap("password: secret"),
    ],
)
def test_bad_keys(tmp_path: Path, options: str) -> None:
    with pytest.raises(SpecError, match=r"cloud.yaml:\d+:\d+.*services.keystone"):
        read(tmp_path, options)
