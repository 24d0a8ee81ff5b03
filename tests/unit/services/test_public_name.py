"""A cloud with a public DNS name, and the operator's own certificate for it."""

from __future__ import annotations

import datetime as dt
import json
import subprocess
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
from fournines.state import State, Vault, authority

NAME = "cloud.example.net"


@pytest.fixture
def vault(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Vault:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    return State("lab").vault()


def named(certificate: Path | None = None) -> Cloud:
    return replace(load("lab"), public=Public(NAME, str(certificate) if certificate else None))


def pem_file(folder: Path, issuer: Vault, *names: str) -> Path:
    """A PEM file as an operator would supply it."""
    path = folder / f"{names[0]}.pem"
    path.write_text("".join(issuer.certificate("own", names)))
    return path


def files(cloud: Cloud, vault: Vault, host: str = "c1") -> dict[str, str]:
    found: dict[str, str] = {}
    for stage in stages.stages(cloud, vault):
        for part in stage.parts:
            found |= {
                each.path: each.content for each in part.resources if isinstance(each, File) and part.host == host
            }
    return found


def test_only_external_clients_use_the_name(vault: Vault) -> None:
    cloud = named()
    texts = files(cloud, vault)
    assert f"{cloud.vip} {NAME}\n" in texts["/etc/hosts"], "hosts resolve the name without DNS"
    assert f"https://{NAME}:6080" in texts["/etc/nova/nova.conf"], "a browser opens the console"
    with_name = {path for path, text in texts.items() if NAME in text and "www_authenticate_uri" not in text}
    settings = "/etc/openstack-dashboard/local_settings.d/_9999_fournines.py"
    assert with_name == {"/etc/hosts", settings}
    (catalog,) = (
        step
        for stage in stages.stages(cloud, vault)
        for step in stage.steps
        if step.name.startswith("register services")
    )
    assert f'"url": "https://{cloud.vip}:8774/v2.1", "public": "https://{NAME}:8774/v2.1"' in catalog.run.stdin


def test_the_operators_certificate_is_selected_by_sni(vault: Vault, tmp_path: Path) -> None:
    own = pem_file(tmp_path, vault, NAME)
    cloud = named(own)
    texts = files(cloud, vault)
    assert texts["/etc/haproxy/tls/public.pem"] == own.read_text()
    # The first is the default for clients without SNI: the cloud's own daemons.
    assert "ssl crt /etc/haproxy/tls/api.pem crt /etc/haproxy/tls/public.pem" in texts["/etc/haproxy/haproxy.cfg"]
    (unit,) = (
        each
        for each in catalogue()["haproxy"].resources(cloud, cloud.host("c1"), vault)
        if isinstance(each, Unit) and each.name == "haproxy.service"
    )
    assert "/etc/haproxy/tls/public.pem" in unit.reload_reads
    assert not list(catalogue()["haproxy"].status_lines(cloud, {}))


def test_wildcard_certificate_is_accepted(vault: Vault, tmp_path: Path) -> None:
    assert public_name.certificate(Public(NAME, str(pem_file(tmp_path, vault, "*.example.net"))))


def test_invalid_certificate_is_rejected_before_deployment(vault: Vault, tmp_path: Path) -> None:
    other = pem_file(tmp_path, vault, "other.example.net")
    foreign = tmp_path / "foreign.pem"
    chain, _ = vault.certificate("one", [NAME])
    foreign.write_text(chain + vault.certificate("two", [NAME])[1])
    expired = tmp_path / "expired.pem"
    expired.write_text("".join(vault.expired("old", [NAME])))
    half = tmp_path / "half.pem"
    half.write_text(chain)
    for path, code, detail in (
        (tmp_path / "missing", "PUBLIC-CERT-UNREADABLE", "No such file"),
        (half, "PUBLIC-CERT-UNREADABLE", "half.pem"),
        (foreign, "PUBLIC-CERT-KEY-MISMATCH", "foreign.pem"),
        (other, "PUBLIC-CERT-NAME-MISMATCH", " other.example.net"),
        (expired, "PUBLIC-CERT-EXPIRED", "expired.pem"),
    ):
        with pytest.raises(NinesError, match=detail) as caught:
            stages.stages(named(path), vault)
        assert caught.value.code == code
        (remark,) = catalogue()["haproxy"].status_lines(named(path), {})
        assert (remark.code, remark.trouble) == (code, True)
        assert detail in remark.text


def test_status_warns_before_the_certificate_expires(vault: Vault, tmp_path: Path) -> None:
    path = tmp_path / "expiring.pem"
    path.write_text("".join(vault.certificate("expiring", [NAME], days=10)))
    (remark,) = catalogue()["haproxy"].status_lines(named(path), {})
    assert (remark.code, remark.trouble) == ("PUBLIC-CERT-EXPIRING", True)


def test_a_certificate_of_a_year_is_announced_a_month_ahead(vault: Vault, tmp_path: Path) -> None:
    now = dt.datetime.now(dt.UTC)
    for life, codes in ((90, []), (365, ["PUBLIC-CERT-EXPIRING"])):
        end = now + dt.timedelta(days=25)
        pair = authority._issue(vault.folder, "own", authority._subject_names([NAME]), end - dt.timedelta(life), end)
        (path := tmp_path / "own.pem").write_bytes(b"".join(pair))
        assert [each.code for each in catalogue()["haproxy"].status_lines(named(path), {})] == codes


@pytest.mark.needs("openssl")
def test_a_renewed_file_that_was_never_applied_is_a_problem(vault: Vault, tmp_path: Path) -> None:
    old = pem_file(tmp_path, vault, NAME).rename(tmp_path / "old.pem")
    vault.forget_certificates(["own"])
    new = pem_file(tmp_path, vault, NAME)
    copies = {"c1": new, "c2": old, "c3": tmp_path / "missing"}
    facts = {
        host: json.loads(subprocess.run(public_name.installed(str(path)).argv, capture_output=True, check=True).stdout)
        for host, path in copies.items()
    }
    (line,) = catalogue()["haproxy"].status_lines(named(new), {"haproxy": facts | {"c4": {}}})
    assert (line.code, line.trouble) == ("CERT-MISMATCH", True)
    assert " on c2, c3: " in line.text
