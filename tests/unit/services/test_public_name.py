"""A cloud that clients outside call by a name, with a certificate of the operator's own."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from fournines.cli.clouds import load
from fournines.deploy import stages
from fournines.errors import NinesError
from fournines.model import Cloud
from fournines.model.cloud import Public
from fournines.model.resources import File, Unit
from fournines.services import catalogue, public_name
from fournines.state import State, Vault

NAME = "cloud.example.net"


@pytest.fixture
def vault(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Vault:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    return State("lab").vault()


def named(certificate: Path | None = None) -> Cloud:
    return replace(load("lab"), public=Public(NAME, str(certificate) if certificate else None))


def made(folder: Path, authority: Vault, *names: str) -> Path:
    """As an operator would have it from elsewhere."""
    path = folder / f"{names[0]}.pem"
    path.write_text("".join(authority.certificate("own", names)))
    return path


def files(cloud: Cloud, vault: Vault, host: str = "c1") -> dict[str, str]:
    found: dict[str, str] = {}
    for stage in stages.stages(cloud, vault):
        for part in stage.parts:
            found |= {
                each.path: each.content for each in part.resources if isinstance(each, File) and part.host == host
            }
    return found


def test_only_clients_outside_are_told_the_name(vault: Vault) -> None:
    cloud = named()
    texts = files(cloud, vault)
    assert f"{cloud.vip} {NAME}\n" in texts["/etc/hosts"], "whoever asks for it here needs no DNS"
    assert f"https://{NAME}:6080" in texts["/etc/nova/nova.conf"], "a browser opens the console"
    with_it = {path for path, text in texts.items() if NAME in text and "www_authenticate_uri" not in text}
    settings = "/etc/openstack-dashboard/local_settings.d/_9999_fournines.py"
    assert with_it == {"/etc/hosts", settings}
    (catalog,) = (
        step
        for stage in stages.stages(cloud, vault)
        for step in stage.steps
        if step.name.startswith("enter every service")
    )
    assert f'"url": "https://{cloud.vip}:8774/v2.1", "public": "https://{NAME}:8774/v2.1"' in catalog.run.stdin


def test_its_certificate_is_shown_to_who_asks_for_the_name(vault: Vault, tmp_path: Path) -> None:
    own = made(tmp_path, vault, NAME)
    cloud = named(own)
    texts = files(cloud, vault)
    assert texts["/etc/haproxy/tls/public.pem"] == own.read_text()
    # The first one is for who names nobody: the cloud's own daemons.
    assert "ssl crt /etc/haproxy/tls/api.pem crt /etc/haproxy/tls/public.pem" in texts["/etc/haproxy/haproxy.cfg"]
    (unit,) = (
        each
        for each in catalogue()["haproxy"].resources(cloud, cloud.host("c1"), vault)
        if isinstance(each, Unit) and each.name == "haproxy.service"
    )
    assert "/etc/haproxy/tls/public.pem" in unit.reload_reads
    assert not list(catalogue()["haproxy"].remarks(cloud, {}))


def test_one_for_all_names_of_the_domain_will_do(vault: Vault, tmp_path: Path) -> None:
    assert public_name.certificate(Public(NAME, str(made(tmp_path, vault, "*.example.net"))))


def test_what_clients_would_refuse_is_refused_before(vault: Vault, tmp_path: Path) -> None:
    other = made(tmp_path, vault, "other.example.net")
    foreign = tmp_path / "foreign.pem"
    chain, _ = vault.certificate("one", [NAME])
    foreign.write_text(chain + vault.certificate("two", [NAME])[1])
    ended = tmp_path / "ended.pem"
    ended.write_text("".join(vault.expired("old", [NAME])))
    half = tmp_path / "half.pem"
    half.write_text(chain)
    for path, why in {
        tmp_path / "missing": "No such file",
        half: "cannot be read",
        foreign: "has another one's key",
        other: "made out to other.example.net",
        ended: "ended on",
    }.items():
        with pytest.raises(NinesError, match=why):
            stages.stages(named(path), vault)
        (remark,) = catalogue()["haproxy"].remarks(named(path), {})
        assert remark.trouble
        assert why in remark.text
