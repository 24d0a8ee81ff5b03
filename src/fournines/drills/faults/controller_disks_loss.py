"""Empty the disks of all controllers after a backup; new ones are installed and restored."""

from __future__ import annotations

import shutil
from collections.abc import Sequence

from fournines.deploy import stages
from fournines.drills.faults import Fault, Means
from fournines.drills.faults.data_loss import DataLoss
from fournines.errors import DrillError
from fournines.events import Observer
from fournines.hosts import Host, lab
from fournines.hosts.lab.machine import Machine
from fournines.parallel import parallel


class ControllerDisksLoss(DataLoss):
    name = "controller-disks-loss"
    target = "control:all"

    def equipped(self, means: Means, names: Sequence[str]) -> Fault:
        if converged := [name for name in names if means.cloud.host(name).roles & {"storage", "compute"}]:
            message = f"{converged[0]} also holds guests or Ceph's data, which a backup does not"
            raise DrillError(message, "use a lab whose controllers have no other role", code="TARGET-UNSUITABLE")
        return super().equipped(means, names)

    def destroy(self, targets: Sequence[Host]) -> None:
        machines = [Machine.of(self.state, host.name) for host in targets]
        parallel(Machine.power_off, machines)
        for machine in machines:
            shutil.rmtree(machine.folder)

    def recover(self, observer: Observer) -> None:
        cloud = self.means.cloud
        lab.up(cloud, stages.packages(cloud), stages.masked(cloud), self.state, observer)
        # The image lacks the packages of services that were added later.
        lab.extend(cloud, stages.packages_by_host(stages.stages(cloud, self.means.vault)), self.state, observer)
        super().recover(observer)
