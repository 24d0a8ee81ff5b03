"""What libvirt and guests' processes need to migrate."""

from __future__ import annotations

from fournines.model import Cloud
from fournines.model.resources import File, Link
from fournines.services import catalogue
from fournines.state import Vault


def test_they_lead_to_no_file_that_apparmor_refuses(cloud: Cloud, vault: Vault) -> None:
    """Of /etc/pki, abstractions/libvirt-qemu of Debian 13 allows `CA/*`, `libvirt/**` and `qemu/**`; links are followed
    first. A lab has no AppArmor."""
    resources = list(catalogue()["libvirt"].resources(cloud, cloud.host("g1"), vault))
    links = {each.path: each.target for each in resources if isinstance(each, Link)}
    read = {links[f"/etc/pki/qemu/{end}-{what}.pem"] for end in ("server", "client") for what in ("cert", "key")}
    assert all(path.startswith("/etc/pki/qemu/") for path in read)
    assert read <= {each.path for each in resources if isinstance(each, File)}


def test_no_two_hosts_are_the_same_to_libvirt(cloud: Cloud, vault: Vault) -> None:
    """Machines of one batch may have one UUID, and then take none of each other's guests."""
    told = {
        next(line for line in each.content.splitlines() if line.startswith("host_uuid = "))
        for host in cloud.services["libvirt"].hosts
        for each in catalogue()["libvirt"].resources(cloud, host, vault)
        if isinstance(each, File) and each.path == "/etc/libvirt/libvirtd.conf"
    }
    assert len(told) == len(cloud.services["libvirt"].hosts) > 1
