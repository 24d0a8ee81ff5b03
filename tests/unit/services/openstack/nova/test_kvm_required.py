"""A compute host without KVM is reported by `plan` and `status`, and runs no guests unless emulation is allowed."""

import configparser
import json
import os
import subprocess
import sys
from dataclasses import replace

import pytest
from pydantic import ValidationError

from fournines.model.resources import File
from fournines.services import catalogue
from fournines.services.openstack.nova.onhost import virtualization

NOVA = catalogue()["nova-compute"]
MODULES = f"lib/modules/{os.uname().release}/modules.dep"
INTEL = {"proc/cpuinfo": "flags\t: fpu vmx sse\n", MODULES: "kernel/arch/x86/kvm/kvm-intel.ko.xz: kvm.ko.xz\n"}
WORKING = {**INTEL, "dev/kvm": ""}


@pytest.fixture
def host(tmp_path, monkeypatch):
    """Writes files on a fake host, whose KVM is as fast as emulation."""
    monkeypatch.setattr(virtualization, "ROOT", str(tmp_path))
    monkeypatch.setattr(virtualization, "KVM", str(tmp_path / "dev/kvm"))
    monkeypatch.setattr(virtualization, "DETECTED_CONF", str(tmp_path / "found"))
    monkeypatch.setattr(virtualization, "run_test_guest", lambda accelerator, timeout: 0.1)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))

    def put(files):
        for path, text in files.items():
            (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / path).write_text(text)
            (tmp_path / path).chmod(0o755)

    return put


def with_options(cloud, provider, **options):
    chosen = replace(cloud.services["nova-compute"], options=options)
    return replace(cloud, provider=provider, services={**cloud.services, "nova-compute": chosen})


def file_of(cloud, vault, ending):
    files = NOVA.resources(cloud, cloud.host("g1"), vault)
    return next(each.content for each in files if isinstance(each, File) and each.path.endswith(ending))


@pytest.mark.parametrize(
    ("files", "cause"),
    [
        (WORKING, None),
        # The module is just not loaded yet.
        (INTEL, None),
        ({**INTEL, "proc/cpuinfo": "flags\t: fpu sse\n"}, "firmware"),
        ({**INTEL, "proc/cpuinfo": "flags\t: svm\n"}, "kvm_amd"),
        ({**INTEL, "run/systemd/container": "systemd-nspawn\n"}, "container"),
        # Running hosts, probed by the previous release.
        ({**WORKING, "found": "[libvirt]\nvirt_type = qemu\ncpu_mode = none\n"}, "test guest"),
        ({**WORKING, "found": "[libvirt]\nvirt_type = kvm\n"}, None),
    ],
)
def test_plan_reports_the_cause(host, files, cause, capsys):
    host(files)
    assert virtualization.main("lacks", "g1") == (0 if cause else 1)
    out = capsys.readouterr().out
    assert (out.startswith("g1 ") and cause in out) if cause else not out


def test_the_module_is_loaded_before_the_probe(host, tmp_path):
    host({**INTEL, "dev/null": "", "bin/modprobe": f'#!/bin/sh\necho "$1" > {tmp_path}/dev/kvm\n'})
    assert virtualization.main("require") == 0
    assert (tmp_path / "dev/kvm").read_text() == "kvm_intel\n"


def test_nova_compute_starts_only_once_kvm_works(host, capsys):
    def facts():
        virtualization.main("facts")
        return json.loads(capsys.readouterr().out.splitlines()[-1])

    host(INTEL)
    assert facts()["kvm"] is None
    assert virtualization.main() == 0
    with pytest.raises(SystemExit, match=r"kvm_intel.*allow_emulation"):
        virtualization.main("require")
    assert facts() == {"kvm": False, "why": virtualization.unusable()}
    host(WORKING)
    assert virtualization.main("require") == 0
    assert facts() == {"kvm": True, "why": ""}


@pytest.mark.parametrize(
    ("provider", "options", "allowed"),
    [
        ("lab", {}, True),
        ("ssh", {}, False),
        ("lab", {"allow_emulation": False}, False),
        ("ssh", {"allow_emulation": True}, True),
    ],
)
def test_emulation_is_trouble_unless_allowed(cloud, vault, provider, options, allowed):
    cloud = with_options(cloud, provider, **options)
    checked = [each.host for each in NOVA.preflight_checks(cloud, vault) if "compute" in cloud.host(each.host).roles]
    assert checked == ([] if allowed else ["g1", "g2"])
    assert ("virtualization.py require\n" in file_of(cloud, vault, "/nova-compute.service")) is not allowed
    facts_by_host = {"g1": {"kvm": True, "why": ""}, "g2": {"kvm": False, "why": "CAUSE"}, "silent": {}}
    (remark,) = NOVA.status_lines(cloud, {"nova-compute": facts_by_host})
    assert (remark.code, remark.trouble) == (("KVM-EMULATED", False) if allowed else ("KVM-UNAVAILABLE", True))
    assert "g2" in remark.text
    assert "CAUSE" in remark.text


def test_the_program_needs_only_the_standard_library(cloud):
    command = NOVA.facts(cloud, cloud.host("g1"))
    ran = subprocess.run([sys.executable, *command.argv[1:]], input=command.stdin, capture_output=True, text=True)
    assert {*json.loads(ran.stdout)} == {"kvm", "why"}


@pytest.mark.parametrize(
    ("model", "why", "mode", "models"),
    [
        ("host-passthrough", "", "host-passthrough", None),
        ("host-model", "", "host-model", None),
        ("EPYC-Rome", "", "custom", "EPYC-Rome"),
        # Nova refuses to start with `cpu_models` unless the mode is custom.
        ("EPYC-Rome", "no KVM", "none", ""),
    ],
)
def test_cpu_mode(cloud, vault, model, why, mode, models):
    conf = configparser.ConfigParser(interpolation=None)
    conf.read_string(file_of(with_options(cloud, "ssh", cpu_model=model), vault, "fournines-compute.conf"))
    conf.read_string(virtualization.options(why))
    assert (conf["libvirt"]["cpu_mode"], conf["libvirt"].get("cpu_models")) == (mode, models)


@pytest.mark.parametrize("model", ["host", "host_passthrough", "Host-Model", "custom", "Haswell\nvirt_type=qemu", "a,"])
def test_an_invalid_cpu_model_is_refused(model):
    with pytest.raises(ValidationError, match="host-passthrough"):
        NOVA.options.model_validate({"cpu_model": model})
