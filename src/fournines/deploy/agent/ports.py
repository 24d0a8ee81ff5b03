"""Finds the foreign process that holds a port which one of our units needs."""

from __future__ import annotations

import contextlib
import os
import re
import socket
import struct
from collections.abc import Iterable
from urllib.parse import urlsplit

from fournines.deploy.agent.machine import Data

IN_USE = re.compile(r"address (is )?already in use|eaddrinuse|cannot bind|could not bind|errno 98", re.IGNORECASE)
ENDPOINT = re.compile(r"(?:(\d+\.\d+\.\d+\.\d+):|\bport:? ?'?|:)(\d{2,5})\b", re.IGNORECASE)
TABLES = {"tcp": "0A", "tcp6": "0A", "udp": "07", "udp6": "07"}
"""Table in /proc/net -> the state code of a listening socket."""
ANY = ("0.0.0.0", "::")  # noqa: S104

Endpoint = tuple[str, int]
"""Address (empty if unknown) and port."""


def holders(journal: Iterable[str], check: Data, own: Iterable[str]) -> list[Data]:
    """Foreign processes on the check's port, or on a port that the journal reports as in use.

    Each is {address, port, pid, program, unit}; `unit` may be empty. Skips ports on which an `own` unit listens.
    """
    wanted = [*endpoints_of_check(check), *endpoints_in_journal(list(journal))]
    if not wanted:
        return []
    ours = set(own)
    found: dict[int, Data] = {}
    sockets, owners = listening(), processes()
    for address, port in wanted:
        listeners = [
            (at, *owners[inode])
            for inode, (at, number) in sockets.items()
            if number == port and (not address or address in ANY or at in (address, *ANY)) and inode in owners
        ]
        if not any(unit in ours for _, _, _, unit in listeners):
            for at, pid, program, unit in listeners[:1]:
                found[port] = {"address": at, "port": port, "pid": pid, "program": program, "unit": unit}
    return [found[port] for port in sorted(found)]


def endpoints_in_journal(journal: list[str]) -> list[Endpoint]:
    """Ports in and near "address already in use" lines: some programs spread that message over two lines."""
    found: dict[Endpoint, None] = {}
    for number, line in enumerate(journal):
        if IN_USE.search(line):
            for near in journal[max(0, number - 2) : number + 3]:
                found.update(dict.fromkeys((match[1] or "", int(match[2])) for match in ENDPOINT.finditer(near)))
    return list(found)


def endpoints_of_check(check: Data) -> list[Endpoint]:
    if check.get("kind") == "tcp":
        return [(str(check["address"]), int(check["port"]))]
    if check.get("kind") == "http":
        url = urlsplit(str(check["url"]))
        return [(url.hostname or "", url.port or (443 if url.scheme == "https" else 80))]
    return []


def listening() -> dict[int, Endpoint]:
    """Inode of each listening socket -> its address and port."""
    found: dict[int, Endpoint] = {}
    for table, state in TABLES.items():
        with contextlib.suppress(OSError), open("/proc/net/" + table) as file:
            for line in list(file)[1:]:
                fields = line.split()
                if fields[3] == state:
                    address, port = fields[1].split(":")
                    found[int(fields[9])] = decode_address(address), int(port, 16)
    return found


def decode_address(address: str) -> str:
    """Decode the kernel's hexadecimal words, each in host byte order. An IPv4-mapped address becomes IPv4."""
    words = [int(address[start : start + 8], 16) for start in range(0, len(address), 8)]
    raw = struct.pack(f"={len(words)}I", *words)
    if raw[:12] == bytes(10) + b"\xff\xff":
        raw = raw[12:]
    return socket.inet_ntop(socket.AF_INET if len(raw) == 4 else socket.AF_INET6, raw)


def processes() -> dict[int, tuple[int, str, str]]:
    """Socket inode -> (pid, program, unit) of the first process that has it open.

    Skips pid 1: systemd only holds sockets on behalf of the services that it starts.
    """
    found: dict[int, tuple[int, str, str]] = {}
    for pid in sorted(int(name) for name in os.listdir("/proc") if name.isdigit() and name != "1"):
        with contextlib.suppress(OSError):
            inodes: list[int] = []
            for handle in os.listdir(f"/proc/{pid}/fd"):
                with contextlib.suppress(OSError):
                    target = os.readlink(f"/proc/{pid}/fd/{handle}")
                    if target.startswith("socket:["):
                        inodes.append(int(target[8:-1]))
            if inodes:
                with open(f"/proc/{pid}/comm") as file:
                    program = file.read().strip()
                with open(f"/proc/{pid}/cgroup") as file:
                    parts = file.read().strip().split("/")
                unit = next((part for part in reversed(parts) if part.endswith(".service")), "")
                for inode in inodes:
                    found.setdefault(inode, (pid, program, unit))
    return found
