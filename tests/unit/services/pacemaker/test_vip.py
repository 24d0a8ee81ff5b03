"""The VIP resource agent, run with fake commands that record their arguments."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from fournines.programs import path_of

AGENT = path_of("vip.sh")


@pytest.mark.parametrize(("unfit", "forwarded"), [("alone", False), ("loss", True), ("", True)])
def test_stop_requests_forwarding_unless_the_host_is_isolated(tmp_path: Path, unfit: str, forwarded: bool) -> None:
    """Packets forwarded to an unreachable host are lost, so its clients would hang instead of being reset."""
    fakes = {
        "ip": 'case "$*" in *show*) echo "2: eth0    inet 10.0.0.10/24" ;; esac',
        "nft": "cat > /dev/null",
        "attrd_updater": f"""case "$*" in *query*) echo 'name="unfit" host="c1" value="{unfit}"' ;; esac""",
    }
    for name, script in fakes.items():
        (tmp_path / name).write_text(f'#!/bin/sh\necho {name} "$*" >> {tmp_path}/calls\n{script}\n')
        (tmp_path / name).chmod(0o755)
    environment = {
        "PATH": f"{tmp_path}:{os.environ['PATH']}",
        "OCF_RESKEY_ip": "10.0.0.10",
        "OCF_RESKEY_cidr_netmask": "24",
    }
    subprocess.run(["bash", AGENT, "stop"], env=environment, check=True, capture_output=True)
    calls = (tmp_path / "calls").read_text()
    assert "ip address delete 10.0.0.10/24 dev eth0" in calls
    assert ("--name vip-left --update" in calls) is forwarded


NETWORK = """
ip link set lo up
for link in management public; do ip link add $link type veth peer name $link-peer; ip link set $link-peer up; done
ip link set management up; ip address add 10.0.0.11/24 dev management; ip route add default via 10.0.0.1
ip link set public up; ip address add 10.0.5.11/24 dev public
await() { until ip link show public | grep -q "state $1"; do sleep 0.05; done; }
agent() { bash "$AGENT" "$1" >&2; echo "$1 $?"; }
route() { ip route get "$CLIENT" from "$OCF_RESKEY_ip" | grep -o 'via [^ ]* dev [a-z]*'; }
sh "$LOOPBACK" add "$OCF_RESKEY_ip"; await UP
agent monitor; agent start; route
ip -4 route flush table 9999 2>&-; ip -6 route flush table 9999 2>&-; agent monitor; route
agent stop; route; agent start
ip link set public-peer down; await '[A-Z]*DOWN'; agent monitor; agent stop; agent start
sh "$LOOPBACK" remove; { ip address; ip -4 rule; ip -6 rule; } | grep -cF "$OCF_RESKEY_ip"
"""


@pytest.mark.needs("root", "ip")
@pytest.mark.parametrize(
    ("vip", "prefix", "gateway", "client"),
    [("10.0.5.10", "24", "10.0.5.1", "10.9.9.9"), ("fd00:5::10", "64", "fd00:5::1", "fd09::9")],
)
def test_a_public_vip_replies_through_its_gateway_and_follows_the_link(
    tmp_path: Path, vip: str, prefix: str, gateway: str, client: str
) -> None:
    """With the real `ip`, in a network namespace. A former holder keeps the route, for its open connections."""
    for name in ("nft", "attrd_updater"):
        (tmp_path / name).write_text("#!/bin/sh\n")
        (tmp_path / name).chmod(0o755)
    parameters = {"ip": vip, "cidr_netmask": prefix, "subnet": "10.0.5.0/24", "gateway": gateway}
    environment = {f"OCF_RESKEY_{name}": value for name, value in parameters.items()} | {
        "PATH": f"{tmp_path}:{os.environ['PATH']}",
        "AGENT": str(AGENT),
        "LOOPBACK": str(path_of("public_loopback.sh")),
        "CLIENT": client,
    }
    argv = ["unshare", "--net", "--mount", "bash", "-c", f"mount -t tmpfs run /run || exit\n{NETWORK}"]
    done = subprocess.run(argv, env=environment, capture_output=True, text=True, timeout=60, check=False)
    route = f"via {gateway} dev public"
    assert done.stdout.splitlines() == [
        *("monitor 7", "start 0", route),
        *("monitor 0", route),
        *("stop 0", route, "start 0"),
        *("monitor 1", "stop 0", "start 1"),
        "0",
    ], done.stderr
