"""Who may speak to libvirtd, and so is root on a compute host."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase
from pathlib import Path

from cryptography import x509

from fournines.model import Cloud
from fournines.model.resources import File, Link
from fournines.services import catalogue
from fournines.state import Vault


def test_compute_hosts_alone_may_speak_to_libvirtd(cloud: Cloud, vault: Vault, tmp_path: Path) -> None:
    host = cloud.host("g1")
    files = [each for each in catalogue()["libvirt"].resources(cloud, host, vault) if isinstance(each, File)]
    conf = next(file.content for file in files if file.path == "/etc/libvirt/libvirtd.conf")
    allowed = re.search(r'^tls_allowed_dn_list = \["(.*)"\]$', conf, re.MULTILINE)
    assert allowed
    let_in: set[str] = set()
    for name, service in catalogue().items():
        for other in cloud.services[name].hosts:
            for each in service.certificates(cloud, other):
                chain, _ = Vault(tmp_path).certificate(each.name, each.addresses)
                if fnmatchcase(x509.load_pem_x509_certificate(chain.encode()).subject.rfc4514_string(), allowed[1]):
                    let_in.add(each.name)
    assert let_in == {"libvirt-g1", "libvirt-g2"}


def test_guests_processes_have_a_certificate_of_their_own_where_apparmor_lets_them_read_it(
    cloud: Cloud, vault: Vault
) -> None:
    """Debian's abstractions/libvirt-qemu: /etc/pki/qemu/**, as the kernel resolves it. That of libvirtd, with which one
    is root on all compute hosts, is not for them."""
    found = list(catalogue()["libvirt"].resources(cloud, cloud.host("g1"), vault))
    links = {each.path: each.target for each in found if isinstance(each, Link)}
    files = {each.path: each for each in found if isinstance(each, File)}
    for name in ("server-cert", "server-key", "client-cert", "client-key"):
        shown = files[links[f"/etc/pki/qemu/{name}.pem"]]
        assert shown.path.startswith("/etc/pki/qemu/")
        assert (shown.group, shown.mode) == ("libvirt-qemu", 0o640)
    for name in ("servercert", "private/serverkey", "clientcert", "private/clientkey"):
        shown = files[links[f"/etc/pki/libvirt/{name}.pem"]]
        assert (shown.owner, shown.group, shown.mode) == ("root", "root", 0o600)
