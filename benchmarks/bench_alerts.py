"""The CPU cost of monitoring in a running lab, and the time from a storage host's power loss to its page."""

from __future__ import annotations

import sys
import time

from bench import row

from fournines.cli.clouds import connect
from fournines.hosts import run
from fournines.ops.alerts.client import Alerting
from fournines.polling import wait_until
from fournines.services.monitoring.options import options

USAGE = """find /sys/fs/cgroup -name cpu.stat -path '*/fournines-*.service/*' -exec grep -H usage_usec {} +"""
PARTS = ("status-agent", "status-exporter", "prometheus", "alertmanager", "exporter@", "rsyslog")


def main(file: str) -> None:
    cloud, _, fleet = connect(file)
    if cloud.provider != "lab":
        sys.exit("this benchmark needs a lab, since it does damage")
    alerting, window = Alerting(cloud, fleet), options(cloud).check_seconds

    def seconds() -> dict[str, float]:
        lines = [line for host in fleet.values() for line in run(host, ("sh", "-c", USAGE)).splitlines()]
        return {part: sum(int(it.split()[-1]) for it in lines if f"/fournines-{part}" in it) / 1e6 for part in PARTS}

    before = seconds()
    time.sleep(window)
    cores = {part: (after - before[part]) / window for part, after in seconds().items()}
    row(f"monitoring of {len(fleet)} hosts", "0.15 cores", f"{sum(cores.values()) - cores['rsyslog']:.3f} cores")
    for part, used in cores.items():
        row(f"  {part}", "-", f"{used:.3f} cores")
    host, began = fleet[cloud.having("storage")[-1].name], time.time()

    def pages() -> list[float]:
        return [it.at - began for it in alerting.deliveries(began) if it.code == "HOST-UNREACHABLE" and not it.error]

    host.power_off()
    try:
        row("power loss to page", "60 s", f"{pages()[0]:.0f} s" if wait_until(pages, 300, 5) else "none")
    finally:
        host.power_on()


if __name__ == "__main__":
    main(*sys.argv[1:])
