"""Instance HA: guests of a compute host that died are started on another one, and those that crashed where they were.

One copy runs on the controllers, where Pacemaker puts it (`onhost/instance_ha.py`; its rules:
`onhost/instance_ha_rule.py`). It fences through Pacemaker, so what confirms that a host is off is the same for guests
as for the VIP. It also moves the guests, or has Masakari move them, in a cloud that has it (`masakari.py`).
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

from pydantic import Field

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Command, Step
from fournines.model.strategies import ACTIVE_BACKUP
from fournines.programs import on_host
from fournines.services import Options, Remark, Said, Service
from fournines.services.ceph import cluster as ceph
from fournines.services.instance_ha.compute_agent import SECRET
from fournines.services.openstack.common import oslo
from fournines.services.pacemaker import service as pacemaker
from fournines.services.render import unit
from fournines.state import Vault

_UNIT = "instance-ha.service"
_PROGRAM = "/usr/local/lib/fournines/instance_ha.py"
_CONF = "/etc/fournines/instance-ha.json"
_USER = "instance-ha"
"""Of Ceph."""
_NOVA = "nova"
_CAPS = {"mon": "allow r, allow command 'osd blocklist'"}


class InstanceHaOptions(Options):
    hosts_at_a_time: int = Field(default=2, ge=1)
    """So many lost hosts are fenced and emptied at a time; others wait."""


class InstanceHa(Service):
    """Facts: runs (on this controller); where it does: hosts (a list of what it saw of each compute host), problem,
    waits (host -> why nothing is done about it yet), outages (silent host -> id of its outage), fence_errors (silent
    host -> why it could not be fenced)."""

    name = "instance-ha"
    part_of = _NOVA
    strategies = (ACTIVE_BACKUP,)
    needs = (
        Needs("pacemaker", "majority"),
        Needs("nova", "any"),
        Needs("keystone", "any"),
        *ceph.NEEDS,
        # It waits for them, as long as it takes.
        Needs("compute-agent", "any", soft=True, first=True),
        # Deployed after the compute hosts that it is told of, which wait for this here.
        Needs("masakari", "any", soft=True, optional=True),
    )
    options = InstanceHaOptions
    packages = ()
    moved = (_UNIT,)
    log_units = (_UNIT,)

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        """Nowhere in a cloud without guests, nor where their disks are on their hosts: Nova would make them anew
        elsewhere from their images, and delete the old ones when the host is back."""
        there = {role for host in hosts for role in host.roles}
        return super().placed(hosts) if {"compute", "storage"} <= there else ()

    def fenced(self, cloud: Cloud) -> Iterable[Host]:
        return cloud.having("compute")

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield Directory(path="/etc/fournines")
        yield Directory(path="/usr/local/lib/fournines")
        yield File(path=_PROGRAM, content=on_host("instance_ha.py"))
        yield File(path=_CONF, content=self._config(cloud, vault), mode=0o600, secret=True)
        yield from ceph.client_files(cloud, host, vault, _USER, "root")
        path = f"/etc/systemd/system/{_UNIT}"
        yield File(path=path, content=_unit())
        yield Unit(name=_UNIT, enabled=False, running=None, reload_reads=(_PROGRAM, _CONF, path))

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command(
            awaits="Pacemaker to run it, and all compute hosts to be seen",
            argv=("python3", _PROGRAM, "check"),
            timeout=12,
        )

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="its own view", argv=("python3", _PROGRAM, "check"), timeout=12)

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        for told in facts[self.name].values():
            for host, why in told.get("fence_errors", {}).items():
                yield Remark(
                    f"guests: fencing {host} fails ({' '.join(why.split())}), so guests that are still there stay "
                    f"down. Once you have verified that it is powered off: nines lost {host}",
                    trouble=True,
                )
            for seen in told.get("hosts", ()):
                if seen["barred"]:
                    # Before an upgrade is applied, the program there may not know of each.
                    left = sum(len(seen.get(kind, ())) for kind in ("waiting", "tried", "moving", "unclear"))
                    guests = f"{left} guests still to be moved" if left else "no guest is left there"
                    how = "was confirmed off" if seen.get("confirmed") else "was fenced"
                    off = f"; it stays off until nines power on {seen['name']}" if seen.get("fenced") else ""
                    yield Remark(f"guests: {seen['name']} {how}; {guests}{off}", trouble=True)
            for host, why in told.get("waits", {}).items():
                yield Remark(f"guests: nothing is done about {host} yet: {why}", trouble=True)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield ceph.provide(cloud, vault, self.name, users={f"client.{_USER}": _CAPS})
        yield pacemaker.started(cloud, _UNIT)

    def _config(self, cloud: Cloud, vault: Vault) -> str:
        options = InstanceHaOptions.model_validate(cloud.services[self.name].options)
        login, timers = oslo.login(cloud, vault, _NOVA), cloud.timers
        hosts = cloud.having("compute")
        # A host that has disks of Ceph as well is not refused as a whole: its OSDs would be.
        refused = {
            host.name: [str(host.addresses[ceph.network(cloud)])] for host in hosts if "storage" not in host.roles
        }
        config = {
            "keystone": login["auth_url"],
            "nova": cloud.url(_NOVA),
            "masakari": cloud.url("masakari") if "masakari" in cloud.services else None,
            "user": login["username"],
            "password": login["password"],
            "ca": login["cafile"],
            "secret": vault.password(SECRET),
            "hosts": {host.name: str(host.management) for host in hosts},
            "refused": refused,
            "ceph": ["ceph", "--name", f"client.{_USER}", "--connect-timeout", "10"],
            "most": options.hosts_at_a_time,
            "interval": timers.guest_check_interval,
            "timeout": timers.guest_check_timeout,
            "fall": timers.guest_check_fall,
            "fence_timeout": timers.fence_timeout,
        }
        return json.dumps(config, indent=1) + "\n"


def state() -> Command:
    """Run on a controller: prints the service's facts, also while it is not healthy."""
    return Command(awaits="its own view", argv=("sh", "-c", f"python3 {_PROGRAM} check || true"), timeout=20)


def confirm(host: str, outage: str) -> Command:
    """Run where it runs: that host counts as fenced, if it is still in that outage."""
    return Command(awaits="", argv=("python3", _PROGRAM, "confirm", host, outage), timeout=20)


def _unit() -> str:
    return unit(
        "Guests of lost compute hosts are started elsewhere",
        unit=[("After", "network.target")],
        service=[
            ("ExecStart", f"/usr/bin/python3 {_PROGRAM} run"),
            ("ExecReload", "/bin/kill -HUP $MAINPID"),
            ("RuntimeDirectory", "instance-ha"),
            ("Restart", "always"),
            ("RestartSec", "1"),
        ],
        wanted_by=None,
    )
