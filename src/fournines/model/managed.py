"""What a service asks Pacemaker to run, as plain data. `services/pacemaker/cib.py` turns it into XML."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal


@dataclass(frozen=True, slots=True)
class Operation:
    name: str
    timeout_s: float
    interval_s: float = 0
    """Only for a monitor. The monitors of one resource must differ in it."""
    role: Literal["", "Promoted", "Unpromoted"] = ""
    depth: int = 0
    """A monitor's `OCF_CHECK_LEVEL`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Primitive:
    name: str
    agent: str
    """`ocf:PROVIDER:TYPE`."""
    operations: tuple[Operation, ...]
    parameters: Mapping[str, str] = field(default_factory=dict[str, str])
    meta: Mapping[str, str] = field(default_factory=dict[str, str])


@dataclass(frozen=True, slots=True, kw_only=True)
class Managed:
    """A top-level resource. It runs only on hosts that its service's stage has admitted (`pacemaker/managed.py`), so
    Pacemaker never starts a daemon before its deployment."""

    name: str
    """Unique in the cluster. That of its member for the kind `primitive`."""
    members: tuple[Primitive, ...]
    """A group's start in this order, on one host. The other kinds have exactly one."""
    kind: Literal["primitive", "group", "clone"]
    meta: Mapping[str, str] = field(default_factory=dict[str, str])
    """Of a group or clone."""
    beside: str = ""
    """Another resource, on whose host this one must run."""
    promoted: str = ""
    """A promotable clone. This resource runs only where that is promoted."""
    after: tuple[str, ...] = ()
    """Resources that start first if both have to start. Their failure does not stop this one."""
