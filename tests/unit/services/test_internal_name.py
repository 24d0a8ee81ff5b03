"""A cloud whose internal VIP has a DNS name."""

from dataclasses import replace

import pytest
import requests
from cryptography import x509
from edited_cloud import GOOD, edited, refused

from fournines.clients.verify import client
from fournines.deploy import base, clouds_yaml, stages
from fournines.model.resources import File
from fournines.state import State

NAME = "api.dc1.example.net"
CLOUDS = GOOD.parents[2] / "clouds"


@pytest.fixture
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    return State("lab")


@pytest.fixture
def named():
    return edited(f"internal.name={NAME.upper()}", file=CLOUDS / "lab.yaml")


def test_hosts_certificate_and_catalog_have_the_name(named, state):
    planned = stages.stages(named, state.vault())
    parts = [part for stage in planned for part in stage.parts]
    texts = {(part.host, it.path): it.content for part in parts for it in part.resources if isinstance(it, File)}
    assert all(f"{named.vip} {NAME}\n" in texts[host.name, "/etc/hosts"] for host in named.hosts)
    leaf = x509.load_pem_x509_certificates(texts["c1", "/etc/haproxy/tls/api.pem"].encode())[0]
    names = leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert {str(each.value) for each in names} == {NAME, named.vip}
    assert f"auth_url = https://{NAME}:5000" in texts["c1", "/etc/nova/nova.conf"]
    assert "public_endpoint" not in texts["c1", "/etc/keystone/keystone.conf"]
    horizon = texts["c1", "/etc/openstack-dashboard/local_settings.d/_9999_fournines.py"]
    assert NAME in horizon.partition("ALLOWED_HOSTS")[2].partition("]")[0]
    (catalog,) = (step for stage in planned for step in stage.steps if step.name.startswith("register services"))
    assert f'"url": "https://{NAME}:8774/v2.1", "public": "https://{named.vip}:8774/v2.1"' in catalog.run.stdin


def test_only_a_change_of_the_name_is_announced(named, state):
    assert NAME in clouds_yaml.write(named, state).read_text()
    assert not clouds_yaml.address_change_warning(named, state)
    assert NAME in clouds_yaml.address_change_warning(replace(named, internal_name=None), state)


def test_nines_needs_no_dns(named, state, monkeypatch):
    monkeypatch.setattr(requests.Session, "send", lambda _, request, **__: request.url)
    http = client.clients(named, state.vault(), float("inf"))().http
    assert http.get(named.url("nova")) == f"https://{named.vip}:8774/v2.1"
    assert http.get(f"https://{NAME}.example/") == f"https://{NAME}.example/"


def test_a_dependent_region_resolves_the_name_of_its_keystone(named):
    assert f"{named.vip} {NAME}\n" in base.hosts_file(replace(edited(), identity=named))


def test_it_may_be_the_public_name():
    assert base.hosts_file(edited(f"internal.name={NAME}", f"public.name={NAME}")).count(NAME) == 1


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        (["internal.name=10.20.0.10"], "DNS name"),
        (["internal.name=CTL1.example.net", "site.domain=example.net"], "host ctl1"),
        ([f"internal.name={NAME}", f"public={{name: {NAME}, certificate: /a.pem}}"], "cloud's CA"),
    ],
)
def test_bad_names(changes, words):
    error = refused(*changes)
    assert error.code == "FILE-BAD-VALUE"
    assert "internal.name" in error.message
    assert words in error.message
