"""Cut a compute host off the management network; its guests keep running.

The storage and tenant networks still reach the host. This is the split-brain case: the host must be fenced before its
guests are evacuated.
"""

from __future__ import annotations

from fournines.drills.faults.host_isolate import HostIsolate


class ComputeIsolate(HostIsolate):
    name = "compute-isolate"
    letter = "H"
    target = "guests"
    networks = ("management",)
