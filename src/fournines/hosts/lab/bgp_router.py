"""BGP on the router of a lab with an anycast VIP. FRR runs from the lab's image, so this machine needs none."""

from __future__ import annotations

import subprocess
from pathlib import Path

from fournines.errors import NinesError
from fournines.hosts.lab import weights
from fournines.hosts.lab.cgroups import Group
from fournines.hosts.lab.names import Names
from fournines.model.cloud import Cloud
from fournines.model.networks import LAB_ASN, lab_router
from fournines.state import State

# A redirect would pin a client in a controller's subnet to that controller. Hashing by port spreads even one client.
_ENTER = """set -e
for each in /proc/sys/net/ipv4/conf/*/send_redirects; do echo 0 >"$each"; done
echo 1 >/proc/sys/net/ipv4/fib_multipath_hash_policy
mount --bind -o ro "$0" "$0"
for folder in run var/tmp var/lib/frr; do mount -t tmpfs nines "$0/$folder"; done
mount --rbind /dev "$0/dev"
mount -t proc proc "$0/proc"
cp "$1" "$0/run/bgpd.conf"
exec nice -n -15 chroot "$0" bash -c "$2"
"""
_DAEMONS = """chmod 644 /run/bgpd.conf; install -d -o frr -g frr /run/frr; cd /usr/lib/frr
./mgmtd -P 0 --log stdout --log-level notifications &
./zebra -P 0 --log stdout --log-level notifications &
until [ -S /run/frr/zserv.api ]; do sleep 0.1; kill -0 $! || exit; done
./bfdd -P 0 -f /dev/null --log stdout --log-level notifications &
./bgpd -P 0 -f /run/bgpd.conf --log stdout --log-level informational &
wait -n; kill 0
"""


def configuration(cloud: Cloud) -> str:
    """Empty without an anycast VIP. BFD's defaults accept the controllers' interval from 300 ms up."""
    network = cloud.networks["management"]
    if not network.anycast:
        return ""
    lines = [
        f"bgp router-id {lab_router(network.cidr)}",
        "bgp log-neighbor-changes",
        "no bgp ebgp-requires-policy",
        "bgp bestpath as-path multipath-relax",
    ]
    for host in cloud.having("control"):
        lines += [f"neighbor {host.management} {each}" for each in ("remote-as external", "passive", "bfd")]
    return f"router bgp {LAB_ASN}\n" + "".join(f" {line}\n" for line in lines)


def ensure(cloud: Cloud, state: State, image: Path) -> None:
    """Start, restart or stop the daemons as needed. The router's namespace exists. Raises NinesError."""
    names, wanted, file = Names.of(state), configuration(cloud), state.lab / "bgpd.conf"
    group = Group(names.bgp_group)
    if wanted and not (image / "usr/lib/frr/bgpd").exists():
        message = f"the existing lab {state.cloud} has no FRR for its router"
        raise NinesError(message, "nines down removes it with its data; then nines up", code="LAB-NEEDS-REBUILD")
    if group.populated() and file.exists() and file.read_text() == wanted:
        return
    group.remove()
    if not wanted:
        return
    file.write_text(wanted)
    netns = f"--net=/run/netns/{names.router('management')}"
    command = ["nsenter", netns, "unshare", "--mount", "sh", "-c", _ENTER, str(image), str(file), _DAEMONS]
    try:
        with (state.lab / "bgpd.log").open("ab") as log:
            group.start(command, output=log)
    except (OSError, subprocess.SubprocessError) as error:
        raise NinesError(f"cannot start the lab's BGP router: {error}", code="LAB-NETWORK-FAILED") from error
    group.weigh(weights.of_host(("network",)))
