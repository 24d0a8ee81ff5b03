"""Outage budgets: the longest outage, in seconds, that a client may see for each fault class and kind of request.

Failback has the same budget again. None means that the requests may stop for as long as the fault lasts.
Class Q exists beside X because losing Ceph's quorum may stop disks but must not stop, say, token requests.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from types import MappingProxyType
from typing import get_args

from fournines.model.cloud import Cloud, Role
from fournines.model.columns import ClassName, Column, Letter, OwnBudgets
from fournines.model.public_path import crosses_switch

CLASSES: Mapping[Letter, str] = MappingProxyType(
    {
        "A": "loss of one stateless replica",
        "B": "VIP or load balancer failure, or a hung API",
        "C": "loss of the database writer",
        "D": "controller power loss",
        "E": "loss of a message queue member",
        "F": "storage host power loss",
        "G": "network host power loss",
        "H": "compute host power loss (its own guests)",
        "N": "fault that must be invisible to clients",
        "O": "loss of one OSD",
        "Q": "Ceph quorum loss: storage may stop, must lose no data and resumes unattended; the rest is unaffected",
        "S": "Open vSwitch failure on a network or compute host",
        "X": "quorum or data loss: service may stop, must not corrupt data, and is back within 10 min of the repair",
        "-": "null drill: no fault, only measurement noise",
    }
)
"""Fault class -> description. The text before a colon is the short title."""

NAMES: Mapping[Letter, str] = MappingProxyType(dict(zip(CLASSES, (*get_args(ClassName), "no-fault"), strict=True)))
"""Fault class -> its name in cloud files, options and output."""
LETTERS: Mapping[str, Letter] = MappingProxyType({name: letter for letter, name in NAMES.items()})

COLUMNS: tuple[Column, ...] = get_args(Column)

_TABLE: Mapping[Letter, tuple[float | None, ...]] = {
    "A": (1, 1, 1, 5, 5, 0, 0, 0, 1, 1, 1, 0),
    "B": (5, 5, 5, 10, 10, 0, 0, 0, 5, 5, 5, 0),
    "C": (8, 8, 10, 15, 15, 0, 0, 0, 8, 8, 8, 0),
    "D": (15, 15, 15, 60, 60, 0, 0, 0, 15, 15, 15, 0),
    "E": (0, 0, 5, 30, 30, 0, 0, 0, 0, 0, 0, 0),
    "F": (0, 0, 0, 30, 30, 30, 0, 0, 30, 30, 0, 0),
    "G": (0, 0, 0, 60, 0, 0, 5, 15, 0, 0, 0, 0),
    "H": (0, 0, 0, 10, 180, 180, 180, 180, 0, 0, 0, 0),
    "N": (0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0),
    "O": (0, 0, 0, 5, 5, 3, 0, 0, 3, 3, 0, 0),
    "Q": (0, 0, 0, None, None, None, 0, 0, None, None, 0, 0),
    "S": (0, 0, 0, 10, 0, 0, 6, 15, 0, 0, 0, 0),
    "-": (0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0),
}
"""The defaults for a lab with Open vSwitch agents. `in_force` adds what other clouds need."""

_OVN: OwnBudgets = {"C": {"read": 15, "write": 15}}
"""Neutron leaves a hung OVN database only after its inactivity probe."""
_PUBLIC_BRIDGE: OwnBudgets = {"S": {**dict.fromkeys(("token", "read", "write", "image", "s3", "ui"), 5), "attach": 10}}
"""A public VIP on a failed switch must move, as in class B."""

ROLES: Mapping[Role, Letter] = MappingProxyType(
    {"control": "D", "storage": "F", "network": "G", "compute": "H", "cell": "D"}
)
"""The fault class of a power loss, by host role."""


def letter_of(word: str) -> Letter | None:
    """The fault class with this name or letter, in any case."""
    for letter, name in NAMES.items():
        if word.lower() in (letter.lower(), name):
            return letter
    return None


def label(letter: str) -> str:
    """`controller-loss (D)`. An unknown letter, as in evidence of another version, is returned unchanged."""
    known = letter_of(letter)
    return f"{NAMES[known]} ({known})" if known else letter


def in_force(cloud: Cloud) -> OwnBudgets:
    """The cloud's budgets that differ from the table: for its profile and its design, then those of its file."""
    layers = [cloud.profile.budgets]
    if "ovn-db" in cloud.services:
        layers.append(_OVN)
    if crosses_switch(cloud):
        layers.append(_PUBLIC_BRIDGE)
    found: dict[Letter, dict[Column, float]] = {}
    for layer in (*layers, cloud.budgets):
        for letter, seconds in layer.items():
            found.setdefault(letter, {}).update(seconds)
    return found


def budget(letters: Collection[Letter], columns: Collection[Column], own: OwnBudgets | None = None) -> float | None:
    """The largest budget, in seconds, among these fault classes and columns; None if any of them is unlimited.

    `own`: those `in_force` for a cloud, which replace the table's.
    """
    found = [
        (own or {}).get(letter, {}).get(column, None if letter == "X" else _TABLE[letter][COLUMNS.index(column)])
        for letter in letters
        for column in columns
    ]
    return None if None in found else max(each for each in found if each is not None)
