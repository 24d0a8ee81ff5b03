"""Instance HA: evacuates the guests of a failed compute host, and restarts crashed guests in place.

Pacemaker runs one copy on a controller (`onhost/instance_ha.py`; the rules are in `onhost/instance_ha_rule.py`). It
fences through Pacemaker, so power-off is confirmed the same way for guests as for the VIP. It evacuates through Nova,
or through Masakari if the cloud has it (`masakari.py`).
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from pydantic import Field, field_validator

from fournines.model import cells
from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Command, Step
from fournines.model.strategies import ACTIVE_BACKUP
from fournines.programs import on_host
from fournines.services import FactsByHost, Options, StatusLine
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph import external as external_ceph
from fournines.services.ceph.options import is_external
from fournines.services.facts import EMPTY, Facts
from fournines.services.galera import base as galera
from fournines.services.instance_ha.compute_agent import SECRET
from fournines.services.openstack.common import database, oslo
from fournines.services.pacemaker import service as pacemaker
from fournines.services.protocols import Monitored, PacemakerManaged, Provisioned
from fournines.services.render import restart_after, unit
from fournines.services.tls import api_authority_file, authority_file
from fournines.state import Vault

_UNIT = "instance-ha.service"
_PROGRAM = "/usr/local/lib/fournines/instance_ha.py"
_CONF = "/etc/fournines/instance-ha.json"
_USER = external_ceph.BLOCKLISTER
"""The Ceph user."""
_NOVA = "nova"
_CAPS = {"mon": external_ceph.BLOCKLIST_CAP}


class InstanceHaOptions(Options):
    hosts_at_a_time: int = Field(default=2, ge=1)
    """Maximum number of failed hosts that are fenced and evacuated concurrently."""
    priorities: dict[str, int] = Field(default_factory=dict[str, int])
    """Guest ID or project ID -> priority, by default 0. A failed host's guests are evacuated highest first."""
    exclude: list[str] = Field(default_factory=list[str])
    """IDs of guests or projects that are never evacuated. They stay down until their host returns."""
    power_on: bool = False
    """Power a fenced host on once it is evacuated, so that it returns unattended from a reboot or a kernel panic. A
    host that fails again within a day stays off."""

    @field_validator("priorities", "exclude")
    @classmethod
    def _only_ids(cls, value: Collection[str]) -> Collection[str]:
        for each in value:
            if not re.fullmatch(r"[0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", each):
                raise ValueError(f"{each!r} is not an ID; take it from openstack server list or openstack project list")
        return value


class InstanceHaFacts(Facts):
    runs: bool = False
    """It is active on this controller. Only then does it report the rest."""
    hosts: Sequence[Mapping[str, Any]] = ()
    """The fields of each `Compute`."""
    problem: str = ""
    waits: Mapping[str, str] = EMPTY
    """Host -> why its recovery is deferred."""
    outages: Mapping[str, str] = EMPTY
    """Unresponsive host -> the ID of its outage."""
    fence_errors: Mapping[str, str] = EMPTY
    stranded: Mapping[str, Sequence[Mapping[str, str]]] = EMPTY
    """Failed host -> id, name and reason of each guest that is not evacuated."""


