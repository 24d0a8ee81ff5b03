"""Pacemaker: keeps the VIP on a host with a healthy HAProxy, fences hosts by BMC, and runs active/backup units.

It deliberately does not manage Galera or a RabbitMQ cluster. Both replicate and recover by themselves, and a second
supervisor over them tends to cause outages rather than fix them.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Literal
from xml.etree.ElementTree import Element

from fournines.errors import NinesError
from fournines.model.cloud import Bmc, Cloud, Host, Needs
from fournines.model.ports import Exporter, Serving
from fournines.model.protocols import ConfigError, Validated
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Command, Disruption, OkToStop, Step
from fournines.model.strategies import ACTIVE_ACTIVE, ACTIVE_BACKUP, QUORUM
from fournines.programs import on_host
from fournines.services import (
    FactsByHost,
    Options,
    SplitBrainCheck,
    StatusLine,
    catalogue,
    implementing,
    services_in,
)
from fournines.services.facts import Facts
from fournines.services.failover import drbd
from fournines.services.pacemaker import agents, cib, ipmi, managed, restart
from fournines.services.protocols import (
    Drainable,
    Monitored,
    PacemakerManaged,
    Provisioned,
    QuorumBased,
    Replicated,
    Supervised,
)
from fournines.state import Vault

_DROP_IN = "/etc/systemd/system/pacemaker.service.d/fournines.conf"
_ORDER = "/etc/systemd/system/pacemaker.service.d/order.conf"
_CIB_PROGRAM = "/usr/local/lib/fournines/cib.py"
_FENCE_AGENT = f"/usr/sbin/{cib.FENCE_AGENT}"
_FENCE_CHECKED = "/usr/local/lib/fournines/fence_checked.py"
_DEFAULTS = "/etc/default/pacemaker"

# Does nothing on a non-member, where Pacemaker may still be installed because all lab hosts share one image.
_STANDBY = f'[ -e {_DROP_IN} ] || exit 0; crm_attribute --quiet --node "$(crm_node -n)" --name standby'
# Every controller has the VIP on its loopback.
_HOLDS_VIP = r"""
if for vip; do ip -o address show to "$vip"; done | grep -qv '^[0-9]*: lo '; then
    echo '{"accepted": true, "seen": "holds the VIP"}'
else
    echo '{"accepted": false, "seen": "does not hold the VIP"}'
