"""CPU models against the hosts' processors."""

from dataclasses import replace
from pathlib import Path

import pytest

from fournines.model import load_with_places
from fournines.services import catalogue
from fournines.services.openstack.nova import cpus
from fournines.services.openstack.nova.onhost import cpu_model

EXAMPLE = Path(__file__).parents[5] / "clouds/metal-example.yaml"
OLD, NEW = (cpus.models()[name] | {"vmx"} for name in ("Broadwell-noTSX", "Cascadelake-Server-noTSX"))
AMD = cpus.models()["EPYC-Milan"] | {"svm"}


def cloud_with(model, *flags):
    cloud, _ = load_with_places(EXAMPLE, catalogue(), [f"services.nova-compute.cpu_model={model}"])
    hosts = zip(cloud.having("compute"), flags, strict=False)
    return cloud.with_hosts(replace(host, cpu_flags=own) for host, own in hosts)


@pytest.mark.parametrize(
    ("model", "no_kvm", "expected"),
    [
        ("Cascadelake-Server", "", ["its CPU lacks hle, rtm"]),
        ("Cascadelake-Server", "no /dev/kvm", [""]),
        ("cascadelake-server-notsx", "", [""]),
        ("Nehalem, Haswell", "", ["", "its CPU lacks hle, rtm"]),
        ("Cascadelake", "", ["libvirt has no such model"]),
        ("Future", "", [""]),
        ("host-passthrough", "", []),
    ],
)
def test_a_model_that_the_host_cannot_provide_is_refused(model, no_kvm, expected, monkeypatch, tmp_path):
    (tmp_path / "x86_Future.xml").touch()
    monkeypatch.setattr(cpu_model, "CPU_MAP", tmp_path)
    monkeypatch.setattr(cpu_model, "known_problem", lambda: no_kvm)
    monkeypatch.setattr(cpu_model, "cpu_flags", lambda: NEW)
    commands = [each.found.argv for each in cpus.preflight_checks(cloud_with(model)) if each.host == "cmp01"]
    assert [cpu_model.problem(argv[4], [*argv[5:]]) for argv in commands] == expected


def test_guests_cannot_move_from_a_newer_cpu_to_an_older_one():
    (warning,) = cpus.migration_warnings(cloud_with("host-model", OLD, NEW))
    assert "start on cmp02 cannot live-migrate to cmp01: missing abm, avx512" in warning


def test_a_common_model_does_not_bridge_vendors():
    assert ["Intel and AMD" in each for each in cpus.migration_warnings(cloud_with("Nehalem", NEW, AMD))] == [True] * 2


@pytest.mark.parametrize(
    ("model", "other"), [("Broadwell-noTSX", OLD), ("none", OLD), ("host-model", NEW | {"hwp"}), ("host-model", set())]
)
def test_no_warning_for_compatible_or_unknown_cpus(model, other):
    assert [*cpus.migration_warnings(cloud_with(model, NEW, frozenset(other)))] == []


@pytest.mark.parametrize(
    ("common", "of_one", "expected"),
    [
        ("host-model", "host-model", False),
        ("host-passthrough", "host-passthrough", False),
        ("Nehalem", "host-model", False),
        ("Nehalem", "nehalem", False),
        ("Nehalem", "Broadwell-noTSX", True),
    ],
)
def test_nova_compares_cpus_only_between_different_named_models(common, of_one, expected):
    edits = [f"services.nova-compute.cpu_model={common}", f"hosts.cmp01.services.nova-compute.cpu_model={of_one}"]
    assert cpus.nova_compares(load_with_places(EXAMPLE, catalogue(), edits)[0]) is expected
