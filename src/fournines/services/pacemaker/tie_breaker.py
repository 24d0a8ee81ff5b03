"""Corosync's quorum device: qnetd on the `tie_breaker` host, and qdevice on each controller.

qnetd gives its vote to one half of a split cluster. The other half loses quorum and cannot fence, so there is no race.
Both daemons use NSS, whose database each builds from the cloud's certificates when it starts.
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.ports import Port
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Check, Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Certificate
from fournines.services.protocols import Networked
from fournines.services.render import QUORUM_PRIORITY, restart_after, unit
from fournines.services.tls import authority_file, pem_file
from fournines.state import Vault

PORT = 5403
QDEVICE = "corosync-qdevice"
_SERVER_NAME = "qnetd.fournines"
_NSS_PROGRAM = "/usr/local/lib/fournines/nss_database.sh"
_CLIENTS = r"""corosync-qnetd-tool -l -c "$1" | awk -v want="$2" '/Node ID/{n++}
END{print n+0 " of " want " controllers are connected"; exit n<want}'"""


class Qnetd(Scheduled, Networked):
    name = "corosync-qnetd"
    arbitrates = "corosync"
    strategies = (LOCAL,)
    needs = (Needs("corosync", "any", soft=True, first=True),)
    packages = ("corosync-qnetd", "openssl")
    ports = (Port(PORT),)
    log_units = ("corosync-qnetd.service",)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        command = f"/usr/bin/corosync-qnetd -f -4 -l {host.management} -s req -S nss_db_dir=/run/{self.name}/nssdb"
        return _daemon(cloud, vault, self.name, "coroqnetd", self.certificates(cloud, host)[0], "QNetd Cert", command)

    def certificates(self, cloud: Cloud, host: Host) -> tuple[Certificate]:
        return (Certificate("qnetd", (_SERVER_NAME,), "/etc/fournines/qnetd.pem", None, renewed=False),)

    def health(self, cloud: Cloud, host: Host) -> Check:
        members = str(len(cloud.services["corosync"].hosts))
        return Command.shell(_CLIENTS, "sh", cloud.name, members, awaits="the controllers to connect to qnetd")


def client_certificate(cloud: Cloud) -> Certificate:
    """qnetd requires the cluster's name in it."""
    return Certificate("qdevice", (cloud.name,), "/etc/fournines/qdevice.pem", None, renewed=False)


def client_resources(cloud: Cloud, vault: Vault) -> Iterable[Resource]:
    """qdevice, for a controller."""
    settings = f"net_nss_db_dir=/run/{QDEVICE}/nssdb,net_nss_qnetd_cn={_SERVER_NAME}"
    command = f"/usr/sbin/{QDEVICE} -f -S {settings}"
    return _daemon(cloud, vault, QDEVICE, "root", client_certificate(cloud), "Cluster Cert", command)


def _daemon(
    cloud: Cloud, vault: Vault, name: str, user: str, certificate: Certificate, nickname: str, command: str
) -> Iterable[Resource]:
    path, authority = f"/etc/systemd/system/{name}.service", authority_file(cloud)
    # Pacemaker must not lose the vote before it has stopped.
    order = [("After", "corosync.service"), ("PartOf", "corosync.service"), ("Before", "pacemaker.service")]
    content = unit(
        name,
        unit=[("After", "network.target"), *(order if name == QDEVICE else []), ("StartLimitIntervalSec", "0")],
        service=[
            ("Type", "notify"),
            ("User", user),
            ("RuntimeDirectory", name),
            ("RuntimeDirectoryMode", "0770"),
            ("ExecStartPre", f'{_NSS_PROGRAM} /run/{name}/nssdb {authority} {certificate.path} "{nickname}"'),
            ("ExecStart", command),
            # Neither rereads its certificate.
            ("ExecReload", f"+/usr/bin/systemctl --no-block restart {name}.service"),
            QUORUM_PRIORITY,
            *restart_after("1"),
        ],
    )
    yield pem_file(vault, certificate, owner=user)
    yield File(path=_NSS_PROGRAM, content=on_host("nss_database.sh"), mode=0o755)
    yield File(path=path, content=content)
    yield Unit(name=f"{name}.service", reads=(path,), reload_reads=(certificate.path, authority))
