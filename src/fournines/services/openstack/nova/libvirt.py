"""libvirt on compute hosts: runs the guests' QEMU processes, and live-migrates them over TLS.

Each host tests whether KVM works by booting a tiny guest; see `onhost/virtualization.py`.
"""

from __future__ import annotations

import uuid
from collections.abc import Iterable, Mapping
from dataclasses import replace

from fournines.model.cloud import Cloud, Host
from fournines.model.ports import Port
from fournines.model.resources import Absent, Directory, File, Link, Resource, Unit
from fournines.model.steps import Check, Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Certificate
from fournines.services.ceph import cluster as ceph
from fournines.services.openstack.neutron.backend import uses_ovn
from fournines.services.openstack.nova import consoles, guest_keys
from fournines.services.protocols import Networked, Provisioned, Supervised
from fournines.services.render import restart_after, unit
from fournines.services.tls import pem_file
from fournines.state import Vault

DETECTED_CONF = "/run/fournines-found/virtualization.conf"
"""Options for nova-compute that depend on the result of `PROBE`."""
UNIT = "libvirtd.service"
_TLS_PORT = 16514
_MIGRATION_PORTS = (49152, 49215)
_CONSOLE_PORTS = (6100, 6799)
"""Between the ports of Nova's console proxy and of the OSDs, since one host may have all roles."""
_PKI = "/etc/pki"
_CA = f"{_PKI}/CA/cacert.pem"
_CONF = "/etc/libvirt/libvirtd.conf"
_QEMU_CONF = "/etc/libvirt/qemu.conf"
PROBE = "/usr/local/lib/fournines/virtualization.py"
_LOG_DROP_IN = "/etc/systemd/system/virtlogd.service.d/fournines.conf"
_SYSTEM_UNIT = f"/etc/systemd/system/{UNIT}"
_GUESTS_TARGET = "virt-guest-shutdown.target"
"""At shutdown, systemd ends the guests after this target has stopped."""


class Libvirt(Provisioned, Networked, Supervised):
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

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        migration = (
            replace(port, reach="links") if "migration" in cloud.networks else port for port in self.ports[:-1]
        )
        return (*migration, Port(_CONSOLE_PORTS[0], last=_last_console_port(cloud)))

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        # Debian's default network, which has its own DHCP server.
        yield Absent(path="/etc/libvirt/qemu/networks/autostart/default.xml")
        yield File(path=PROBE, content=on_host("virtualization.py"), mode=0o755)
        reads = [PROBE, _CONF, _QEMU_CONF, _SYSTEM_UNIT]
        settings: Mapping[str, str | int | list[str]] = {
            "listen_tls": 1,
            "listen_tcp": 0,
            "listen_addr": _listen_address(cloud, host),
            # Access to libvirtd equals root, and other daemons have certificates from the same CA.
            "tls_allowed_dn_list": [f"CN={_certificate_name('*')}"],
            # Some batches of machines share one SMBIOS UUID, and libvirt then refuses to migrate "to the same host".
            "host_uuid": str(uuid.uuid5(uuid.NAMESPACE_DNS, f"{host.name}.{cloud.name}")),
        }
        yield File(path=_CONF, content=_settings(settings))
        yield File(path=_QEMU_CONF, content=_settings(_qemu(cloud, host)))
        libvirtd, qemu = self.certificates(cloud, host)
        yield from _certificate_files(vault, libvirtd, qemu)
        if ceph.used(cloud):
            keys = tuple(guest_keys.resources(cloud, vault))
            yield from keys
            reads += [each.path for each in keys if isinstance(each, File)]
        yield File(path=_SYSTEM_UNIT, content=_unit(host))
        if not host.container:
            # If Nova saw a guest end, it would record it as stopped by its owner, and nothing would start it again.
            folder = f"/etc/systemd/system/{_GUESTS_TARGET}.d"
            yield Directory(path=folder)
            yield File(path=f"{folder}/fournines.conf", content="[Unit]\nBefore=nova-compute.service\n")
        yield Unit(name="virtlogd.socket")
        yield Directory(path="/etc/systemd/system/virtlogd.service.d")
        yield File(
            path=_LOG_DROP_IN, content="[Unit]\nStartLimitIntervalSec=0\n\n[Service]\nRestart=always\nRestartSec=1\n"
        )
        # A reload keeps its open logs. A restart would lose those of running guests.
        yield Unit(name="virtlogd.service", reload_reads=(_LOG_DROP_IN,))
        # Guests survive a restart. QEMU reads its certificates at each migration.
        yield Unit(name=UNIT, reads=(*reads, _CA), reload_reads=(libvirtd.path,))
        yield from consoles.renewal(cloud, qemu.path, _CA)

    def certificates(self, cloud: Cloud, host: Host) -> tuple[Certificate, Certificate]:
        """One for libvirtd, and one for QEMU's migration stream and consoles.

        They are separate because a guest escape exposes QEMU's. That one is in the folder that AppArmor lets QEMU read.
        """
        names = (host.management, host.name, "127.0.0.1", "localhost")
        names += (migration_address(cloud, host),) if "migration" in cloud.networks else ()
        return (
            Certificate(
                _certificate_name(host.name), names, f"{_PKI}/fournines.pem", _TLS_PORT, node=True, refuses_expired=True
            ),
            Certificate(f"qemu-{host.name}", names, f"{_PKI}/qemu/fournines.pem", None, node=True),
        )

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Command(awaits="libvirtd to respond", argv=("virsh", "-q", "list"))