class InstanceHa(Scheduled, Provisioned, Monitored, PacemakerManaged):
    name = "instance-ha"
    part_of = _NOVA
    strategies = (ACTIVE_BACKUP,)
    needs = (
        Needs("pacemaker", "majority"),
        Needs("nova", "any"),
        Needs("keystone", "any"),
        *ceph.NEEDS,
        # It waits for the agents without a timeout.
        Needs("compute-agent", "any", soft=True, first=True),
        # Masakari is deployed after the compute hosts, which in turn wait for instance HA.
        Needs("masakari", "any", soft=True, optional=True),
    )
    options = InstanceHaOptions
    settings: InstanceHaOptions
    packages = ()
    moved = (_UNIT,)
    log_units = (_UNIT,)

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        """Only with both compute and storage hosts. With local disks, Nova would rebuild evacuated guests from their
        images and delete the original disks when the host returns."""
        roles = {role for host in hosts for role in host.roles}
        return super().placed(hosts) if {"compute", "storage"} <= roles else ()

    def with_external(self, external: Collection[str], hosts: tuple[Host, ...]) -> tuple[Host, ...] | None:
        """An external Ceph takes the place of storage hosts."""
        return super().placed(hosts) if "ceph" in external and any("compute" in h.roles for h in hosts) else None

    def fenced(self, cloud: Cloud) -> Iterable[Host]:
        return cloud.having("compute")

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path=_PROGRAM, content=on_host("instance_ha_cells.py" if cloud.cells else "instance_ha.py"))
        yield File.private(_CONF, self._config(cloud, vault))
        if blocklists(cloud):
            yield from ceph.client_files(cloud, host, vault, _USER, "root")
        path = f"/etc/systemd/system/{_UNIT}"
        yield File(path=path, content=_unit())
        reloaded = (_PROGRAM, _CONF, api_authority_file(cloud))
        yield Unit(name=_UNIT, reads=(path,), reload_reads=reloaded, reload_interrupts=True)

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command(
            awaits="Pacemaker to run instance HA, and its first poll of compute hosts",
            argv=("python3", _PROGRAM, "check"),
            timeout=12,
        )

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="instance HA's status", argv=("python3", _PROGRAM, "check"), timeout=12)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        for status in InstanceHaFacts.by_host(facts[self.name]).values():
            for host, why in status.fence_errors.items():
                yield StatusLine(
                    f"guests: fencing {host} failed ({' '.join(why.split())}), so its guests stay down. "
                    f"Once you have verified that it is powered off: nines lost {host}",
                    trouble=True,
                    code="INSTANCE-HA-FENCE-FAILED",
                )
            for compute in status.hosts:
                if compute["barred"]:
                    # Until an upgrade is applied, the installed program may not report every key.
                    left = sum(len(compute.get(kind, ())) for kind in ("waiting", "tried", "moving", "unclear"))
                    guests = f"{left} guests left to evacuate" if left else "no guests remain"
                    how = "was confirmed off" if compute.get("confirmed") else "was fenced"
                    until = "if it does not return:" if self.settings.power_on else "it stays off until"
                    off = f"; {until} nines power on {compute['name']}" if compute.get("fenced") else ""
                    yield StatusLine(
                        f"guests: {compute['name']} {how}; {guests}{off}", trouble=True, code="INSTANCE-HA-HOST-DOWN"
                    )
            for host, stranded in status.stranded.items():
                for each in stranded:
                    reason = " ".join(each["reason"].split())
                    text = f"guests: {each['name']!r} ({each['id']}) stays down on {host}: {reason}"
                    # The host's own line is the problem.
                    yield StatusLine(text, code="INSTANCE-HA-GUEST-STRANDED", subject=each["id"], hosts=(host,))
            for host, why in status.waits.items():
                yield StatusLine(
                    f"guests: recovery of {host} is deferred: {why}", trouble=True, code="INSTANCE-HA-DEFERRED"
                )

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        if blocklists(cloud):
            yield ceph.provide(cloud, vault, self.name, users={f"client.{_USER}": _CAPS})
        yield pacemaker.start_step(cloud, _UNIT)

    def _config(self, cloud: Cloud, vault: Vault) -> str:
        options = self.settings
        login, timers = oslo.login(cloud, vault, _NOVA), cloud.timers
        hosts = cloud.having("compute")
        # The route to an external Ceph may leave by either network.
        networks = sorted({ceph.network(cloud), "management"}) if is_external(cloud) else [ceph.network(cloud)]
        # A host that also runs OSDs is not blocklisted, because that would block its OSDs too.
        blocklist = {
            host.name: [str(host.addresses[name]) for name in networks]
            for host in hosts
            if "storage" not in host.roles and blocklists(cloud)
        }
        config: dict[str, object] = {
            "keystone": login["auth_url"],
            "nova": cloud.url(_NOVA),
            "placement": cloud.url("placement"),
            **{name: cloud.url(name) if name in cloud.services else None for name in ("masakari", "neutron", "cinder")},
            "user": login["username"],
            "password": login["password"],
            "ca": login["cafile"],
            "secret": vault.password(SECRET),
            "hosts": {host.name: str(host.management) for host in hosts},
            "refused": blocklist,
            "ceph": ["ceph", "--name", f"client.{ceph.login(cloud, vault, _USER)}", "--connect-timeout", "10"],
            "most": options.hosts_at_a_time,
            "priorities": options.priorities,
            "excluded": options.exclude,
            **({"power_on": True} if options.power_on else {}),
            "interval": timers.guest_check_interval,
            "timeout": timers.guest_check_timeout,
            "fall": timers.guest_check_fall,
            "boot_grace": timers.boot_grace,
            "fence_timeout": timers.fence_timeout,
        }
        if cloud.cells:
            user, password = database.login(vault, _NOVA)
            config["database"] = {
                "user": user,
                "password": password,
                "database": _NOVA,
                **({"ssl_ca": authority_file(cloud)} if cloud.internal_tls else {}),
            }
            config["database_ports"] = {
                host.name: cells.database_port(cloud, host.cell) if host.cell else galera.PORT for host in hosts
            }
        return json.dumps(config, indent=1) + "\n"


def blocklists(cloud: Cloud) -> bool:
    """Whether instance HA has a Ceph user with which to blocklist a fenced host."""
    return not is_external(cloud) or _USER in external_ceph.users(cloud)


def state() -> Command:
    """For a controller: prints the service's facts, even while it is unhealthy."""
    return Command.shell(f"python3 {_PROGRAM} check || true", awaits="instance HA's status", timeout=20)


def confirm(host: str, outage: str) -> Command:
    """For the active controller: treats the host as fenced, provided that it is still in that outage."""
    return Command(argv=("python3", _PROGRAM, "confirm", host, outage), timeout=20)


def _unit() -> str:
    return unit(
        "Guests of lost compute hosts are started elsewhere",
        unit=[("After", "network.target")],
        service=[
            ("ExecStart", f"/usr/bin/python3 {_PROGRAM} run"),
            ("ExecReload", "/bin/kill -HUP $MAINPID"),
            ("RuntimeDirectory", "instance-ha"),
            *restart_after("1"),
        ],
        wanted_by=None,
    )
