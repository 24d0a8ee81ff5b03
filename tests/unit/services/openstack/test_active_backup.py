"""With active-backup, Pacemaker runs a single cinder-volume."""

from __future__ import annotations

from pathlib import Path

from fournines.deploy.stages import stages
from fournines.model import load
from fournines.model.resources import File, Unit
from fournines.services import catalogue, services_in
from fournines.services.pacemaker import agents
from fournines.state import Vault

LAB = Path(__file__).parents[4] / "clouds/lab.yaml"


def test_pacemaker_runs_cinder_volume_under_one_host_name(tmp_path: Path, vault: Vault):
    file = tmp_path / "lab.yaml"
    file.write_text(LAB.read_text() + "services: {cinder: {strategy: active-backup}}\n")
    cloud = load(file, catalogue())
    declared = {stage.name: stage.parts[0].resources for stage in stages(cloud, vault) if stage.parts}
    found = declared["cinder"]
    units = {unit.name: unit for unit in found if isinstance(unit, Unit)}
    volume = units["cinder-volume.service"]
    assert (volume.enabled, volume.running, volume.managed) == (False, None, True)
    assert "/etc/cinder/cinder.conf" in volume.reads
    assert units["cinder-scheduler.service"].running is True
    (conf,) = [each.content for each in found if isinstance(each, File) and each.path == "/etc/cinder/cinder.conf"]
    assert "backend_host = lab\n" in conf
    assert "\ncluster = " not in conf

    once = [
        each
        for each in services_in(cloud)["pacemaker"].resources(cloud, cloud.host("c1"), vault)
        if isinstance(each, File) and each.once
    ]
    assert '<primitive id="cinder-volume" class="ocf" provider="fournines" type="cinder-volume">' in once[0].content
    assert 'class="systemd"' not in once[0].content
    installed_first = {each.path for each in declared["pacemaker"] if isinstance(each, File)}
    assert {f"{agents.FOLDER}/{name}" for name in ("cinder-volume", "instance-ha")} <= installed_first
    step, _ = services_in(cloud)["pacemaker"].steps(cloud, vault)
    assert "cinder-volume" in step.run.stdin


def test_by_default_pacemaker_does_not_run_cinder_volume(tmp_path: Path, vault: Vault):
    cloud = load(LAB, catalogue())
    step, _ = services_in(cloud)["pacemaker"].steps(cloud, vault)
    assert 'type="cinder-volume"' not in step.run.stdin
