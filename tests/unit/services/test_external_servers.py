"""`strategy: external` for the database and the broker. tests/lab/external uses real servers."""

from __future__ import annotations

from pathlib import Path

import pytest

from fournines.deploy import stages
from fournines.errors import NinesError, SpecError
from fournines.model import Cloud, load
from fournines.model.resources import File, Unit
from fournines.model.steps import Command
from fournines.services import catalogue
from fournines.services.galera.onhost.external_database import missing_grants
from fournines.state import Vault

LAB = (Path(__file__).parents[3] / "clouds/lab.yaml").read_text()
BOTH = """
  galera: {strategy: external, address: db.example.net, user: dba, password_file: DIR/password, ca_file: DIR/ca.pem}
  rabbitmq: {strategy: external, addresses: [10.9.0.1, 10.9.0.2], user: os, password_file: DIR/password}
  heat: {}
"""


def read(folder: Path, services: str) -> Cloud:
    (folder / "cloud.yaml").write_text(f"{LAB}services:\n  {services.strip().replace('DIR', str(folder))}\n")
    return load(folder / "cloud.yaml", catalogue())


@pytest.fixture
def external(tmp_path: Path) -> Cloud:
    (tmp_path / "password").write_text("top$ecret\n")
    (tmp_path / "ca.pem").write_text("".join(Vault(tmp_path / "other").certificate("ca-with-key", ("10.9.0.1",))))
    return read(tmp_path, BOTH)


def test_all_daemons_use_the_external_servers(external: Cloud, vault: Vault) -> None:
    built = stages.stages(external, vault)
    resources = [(part.host, each) for stage in built for part in stage.parts for each in part.resources]
    assert not {each.name for _, each in resources if isinstance(each, Unit)} & {"mariadb.service", "epmd.socket"}
    files = {(host, each.path): each for host, each in resources if isinstance(each, File)}
    assert "@db.example.net:3306/nova?" in files["c1", "/etc/nova/nova.conf"].content
    url = "rabbit://os:top%24ecret@10.9.0.1:5672,os:top%24ecret@10.9.0.2:5672/%2F\n"
    assert {host for (host, _), each in files.items() if url in each.content} == {
        host.name for host in external.hosts if host.roles != {"storage"}
    }
    assert not [key for key, each in files.items() if "127.0.0.1:3306/" in each.content]
    assert "PRIVATE KEY" not in files["c1", "/etc/fournines/database-ca.crt"].content
    holding = [each for each in files.values() if "top$ecret" in each.content or url in each.content]
    assert all(each.secret and not each.mode & 0o7 for each in holding)
    checks = [check for stage in built for step in stage.steps for check in (step.run, step.done)]
    checks += [each.found for stage in built for each in stage.preflight_checks]
    assert not [each for each in checks if isinstance(each, Command) and "top$ecret" in " ".join(each.argv)]


@pytest.mark.parametrize("service", ["galera", "rabbitmq"])
def test_the_strategy_alone_is_only_a_design(tmp_path: Path, service: str) -> None:
    placement = read(tmp_path, f"{service}: {{strategy: external}}").services[service]
    assert not placement.built
    assert "password_file" in placement.missing


@pytest.mark.parametrize("service", ["galera", "rabbitmq"])
def test_each_strategy_refuses_the_others_files(cloud: Cloud, external: Cloud, vault: Vault, service: str) -> None:
    for old, new in ((cloud, external), (external, cloud)):
        (stage,) = (each for each in stages.stages(old, vault) if each.name == service)
        written = {each.path for part in stage.parts for each in part.resources if isinstance(each, File)}
        for wanted, refused in ((new, True), (old, False)):
            found = next(iter(catalogue()[service].preflight_checks(wanted, vault))).found
            assert isinstance(found, Command)
            assert bool(written & {*found.argv}) == refused


@pytest.mark.parametrize(
    ("services", "key"),
    [
        ("galera: {address: 10.9.0.1}", "galera.address"),
        ("galera: {strategy: external, address: '10.9.0.1:3306'}", "galera.address"),
        ("galera: {strategy: external, address: localhost}", "galera.address"),
        ("galera: {strategy: external, password_file: relative}", "galera.password_file"),
        ("rabbitmq: {addresses: [10.9.0.1]}", "rabbitmq.addresses"),
        ("rabbitmq: {strategy: external, vhost: 'a?b'}", "rabbitmq.vhost"),
    ],
)
def test_bad_keys(tmp_path: Path, services: str, key: str) -> None:
    with pytest.raises(SpecError, match=rf"cloud.yaml:\d+:\d+.*services.{key}"):
        read(tmp_path, services)


@pytest.mark.parametrize(
    ("name", "content"), [("password", None), ("password", "a\nb\n"), ("password", "a/b"), ("ca.pem", "text")]
)
def test_bad_files(external: Cloud, vault: Vault, tmp_path: Path, name: str, content: str | None) -> None:
    (tmp_path / name).unlink()
    if content:
        (tmp_path / name).write_text(content)
    with pytest.raises(NinesError, match=name) as caught:
        stages.stages(external, vault)
    assert caught.value.code == "SERVICE-FILE-UNUSABLE"


def test_all_privileges_need_the_grant_option() -> None:
    everything = "GRANT ALL PRIVILEGES ON *.* TO `dba`@`%` IDENTIFIED BY PASSWORD '*1'"
    assert list(missing_grants([f"{everything} WITH GRANT OPTION"], ["nova"])) == []
    assert list(missing_grants([everything], ["nova"])) == ["ALL ON nova.* TO {} WITH GRANT OPTION"]
