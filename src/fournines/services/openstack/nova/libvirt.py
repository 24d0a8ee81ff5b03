"""libvirt on compute hosts: runs the guests' qemu processes, and moves them between hosts by TLS.

Whether KVM works is found on the host by starting a guest: see `onhost/virtualization.py`.
"""

from __future__ import annotations

import uuid
from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host
from fournines.model.ports import Port
from fournines.model.resources import Absent, Directory, File, Link, Resource, Unit
from fournines.model.steps import Check, Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Certificate, Service
from fournines.services.ceph import cluster as ceph
from fournines.services.openstack import cinder_backends
from fournines.services.render import unit
from fournines.services.tls import pem_file
from fournines.state import Vault

FOUND = "/run/fournines-found/virtualization.conf"
"""What `PROBE` found the host to have, as options of nova-compute."""
UNIT = "libvirtd.service"
_CEPH_USERS = ("nova", "cinder")
"""As whom guests' disks are opened: those of Nova's own pool, and volumes."""
_TLS_PORT = 16514
_MIGRATION_PORTS = (49152, 49215)
_CONSOLE_PORTS = (6100, 6799)
"""Between that of Nova's console proxy and those of OSDs: a host may have all roles."""
_PKI = "/etc/pki"
_CONF = "/etc/libvirt/libvirtd.conf"
_QEMU_CONF = "/etc/libvirt/qemu.conf"
PROBE = "/usr/local/lib/fournines/virtualization.py"
_LOG_DROP_IN = "/etc/systemd/system/virtlogd.service.d/fournines.conf"
_SYSTEM_UNIT = f"/etc/systemd/system/{UNIT}"


class Libvirt(Service):
    name = "libvirt"
    roles = ("compute",)
    strategies = (LOCAL,)
    ports = (
        Port(_TLS_PORT, reach="cluster"),
        Port(_MIGRATION_PORTS[0], reach="cluster", last=_MIGRATION_PORTS[1]),
        Port(_CONSOLE_PORTS[0], last=_CONSOLE_PORTS[1]),
    )
    packages = ("libvirt-daemon-system", "libvirt-clients", "qemu-system-x86", "qemu-block-extra", "qemu-utils")
    masked = (
        "libvirt-guests.service",
        *(f"libvirtd{kind}.socket" for kind in ("", "-ro", "-admin", "-tcp", "-tls")),
    )
    log_units = (UNIT, "virtlogd.service")
    helpers = ("virtlogd.service",)
    primary = "guests"

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        # Debian's own network, with a DHCP server of its own.
        yield Absent(path="/etc/libvirt/qemu/networks/autostart/default.xml")
        yield Directory(path="/usr/local/lib/fournines")
        yield File(path=PROBE, content=on_host("virtualization.py"), mode=0o755)
        reads = [PROBE, _CONF, _QEMU_CONF, _SYSTEM_UNIT]
        settings: Mapping[str, str | int | list[str]] = {
            "listen_tls": 1,
            "listen_tcp": 0,
            "listen_addr": host.management,
            # Who may speak to libvirtd is root there. Other daemons have certificates of the cloud's authority too.
            "tls_allowed_dn_list": [f"CN={_certificate('*')}"],
            # The hardware's is the same on all machines of some batches, and libvirt then refuses to migrate a guest
            # "to the same host".
            "host_uuid": str(uuid.uuid5(uuid.NAMESPACE_DNS, f"{host.name}.{cloud.name}")),
        }
        yield File(path=_CONF, content=_settings(settings))
        yield File(path=_QEMU_CONF, content=_settings(_qemu(host)))
        own, guests = self.certificates(cloud, host)
        yield from _certificate_files(vault, own, guests)
        if ceph.used(cloud):
            yield Directory(path="/etc/libvirt/secrets", mode=0o700)
            secrets = {ceph.secret_uuid(vault, user): user for user in _CEPH_USERS}
            for backend in cinder_backends.in_own_ceph(cloud).values():
                secrets[backend.secret_uuid or ceph.secret_uuid(vault, backend.user)] = backend.user
            for number, user in secrets.items():
                files = list(_secret(vault, user, number))
                yield from files
                reads += [file.path for file in files]
        yield File(path=_SYSTEM_UNIT, content=_unit(host))
        yield Unit(name="virtlogd.socket")
        yield Directory(path="/etc/systemd/system/virtlogd.service.d")
        yield File(
            path=_LOG_DROP_IN, content="[Unit]\nStartLimitIntervalSec=0\n\n[Service]\nRestart=always\nRestartSec=1\n"
        )
        # Reloaded, it keeps what it has open: a new one would know nothing of running guests.
        yield Unit(name="virtlogd.service", reload_reads=(_LOG_DROP_IN,))
        # Guests outlive its restart. qemu reads certificates at each migration, libvirtd when it starts.
        yield Unit(name=UNIT, reads=(*reads, own.path))

    def certificates(self, cloud: Cloud, host: Host) -> tuple[Certificate, Certificate]:
        """libvirtd's own, and that of guests' processes, for their memory on its way to another host: whoever breaks
        out of a guest has the second one. AppArmor lets them read what lies in their own folder."""
        names = (host.management, host.name, "127.0.0.1", "localhost")
        return (
            Certificate(_certificate(host.name), names, f"{_PKI}/fournines.pem", _TLS_PORT),
            Certificate(f"qemu-{host.name}", names, f"{_PKI}/qemu/fournines.pem", None),
        )

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Command(awaits="libvirtd to answer", argv=("virsh", "-q", "list"))


