"""A host's `bmc` in a cloud file."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated

from pydantic import AfterValidator

from fournines.model.spec.base import Model
from fournines.model.spec.document import Mapping, at, entries, text
from fournines.model.spec.fields import (
    DomainNames,
    Machine,
    Path,
    Port,
    User,
    url_path,
)
from fournines.model.spec.problems import Problem


class Bmc(Model):
    """The host's Redfish BMC, used for fencing (STONITH) and power control. A host without one cannot be fenced."""

    address: Machine
    """IP address or DNS name of the BMC."""
    port: Port = 443
    """HTTPS port of the Redfish API."""
    system: Annotated[str, AfterValidator(url_path)]
    """Path of the host's ComputerSystem resource, such as /redfish/v1/Systems/1."""
    username: User
    """Redfish account that may reset the system: role Operator or Administrator."""
    password_file: Path
    """File on this machine that contains only the account's password."""
    verify: bool = True
    """Verify the BMC's TLS certificate, which must be valid for `address` and trusted by this machine and the hosts.
    With `false`, fencing works with a self-signed factory certificate, but a man in the middle can read the
    password."""
    feeds: DomainNames | None = None
    """The BMC's own power feeds. By default the host's."""
    switches: DomainNames | None = None
    """Switches on the path to the BMC. By default the host's."""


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
        bmc = (
            (text(at(node, "bmc", "address")) or "").lower(),
            text(at(node, "bmc", "port")) or str(Bmc.model_fields["port"].default),
            text(at(node, "bmc", "system")),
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
