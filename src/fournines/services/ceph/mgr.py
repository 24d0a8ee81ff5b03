"""Ceph managers, one active and one standby. Without a manager I/O continues; only statistics and balancing stop."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.ports import Exporter, Port
from fournines.model.protocols import FailsOver, Scheduled
from fournines.model.resources import Directory, File, Link, Resource, Unit
from fournines.model.steps import Check, Command, Step
from fournines.model.strategies import ACTIVE_ACTIVE, EXTERNAL
from fournines.programs import on_host
from fournines.services import FactsByHost, StatusLine, monitoring
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph import osd, pools
from fournines.services.ceph.cluster import CONF, LIBRARY
from fournines.services.openstack.patches import digests
from fournines.services.protocols import Monitored, Networked, Provisioned
from fournines.state import Vault

_UNIT = "/etc/systemd/system/ceph-mgr@.service"
_MODULES = f"{LIBRARY}/ceph-mgr-modules"
# Debian 13's Python cannot load bcrypt's Rust extension twice in one process, so without a stub every manager module
# fails. Only the dashboard and restful modules use bcrypt, and they are not enabled.
_PYTHON = f"{LIBRARY}/ceph-mgr-python"
_MODULE_FILES = (
    *("mgr_module.py", "mgr_util.py", "object_format.py"),
    *("balancer", "crash", "devicehealth", "orchestrator", "pg_autoscaler", "progress", "rbd_support", "status"),
    *("telemetry", "volumes"),
)


class CephMgr(Scheduled, FailsOver, Provisioned, Networked, Monitored):
    """Facts: see `digests.facts`."""

    name = "ceph-mgr"
    roles = ("storage",)
    beside = "ceph"
    # Ceph itself elects the active manager.
    strategies = (ACTIVE_ACTIVE,)
    designs = (EXTERNAL,)
    needs = (Needs("ceph", "majority"),)
    at_most = 2
    ports = (Port(ceph.MGR_PORTS[0], last=ceph.MGR_PORTS[1], reach="links"),)
    packages = ("ceph-mgr",)
    log_units = ("ceph-mgr@*.service",)
    exporter = Exporter("ceph", 9283, active_only=True)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from ceph.conf_files(cloud, host, vault)
        folder, entity = f"/var/lib/ceph/mgr/ceph-{host.name}", f"mgr.{host.name}"
        yield Directory(path=folder, owner="ceph", group="ceph", mode=0o750)
        yield File.private(f"{folder}/keyring", ceph.keyring(vault, entity), "ceph")
        yield Directory(path=_PYTHON)
        yield File(path=f"{_PYTHON}/bcrypt.py", content=on_host("ceph_mgr_bcrypt.py"))
        yield Directory(path=_MODULES)
        monitored = monitoring.NAME in cloud.services
        for name in (*_MODULE_FILES, *["prometheus"] * monitored):
            yield Link(path=f"{_MODULES}/{name}", target=f"/usr/share/ceph/mgr/{name}")
        # The changed unit restarts the manager, which finds its modules only when it starts.
        description = "Ceph's manager and exporter" if monitored else "Ceph's manager"
        content = ceph.daemon_unit(cloud, "ceph-mgr", description, environment=f"PYTHONPATH={_PYTHON}")
        yield File(path=_UNIT, content=content)
        yield Unit(name=f"ceph-mgr@{host.name}.service", reads=(CONF, _UNIT, f"{_PYTHON}/bcrypt.py"))

    def health(self, cloud: Cloud, host: Host) -> Check:
        return ceph.daemon_check("its Ceph manager to run", "version", "release", ("reef",), [f"mgr.{host.name}"])

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        return digests.facts(self.name, cloud, host)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        return digests.status_lines(facts[self.name])

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        if ceph.options(cloud).classes:
            # Ceph refuses a CRUSH rule for a class without OSDs, and the pool below needs one.
            yield osd.registration(cloud, vault)
        caps = {"mon": "allow profile mgr", "osd": "allow *", "mds": "allow *"}
        managers = {f"mgr.{host.name}": caps for host in cloud.services[self.name].hosts}
        # The manager would create this pool with the default rule, which may put two replicas in one rack.
        yield ceph.provide(cloud, vault, self.name, pools=[pools.MGR], users=managers)

    def last_steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        if monitoring.NAME in cloud.services and self.placement.hosts:
            yield Step(
                name="enable Ceph's exporter",
                host=next(host.name for host in cloud.services["ceph"].hosts if host.name not in cloud.away),
                done=Command.shell("ceph mgr module ls | grep '^prometheus *on'", awaits="Ceph's exporter", timeout=30),
                run=Command(argv=("ceph", "mgr", "module", "enable", "prometheus"), timeout=60),
                retry_delays=(10, 30, 60),
            )
