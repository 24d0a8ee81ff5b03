"""Whether zones can be delegated to the cloud's name servers."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.services.openstack.designate.options import NAME, options_of

UNNAMED = Code(
    "DNS-NS-DEFAULT",
    "warning",
    "the name servers have no public names",
    "Every zone's NS records name the controllers. A resolver that cannot resolve those names, or that gets a "
    "management address for them, loses the zone once it has cached them.",
    "Publish a name for each controller's address, and list them in services.designate.name_servers.",
)
SINGLE = Code(
    "DNS-NS-SINGLE",
    "warning",
    "zones have one NS record",
    "Resolvers fail over only to the servers that a zone names, and most registries require two. "
    "Predictions assume that all controllers are named.",
    "List a name for each controller in services.designate.name_servers.",
)


class NameServers(Check):
    name = "dns"
    codes = (UNNAMED, SINGLE)

    def check(self, design: Design) -> Iterable[Finding]:
        cloud = design.cloud
        if NAME not in cloud.services:
            return
        names = options_of(cloud).name_servers
        if len(names) == 1:
            yield SINGLE.found(NAME, f"{names[0]} is the only NS record", ("services", NAME, "name_servers"))
        elif not names and cloud.profile.production_checks:
            yield UNNAMED.found(NAME, "the NS records have the controllers' own names", ("services", NAME))
