"""SSH between compute hosts: who is trusted, and which commands run."""

from __future__ import annotations

from io import BytesIO

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key
from real_hosts import files

from fournines.services.openstack.nova.onhost.nova_ssh_command import INSTANCES, SFTP, allowed, requests

GUEST = f"{INSTANCES}/6f1c1b1e-0d55-4a6c-9d4e-2f1d1f6a7b10"


def anything(path, write):
    return True


def read_the_guest(path, write):
    return path == GUEST and not write


@pytest.mark.parametrize(
    "command", [f"touch {GUEST}/0a1b.tmp", f"rm {GUEST}/0a1b.tmp", f"mkdir -p {GUEST}", f"rm -rf {GUEST}", "true"]
)
def test_novas_commands_run(command):
    assert allowed(command, anything) == command.split()


@pytest.mark.parametrize(
    "command",
    [
        *("", "id", f"rm -rf {INSTANCES}", f"rm -rf {INSTANCES}/", f"rm -rf {GUEST}/..", f"rm -rf {INSTANCES}/*"),
        *(f"rm -rf {INSTANCES}2/a", f"rm -rf {GUEST} /etc", f"touch {GUEST}; id", f"touch {GUEST}\n", f"{SFTP} -d /"),
    ],
)
def test_other_commands_are_refused(command):
    assert allowed(command, anything) is None


def test_a_command_needs_the_right_to_write():
    assert allowed(f"rm -rf {GUEST}", read_the_guest) is None


def request(kind, text, rest=b""):
    packet = bytes([kind, 0, 0, 0, 1]) + len(text).to_bytes(4) + text.encode() + rest
    return len(packet).to_bytes(4) + packet


def test_sftp_requests_that_are_permitted_pass_unchanged():
    sent = [request(200, "limits@openssh.com"), request(17, GUEST), request(3, GUEST, b"\0\0\0\1"), request(5, "h")]
    assert list(requests(BytesIO(b"".join(sent)), read_the_guest)) == sent


@pytest.mark.parametrize(
    "sent",
    [
        request(3, GUEST, b"\0\0\0\x1a"),
        request(3, "/etc/passwd", b"\0\0\0\1"),
        request(14, GUEST),
        request(18, GUEST),
        request(20, GUEST),
        request(200, "hardlink@openssh.com"),
        bytes(4),
        b"\xff" * 8,
    ],
    ids=["write", "elsewhere", "mkdir", "rename", "symlink", "hardlink", "empty", "huge"],
)
def test_other_sftp_requests_end_the_session(sent):
    with pytest.raises(PermissionError):
        list(requests(BytesIO(sent), read_the_guest))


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
