"""Fault trees as immutable plain data.

Terms follow the Open-PSA Model Exchange Format 2.0d: a *basic event* is the failure of one component, a *gate* is a
Boolean function of its inputs, and the *top event* is the failure of the system.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

Kind = Literal["and", "or", "atleast", "not", "xor", "nand", "nor", "iff", "imply", "cardinality", "constant"]


@dataclass(frozen=True, slots=True)
class Gate:
    """A Boolean function of `inputs`, which are names of gates and basic events."""

    kind: Kind
    inputs: tuple[str, ...] = ()
    least: int = 0
    """For `atleast` and `cardinality`: the minimum number of true inputs. For `constant`: the value, 0 or 1."""
    most: int = 0
    """For `cardinality`: the maximum number of true inputs."""


@dataclass(frozen=True, slots=True)
class FaultTree:
    """Invariants: gates and events have distinct names, every input is defined, and the gates form no cycle."""

    top: str
    """The name of the top gate, or of a basic event if there is nothing to combine."""
    gates: Mapping[str, Gate]
    events: Mapping[str, float]
    """Basic event -> probability. For a repairable component, that is its unavailability."""
