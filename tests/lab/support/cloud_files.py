"""Writes example cloud files with the test lab's name and subnets."""

import re
from pathlib import Path

from running_lab import NUMBER, REPOSITORY, with_services, write_edited

_SLOW_TIMERS = """
timers:
  agent_report: 30
  agent_down: 120
  service_report: 20
  service_down: 90
  rpc_response: 60
  corosync_token: 5
  corosync_consensus: 6
  monitor_interval: 5
  monitor_patience: 5
  check_interval: 2
  check_timeout: 3
  connect: 2
  api_check_interval: 5
  evs_suspect: 5
  evs_inactive: 15
  etcd_heartbeat: 0.5
  etcd_election: 5
  rabbit_ticktime: 30
  mon_lease: 5
  osd_heartbeat_interval: 6
  osd_heartbeat_grace: 20
  guest_check_interval: 3
  guest_check_timeout: 3
"""
"""Close to upstream's defaults. The lab's own heartbeats leave two slow cores no time for customers, and a planned
operation must not rely on fast failure detection."""

_QUIET_TIMERS = """
timers:
  member_start: 900
  agent_report: 60
  agent_down: 240
  service_report: 30
  service_down: 120
  rpc_response: 90
  corosync_token: 5
  corosync_consensus: 6
  monitor_interval: 10
  monitor_patience: 5
  check_interval: 3
  check_timeout: 3
  connect: 2
  api_check_interval: 15
  api_check_timeout: 10
  api_prompt_timeout: 5
  evs_suspect: 5
  evs_inactive: 15
  etcd_heartbeat: 0.5
  etcd_election: 5
  guest_check_interval: 5
  guest_check_timeout: 5
  liveness_interval: 3
"""
_QUIET_LAB_TIMERS = """\
  mon_lease: 5
  mon_election_timeout: 5
  osd_heartbeat_interval: 6
  osd_heartbeat_grace: 20
  rabbit_ticktime: 30
  osd_mon_report_interval: 2
"""
"""Those that only a lab's profile has short."""


def with_rare_checks(text: str) -> str:
    """At their default intervals, the health checks of all hosts nearly fill two slow cores."""
    return with_services(text, "  outlier: {ask_every_s: 1, window_s: 25}\n") + _QUIET_TIMERS


def example(folder: Path, name: str, subnets: str, text: str = "") -> Path:
    text = text or (REPOSITORY / f"clouds/{name}.yaml").read_text()
    return write_edited(text, folder / "test.yaml", (f"name: {name}\n", "name: test\n"), (subnets, f"10.{NUMBER}."))


def default(folder: Path, *, guests: bool = True, busy: bool = False, services: str = "") -> Path:
    """clouds/lab.yaml. `busy` leaves CPU for customers: one disk for each storage host, and slower timers."""
    text = (REPOSITORY / "clouds/lab.yaml").read_text()
    if not guests:
        text, number = re.subn(r"  [ng]\[1-2\]:\n(?:    .*\n)+\n", "", text)
        assert number == 2
    if busy:
        text = text.replace("disks: {a: {}, b: {}}", "disks: {a: {}}") + _SLOW_TIMERS
    return example(folder, "lab", "10.71.", with_services(text, services) if services else text)


def quiet(folder: Path) -> Path:
    """clouds/lab.yaml with rare health checks, and one disk for each storage host."""
    text = (REPOSITORY / "clouds/lab.yaml").read_text().replace("disks: {a: {}, b: {}}", "disks: {a: {}}")
    return example(folder, "lab", "10.71.", with_rare_checks(text) + _QUIET_LAB_TIMERS)
