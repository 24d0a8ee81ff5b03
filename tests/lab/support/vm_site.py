"""The hosts of the clouds in `vm/`, and the deployment of only those services that depend on the kernel."""

import shutil
from dataclasses import dataclass, field
from pathlib import Path

import vm_image
from bare_hosts import DISK, BareHost, Rack
from running_lab import RunningLab, wait_until, write_edited
from vm_hosts import Vm, serve_time

from fournines.cli.clouds import connect
from fournines.deploy import causes, stages
from fournines.deploy.apply import apply
from fournines.deploy.plan import plan
from fournines.errors import NinesError
from fournines.hosts import run
from fournines.state import State

RACK = Rack("vm-rack", 93, (BareHost("c1", 11, ("management",), (DISK,)), BareHost("s1", 31, ("management",), (DISK,))))
FOLDER = Path(__file__).parents[1] / "vm"
SERVICES = ("ceph-osd", "openvswitch", "libvirt")
FOR_EMULATION = """
echo 'w /sys/kernel/debug/sched/base_slice_ns - - - - 20000000' >/etc/tmpfiles.d/emulation.conf
systemd-tmpfiles --create emulation.conf
systemctl set-property user.slice CPUWeight=20
"""
"""Each context switch flushes QEMU's caches, and health checks over SSH would take half of a booting host's CPU."""


@dataclass(frozen=True)
class VmSite(RunningLab):
    vms: dict = field(default_factory=dict)

    def stages(self, file=None, names=SERVICES, gather=True):
        cloud, state, _ = connect(str(file or self.file), gather=gather)
        every = stages.stages(cloud, state.vault())
        needed = {each.name for stage in every if stage.name in names for each in causes.needed_by(stage, every)}
        return tuple(stage for stage in every if stage.name in {*needed, *names})

    def apply(self, chosen=None):
        def show(event):
            if event.kind != "wait":
                print(event.stage, event.host or "", event.kind, event.text, flush=True)

        return apply(chosen or self.stages(), self.fleet, show, self.state.journal)

    def sh(self, host, script, stdin=""):
        return run(self.fleet[host], ("sh", "-ec", script), stdin=stdin, timeout=300).strip()

    def apparmor_denials(self, host):
        log = self.sh(host, "journalctl -q _TRANSPORT=kernel + _TRANSPORT=audit | grep apparmor=")
        return [line for line in log.splitlines() if "DENIED" in line]

    def eventually(self, host, script):
        self._retry(lambda: self.sh(host, script) is not None, f"{script} on {host}")

    def wait_converged(self):
        chosen = self.stages(gather=False)
        self._retry(lambda: (found := plan(chosen, self.fleet)).empty and found.healthy, "a healthy and empty plan")

    def _retry(self, condition, what):
        def holds():
            try:
                return condition()
            except NinesError:
                return False

        wait_until(holds, what, 900, 10)


def prepare(file):
    """The site without hosts, and its servers' image."""
    RACK.write_passwords()
    secrets = ("key: SSH_KEY", f"key: {RACK.ssh_key}"), ("file: BMC_PASSWORD_FILE", f"file: {RACK.bmc_password_file}")
    site = VmSite(write_edited((FOLDER / file).read_text(), RACK.state.folder / "vm.yaml", *secrets))
    return site, vm_image.ensure(stages.packages_by_host(stages.stages(site.cloud, site.state.vault()))["v1"])


def install(file, cpu):
    """v1 has ifupdown. v2 has systemd-networkd, and that CPU."""
    site, image = prepare(file)
    # With --keep it is installed, and installing it again would remove the servers' taps.
    if RACK.machine("c1").definition() is None:
        RACK.install()
    serve_time(RACK, image)
    for vm, manager, target, masked in (
        (Vm(RACK, "v1", 41, image), "ifupdown", "/etc/network", "systemd-networkd"),
        (Vm(RACK, "v2", 42, image, cpu), "networkd", "/etc/systemd/network", "networking"),
    ):
        files = {f"{target}/{path.name}": path.read_text() for path in (FOLDER / "network" / manager).iterdir()}
        vm.install(files | {f"/etc/systemd/system/{masked}.service": ""})
        vm.start()
        site.vms[vm.name] = vm
    wait_until(lambda: site.nines("trust", "--yes", exits=(0, 1)).returncode == 0, "the hosts' keys", 900, 10)
    for name in site.vms:
        site.eventually(name, FOR_EMULATION)
    return site


def remove():
    RACK.remove()
    for state in (RACK.state, State("vm")):
        shutil.rmtree(state.folder)
