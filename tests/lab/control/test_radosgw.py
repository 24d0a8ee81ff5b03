"""RGW while Keystone is unavailable."""

from __future__ import annotations

import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from running_lab import RunningLab

from fournines.services.ceph.radosgw import UNIT

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(600),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

HOST = "s2"
OUTAGES_S = (4, 1, 12, 4, 1, 12)
# An unknown key forces RGW to query Keystone. Only the controllers and the host itself may connect to this port.
URL = "http://$(hostname):7480/?AWSAccessKeyId=nobody&Expires=4102444800&Signature=none"
LOAD = f"""
for client in $(seq 20); do
    while sleep 0.1; do curl --silent --max-time 20 --output /dev/null "{URL}"; done &
done
sleep {sum(OUTAGES_S) + 2 * len(OUTAGES_S)}
kill $(jobs -p)
"""
_TABLE = "nines_test_radosgw"
_REFUSED = """table ip {table} {{
  chain output {{
    type filter hook output priority -10; policy accept;
    ip daddr {vip} tcp dport 5000 reject with tcp reset
  }}
}}
"""


def test_a_gateway_survives_keystone_refusing_connections(lab: RunningLab) -> None:
    """Under load, with repeated outages: a failed Keystone request must not crash RGW or break later requests."""
    before = lab.main_pid(HOST, UNIT)
    refused = _REFUSED.format(table=_TABLE, vip=lab.cloud.vip)
    with ThreadPoolExecutor(1) as background:
        load = background.submit(lab.on, HOST, "bash", "-c", LOAD)
        for seconds in OUTAGES_S:
            time.sleep(1)
            lab.on(HOST, "nft", "-f", "-", stdin=refused)
            try:
                time.sleep(seconds)
            finally:
                lab.on(HOST, "nft", "delete", "table", "ip", _TABLE)
        load.result()
    end = time.monotonic() + 30
    while "InvalidAccessKeyId" not in (output := lab.on(HOST, "sh", "-c", f'curl --silent "{URL}" || true')):
        assert time.monotonic() < end, output
        time.sleep(0.5)
    assert lab.main_pid(HOST, UNIT) == before, "the gateway crashed"
    lab.wait_healthy()
