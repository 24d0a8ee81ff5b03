"""A no-op apply over SSH, against ansible-core with pipelining and 20 forks on the same files and units.

The hosts are containers in 10.89.0.0/24 with systemd, sshd and a sudo user, but no OpenStack. Each tool starts as a new
process without open connections. CPU time includes the hosts'. Needs root.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import sys
import time
from ipaddress import IPv4Network
from pathlib import Path

sys.path.extend(str(Path(__file__).parents[1] / "tests" / folder) for folder in ("bare", "support"))

from bare_hosts import USER, BareHost, Rack

from fournines.cli.clouds import connect
from fournines.deploy.apply import apply
from fournines.deploy.lock import cloud_lock
from fournines.events import silent
from fournines.hosts.lab.cgroups import JOIN, Group
from fournines.hosts.lab.names import Names
from fournines.model.cloud import Network
from fournines.model.resources import File, Unit
from fournines.model.steps import HostPart, Stage

NUMBER, TARGET = 89, 20
SUBNET = IPv4Network(f"10.{NUMBER}.0.0/24")
_UNIT = "[Service]\nExecStart=/usr/bin/sleep infinity\n\n[Install]\nWantedBy=multi-user.target\n"


def resources(services: int) -> tuple[File | Unit, ...]:
    """Five files and a unit for each service."""
    found: list[File | Unit] = []
    for name in (f"bench{number}" for number in range(services)):
        text = "".join(f"option_{line} = {name}\n" for line in range(100))
        files = [File(path=f"/etc/{name}-{number}.conf", content=text) for number in range(4)]
        files.append(File(path=f"/etc/systemd/system/{name}.service", content=_UNIT))
        found += [*files, Unit(name=f"{name}.service", reads=tuple(file.path for file in files))]
    return tuple(found)


def converge(file: str, services: int) -> None:
    """The steps of `nines apply`, with `resources` in place of OpenStack's. Prints whether anything changed."""
    cloud, state, fleet = connect(file, gather=True)
    parts = tuple(HostPart(host=name, resources=resources(services), health=None) for name in fleet)
    with cloud_lock(cloud, state, fleet, "apply"):
        outcome = apply((Stage(name="bench", after=(), parts=parts),), fleet, silent, state.journal)
    print("changed" if outcome.changed else "unchanged")


def nines(rack: Rack, count: int, services: int) -> list[str]:
    hosts = {
        host.name: {"roles": ["compute"], "networks": {"management": str(SUBNET[host.number])}}
        for host in rack.hosts[:count]
    }
    for host in rack.hosts[:3]:
        hosts[host.name]["roles"] = ["control", "network"]
        hosts[host.name]["networks"]["external"] = f"10.{NUMBER}.3.{host.number}"
    spec = {
        "name": rack.name,
        "sla": 99,
        "provider": {"kind": "ssh", "user": USER, "key": str(rack.ssh_key)},
        "networks": {
            "management": {"cidr": str(SUBNET), "vip": str(SUBNET[2])},
            "external": {"cidr": f"10.{NUMBER}.3.0/24"},
        },
        "hosts": hosts,
    }
    file = rack.state.folder / "bench.yaml"
    file.write_text(json.dumps(spec, indent=1))
    subprocess.run(
        [sys.executable, "-m", "fournines.cli", "trust", "--yes", "-c", file], check=True, capture_output=True
    )
    return [sys.executable, __file__, "--converge", str(file), "--services", str(services)]


