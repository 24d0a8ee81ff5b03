"""The failover of few and of many routers when a network host loses power (see scripts/bench)."""

from __future__ import annotations

import json
import subprocess
import sys
import time
from itertools import pairwise
from statistics import median

from bench import row
from bench_tenant import Tenant, pinging, tenant, wait_empty

from fournines.programs import on_host

NAME = "nines-bench"


def silent(addresses: list[str]) -> list[str]:
    ping = ["ping", "-nqc1", "-W1"]
    return [each for each in addresses if subprocess.run([*ping, each], capture_output=True, check=False).returncode]


def routers(lab: Tenant) -> dict[str, str]:
    """ID -> gateway address."""
    found = lab.project.admin.all("neutron", f"/routers?name={NAME}", "routers")
    return {each["id"]: each["external_gateway_info"]["external_fixed_ips"][0]["ip_address"] for each in found}


def fail_over(lab: Tenant) -> None:
    gateways, hosts = routers(lab), [host.name for host in lab.cloud.having("network")]

    def having(host: str, fact: str) -> set[str]:
        return gateways.keys() & json.loads(lab.on(host, "python3", "-c", on_host("l3_facts.py")))[fact]

    wait_empty(lambda: [host for host in hosts if having(host, "vrrp") != {*gateways}])
    wait_empty(lambda: silent([*gateways.values()]))
    host = max(hosts, key=lambda each: len(having(each, "active")))
    moving = [gateways[each] for each in having(host, "active")]
    with pinging(moving, 0.2) as responses:
        time.sleep(2)
        with lab.power_loss(host):
            wait_empty(lambda: silent(moving), 300)
            time.sleep(10)
            healed = time.time()
    for title, after in ((f"{len(gateways)} routers, {len(moving)} fail over", False), ("  at failback", True)):
        pauses = [max(b - a for a, b in pairwise(times) if (b > healed) == after) for times in responses.values()]
        row(f"{title}: median, worst", "-" if after else "5 s", f"{median(pauses):.1f} s, {max(pauses):.1f} s")


def measure(lab: Tenant) -> None:
    if "neutron-l3" not in lab.cloud.services or len(lab.cloud.having("network")) != 2:
        sys.exit("this benchmark needs two network hosts with L3 agents, as in clouds/lab.yaml")
    api, project = lab.project.admin, lab.project.owner.project
    external = api.all("neutron", "/networks?router:external=true", "networks")[0]["id"]
    api.call("PUT", "neutron", f"/quotas/{project}", {"quota": {"router": -1}})
    body = {"router": {"name": NAME, "project_id": project, "external_gateway_info": {"network_id": external}}}
    try:
        for size in lab.sizes:
            for _ in range(size - len(routers(lab))):
                api.call("POST", "neutron", "/routers", body)
            fail_over(lab)
    finally:
        for each in routers(lab):
            api.call("DELETE", "neutron", f"/routers/{each}")


if __name__ == "__main__":
    with tenant(__doc__, 3, 30) as opened:
        measure(opened)
