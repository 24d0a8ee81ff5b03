"""etcd through each host's local proxy, while members fail."""

from __future__ import annotations

import contextlib
import os
import time

import pytest
from running_lab import RunningLab

from fournines.errors import HostError
from fournines.services.etcd import service as etcd
from fournines.services.tls import authority_file

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def put(lab: RunningLab, host: str, value: str, with_certificate: bool = True) -> str:
    """Write through the host's local proxy, without retries. Raises HostError."""
    files = (f"--cert={etcd.CLIENT_FILE}", f"--key={etcd.CLIENT_FILE}") if with_certificate else ()
    trust = f"--cacert={authority_file(lab.cloud)}"
    url = f"--endpoints=https://127.0.0.1:{etcd.PORT}"
    return lab.on(host, "etcdctl", url, trust, *files, "--command-timeout=5s", "put", "test/key", value)


def leader(lab: RunningLab) -> str:
    views = lab.views()
    facts = [views[host].services["etcd"].facts or {} for host in ("c1", "c2", "c3") if views[host].reachable]
    (found,) = {str(each["leader"]) for each in facts}
    return found


def wait_writable(lab: RunningLab, host: str, timeout: float) -> float:
    """Retry a write until it succeeds, and return the seconds that took."""
    began = time.monotonic()
    while True:
        with contextlib.suppress(HostError):
            put(lab, host, "again")
            return time.monotonic() - began
        assert time.monotonic() - began < timeout, f"no write within {timeout:g} s"


def test_a_client_certificate_is_required(lab: RunningLab) -> None:
    for host in ("c1", "c2", "c3"):
        assert put(lab, host, host).strip() == "OK"
    with pytest.raises(HostError):
        put(lab, "c1", "none", with_certificate=False)
    mode = lab.on("c1", "stat", "-c", "%A %U %G", etcd.CLIENT_FILE).split()
    assert mode == ["-rw-r-----", "root", etcd.GROUP]


def test_writes_resume_after_a_kill_or_power_loss_of_the_leader(lab: RunningLab) -> None:
    # Time for an election, plus one request that was lost with the leader.
    timeout = 2 * lab.cloud.timers.etcd_election + 5 + 15
    killed = leader(lab)
    client = next(host for host in ("c1", "c2", "c3") if host != killed)
    pid = lab.on(killed, "systemctl", "show", "--value", "-p", "MainPID", "etcd.service").strip()
    lab.on(killed, "kill", "-9", pid)
    wait_writable(lab, client, timeout)
    powered_off = leader(lab)
    client = next(host for host in ("c1", "c2", "c3") if host != powered_off)
    lab.power(powered_off).power_off()
    try:
        wait_writable(lab, client, timeout)
        assert leader(lab) != powered_off
    finally:
        lab.power(powered_off).power_on()


FAILED_RELEASE = """
import contextlib, socket, sys
from tooz import coordination
owner, waiter = (coordination.get_coordinator(sys.argv[1], name) for name in (b"owner", b"waiter"))
owner.start(start_heart=True)
waiter.start()
with socket.socket() as closed:
    closed.bind(("127.0.0.1", 0))
    port = owner.client.port
    with contextlib.suppress(coordination.ToozError), owner.get_lock(b"test"):
        owner.client.port = closed.getsockname()[1]
    owner.client.port = port
lock = waiter.get_lock(b"test")
print(lock.acquire(blocking=False), lock.acquire(blocking=45))
"""


def test_a_lock_expires_after_a_failed_release(lab: RunningLab) -> None:
    lab.wait_healthy()
    taken = lab.on("c1", "python3", "-c", FAILED_RELEASE, etcd.tooz_url(lab.cloud))
    assert taken.split() == ["False", "True"]
