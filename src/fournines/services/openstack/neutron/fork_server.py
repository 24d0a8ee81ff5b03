"""A fork server for the Python helpers that Neutron's agents start as root (`patches/onhost/neutron_parent.py`).

A network host has eight or nine privsep daemons and two helper processes per router. Agent starts and router failovers
wait for them. On slow cores a forked helper takes 12 to 19 MB, and six start in 1.4 s. Without the fork server a
privsep daemon takes 40 MB and 0.7 s of CPU for its imports alone, and a router's two processes 105 MB and 2 s.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host
from fournines.model.protocols import Scheduled
from fournines.model.resources import Absent, Directory, File, Resource
from fournines.model.steps import Check, Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services.openstack.neutron.backend import chooses_ovn
from fournines.services.openstack.patches.startup import startup_hook
from fournines.services.render import daemon, ini, restart_after, server_unit
from fournines.state import Vault

UNIT = "neutron-parent.service"
_PROGRAM = "/usr/local/lib/fournines/neutron_parent.py"
_WRAPPERS = "/usr/local/lib/fournines/neutron"
_WRAPPED = ("privsep-helper", "neutron-keepalived-state-change")
_ROUTER_MODULES = ("neutron.agent.l3.keepalived_state_change", "oslo_messaging._drivers.impl_rabbit")
"""Modules that the routers' helpers need in addition to those of the privsep daemons."""
_ROOTWRAP = {
    "DEFAULT": {
        "filters_path": ["/etc/neutron/rootwrap.d", "/usr/share/neutron/rootwrap"],
        # Our wrappers take precedence over upstream's programs.
        "exec_dirs": [_WRAPPERS, "/usr/sbin", "/usr/bin", "/usr/local/bin", "/usr/local/sbin"],
        "daemon_timeout": 600,
        "rlimit_nofile": 1024,
    }
}


class NeutronParent(Scheduled):
    name = "neutron-parent"
    part_of = "neutron"
    resource_patch = True
    roles = ("network", "compute")
    strategies = (LOCAL,)
    packages = ("neutron-openvswitch-agent",)  # on each of these hosts anyway; it brings the preloaded modules
    log_units = (UNIT,)

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        return not chooses_ovn(chosen)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from startup_hook(cloud)
        yield Directory(path=_WRAPPERS)
        child = f"#!/usr/bin/python3 -IS\n{on_host('neutron_child.py')}"
        for name in _WRAPPED:
            yield File(path=f"{_WRAPPERS}/{name}", content=child, mode=0o755)
        yield File(path="/etc/neutron/rootwrap.conf", content=ini(_ROOTWRAP))
        yield File(path=_PROGRAM, content=on_host("neutron_parent.py"))
        yield from daemon(UNIT, _unit(_ROUTER_MODULES if "network" in host.roles else ()), _PROGRAM)

    def health(self, cloud: Cloud, host: Host) -> Check:
        program = "import socket; socket.socket(socket.AF_UNIX).connect('/run/neutron-parent/socket')"
        return Command(awaits="the fork server to listen", argv=("python3", "-IS", "-c", program))


def removal() -> Iterable[Resource]:
    """Removes the fork server from real hosts, where earlier releases ran it.

    Without the wrappers rootwrap finds upstream's programs. The server is stopped as a leftover; its children survive.
    """
    yield from (Absent(path=f"{_WRAPPERS}/{name}") for name in _WRAPPED)
    yield Absent(path=_PROGRAM)
    yield Absent(path=f"/etc/systemd/system/multi-user.target.wants/{UNIT}")
    yield Absent(path=f"/etc/systemd/system/{UNIT}")


def _unit(preloaded: Iterable[str]) -> str:
    return server_unit(
        "Parent of what Neutron's agents start as root",
        ("Type", "notify"),
        # Only root may connect.
        ("RuntimeDirectory", "neutron-parent"),
        ("RuntimeDirectoryMode", "0700"),
        ("ExecStart", " ".join(["/usr/bin/python3", _PROGRAM, *preloaded])),
        # Agents wait for this unit, but also start without it.
        ("TimeoutStartSec", "120"),
        *restart_after("1"),
    )
