"""The LUKS2 volumes under an encrypted OSD. Their label is the OSD's UUID.

As a program, it seals the host's key. Standard input is JSON: {key, servers: Tang's URL -> its public key, digest}.
"""

import json
import os
import sys
import tempfile
from pathlib import Path
from typing import Any

from fournines.atomic import write_atomic
from fournines.commands import capture, output_of
from fournines.services.ceph.onhost.ceph_db_shares import MIB, head, write_at

SEALED = "/etc/ceph/fournines-sealed-key.json"
_UNFINISHED = "unfinished"
"""The header's subsystem until the volume reads as empty. Only such a volume is ever formatted again."""
_HEADER_BYTES = 16 * MIB
"""Both copies of the header, and all key slots."""


def header(device: str) -> "tuple[str, str]":
    """(label, subsystem); both empty if the device is no LUKS2 volume."""
    first = head(device, 256)
    if not first.startswith(b"LUKS\xba\xbe\0\2"):
        return "", ""
    return first[24:72].rstrip(b"\0").decode(errors="replace"), first[208:].rstrip(b"\0").decode(errors="replace")


def unlock(device: str, uuid: str, role: str, *, new: bool) -> str:
    """Returns the decrypted device. Only a `new` OSD formats an empty one. Exits if the device holds anything else."""
    name, (label, subsystem) = f"osd-{uuid}-{role}", header(device)
    mapped, finished = f"/dev/mapper/{name}", label == uuid and subsystem != _UNFINISHED
    if label != uuid and head(device).strip(b"\0"):
        sys.exit(f"{device} holds data that does not belong to the encrypted OSD {uuid}: not touched")
    if not finished and not new:
        sys.exit(f"{device} is empty, but OSD {uuid} had a store. Give a replaced disk a new name in the cloud file")
    # A disk that was unplugged returns as another device, and leaves a dead mapping.
    if (
        finished
        and Path(f"/sys/class/block/{Path(device).resolve().name}/holders", Path(mapped).resolve().name).exists()
    ):
        return mapped
    lock(uuid, role)
    key = unseal()
    if not finished:
        # The key is random, so a costly derivation would only slow the boot down.
        cheap = ("--pbkdf=pbkdf2", "--pbkdf-force-iterations=1000")
        marks = ("--type=luks2", f"--label={uuid}", f"--subsystem={_UNFINISHED}")
        output_of("cryptsetup", "luksFormat", "--batch-mode", "--key-file=-", *cheap, *marks, device, stdin=key)
    output_of("cryptsetup", "open", "--key-file=-", "--allow-discards", device, name, stdin=key)
    if not finished:
        write_at(mapped, 0, bytes(MIB))
        output_of("cryptsetup", "config", f"--label={uuid}", "--subsystem=", device)
    return mapped


def lock(uuid: str, role: str) -> None:
    if os.path.exists(f"/dev/mapper/osd-{uuid}-{role}"):
        output_of("cryptsetup", "close", f"osd-{uuid}-{role}")


def erase(device: str, uuid: str) -> None:
    """Destroys the volume's key, if the device is still that OSD's. The label goes last. Raises OSError."""
    if header(device)[0] == uuid:
        write_at(device, 4096, bytes(_HEADER_BYTES - 4096))
        write_at(device, 0, bytes(4096))


def unseal() -> str:
    """One server at a time, each with a timeout, which Clevis lacks."""
    sealed: dict[str, str] = json.loads(Path(SEALED).read_text())["sealed"]
    for each in sealed.values():
        if (done := capture("timeout", "20", "clevis", "decrypt", stdin=each)).returncode == 0:
            return done.stdout
    sys.exit(f"cannot unlock the disk: no key from {', '.join(sealed)}. See fournines-tang.socket on those hosts")


def seal(key: str, servers: "dict[str, Any]", digest: str) -> None:
    # Clevis takes a public key only in a signed advertisement. This one came over SSH, so any signature does.
    sealed: dict[str, str] = {}
    with tempfile.NamedTemporaryFile() as signer:
        output_of("jose", "jwk", "gen", "-i", '{"alg": "ES256"}', "-o", signer.name)
        verifier = json.loads(output_of("jose", "jwk", "pub", "-i", signer.name))
        for url, public in servers.items():
            signed = output_of(
                "jose", "jws", "sig", "-I-", "-k", signer.name, stdin=json.dumps({"keys": [public, verifier]})
            )
            pin = json.dumps({"url": url, "adv": json.loads(signed)})
            sealed[url] = output_of("clevis", "encrypt", "tang", pin, stdin=key).strip()
    write_atomic(SEALED, json.dumps({"digest": digest, "sealed": sealed}), 0o600)


if __name__ == "__main__":
    seal(**json.load(sys.stdin))
