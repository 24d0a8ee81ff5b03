"""A compute host that was installed anew under its old name is the one that Nova knows."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from fournines.services.openstack.patches.onhost.nova_node import found_again


class Host:
    """Its one file, and what Nova's database has under its name."""

    def __init__(self, file: str | None, known: Sequence[str]) -> None:
        self.file, self.known = file, known
        self.asked = 0

    def read(self) -> str | None:
        return self.file

    def ask(self) -> Sequence[str]:
        self.asked += 1
        return self.known

    def write(self, uuid: str) -> None:
        assert self.file is None
        self.file = uuid


@pytest.mark.parametrize(
    ("file", "known", "told"),
    [
        (None, ["u1"], "u1"),
        ("u1", ["u1"], "u1"),
        # New to Nova, which makes one.
        (None, [], None),
        # Nova refuses to start, as it would have.
        (None, ["u1", "u2"], None),
    ],
)
def test_its_uuid_is_found_again(file: str | None, known: Sequence[str], told: str | None) -> None:
    host = Host(file, known)
    read = found_again(host.read, host.ask, host.write)
    assert read() == told
    assert host.file == told
    assert read() == told
    assert host.asked == (0 if file else 1 if told else 2)
