"""Prints checksums of this Galera member's tables as JSON, for comparison with other members; see `read`.

    galera_tables.py CELLS [TABLE...]    default: all tables outside the system schemas

Run as root, which MariaDB authenticates by unix_socket. All tables are read from one consistent snapshot, which
includes everything that the cluster had committed when the program started.
"""

import json
import sys

from fournines.commands import output_of

SYSTEM_SCHEMAS = ("mysql", "sys", "information_schema", "performance_schema")
TABLES_PER_STATEMENT = 50
LIMIT_S = 60


def select(table: str, columns: list[str], key: list[str], cells: int) -> str:
    """A query that returns, for each cell of a table: table name, cell number, row count, checksum.

    Rows are hashed into cells by their key. QUOTE distinguishes NULL from text, and delimits values. Checksums are
    combined by XOR, so two members' checksums differ by the checksum of the rows that differ.
    """
    text, pkey = (f"CONCAT_WS(',', {', '.join(f'QUOTE(`{name}`)' for name in names)})" for names in (columns, key))
    content = f"BIT_XOR(CAST(CONV(LEFT(MD5({text}), 16), 16, 10) AS UNSIGNED))"
    schema, _, name = table.partition(".")
    return (
        f"SELECT '{table}', CRC32({pkey}) MOD {cells} AS cell, COUNT(*), {content} FROM `{schema}`.`{name}` GROUP BY 2"
    )


def sql(*statements: str) -> list[list[str]]:
    """The result rows. Exits if a statement fails."""
    rows = output_of(
        "mariadb", "-N", "-B", "--connect-timeout=5", stdin=";\n".join(statements) + ";\n", timeout=LIMIT_S
    )
    return [line.split("\t") for line in rows.splitlines()]


def list_tables() -> dict[str, tuple[list[str], list[str]]]:
    """Table -> (columns, primary key columns). Without a primary key, all columns are the key."""
    excluded = ", ".join(f"'{name}'" for name in SYSTEM_SCHEMAS)
    # Two queries, because MariaDB joins these two tables by a full cross product.
    views = {
        (schema, name)
        for schema, name in sql(
            "SELECT table_schema, table_name FROM information_schema.tables"
            f" WHERE table_type != 'BASE TABLE' AND table_schema NOT IN ({excluded})"
        )
    }
    tables: dict[str, tuple[list[str], list[str]]] = {}
    for schema, name, column, primary in sql(
        "SELECT table_schema, table_name, column_name, column_key = 'PRI' FROM information_schema.columns"
        f" WHERE table_schema NOT IN ({excluded}) ORDER BY table_schema, table_name, ordinal_position"
    ):
        if (schema, name) in views:
            continue
        columns, key = tables.setdefault(f"{schema}.{name}", ([], []))
        columns.append(column)
        if primary == "1":
            key.append(column)
    return {table: (columns, key or columns) for table, (columns, key) in tables.items()}


def read(cells: int, only: list[str]) -> dict[str, dict[str, list[int]]]:
    """Table -> cell -> [rows, checksum]; empty cells are omitted. `only`: the tables to read if they exist, or all."""
    tables = {name: each for name, each in list_tables().items() if not only or name in only}
    selects = [select(name, columns, key, cells) for name, (columns, key) in tables.items()]
    chunks = [
        " UNION ALL ".join(selects[i : i + TABLES_PER_STATEMENT]) for i in range(0, len(selects), TABLES_PER_STATEMENT)
    ]
    # Bit 1: reads and START TRANSACTION wait for all earlier commits of the cluster.
    wait = "SET SESSION wsrep_sync_wait = 1, time_zone = '+00:00'", "START TRANSACTION WITH CONSISTENT SNAPSHOT"
    found: dict[str, dict[str, list[int]]] = {name: {} for name in tables}
    for name, cell, rows, total in sql(*wait, "SET SESSION wsrep_sync_wait = 0", *chunks, "COMMIT"):
        found[name][cell] = [int(rows), int(total)]
    return found


if __name__ == "__main__":
    print(json.dumps(read(int(sys.argv[1]), sys.argv[2:])))
