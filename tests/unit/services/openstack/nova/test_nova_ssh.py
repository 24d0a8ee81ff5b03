"""SSH between compute hosts: who is trusted, and which commands run."""

from __future__ import annotations

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key
from real_hosts import files

from fournines.services.openstack.nova.onhost.nova_ssh_command import INSTANCES, SFTP, allowed

GUEST = f"{INSTANCES}/6f1c1b1e-0d55-4a6c-9d4e-2f1d1f6a7b10"


@pytest.mark.parametrize(
    "command", [f"touch {GUEST}/0a1b.tmp", f"rm {GUEST}/0a1b.tmp", f"mkdir -p {GUEST}", f"rm -rf {GUEST}", "true"]
)
def test_novas_commands_run(command):
    assert allowed(command) == command.split()


@pytest.mark.parametrize(
    "command",
    [
        *("", "id", f"rm -rf {INSTANCES}", f"rm -rf {INSTANCES}/", f"rm -rf {GUEST}/..", f"rm -rf {INSTANCES}/*"),
        *(f"rm -rf {INSTANCES}2/a", f"rm -rf {GUEST} /etc", f"touch {GUEST}; id", f"touch {GUEST}\n", f"{SFTP} -d /"),
    ],
)
def test_other_commands_are_refused(command):
    assert allowed(command) is None


def public(private: str) -> str:
    key = load_pem_private_key(private.encode(), None).public_key()
    return key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()


def test_each_host_has_its_own_keys_and_pins_the_others(cloud, vault):
    g1, g2 = (files(cloud, vault, host) for host in ("g1", "g2"))
    paths = ("/var/lib/nova/.ssh/id_ed25519", "/etc/fournines/nova-ssh/host_key")
    assert len({host[path] for host in (g1, g2) for path in paths}) == 4
    client, server = (public(g2[path]) for path in paths)
    assert f"[10.71.0.42]:8022,[g2]:8022 {server}\n" in g1["/var/lib/nova/.ssh/known_hosts"]
    assert f'restrict,from="10.71.0.42" {client} g2\n' in g1["/etc/fournines/nova-ssh/authorized_keys"]
    assert "StrictHostKeyChecking yes" in g1["/var/lib/nova/.ssh/config"]
    assert not any("nova-ssh" in path for path in files(cloud, vault, "c1"))
