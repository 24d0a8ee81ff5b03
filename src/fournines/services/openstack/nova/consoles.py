"""TLS from the console proxies to the guests' VNC servers (VeNCrypt), with certificates on both sides."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.resources import File, Resource, Unit
from fournines.services import Certificate
from fournines.services.openstack.common.oslo import Options
from fournines.services.render import unit
from fournines.services.tls import NODES_FILE, pem_file
from fournines.state import Vault

CERTIFICATE = Certificate("console-proxy", ("console-proxy",), "/etc/nova/console-proxy.pem", None)
PROXY_OPTIONS: Options = {
    # Both, whatever `internal.tls` is: a guest keeps its scheme until it is migrated or started again.
    "auth_schemes": "vencrypt,none",
    "vencrypt_client_cert": CERTIFICATE.path,
    "vencrypt_client_key": CERTIFICATE.path,
    "vencrypt_ca_certs": NODES_FILE,
}
_UNIT = "console-certificates.service"
_RELOAD = (
    "guests=$$(timeout 30 virsh -q list --name) && for guest in $$guests; do"
    " timeout 10 virsh -q domdisplay-reload $$guest --type 1 || echo $$guest keeps its certificate; done"
)


def proxy_certificate(vault: Vault) -> File:
    """The proxy reads it for each console."""
    return pem_file(vault, CERTIFICATE, readers="nova")


def qemu_settings(cloud: Cloud) -> dict[str, int]:
    return {"vnc_tls": 1} if cloud.internal_tls else {}


def renewal(cloud: Cloud, *certificates: str) -> Iterable[Resource]:
    """QEMU reads a console's certificates when the guest starts, and guests outlive them."""
    if cloud.internal_tls:
        settings = [("Type", "oneshot"), ("RemainAfterExit", "yes"), ("ExecStart", "/bin/true")]
        settings.append(("ExecReload", f"/bin/sh -c '{_RELOAD}'"))
        content = unit("Renewal of consoles' certificates", unit=[("After", "libvirtd.service")], service=settings)
        yield File(path=f"/etc/systemd/system/{_UNIT}", content=content)
        yield Unit(name=_UNIT, reload_reads=certificates)
