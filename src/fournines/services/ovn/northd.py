"""ovn-northd, which translates the northbound database into logical flows. A southbound lock elects the active one."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud, Failover, Host, Needs, Strategy
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Command
from fournines.services.ovn import common
from fournines.services.ovn.common import OvnService
from fournines.services.protocols import Drainable, Supervised
from fournines.services.tls import authority_file
from fournines.state import Vault

_UNIT = "ovn-northd.service"
_CONTROL = "/run/ovn-northd/northd.ctl"
_LOCKED = Strategy("active-backup", "systemd", "members", "any", Failover("northd_failover", killed=""))


class OvnNorthd(OvnService, Supervised, Drainable):
    name = "ovn-northd"
    strategies = (_LOCKED,)
    needs = (Needs(common.DATABASE, "majority"),)
    packages = ("ovn-central",)
    log_units = (_UNIT,)
    letter = "E"
    restart_impact = "network changes may take effect late; traffic continues"

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        command = (
            f"/usr/bin/ovn-northd --unixctl={_CONTROL} --ovnnb-db={common.remotes(cloud, common.NORTH_PORT)}"
            f" --ovnsb-db={common.remotes(cloud, common.SOUTH_PORT)}"
            f" {common.tls_arguments(cloud, common.CENTRAL_PEM)} {common.LOGS}"
        )
        settings = [("User", common.USER), ("RuntimeDirectory", self.name), ("ExecStart", command)]
        path = f"/etc/systemd/system/{_UNIT}"
        yield File(path=path, content=common.daemon_unit(self.name, settings))
        yield Unit(name=_UNIT, reads=(path, authority_file(cloud)))

    def health(self, cloud: Cloud, host: Host) -> Command:
        script = (
            f"for db in nb sb; do state=$(ovn-appctl -T 4 -t {_CONTROL} $db-connection-status);"
            ' [ "$state" = connected ] || { echo "$db: $state"; exit 1; }; done'
        )
        return Command.shell(script, awaits="ovn-northd to connect to both databases")
