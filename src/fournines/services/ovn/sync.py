"""Rebuilds OVN's northbound database from an OpenStack service's own.

Backups hold only SQL. The table of schema versions records the ID of the northbound cluster that each service was last
synchronized with. A new cluster has another ID, and a restore deletes the record.
"""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.model.steps import Command, Step
from fournines.services.openstack.common import database
from fournines.services.ovn.onhost.ovn_cluster import STORE

_CLUSTER = f"id=$(ovsdb-tool db-cid {STORE}/nb.db)"
_DONE = f"""{_CLUSTER}
mariadb -NBe "SELECT version FROM fournines.migration WHERE service = 'ovn-$1'" | grep -qxF "$id"
"""
_RUN = f"""{_CLUSTER}
rows=$(mariadb -NBe "SELECT count(*) FROM $1.$2")
[ "$rows" = 0 ] || su -s /bin/sh "$1" -c "$3"
mariadb -e "REPLACE INTO fournines.migration VALUES ('ovn-$1', '$id', 0)"
"""


def step(cloud: Cloud, service: str, table: str, command: str) -> Step:
    """Runs `command` as the service's user, unless its `table` is empty."""
    return Step(
        name=f"synchronize OVN with {service}",
        host=database.hosts(cloud)[0].name,
        done=Command(awaits=f"OVN to be synchronized with {service}", argv=("sh", "-ec", _DONE, "sh", service)),
        run=Command(argv=("sh", "-ec", _RUN, "sh", service, table, command), timeout=7200),
    )


def after_restore(service: str) -> str:
    """SQL that makes the step due."""
    return f"DELETE FROM fournines.migration WHERE service = 'ovn-{service}'"
