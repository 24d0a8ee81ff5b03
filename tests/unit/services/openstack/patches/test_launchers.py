"""The bundled launchers run as on a host: after the start-up module, without fournines, against fake packages."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fournines.programs import on_host
from fournines.services.openstack.patches.startup import startup_source

NOVA = {
    "libvirt.py": "def virEventRegisterDefaultImpl(): print('event loop')",
    "nova/exception.py": "GroupAffinityViolation = MigrationPreCheckError = Exception",
    "nova/objects.py": "class Instance:\n    get_by_uuid = None",
    "nova/service.py": "def serve(server): print(server.manager.start_instance.__code__.co_name)",
    "nova/storage/rbd_utils.py": "class RBDDriver:\n    get_pool_info = None\nclass RbdProxy: pass",
    "nova/virt/node.py": "read_local_node_uuid = write_local_node_uuid = None",
    "nova/cmd/compute.py": """
from types import SimpleNamespace
from nova import service
from nova.storage.rbd_utils import RBDDriver, RbdProxy
from nova.virt import node

class Manager:
    driver = SimpleNamespace(migrate_disk_and_power_off=None, finish_revert_migration=None)
    def __getattr__(self, name): return lambda: None

def main():
    service.serve(SimpleNamespace(manager=Manager()))
    print(callable(node.read_local_node_uuid) and callable(RbdProxy.remove), callable(RBDDriver.get_pool_info))
""",
}
LAUNCH = "from oslo_service import service\ndef {}(*_): print(service.ProcessLauncher('conf'))"
SINGLE_PROCESS = {
    "eventlet.py": "def monkey_patch(): print('eventlet')",
    "oslo_service/service.py": "def ServiceLauncher(conf, restart_method): return 'no fork'",
    "cinder/cmd/volume.py": LAUNCH.format("main"),
    "neutron/cmd/eventlet.py": "",
    "neutron/server.py": LAUNCH.format("boot_server"),
}


def run(folder: Path, packages: dict[str, str], program: str, name: str = "__main__") -> list[str]:
    files = {**packages, "startup.py": startup_source(), "startup.pth": "import startup", "launcher": on_host(program)}
    for path, content in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(f"{content}\n")
    start = f"import runpy, site; site.addsitedir({str(folder)!r}); runpy.run_path('launcher', run_name={name!r})"
    done = subprocess.run([sys.executable, "-ISc", start], cwd=folder, capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout.splitlines()


@pytest.mark.parametrize(("program", "pool_patched"), [("nova_compute.py", False), ("nova_compute_tuned.py", True)])
def test_nova_compute_starts_once_with_its_patches(tmp_path: Path, program: str, pool_patched: bool) -> None:
    assert run(tmp_path, NOVA, program) == ["event loop", "guarded", f"True {pool_patched}"]


@pytest.mark.parametrize("program", ["cinder_volume.py", "neutron_workers.py"])
def test_single_process_daemons_do_not_fork(tmp_path: Path, program: str) -> None:
    assert run(tmp_path, SINGLE_PROCESS, program) == ["eventlet", "no fork"]


@pytest.mark.parametrize("program", ["drain.py", "l3_uplink.py", "l3_failover.py", "openvswitch.py"])
def test_imports_resolve_within_the_bundle(tmp_path: Path, program: str) -> None:
    assert run(tmp_path, {}, program, name="imported") == []
