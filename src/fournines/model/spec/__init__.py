"""Parses a cloud file into a typed Spec with its ranges expanded, reporting all errors at once as file:line:column."""

from __future__ import annotations

from fournines.model.spec.loader import FurtherChecks, load_spec
from fournines.model.spec.model import Bmc, Disk, Host, HostSsh, Load, Network, Rack, ServiceChoice, Spec, json_schema
from fournines.model.spec.rates import Rate

__all__ = [
    "Bmc",
    "Disk",
    "FurtherChecks",
    "Host",
    "HostSsh",
    "Load",
    "Network",
    "Rack",
    "Rate",
    "ServiceChoice",
    "Spec",
    "json_schema",
    "load_spec",
]
