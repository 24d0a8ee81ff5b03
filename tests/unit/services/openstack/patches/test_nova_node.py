"""A compute host that was reinstalled under its old name recovers its node UUID."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from fournines.services.openstack.patches.onhost.nova_node import with_database_fallback


class Host:
    """The host's UUID file, and the UUIDs that Nova's database has for the host."""

    def __init__(self, file: str | None, known: Sequence[str]) -> None:
        self.file, self.known = file, known
        self.queries = 0

    def read(self) -> str | None:
        return self.file

    def query(self) -> Sequence[str]:
        self.queries += 1
        return self.known

    def write(self, uuid: str) -> None:
        assert self.file is None
        self.file = uuid


@pytest.mark.parametrize(
    ("file", "known", "expected"),
    [
        (None, ["u1"], "u1"),
        ("u1", ["u1"], "u1"),
        # A new host, for which Nova generates one.
        (None, [], None),
        # Ambiguous: Nova refuses to start, as without the patch.
        (None, ["u1", "u2"], None),
    ],
)
def test_the_uuid_is_recovered_only_if_unambiguous(
    file: str | None, known: Sequence[str], expected: str | None
) -> None:
    host = Host(file, known)
    read = with_database_fallback(host.read, host.query, host.write)
    assert read() == expected
    assert host.file == expected
    assert read() == expected
    assert host.queries == (0 if file else 1 if expected else 2)