def _certificate(host: str) -> str:
    """Its name, which is also the subject's."""
    return f"libvirt-{host}"


def _secret(vault: Vault, user: str, number: str) -> Iterable[File]:
    """A key of Ceph as libvirtd finds it when it starts."""
    # No two secrets may have one usage.
    usage = f"client.{user}" if number == ceph.secret_uuid(vault, user) else f"client.{user} {number}"
    definition = (
        f"<secret ephemeral='no' private='yes'><uuid>{number}</uuid>"
        f"<usage type='ceph'><name>{usage}</name></usage></secret>\n"
    )
    base = f"/etc/libvirt/secrets/{number}"
    yield File(path=f"{base}.xml", content=definition, mode=0o600)
    yield File(path=f"{base}.base64", content=ceph.cephx(vault, f"client.{user}"), mode=0o600, secret=True)


def _certificate_files(vault: Vault, own: Certificate, guests: Certificate) -> Iterable[Resource]:
    """By the names that libvirt and qemu look for: each one's lead to one file, for both ends of a connection."""
    authority = vault.ca()
    yield Directory(path=f"{_PKI}/CA")
    yield Directory(path=f"{_PKI}/libvirt")
    yield Directory(path=f"{_PKI}/libvirt/private")
    yield Directory(path=f"{_PKI}/qemu")
    yield pem_file(vault, own)
    yield pem_file(vault, guests, readers="libvirt-qemu")
    yield File(path=f"{_PKI}/CA/cacert.pem", content=authority)
    yield File(path=f"{_PKI}/qemu/ca-cert.pem", content=authority)
    for end in ("server", "client"):
        for path in (f"libvirt/{end}cert", f"libvirt/private/{end}key"):
            yield Link(path=f"{_PKI}/{path}.pem", target=own.path)
        for path in (f"qemu/{end}-cert", f"qemu/{end}-key"):
            yield Link(path=f"{_PKI}/{path}.pem", target=guests.path)


def _qemu(host: Host) -> Mapping[str, str | int | list[str]]:
    """A container may not make control groups or namespaces for its guests, and has no AppArmor."""
    contained: Mapping[str, str | int | list[str]] = {
        "user": "root",
        "group": "root",
        "dynamic_ownership": 0,
        "security_driver": "none",
        "cgroup_controllers": [],
        "namespaces": [],
    }
    return {
        # Many volumes of Ceph are many connections; a container may not raise the limit.
        **(contained if host.container else {"max_files": 32768}),
        "migration_address": host.management,
        "migration_port_min": _MIGRATION_PORTS[0],
        "migration_port_max": _MIGRATION_PORTS[1],
        "default_tls_x509_cert_dir": f"{_PKI}/qemu",
        "default_tls_x509_verify": 1,
        "remote_display_port_min": _CONSOLE_PORTS[0],
        "remote_display_port_max": _CONSOLE_PORTS[1],
    }


def _settings(values: Mapping[str, str | int | list[str]]) -> str:
    def text(value: str | int | list[str]) -> str:
        if isinstance(value, int):
            return str(value)
        return f'"{value}"' if isinstance(value, str) else f"[{', '.join(text(each) for each in value)}]"

    return "# Written by fournines.\n" + "".join(f"{key} = {text(value)}\n" for key, value in values.items())


def _unit(host: Host) -> str:
    return unit(
        "libvirt",
        unit=[
            ("After", "network.target virtlogd.socket dbus.service"),
            ("Requires", "virtlogd.socket"),
            ("StartLimitIntervalSec", "0"),
        ],
        service=[
            ("Type", "notify"),
            ("ExecStartPre", f"/usr/bin/python3 {PROBE}"),
            ("ExecStart", "/usr/sbin/libvirtd --listen"),
            # Guests are its children, and live on without it.
            ("KillMode", "process"),
            ("TimeoutStartSec", "120"),
            ("Restart", "always"),
            ("RestartSec", "1"),
            ("LimitNOFILE", "65536"),
            # A container may not raise it.
            *([] if host.container else [("LimitMEMLOCK", "infinity")]),
            ("TasksMax", "32768"),
            ("OOMScoreAdjust", "-900"),
        ],
    )
