"""The lab's hosts, driven like production hosts: only through SSH and their BMCs."""

from __future__ import annotations

import json
import os
import shutil
import time
from pathlib import Path

import pytest
from running_lab import NUMBER, RunningLab

from fournines.deploy import shared_state
from fournines.deploy.lock import cloud_lock
from fournines.hosts.lab import ssh_key
from fournines.state.host_keys import HostKeys

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


@pytest.fixture
def by_ssh(lab: RunningLab, tmp_path: Path) -> Path:
    """The same cloud with the SSH provider. It has the same name and secrets, but the timers of real hosts."""
    password = tmp_path / "bmc-password"
    password.write_text(lab.state.vault().password("bmc") + "\n")
    password.chmod(0o600)
    bmc = (
        f"    bmc: {{address: 10.{NUMBER}.0.1, port: '700[1-3]', system: '/redfish/v1/Systems/c[1-3]', "
        f"username: nines, password_file: {password}}}\n"
    )
    file = lab.edited_file(
        tmp_path,
        ("provider: {kind: lab}\n", f"provider: {{kind: ssh, user: root, key: {ssh_key(lab.state)}}}\n"),
        ("\nhosts:\n", "\naccept: {BACKUP-NONE: a lab}\nhosts:\n"),
        *((f"{it.name}: {{}}", f"{it.name}: {{device: /srv/disks/{it.name}}}") for it in lab.cloud.host("s1").disks),
        ("    roles: [control]\n", "    roles: [control]\n" + bmc),
    )
    lab.trust(file)
    return file


@pytest.mark.timeout(3900)
def test_a_change_rolls_through_hosts_driven_by_ssh(lab: RunningLab, by_ssh: Path):
    """Timers and internal TLS differ from the lab's, so applying the file and reverting it each restart all daemons."""
    plan = lab.nines("plan", file=by_ssh).stdout
    assert "corosync" in plan
    assert "galera" in plan
    for file in (by_ssh, lab.file):
        lab.nines("apply", file=file, timeout=1500)
        settled = lab.nines("plan", "--json", file=file).stdout
        assert json.loads(settled)["changes"] == []
        lab.wait_healthy()


def test_a_second_operator_is_locked_out_and_gets_the_newer_vault(lab: RunningLab, by_ssh: Path, tmp_path, monkeypatch):
    site, vault = RunningLab(by_ssh), lab.state.vault_folder
    HostKeys(lab.state.folder).share()
    for name in ("ann", "bob"):
        shutil.copytree(vault, tmp_path / name / "test/vault")
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "ann"))
    with cloud_lock(site.cloud, site.state, site.fleet, "apply"):
        added = site.state.vault().password("added")
        shared_state.publish(site.cloud, site.state, site.fleet)
        monkeypatch.setenv("NINES_STATE", str(tmp_path / "bob"))
        assert f"nines apply (pid {os.getpid()})" in site.nines("plan", exits=(4,)).stderr
    site.nines("power", "on", "c1")
    assert site.state.vault().password("added") == added


def test_power_is_switched_by_the_bmc(lab: RunningLab, by_ssh: Path):
    from fournines.hosts import Power
    from fournines.hosts.fleet import fleet
    from fournines.model import load
    from fournines.services import catalogue

    holder = lab.vip_holder()
    victim = next(name for name in ("c1", "c2", "c3") if name != holder)
    host = fleet(load(by_ssh, catalogue()), lab.state)[victim]
    assert isinstance(host, Power)
    host.power_off()
    assert lab.power(victim).power() == "off"
    # The others fence the missing host. Powering it on is safe only after that.
    end = time.monotonic() + 60
    while victim in lab.views()[holder].services["pacemaker"].facts["online"]:  # type: ignore[index]
        assert time.monotonic() < end, "the cluster never noticed"
        time.sleep(0.5)
    host.power_on()
    assert lab.power(victim).power() == "on"
    lab.nines("up")
    lab.wait_healthy()
