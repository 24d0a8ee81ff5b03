"""The axes of the budget table (`fournines.model.budgets`): kinds of client request, and fault classes."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Literal

Column = Literal["token", "read", "write", "create", "attach", "volume-io", "fip", "dhcp", "image", "s3", "ui", "dns"]
"""A kind of client request: a column of the table."""
COLUMN_DESCRIPTIONS: Mapping[Column, str] = MappingProxyType(
    {
        "token": "Keystone token requests",
        "read": "API reads",
        "write": "API writes",
        "create": "guest creation, up to the guest's first response, and other requests that need the message queue",
        "attach": "volume creation and attachment to a guest",
        "volume-io": "reads and writes on Ceph block devices, including guests' disks",
        "fip": "traffic to a guest's floating IP",
        "dhcp": "DHCP lease renewals",
        "image": "Glance image listings",
        "s3": "S3 object reads and writes",
        "ui": "Horizon dashboard requests",
        "dns": "queries to Designate's name servers",
    }
)
Letter = Literal["A", "B", "C", "D", "E", "F", "G", "H", "N", "O", "Q", "S", "X", "-"]
"""A fault class: a row of the table. `-` is the null drill, which injects no fault."""
ClassName = Literal[
    "replica-loss",
    "load-balancer-failure",
    "database-writer-loss",
    "controller-loss",
    "message-queue-loss",
    "storage-host-loss",
    "network-host-loss",
    "compute-host-loss",
    "invisible-fault",
    "osd-loss",
    "ceph-quorum-loss",
    "vswitch-failure",
    "quorum-or-data-loss",
]
"""The names of the fault classes whose budgets a cloud file may set, in the order of `Letter`."""
OwnBudgets = Mapping[Letter, Mapping[Column, float]]
"""The budgets that a cloud file sets, in seconds."""
SEVERITY: tuple[Letter, ...] = ("-", "N", "A", "O", "S", "B", "E", "C", "G", "F", "D", "H", "Q", "X")
"""Fault classes by total budget, smallest first. The classes with unlimited budgets come last."""
