"""Parent of what Neutron's agents on a host start as root, Python programs all (`onhost/neutron_parent.py`).

A network host has eight or nine privileged daemons, and two processes for each router. Agents that start, and routers
that move, wait for them. Copies of the parent take 12 to 19 MB, and six began in 1.4 s on slow cores. Begun from
nothing, a daemon took 40 MB and 0.7 s of such a core for its imports alone, and the two of a router 105 MB and 2 s.
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host
from fournines.model.resources import Absent, Directory, File, Resource, Unit
from fournines.model.steps import Check, Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Service
from fournines.services.openstack.patches.startup import begin
from fournines.services.render import ini, unit
from fournines.state import Vault

UNIT = "neutron-parent.service"
_PROGRAM = "/usr/local/lib/fournines/neutron_parent.py"
_CHILDREN = "/usr/local/lib/fournines/neutron"
_WRAPPED = ("privsep-helper", "neutron-keepalived-state-change")
_FOR_ROUTERS = ("neutron.agent.l3.keepalived_state_change", "oslo_messaging._drivers.impl_rabbit")
"""Modules that those of a router have, which privileged daemons do without."""
_ROOTWRAP = {
    "DEFAULT": {
        "filters_path": ["/etc/neutron/rootwrap.d", "/usr/share/neutron/rootwrap"],
        # Ours are found before upstream's.
        "exec_dirs": [_CHILDREN, "/usr/sbin", "/usr/bin", "/usr/local/bin", "/usr/local/sbin"],
        "daemon_timeout": 600,
        "rlimit_nofile": 1024,
    }
}


class NeutronParent(Service):
    name = "neutron-parent"
    part_of = "neutron"
    resource_patch = True
    roles = ("network", "compute")
    strategies = (LOCAL,)
    packages = ("neutron-openvswitch-agent",)  # which each of its hosts has, and which brings what is loaded here
    log_units = (UNIT,)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from begin(cloud)
        yield Directory(path="/usr/local/lib/fournines")
        yield Directory(path=_CHILDREN)
        child = f"#!/usr/bin/python3 -IS\n{on_host('neutron_child.py')}"
        for name in _WRAPPED:
            yield File(path=f"{_CHILDREN}/{name}", content=child, mode=0o755)
        yield File(path="/etc/neutron/rootwrap.conf", content=ini(_ROOTWRAP))
        yield File(path=_PROGRAM, content=on_host("neutron_parent.py"))
        path = f"/etc/systemd/system/{UNIT}"
        yield File(path=path, content=_unit(_FOR_ROUTERS if "network" in host.roles else ()))
        yield Unit(name=UNIT, reads=(_PROGRAM, path))

    def health(self, cloud: Cloud, host: Host) -> Check:
        program = "import socket; socket.socket(socket.AF_UNIX).connect('/run/neutron-parent/socket')"
        return Command(awaits="the parent to listen", argv=("python3", "-IS", "-c", program))


def removal() -> Iterable[Resource]:
    """For real hosts, where earlier releases ran it. Without the wrappers rootwrap finds upstream's programs; the
    parent itself is stopped as a leftover, and its children outlive it."""
    yield from (Absent(path=f"{_CHILDREN}/{name}") for name in _WRAPPED)
    yield Absent(path=_PROGRAM)
    yield Absent(path=f"/etc/systemd/system/multi-user.target.wants/{UNIT}")
    yield Absent(path=f"/etc/systemd/system/{UNIT}")


def _unit(loaded: Iterable[str]) -> str:
    return unit(
        "Parent of what Neutron's agents start as root",
        unit=[("After", "network.target"), ("StartLimitIntervalSec", "0")],
        service=[
            ("Type", "notify"),
            # Nobody but root asks.
            ("RuntimeDirectory", "neutron-parent"),
            ("RuntimeDirectoryMode", "0700"),
            ("ExecStart", " ".join(["/usr/bin/python3", _PROGRAM, *loaded])),
            # Agents wait for it, and do without.
            ("TimeoutStartSec", "120"),
            ("Restart", "always"),
            ("RestartSec", "1"),
        ],
    )
