"""Keeps systemd-networkd from undoing the cloud's addresses. Does nothing for an interface that it does not manage.

networkd.py check|apply ADDRESS...   whether the interfaces of these addresses keep a VIP when networkd restarts
"""

import re
import shutil
import sys
from pathlib import Path

from fournines.commands import capture, output_of
from fournines.polling import wait_until
from fournines.services.onhost.host_links import INTERFACES, holders

LINKS = Path("/run/systemd/netif/links")


def network_file(interface: str) -> str:
    """The name of the file by which networkd manages the interface; empty if it does not."""
    try:
        state = (LINKS / (INTERFACES / interface / "ifindex").read_text().strip()).read_text()
    except FileNotFoundError:
        return ""
    return "".join(re.findall(r"^NETWORK_FILE=.*/(.*)", state, re.M))


def unmanage(port: str, bridge: str) -> None:
    """Until the next boot. networkd would give the port its addresses again whenever its carrier returns."""
    if not network_file(port):
        return
    if shutil.which("resolvectl"):
        for setting in ("dns", "domain"):
            capture(
                "resolvectl", setting, bridge, *capture("resolvectl", setting, port).stdout.partition("):")[2].split()
            )
    # The bridge has the port's MAC address, by which the operator's file may match.
    _write(
        Path(f"/run/systemd/network/00-fournines-{bridge}.network"),
        f"[Match]\nName={port} {bridge}\n[Link]\nUnmanaged=yes\n",
    )
    capture("networkctl", "reload", timeout=30)
    wait_until(lambda: not network_file(port), 10, 0.1)


def _write(path: Path, text: str) -> None:
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)


def main(verb: str, *addresses: str) -> int:
    files = {network_file(interface) for address in addresses for interface in holders(address)} - {""}
    missing = [
        path for name in files if not (path := Path(f"/etc/systemd/network/{name}.d/00-fournines.conf")).exists()
    ]
    if verb == "check" or not missing:
        return len(missing)
    for path in missing:
        _write(path, "[Network]\nKeepConfiguration=static\n")
    output_of("networkctl", "reload")
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
