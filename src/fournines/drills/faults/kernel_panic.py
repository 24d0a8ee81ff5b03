"""Crash a host's kernel (real hosts only).

The host goes silent with its links up and its BMC reporting On. It reboots by `kernel.panic`, or is fenced first.
"""

from __future__ import annotations

import time
from collections.abc import Sequence

from fournines.drills.faults import Fault, switched_on
from fournines.drills.faults._resource_pressure import refuse_shared
from fournines.errors import DrillError
from fournines.hosts import Host, run
from fournines.parallel import parallel

_DELAY_S = 2
"""Lets the command return first."""
# An unlocked /proc/sysrq-trigger in a container would crash the machine around it.
_CRASH = f"sleep {_DELAY_S}; systemd-detect-virt --quiet --container || echo c >/proc/sysrq-trigger"


class KernelPanic(Fault):
    name = "kernel-panic"
    letter = "D"
    silences = True
    on_request = True

    def possible(self, targets: Sequence[Host]) -> None:
        refuse_shared(targets, "kernel")
        for host in targets:
            if run(host, ["cat", "/proc/sys/kernel/panic"]).strip() == "0":
                message = f"{host.name} would not reboot after a panic: kernel.panic is 0"
                raise DrillError(message, "nines apply", code="FAULT-NEEDS-PANIC-REBOOT")

    def inject(self, targets: Sequence[Host]) -> None:
        parallel(lambda host: run(host, ["systemd-run", "--quiet", "sh", "-c", _CRASH]), targets)
        time.sleep(_DELAY_S)

    def heal(self, targets: Sequence[Host]) -> None:
        parallel(switched_on, targets)
