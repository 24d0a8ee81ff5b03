"""What only a cloud with OVN can get wrong."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.services.openstack.neutron.backend import uses_ovn

RESOLVERS = Code(
    "OVN-NO-RESOLVERS",
    "warning",
    "guests may get unreachable DNS servers",
    "OVN answers only for guests' own names, and forwards nothing. For a subnet without DNS servers, Neutron hands out "
    "those in the controllers' /etc/resolv.conf, such as systemd-resolved's 127.0.0.53.",
    "Set services.neutron.resolvers to servers that are reachable from the external network.",
)


class OvnCheck(Check):
    name = "ovn"
    codes = (RESOLVERS,)

    def check(self, design: Design) -> Iterable[Finding]:
        if uses_ovn(design.cloud) and not design.cloud.services["neutron"].options["resolvers"]:
            yield RESOLVERS.found("neutron", "guests get the controllers' own DNS servers", ("services", "neutron"))
