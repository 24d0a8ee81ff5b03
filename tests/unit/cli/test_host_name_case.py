"""Host names are read in any letter case."""

import functools
import importlib
import re

import pytest
import typer
from edited_cloud import GOOD, edited, refused

from fournines.cli import verbs
from fournines.cli.clouds import allow_wipe, load, selected
from fournines.drills.targets import resolve
from fournines.errors import NinesError


@pytest.fixture
def capitals(tmp_path):
    file = tmp_path / "cloud.yaml"
    file.write_text(re.sub(r"(?m)^  (ctl|cmp|sto)\[", lambda found: found[0].upper(), GOOD.read_text()))
    return file


def test_the_cloud_is_the_same(capitals):
    assert edited(file=capitals) == edited()


@pytest.mark.parametrize("key", ["cmp1", "CMP1", "cmp[1-2]", "Cmp[1-2]"])
def test_set(capitals, key):
    for file in (GOOD, capitals):
        assert edited(f"hosts.{key}.cores=7", file=file).host("cmp1").cores == 7


def test_domains(capitals):
    capitals.write_text(capitals.read_text().replace("CMP[1-2]", "CMP[1-2].DC1.Example.net"))
    cloud = edited("hosts.cmp1.dc1.EXAMPLE.net.cores=7", "site.domain=Example.NET", file=capitals)
    assert (cloud.host("cmp1").cores, cloud.host("cmp1").domain) == (7, "dc1.example.net")
    assert cloud.host("ctl1").domain == "example.net"


def test_names_must_differ_by_more_than_case(capitals):
    capitals.write_text(capitals.read_text().replace("CMP[3-4]", "cmp[1-2]"))
    error = refused(file=capitals)
    assert error.code == "FILE-DUPLICATE-KEY"
    assert "letter case" in error.message


def test_tie_breaker():
    cloud = edited("hosts.ctl3=", "services.galera.tie_breaker=STO1")
    assert cloud.services["galera"].tie_breaker.name == "sto1"
    assert [host.name for host in cloud.services["garbd"].hosts] == ["sto1"]


def test_limit_and_targets():
    cloud = edited("racks.CMP2={}", "hosts.cmp6.rack=CMP2")
    assert selected(cloud, ["CMP[1-2],Ctl1*,rack=CMP2"]) == {"cmp1", "cmp2", "ctl1", "cmp6"}
    assert resolve("CMP1,Sto1+keystone:CTL2", {}, cloud) == ("ctl2", "sto1", "cmp1")
    assert resolve("CMP2", {}, cloud) == ("cmp6",), "the rack of exactly that name"


def test_wipe():
    assert allow_wipe(edited(), ["STO1:/dev/disk/by-path/a"]).host("sto1").disks[0].wipe
    with pytest.raises(NinesError):
        allow_wipe(edited(), ["sto1:/dev/disk/by-path/A"])
    lab = load("lab")
    assert allow_wipe(lab, [lab.host("s1").disks[0].serial.upper()]).host("s1").disks[0].wipe


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("ssh C1 Ls", {"host": "c1"}),
        ("logs C1", {"host": "c1"}),
        ("maintain C1", {"host": "c1"}),
        ("maintain", {"host": None}),
        ("power status C1", {"host": "c1"}),
        ("remove G1", {"host": "g1"}),
        ("lost C1 c2", {"hosts": ["c1", "c2"]}),
        ("update C1 --without G1 --allow-outage N1", {"hosts": ["c1"], "without": ["g1"], "allow_outage": ["n1"]}),
        ("update", {"hosts": None, "without": None}),
    ],
)
def test_arguments(line, expected):
    name, *words = line.split()
    app, received = typer.Typer(), {}

    @app.command()
    @functools.wraps(getattr(importlib.import_module(f"{verbs.__name__}.{name}"), name))
    def record(**arguments):
        received.update(arguments)

    typer.main.get_command(app).main(words, standalone_mode=False)
    assert {key: received[key] for key in expected} == expected