def ansible(rack: Rack, count: int, services: int) -> list[str]:
    folder, tasks = rack.state.folder, []
    for each in resources(services):
        if isinstance(each, File):
            copy = {"dest": each.path, "content": each.content, "owner": "root", "group": "root", "mode": "0644"}
            tasks.append({"ansible.builtin.copy": copy})
        else:
            tasks.append({"ansible.builtin.systemd_service": {"name": each.name, "state": "started", "enabled": True}})
    (folder / "play.json").write_text(
        json.dumps([{"hosts": "all", "gather_facts": False, "become": True, "tasks": tasks}])
    )
    (folder / "ansible.cfg").write_text(
        f"[defaults]\nhome = {folder}/ansible\nforks = 20\ntimeout = 60\ninterpreter_python = /usr/bin/python3\n"
        f"remote_user = {USER}\nremote_tmp = /tmp/ansible\nprivate_key_file = {rack.ssh_key}\n"
        f"[ssh_connection]\npipelining = true\ncontrol_path_dir = {folder}/ansible\n"
        f"ssh_args = -o ControlMaster=auto -o ControlPersist=600 -o UserKnownHostsFile={folder}/known_hosts"
        " -o StrictHostKeyChecking=accept-new\n"
    )
    inventory = "".join(f"{SUBNET[host.number]}," for host in rack.hosts[:count])
    environment = ("env", "LC_ALL=C.UTF-8", f"ANSIBLE_CONFIG={folder}/ansible.cfg")
    return [*environment, "ansible-playbook", "-i", inventory, str(folder / "play.json")]


def timed(rack: Rack, title: str, command: list[str], expected: str, times: int = 1) -> tuple[float, float]:
    """Wall and CPU seconds of a command, whose output must match `expected` that many times."""
    everything = Group(Names.of(rack.state).scope)
    operator = Group(f"{everything.path}/operator")
    argv = ["sh", "-c", JOIN, "nines", *map(str, operator.create()), "--", *command]
    began, used = time.monotonic(), everything.cpu_seconds()
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    wall, cpu, own = time.monotonic() - began, everything.cpu_seconds() - used, operator.cpu_seconds()
    # Ends the tool's SSH connections.
    operator.remove()
    if done.returncode or len(re.findall(expected, done.stdout)) != times:
        sys.exit(f"{title}: unexpected result\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
    print(f"{title:<32} {wall:>8.1f} {cpu:>8.1f} {own:>14.1f} {os.getloadavg()[0]:>6.1f}", flush=True)
    return wall, cpu


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench scale ssh", description=__doc__)
    parser.add_argument("--hosts", type=int, default=100, help="4 to 240")
    parser.add_argument("--compared", type=int, help="compare on only this many of the hosts, to save time")
    parser.add_argument("--services", type=int, default=5, help="on each host, with five files and a unit each")
    parser.add_argument("--converge", help=argparse.SUPPRESS)
    given = parser.parse_args()
    hosts, compared, services = given.hosts, given.compared or given.hosts, given.services
    if not 4 <= compared <= hosts <= 240 or services < 1:
        parser.error("needs 4 <= --compared <= --hosts <= 240, and at least one service")
    if given.converge:
        converge(given.converge, services)
        return
    rack = Rack("bench-ssh", NUMBER, tuple(BareHost(f"h{n}", 10 + n, ("management",)) for n in range(hosts)))
    try:
        rack.install({"management": Network("management", SUBNET, None, SUBNET[1], 1500)})
        print(
            f"{f'{5 * services} files, {services} units':<32} {'wall s':>8} {'CPU s':>8} {'operator CPU s':>14}   load"
        )
        timed(rack, f"nines, first apply, {hosts} hosts", nines(rack, hosts, services), "^changed")
        for count in dict.fromkeys((hosts, compared)):
            ours = timed(rack, f"nines, no-op, {count} hosts", nines(rack, count, services), "^unchanged")
        recap = rf"ok={6 * services} +changed=0 +unreachable=0 +failed=0"
        theirs = timed(rack, f"ansible, no-op, {compared} hosts", ansible(rack, compared, services), recap, compared)
        print(f"{f'ratio (target {TARGET})':<32} {theirs[0] / ours[0]:>8.1f} {theirs[1] / ours[1]:>8.1f}")
    finally:
        rack.remove()


if __name__ == "__main__":
    main()