def migration_address(cloud: Cloud, host: Host) -> str:
    """Nova connects to it for both libvirt's control connection and QEMU's stream."""
    return str(host.addresses[cloud.network("migration").name])


def _listen_address(cloud: Cloud, host: Host) -> str:
    """libvirt takes only one. It must start without the migration network's link, and before Nova uses that network."""
    return "0.0.0.0" if "migration" in cloud.networks else host.management  # noqa: S104 - the firewall admits only hosts


def _certificate_name(host: str) -> str:
    """The name of libvirtd's certificate, which is also its common name."""
    return f"libvirt-{host}"


def _certificate_files(vault: Vault, libvirtd: Certificate, qemu: Certificate) -> Iterable[Resource]:
    """The files that libvirt and QEMU expect. For each, the server and client names link to a single PEM file."""
    authority = vault.node_cas()
    yield Directory(path=f"{_PKI}/CA")
    yield Directory(path=f"{_PKI}/libvirt")
    yield Directory(path=f"{_PKI}/libvirt/private")
    yield Directory(path=f"{_PKI}/qemu")
    yield pem_file(vault, libvirtd)
    yield pem_file(vault, qemu, readers="libvirt-qemu")
    yield File(path=_CA, content=authority)
    yield File(path=f"{_PKI}/qemu/ca-cert.pem", content=authority)
    for end in ("server", "client"):
        for path in (f"libvirt/{end}cert", f"libvirt/private/{end}key"):
            yield Link(path=f"{_PKI}/{path}.pem", target=libvirtd.path)
        for path in (f"qemu/{end}-cert", f"qemu/{end}-key"):
            yield Link(path=f"{_PKI}/{path}.pem", target=qemu.path)


def _last_console_port(cloud: Cloud) -> int:
    """OVN's ports begin at 6640."""
    return 6639 if uses_ovn(cloud) else _CONSOLE_PORTS[1]


def _qemu(cloud: Cloud, host: Host) -> Mapping[str, str | int | list[str]]:
    """A container cannot create cgroups or namespaces for its guests, and has no AppArmor."""
    in_container: Mapping[str, str | int | list[str]] = {
        "user": "root",
        "group": "root",
        "dynamic_ownership": 0,
        "security_driver": "none",
        "cgroup_controllers": [],
        "namespaces": [],
    }
    return {
        # Many Ceph volumes need many connections. A container cannot raise the limit.
        **(in_container if host.container else {"max_files": 32768}),
        "migration_address": _listen_address(cloud, host),
        "migration_port_min": _MIGRATION_PORTS[0],
        "migration_port_max": _MIGRATION_PORTS[1],
        "default_tls_x509_cert_dir": f"{_PKI}/qemu",
        "default_tls_x509_verify": 1,
        **consoles.qemu_settings(cloud),
        "remote_display_port_min": _CONSOLE_PORTS[0],
        "remote_display_port_max": _last_console_port(cloud),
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
            *([] if host.container else [("Wants", _GUESTS_TARGET)]),
            ("StartLimitIntervalSec", "0"),
        ],
        service=[
            ("Type", "notify"),
            ("ExecStartPre", f"/usr/bin/python3 {PROBE}"),
            ("ExecStart", "/usr/sbin/libvirtd --listen"),
            # Keeps its connections, and so running migrations.
            ("ExecReload", "/usr/bin/virt-admin server-update-tls libvirtd"),
            # Guests are child processes, and must survive a restart.
            ("KillMode", "process"),
            # Covers both test guests of the probe.
            ("TimeoutStartSec", "300"),
            *restart_after("1"),
            ("LimitNOFILE", "65536"),
            # A container cannot raise the limit.
            *([] if host.container else [("LimitMEMLOCK", "infinity")]),
            ("TasksMax", "32768"),
            # No OOMScoreAdjust: guests would inherit it, and the OOM killer would end agents and OSDs instead. Guests
            # from earlier releases still have one.
            ("ExecStartPost", "-/bin/sh -c 'grep -sh . /run/libvirt/qemu/instance-*.pid | xargs -rn1 choom -n 0 -p'"),
        ],
    )
