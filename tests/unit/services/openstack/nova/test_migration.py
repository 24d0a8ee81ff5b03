"""Prerequisites of live migration in libvirt and QEMU."""

from __future__ import annotations

from fournines.model import Cloud
from fournines.model.resources import File, Link
from fournines.services import catalogue
from fournines.state import Vault


def test_certificate_links_resolve_to_files_that_apparmor_allows(cloud: Cloud, vault: Vault) -> None:
    """Under /etc/pki, Debian 13's abstractions/libvirt-qemu allows `CA/*`, `libvirt/**` and `qemu/**`, after resolving
    links. A lab has no AppArmor, so lab tests cannot catch this."""
    resources = list(catalogue()["libvirt"].resources(cloud, cloud.host("g1"), vault))
    links = {each.path: each.target for each in resources if isinstance(each, Link)}
    read = {links[f"/etc/pki/qemu/{end}-{what}.pem"] for end in ("server", "client") for what in ("cert", "key")}
    assert all(path.startswith("/etc/pki/qemu/") for path in read)
    assert read <= {each.path for each in resources if isinstance(each, File)}


def test_each_host_has_a_unique_uuid(cloud: Cloud, vault: Vault) -> None:
    """Machines of one batch may share an SMBIOS UUID, and libvirt then refuses to migrate between them."""
    uuids = {
        next(line for line in each.content.splitlines() if line.startswith("host_uuid = "))
        for host in cloud.services["libvirt"].hosts
        for each in catalogue()["libvirt"].resources(cloud, host, vault)
        if isinstance(each, File) and each.path == "/etc/libvirt/libvirtd.conf"
    }
    assert len(uuids) == len(cloud.services["libvirt"].hosts) > 1
