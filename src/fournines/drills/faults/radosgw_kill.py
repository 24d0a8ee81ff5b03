"""Kill one RADOS Gateway with SIGKILL."""

from __future__ import annotations

from fournines.drills.faults.kill import Kill
from fournines.services.ceph.radosgw import UNIT


class RadosgwKill(Kill):
    name = "radosgw-kill"
    letter = "A"
    target = "storage"
    stops = "radosgw"
    units = UNIT
