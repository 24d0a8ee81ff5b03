"""A host's `bmc` in a cloud file."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Literal, cast

from pydantic import AfterValidator, model_validator

from fournines.model.spec.base import Model
from fournines.model.spec.document import Entry, Mapping, at, entries, text
from fournines.model.spec.fields import (
    DomainNames,
    Machine,
    Path,
    Port,
    User,
    url_path,
)
from fournines.model.spec.problems import Problem

_PORTS = {"redfish": 443, "ipmi": 623}
_ONLY = {"system": "redfish", "verify": "redfish", "cipher_suite": "ipmi", "privilege": "ipmi"}
"""Key -> the only protocol that has it."""
_IPMI_USERNAME = 16


def _cipher_suite(number: int) -> int:
    if number not in (3, 8, 12, 17):
        raise ValueError("must be a cipher suite with authentication and AES encryption: 3, 8, 12 or 17")
    return number


class Bmc(Model):
    """The host's BMC, used for fencing (STONITH) and power control. A host without one cannot be fenced."""

    protocol: Literal["redfish", "ipmi"] = "redfish"
    """ipmi is IPMI 2.0 over LAN (lanplus), and needs ipmitool on this machine."""
    address: Machine
    """IP address or DNS name of the BMC."""
    port: Port = 443
    """HTTPS port of the Redfish API. For IPMI the UDP port, by default 623."""
    system: Annotated[str, AfterValidator(url_path)] = ""
    """Required for Redfish: path of the host's ComputerSystem resource, such as /redfish/v1/Systems/1."""
    username: User
    """Account that may reset the system: role Operator or Administrator."""
    password_file: Path
    """File on this machine that contains only the account's password."""
    verify: bool = True
    """Verify the BMC's TLS certificate, which must be valid for `address` and trusted by this machine and the hosts.
    With `false`, fencing works with a self-signed factory certificate, but a man in the middle can read the
    password. Only for Redfish."""
    cipher_suite: Annotated[int, AfterValidator(_cipher_suite)] = 3
    """IPMI cipher suite: 3, 8, 12 or 17. Some newer BMCs accept only 17."""
    privilege: Literal["operator", "administrator"] = "operator"
    """Privilege level of the IPMI session."""
    feeds: DomainNames | None = None
    """The BMC's own power feeds. By default the host's."""
    switches: DomainNames | None = None
    """Switches on the path to the BMC. By default the host's."""

    @model_validator(mode="before")
    @classmethod
    def _default_port(cls, data: object) -> object:
        if not isinstance(data, dict):
            return data
        keys = cast("dict[str, object]", data)
        return {**keys, "port": _PORTS["ipmi"]} if keys.get("protocol") == "ipmi" and keys.get("port") is None else keys


def _check_protocol(host: str, bmc: Entry, protocol: str) -> Iterator[Problem]:
    given = {key: entry for key, entry in entries(bmc.value).items() if not entry.empty}
    for key, only in _ONLY.items():
        if key in given and protocol != only:
            message = f"hosts.{host}.bmc.{key}: only with `protocol: {only}`; remove it, or change the protocol"
            yield Problem(given[key].key, message, code="FILE-MISPLACED-KEY")
    if protocol == "redfish" and "system" not in given:
        message = f"hosts.{host}.bmc.system is required, such as /redfish/v1/Systems/1; or write `protocol: ipmi`"
        yield Problem(bmc.key, message, code="FILE-MISSING-KEY")
    if protocol == "ipmi" and len(text(at(bmc.value, "username")) or "") > _IPMI_USERNAME:
        message = f"hosts.{host}.bmc.username: an IPMI user name has at most {_IPMI_USERNAME} characters"
        yield Problem(given["username"].value.mark, message, code="FILE-BAD-VALUE")


def check(root: Mapping, lab: bool) -> Iterator[Problem]:
    """`bmc` and `ssh` need the ssh provider, and no two hosts may share one: fencing would kill the wrong machine."""
    bmcs: dict[tuple[str | None, ...], str] = {}
    machines: dict[tuple[str | None, ...], str] = {}
    for host, (key, node) in entries(at(root, "hosts")).items():
        fields = entries(node)
        for field in ("bmc", "ssh"):
            if lab and field in fields and not fields[field].empty:
                message = f"hosts.{host}.{field}: only with `provider: {{kind: ssh}}`; a lab provides its own"
                yield Problem(fields[field].key, message, code="FILE-MISPLACED-KEY")
        protocol = text(at(node, "bmc", "protocol")) or "redfish"
        if protocol in _PORTS and isinstance(at(node, "bmc"), Mapping):
            yield from _check_protocol(host, fields["bmc"], protocol)
        bmc = (
            (text(at(node, "bmc", "address")) or "").lower(),
            text(at(node, "bmc", "port")) or str(_PORTS.get(protocol)),
            protocol if protocol == "ipmi" else text(at(node, "bmc", "system")),
        )
        if bmc[0] and bmc[2] and bmcs.setdefault(bmc, host) != host:
            message = f"hosts.{host}.bmc: is already the BMC of {bmcs[bmc]}"
            yield Problem(fields["bmc"].key, message, code="FILE-DUPLICATE-DEVICE")
        if lab:
            continue
        ssh = tuple(
            text(at(node, "ssh", field)) or text(fallback)
            for field, fallback in (
                ("address", at(node, "networks", "management")),
                ("port", at(root, "provider", "port")),
            )
        )
        other = machines.setdefault(ssh, host)
        # `addresses.check` already reports duplicate management addresses.
        if ssh[0] and other != host and ("ssh" in fields or at(root, "hosts", other, "ssh")):
            mark = fields["ssh"].key if "ssh" in fields else key
            message = f"hosts.{host}.ssh: {ssh[0]} is already the SSH address of {other}"
            yield Problem(mark, message, code="FILE-DUPLICATE-DEVICE")
