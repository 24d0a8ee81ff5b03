"""Gives a table the same collation on all Galera members.

Some migrations run `ALTER TABLE ... CONVERT TO CHARACTER SET utf8`, which names no collation. The member that receives
it picks MariaDB 11.8's default, but the members that replicate it ignore `character_set_collations` and pick the old
one. On those, a join with any other table fails with "Illegal mix of collations", and their backups inherit the fault.
"""

from __future__ import annotations

from collections.abc import Iterable

_DEFAULT, _OLD_DEFAULT = "utf8mb3_uca1400_ai_ci", "utf8mb3_general_ci"


def mismatched(schema: str, tables: Iterable[str]) -> str:
    """A query for those of the tables that have the fault on this member. An older server's schema has none."""
    names = ", ".join(f"'{table}'" for table in tables)
    return (
        "SELECT table_name FROM information_schema.tables"
        f" WHERE table_schema = '{schema}' AND table_name IN ({names}) AND table_collation = '{_OLD_DEFAULT}'"
        " AND EXISTS (SELECT 1 FROM information_schema.schemata"
        f" WHERE schema_name = '{schema}' AND default_collation_name = '{_DEFAULT}')"
    )


def convert(schema: str, tables: Iterable[str]) -> str:
    """Statements that correct the tables on all members."""
    return "".join(
        f"ALTER TABLE {schema}.{each} CONVERT TO CHARACTER SET utf8mb3 COLLATE {_DEFAULT};" for each in tables
    )
