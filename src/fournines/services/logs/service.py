"""rsyslog on every host. On the collectors it also receives."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal, get_args

from pydantic import Field

from fournines.model.cloud import Cloud, Host, Role
from fournines.model.ports import Port
from fournines.model.protocols import Scheduled
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.spec import fields
from fournines.model.steps import Check, Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Certificate, Options
from fournines.services.external import Server, read_authority
from fournines.services.logs import FOLDER, NAME
from fournines.services.protocols import Networked, Supervised
from fournines.services.render import restart_after, server_unit, template
from fournines.services.tls import NODES_FILE, pem_file
from fournines.state import Vault

_PORT = 2514
_UNIT = "fournines-rsyslog.service"
_CONF, _SITE_CA = "/etc/fournines/rsyslog.conf", "/etc/fournines/syslog-ca.crt"
_ROTATE = "/usr/local/lib/fournines/rotate_logs.py"
_SENDER, _COLLECTOR = (
    Certificate(it, (it,), f"/etc/fournines/{it}.pem", None, node=it == "log-sender", renewed=False)
    for it in ("log-sender", "log-collector")
)


class Syslog(Options):
    server: Server
    """Its address, or with `tls` the name in its certificate."""
    port: fields.Port | None = None
    """Default: 6514 with `tls`, else 514."""
    protocol: Literal["tls", "tcp", "udp"] = "tls"
    """Messages follow RFC 5424."""
    ca_file: fields.Path | None = None
    """CA certificates for the server. Default: those of the system."""
    audit_only: bool = False
    """Forward nothing but the audit trail."""


class LogsOptions(Options):
    journal_megabytes: int = Field(default=5000, ge=16)
    """Disk space on each collector for all hosts' logs. The host with the most loses its oldest lines first."""
    audit_megabytes: int = Field(default=5000, ge=16)
    """The same for the audit trail. An event takes about 1 kB."""
    syslog: Syslog | None = None
    """The site's syslog server, to which each host forwards too."""


def collectors(cloud: Cloud) -> tuple[Host, ...]:
    return cloud.having("control")[:3] if NAME in cloud.services else ()


class Logs(Scheduled, Networked, Supervised):
    name = NAME
    roles = get_args(Role)
    by_default = False
    strategies = (LOCAL,)
    packages = ("rsyslog", "rsyslog-openssl", "rsyslog-relp")
    ports = (Port(_PORT, reach="cluster"),)
    options = LogsOptions
    settings: LogsOptions
    log_units = (_UNIT,)
    leaves = ()

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        return (_SENDER, _COLLECTOR) if host in collectors(cloud) else (_SENDER,)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        own, files = self.settings, [pem_file(vault, each) for each in self.certificates(cloud, host)]
        if site_ca := own.syslog and own.syslog.ca_file:
            files.append(File(path=_SITE_CA, content=read_authority(site_ca, "services.logs.syslog.ca_file")))
        stores = {"audit": own.audit_megabytes, "journal": own.journal_megabytes} if host in collectors(cloud) else {}
        if stores:
            yield File(path=_ROTATE, content=f"#!/usr/bin/python3 -IS\n{on_host('rotate_logs.py')}", mode=0o755)
            yield Directory(path=FOLDER, mode=0o700)
        content = template(
            "rsyslog.conf.j2",
            host=host,
            collectors=collectors(cloud),
            port=_PORT,
            authority=NODES_FILE,
            sender=_SENDER,
            collector=_COLLECTOR,
            syslog=own.syslog,
            site_ca=_SITE_CA if site_ca else "/etc/ssl/certs/ca-certificates.crt",
            stores=stores,
            folder=FOLDER,
            rotate=_ROTATE,
        )
        yield from files
        yield File(path=_CONF, content=content)
        yield (unit := File(path=f"/etc/systemd/system/{_UNIT}", content=_unit()))
        # Debian's would copy the journal into /var/log/syslog, without a size limit.
        yield Unit(name="rsyslog.service", masked=True, enabled=None, running=None)
        yield Unit(name=_UNIT, reads=(_CONF, unit.path), reload_reads=(NODES_FILE, *(it.path for it in files)))

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Command(awaits="rsyslog to run", argv=("true",), units=self.log_units)


def _unit() -> str:
    return server_unit(
        "Central logs",
        ("Type", "notify"),
        ("ExecStartPre", f"/usr/sbin/rsyslogd -N1 -f {_CONF}"),
        ("ExecStart", f"/usr/sbin/rsyslogd -n -iNONE -f {_CONF}"),
        # It reads certificates only when it starts.
        (
            "ExecReload",
            f"/usr/bin/systemd-run --on-active=5 --timer-property=AccuracySec=1 systemctl try-restart {_UNIT}",
        ),
        ("StateDirectory", "fournines-rsyslog"),
        ("TimeoutStopSec", "15"),
        ("LimitNOFILE", "16384"),
        *restart_after("2"),
    )
