"""Import and export in the Open-PSA Model Exchange Format (MEF) 2.0d, used by PRA tools such as SCRAM and XFTA.

    read(path, *more, top=None, mission_time=8760.0, on_omission=None) -> FaultTree
    write(tree, name="fournines", labels={}) -> str

read -> definitions (name resolution) -> formulas, expressions, groups (gates, probabilities, common-cause failures)
-> nodes (XML with source locations). Event trees, phases, substitutions, includes and external functions are not
supported; they are rejected where a fault tree would depend on them.
"""

from __future__ import annotations

from fournines.design.faulttree.openpsa.read import MISSION_TIME, read
from fournines.design.faulttree.openpsa.write import write

__all__ = ["MISSION_TIME", "read", "write"]
