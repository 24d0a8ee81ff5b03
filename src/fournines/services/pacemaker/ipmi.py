"""Fencing over IPMI: Debian's fence_ipmilan, wrapped so that the password is on no command line."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model.cloud import Bmc, Cloud
from fournines.model.resources import Absent, File, Resource
from fournines.programs import on_host

FENCE_AGENT = "fence_bmc_ipmi"
"""In /usr/sbin."""
_PROGRAMS = {
    f"/usr/sbin/{FENCE_AGENT}": "fence_bmc_ipmi.sh",
    "/usr/local/lib/fournines/ipmitool": "ipmitool_password.sh",
}


def _used(cloud: Cloud) -> bool:
    return any(host.bmc and host.bmc.protocol == "ipmi" for host in cloud.hosts)


def packages(cloud: Cloud) -> Iterable[str]:
    return ("fence-agents-ipmilan",) if _used(cloud) else ()


def agents(cloud: Cloud) -> Iterable[str]:
    return (f"/usr/sbin/{FENCE_AGENT}",) if _used(cloud) else ()


def resources(cloud: Cloud) -> Iterable[Resource]:
    """The agent, on every member of Pacemaker."""
    for path, program in _PROGRAMS.items():
        yield File(path=path, content=on_host(program), mode=0o755) if _used(cloud) else Absent(path=path)


def parameters(bmc: Bmc) -> Mapping[str, str]:
    """The parameters of a fence device that only IPMI has."""
    # The method `cycle` would report success before the host is off.
    return {"lanplus": "1", "cipher": str(bmc.cipher_suite), "privlvl": bmc.privilege, "method": "onoff"}
