"""Daily housekeeping jobs, such as purging soft-deleted rows."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.resources import Resource
from fournines.services.render import periodic

_EXECUTE = (
    "import sys, sqlalchemy; from oslo_config.cfg import CONF; from oslo_db import options;"
    " options.set_defaults(CONF); CONF(sys.argv[1:2]);"
    " db = sqlalchemy.create_engine(CONF.database.connection).connect();"
    " db.exec_driver_sql(sys.argv[2]); db.commit()"
)


def delete_orphans(conf: str, table: str, column: str, parent: str, key: str) -> str:
    """A command for `daily` that deletes the rows whose parent upstream's purge has deleted without them."""
    sql = f"DELETE FROM {table} WHERE {column} NOT IN (SELECT {parent}.{key} FROM {parent})"
    return f'python3 -c "{_EXECUTE}" --config-file={conf} "{sql}"'


def daily(name: str, description: str, *, user: str, command: str) -> Iterable[Resource]:
    """A timer `name` and its service, which runs a shell command (without single quotes) as `user`.

    It runs on every controller. The jobs are idempotent, so they need no leader.
    """
    # systemd expands `$` and `%`.
    escaped = command.replace("$", "$$").replace("%", "%%")
    service = [("User", user), ("ExecStart", f"/bin/sh -c '{escaped}'"), ("Nice", "19")]
    after = ("After", "network.target haproxy-local.service")
    return periodic(name, description, "OnCalendar=daily", "RandomizedDelaySec=6h", needs=after, service=service)