fi
"""
# After a blackout one of two members waits for the other, since `two_node` implies `wait_for_all`.
_STOP_WAITING = "! grep -qs two_node /etc/corosync/corosync.conf || corosync-cmapctl -s quorum.cancel_wait_for_all u8 1"
# Lists known nodes that are not among the arguments. A removed node with a pending fence would block the cluster.
_REMOVED_NODES = """crm_node --list | cut -d' ' -f2 | grep -vxF "$(printf '%s\\n' "$@")" """


class PacemakerOptions(Options):
    fence_action: Literal["off", "reboot"] | None = None
    """What fencing does to a controller. Default: off in a lab, reboot on real hosts, so that it returns by itself. For
    compute hosts, see `instance-ha.power_on`."""
    supervises: tuple[str, ...] = ()
    """Active-active OpenStack services whose daemons Pacemaker runs as clones, with a deep monitor."""


class PacemakerFacts(Facts):
    vip: bool | None = None
    """This host holds it."""
    public_vips: Sequence[str] = ()
    quorate: bool = False
    dc: str = ""
    online: Sequence[str] = ()
    unclean: Sequence[str] = ()
    standby: Sequence[str] | None = None
    unfenced: Sequence[str] = ()
    """Hosts whose fence device is not running."""
    idle: Sequence[str] = ()
    """Cluster options that disable recovery."""
    runs: Sequence[str] = ()
    """The resources on this host."""


class Pacemaker(Validated, Provisioned, Supervised, Monitored, Replicated, QuorumBased, Drainable):
    name = "pacemaker"
    strategies = (QUORUM,)
    voters = "corosync"
    needs = (Needs("corosync", "majority"),)
    packages = ("pacemaker", "pacemaker-cli-utils", "resource-agents", "fence-agents-redfish")
    options = PacemakerOptions
    settings: PacemakerOptions
    log_units = ("pacemaker.service",)
    leaves = ()
    primary = "vip"
    exporter = Exporter("pacemaker", 9664, "prometheus-hacluster-exporter", ("ha_cluster_exporter",), "root")

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return ipmi.packages(cloud)

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        known = [name for name in cloud.services if {ACTIVE_ACTIVE, ACTIVE_BACKUP} <= {*catalogue()[name].strategies}]
        for name in self.settings.supervises:
            if name not in known:
                text = (
                    f"services.pacemaker.supervises: cannot supervise {name!r}; choose from {', '.join(sorted(known))}"
                )
                yield ConfigError(("services", self.name, "supervises"), text)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        hosts = cloud.services[self.name].hosts
        for other in (*hosts, *_fenced_non_members(cloud)):
            if other.bmc:
                yield File.private(
                    cib.PASSWORD_SCRIPT.format(host=other.name),
                    f"#!/bin/sh\nprintf '%s\\n' {shlex.quote(bmc_password(other.bmc, vault))}\n",
                    mode=0o700,
                )
        yield File(path=_DEFAULTS, content="PCMK_logfile=none\nPCMK_logpriority=notice\nPCMK_logfacility=daemon\n")
        yield File(path=_CIB_PROGRAM, content=on_host("cib.py"))
        yield Directory(path="/etc/systemd/system/pacemaker.service.d")
        yield File(path=_DROP_IN, content=_drop_in(cloud))
        # At a shutdown Pacemaker stops its daemons before systemd does. That needs no restart, so it is not in `reads`.
        if units := [unit for name in cloud.services for unit in managed.daemons(cloud, services_in(cloud)[name])]:
            yield File(path=_ORDER, content="[Unit]\n" + "".join(f"After={unit}.service\n" for unit in sorted(units)))
        yield File(path=_FENCE_CHECKED, content=on_host("fence_checked.py"))
        yield File(path=_FENCE_AGENT, content=on_host("fence_bmc.sh"), mode=0o755)
        yield from ipmi.resources(cloud)
        yield Directory(path=agents.FOLDER)
        yield File(path=cib.VIP_AGENT, content=on_host("vip.sh"), mode=0o755)
        if cloud.anycast:
            yield File(path=f"{cib.VIP_AGENT}-permit", content=on_host("vip_permit.sh"), mode=0o755)
        # These need no admission, so Pacemaker probes them before their services' stages.
        yield from (agents.file(Serving(unit.removesuffix(".service")), "") for unit in _managed_units(cloud))
        yield File(
            path="/var/lib/pacemaker/cib/cib.xml",
            content=cib.cib(self._configuration(cloud)),
            owner="hacluster",
            group="haclient",
            mode=0o600,
            once=True,
        )
        yield Unit(name="pacemaker.service", reads=(_DEFAULTS, _DROP_IN))

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command.piped(
            "pacemaker_facts.py", *_vips(cloud), awaits="Pacemaker to have this node online, with quorum and a DC"
        )

    def ok_to_stop(self, cloud: Cloud, host: Host) -> OkToStop | None:
        return drbd.ok_to_stop(cloud, host.name)

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        yield restart.disruption(cloud, host, "pacemaker.service")

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command.piped("pacemaker_facts.py", *_vips(cloud), awaits="Pacemaker's status")

    def split_brain_check(self, cloud: Cloud, host: Host) -> SplitBrainCheck:
        """Checks for the VIP. A host without quorum must have released it, or been fenced, by the fence timeout."""
        timers = cloud.timers
        command = Command.shell(_HOLDS_VIP, "nines", *_vips(cloud), awaits="the VIP check", timeout=5)
        return SplitBrainCheck(command, after_s=timers.vip_failover() + timers.fence_timeout)

    def force_quorum(self, lost: Collection[str]) -> Command:
        """Confirms the fencing manually, as their BMCs may be dead too. Resources that waited for it then start."""
        script = f'{_STOP_WAITING}; for host; do stonith_admin --confirm "$host"; done'
        return Command(argv=("sh", "-ec", script, "sh", *lost), timeout=60)

    def quorum(self, said: FactsByHost) -> tuple[int, str]:
        """Counts the members of the quorate partition."""
        quorate = [facts for facts in map(PacemakerFacts, said.values()) if facts.quorate is True]
        online = max([len(facts.online) for facts in quorate], default=0)
        return online, f"{online} of {len(said)} online"

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        """Conditions that would prevent recovery from the next host failure."""
        members = PacemakerFacts.by_host(facts[self.name]).values()
        if unfenced := sorted({host for member in members for host in member.unfenced}):
            yield StatusLine(
                f"pacemaker cannot fence {', '.join(unfenced)}: the BMC is unreachable, or its account may not reset "
                f"the host; if such a host dies, its guests stay down. See nines power status {unfenced[0]}",
                trouble=True,
                code="PACEMAKER-CANNOT-FENCE",
                hosts=tuple(unfenced),
            )
        for option in sorted({option for member in members for option in member.idle}):
            remedy = f"run on a controller: crm_attribute --name {option.partition('=')[0]} --delete"
            text = f"pacemaker has {option} and will not recover from failures; {remedy}"
            yield StatusLine(text, trouble=True, code="PACEMAKER-RECOVERY-DISABLED", subject=option)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        hosts = cloud.services[self.name].hosts
        desired = cib.text(self._configuration(cloud))
        yield Step(
            name="apply the Pacemaker configuration",
            host=hosts[0].name,
            done=Command(
                awaits="Pacemaker to run the VIP and fencing",
                # Not the installed copy: during a plan, that may be an earlier release's.
                argv=("python3", "-ISc", on_host("cib.py"), "check"),
                stdin=desired,
                timeout=20,
            ),
            run=Command(argv=("python3", _CIB_PROGRAM, "replace"), stdin=desired, timeout=restart.TIMEOUT_S),
            timeout=90,
            exclusive=True,
        )
        names = ("nines", *(host.name for host in hosts))
        remove = f'for name in $({_REMOVED_NODES}); do crm_node --force --remove "$name"; done'
        yield Step(
            name="remove undeclared Pacemaker nodes",
            host=hosts[0].name,
            done=Command.shell(f"! {_REMOVED_NODES}", *names, awaits="Pacemaker to drop removed nodes"),
            run=Command.shell(remove, *names, timeout=60),
            timeout=15,
        )

    def _configuration(self, cloud: Cloud) -> Element:
        action = self.settings.fence_action or cloud.profile.fence_action
        hosts = cloud.services[self.name].hosts
        return cib.configuration(cloud, hosts, action, _managed_units(cloud), _fenced_non_members(cloud))


def _vips(cloud: Cloud) -> tuple[str, ...]:
    """The internal VIP, then the public ones."""
    return cloud.vip, *(str(each.address) for each in cloud.public_vips)


def _fenced_non_members(cloud: Cloud) -> tuple[Host, ...]:
    """Hosts outside the cluster that some service needs to be able to fence."""
    members = cloud.services["pacemaker"].hosts
    fenced = {host.name: host for each in implementing(cloud, PacemakerManaged) for host in each.fenced(cloud)}
    return tuple(host for host in fenced.values() if host not in members)


def start_step(cloud: Cloud, unit: str) -> Step:
    """Clears the failures that Pacemaker recorded before the unit or its agent was installed, which ban the host."""
    name = unit.removesuffix(".service")
    no_agent = f"//node_state[@join='member']//lrm_resource[@id='{name}']/*[@operation='monitor' and @rc-code=5]"
    found = f"! cibadmin -Q --xpath \"{no_agent}\" 2>/dev/null && crm_resource -W -r {name} 2>&1 | grep 'is running on'"
    return Step(
        name=f"add the Pacemaker resource {name}",
        host=cloud.services["pacemaker"].hosts[0].name,
        done=Command.shell(found, awaits=f"Pacemaker to run {name}"),
        run=Command(argv=("crm_resource", "--cleanup", "--resource", name), timeout=60),
        timeout=90,
    )


def standby(on: bool) -> Command:
    """A command that puts its host into standby or takes it out, and waits until all resources have moved.
    Idempotent. Does nothing on a host that is not a cluster member."""
    # A killed restart may have left a transient standby.
    change = "--update on" if on else f"--delete; {_STANDBY} --lifetime reboot --delete"
    return Command(
        awaits="Pacemaker to finish moving resources",
        argv=("sh", "-ec", f"{_STANDBY} {change}; crm_resource --wait --timeout 300s"),
        timeout=330,
    )


def _managed_units(cloud: Cloud) -> tuple[str, ...]:
    return tuple(unit for name in sorted(cloud.services) for unit in managed.moved_units(cloud, name))


def _drop_in(cloud: Cloud) -> str:
    metadata = "".join(f"ExecStartPre=-{agent} remember\n" for agent in (_FENCE_AGENT, *ipmi.agents(cloud)))
    return (
        # At shutdown, the VIP moves before its HAProxy stops.
        "[Unit]\nAfter=haproxy.service\n\n"
        # Higher priority than the services it protects: when CPU contention delays a reply, Pacemaker sleeps for whole
        # seconds. Debian's stop timeout is half an hour.
        f"[Service]\nNice=-10\n{metadata}TimeoutStopSec=90\n"
    )


def bmc_password(bmc: Bmc, vault: Vault) -> str:
    """The content of `bmc.password_file`, or else the lab's BMC password. Raises NinesError if it is unreadable."""
    if not bmc.password_file:
        return vault.password("bmc")
    try:
        return Path(bmc.password_file).read_text(encoding="utf-8").strip()
    except (OSError, UnicodeDecodeError) as error:
        raise NinesError(
            f"cannot read the password of the BMC {bmc.address}: {error}",
            "check bmc.password_file",
            code="PACEMAKER-BMC-PASSWORD",
        ) from None
