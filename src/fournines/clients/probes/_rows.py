"""Locates a probe's writes in the database.

Audits read the rows from each member directly. Cleanup deletes them with one SQL statement, where the API would need a
request per row. That is safe because no daemon holds state for these rows, and nothing refers to them.
"""

from __future__ import annotations

from dataclasses import dataclass

from fournines.model.names import PROBE_PREFIX


@dataclass(frozen=True, slots=True, kw_only=True)
class Rows:
    """One row for each write."""

    table: str
    """With its schema, such as `keystone.credential`."""
    mine: str
    """An SQL condition that matches exactly the probe's rows, including those of earlier runs."""
    key: str = "id"
    """The column with the id that the API returned."""

    unlink: str = ""
    """An SQL assignment to run before the deletion, for rows that refer to themselves."""

    def select(self, name: str) -> str:
        """The statement that selects (name, id) of each row."""
        return f"SELECT '{name}', {self.key} FROM {self.table} WHERE {self.mine};"

    def delete(self) -> str:
        """The statements that delete the rows. The last one's row count is their number."""
        before = f"UPDATE {self.table} SET {self.unlink} WHERE {self.mine};" if self.unlink else ""
        return f"{before}DELETE FROM {self.table} WHERE {self.mine};"

    @classmethod
    def named(cls, table: str, key: str = "id", unlink: str = "") -> Rows:
        """Rows whose names begin with MARK."""
        return cls(table=table, mine=f"name LIKE '{PROBE_PREFIX}-%'", key=key, unlink=unlink)
