"""Access to libvirtd, which equals root on a compute host."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase
from pathlib import Path

from cryptography import x509

from fournines.model import Cloud
from fournines.model.resources import File, Link
from fournines.services import catalogue
from fournines.state import Vault


def test_only_compute_hosts_may_connect_to_libvirtd(cloud: Cloud, vault: Vault, tmp_path: Path) -> None:
    host = cloud.host("g1")
    files = [each for each in catalogue()["libvirt"].resources(cloud, host, vault) if isinstance(each, File)]
    conf = next(file.content for file in files if file.path == "/etc/libvirt/libvirtd.conf")
    allowed = re.search(r'^tls_allowed_dn_list = \["(.*)"\]$', conf, re.MULTILINE)
    assert allowed
    accepted: set[str] = set()
    for name, placement in cloud.services.items():
        for other in placement.hosts:
            for each in catalogue()[name].certificates(cloud, other):
                chain, _ = Vault(tmp_path).certificate(each.name, each.addresses)
                if fnmatchcase(x509.load_pem_x509_certificate(chain.encode()).subject.rfc4514_string(), allowed[1]):
                    accepted.add(each.name)
    assert accepted == {"libvirt-g1", "libvirt-g2"}


def test_qemu_has_its_own_certificate_in_a_folder_that_apparmor_allows(cloud: Cloud, vault: Vault) -> None:
    """Debian's abstractions/libvirt-qemu allows /etc/pki/qemu/** after resolving links. QEMU must not be able to read
    libvirtd's certificate, which grants root on all compute hosts."""
    found = list(catalogue()["libvirt"].resources(cloud, cloud.host("g1"), vault))
    links = {each.path: each.target for each in found if isinstance(each, Link)}
    files = {each.path: each for each in found if isinstance(each, File)}
    for name in ("server-cert", "server-key", "client-cert", "client-key"):
        pem = files[links[f"/etc/pki/qemu/{name}.pem"]]
        assert pem.path.startswith("/etc/pki/qemu/")
        assert (pem.group, pem.mode) == ("libvirt-qemu", 0o640)
    for name in ("servercert", "private/serverkey", "clientcert", "private/clientkey"):
        pem = files[links[f"/etc/pki/libvirt/{name}.pem"]]
        assert (pem.owner, pem.group, pem.mode) == ("root", "root", 0o600)
