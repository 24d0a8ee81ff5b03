"""What OVN's services and their clients share: ports, certificates, connection strings and the form of a unit."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.protocols import Scheduled
from fournines.model.resources import User
from fournines.services.openstack.neutron.backend import chooses_ovn
from fournines.services.render import IniValue, restart_after, server_unit
from fournines.services.tls import authority_file

DATABASE = "ovn-db"
NORTH_PORT, SOUTH_PORT = 6641, 16642
"""With full access, for controllers only."""
CHASSIS_PORT = 6642
"""The southbound database with OVN's RBAC: a host can change only its own chassis."""
USER = "ovn"
"""Also the group that can read the certificates."""
FOLDER = "/etc/fournines"
CENTRAL_PEM, CHASSIS_PEM = f"{FOLDER}/ovn-central.pem", f"{FOLDER}/ovn-chassis.pem"
LOGS = "-vconsole:info -vfile:off -vsyslog:off"
NEEDS = (Needs(DATABASE, "majority"), Needs("ovn-northd", changes=True))
"""The dependencies of an API that writes to the northbound database."""


class OvnService(Scheduled):
    """Runs exactly in the clouds whose Neutron uses OVN."""

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        return chooses_ovn(chosen)


def client_user(name: str) -> User:
    return User(name=name, groups=(USER,))


def chassis_name(host: Host) -> str:
    """RBAC requires it as the certificate's CN, so it is also a name in the vault."""
    return f"{host.name}-ovn"


def gateway_config(cloud: Cloud, host: Host, monitor_port: int) -> dict[str, object]:
    """For `onhost/ovn_routers.py`."""
    return {
        "monitor": (host.management, monitor_port),
        "chassis": chassis_name(host),
        "servers": [(each.management, CHASSIS_PORT) for each in cloud.services[DATABASE].hosts],
        "authority": authority_file(cloud),
        "certificate": CHASSIS_PEM,
    }


def remotes(cloud: Cloud, port: int) -> str:
    return ",".join(f"ssl:{host.management}:{port}" for host in cloud.services[DATABASE].hosts)


def tls_arguments(cloud: Cloud, pem: str, authority: str | None = None) -> str:
    """OVN's daemons reread these files when they change."""
    return f"--private-key={pem} --certificate={pem} --ca-cert={authority or authority_file(cloud)}"


def client_options(cloud: Cloud, database: str, port: int, pem: str) -> dict[str, IniValue]:
    """Part of an OpenStack daemon's section `[ovn]`. `database`: `nb` or `sb`."""
    return {
        f"ovn_{database}_connection": remotes(cloud, port),
        f"ovn_{database}_private_key": pem,
        f"ovn_{database}_certificate": pem,
        f"ovn_{database}_ca_cert": authority_file(cloud),
        # The default backoff reaches three minutes.
        "ovsdb_retry_max_interval": 5,
    }


def api_options(cloud: Cloud) -> dict[str, IniValue]:
    """The section `[ovn]` of an API on a controller."""
    return {
        **client_options(cloud, "nb", NORTH_PORT, CENTRAL_PEM),
        **client_options(cloud, "sb", SOUTH_PORT, CENTRAL_PEM),
        "ovsdb_probe_interval": 1000 * cloud.timers.ovn_probe,
    }


def daemon_unit(description: str, settings: Iterable[tuple[str, str]], after: str = "") -> str:
    return server_unit(
        description,
        *settings,
        *restart_after("0.5"),
        ("LimitNOFILE", "65536"),
        ("OOMScoreAdjust", "-600"),
        after=f"network.target {after}".strip(),
    )
