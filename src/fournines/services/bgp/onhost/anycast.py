"""Announces the VIPs through FRR while this controller is fit; see `anycast_rule.py`.

    anycast.py SETTINGS run        the daemon, which also runs `anycast_ring.py`
    anycast.py SETTINGS withdraw   after the daemon has ended
    anycast.py SETTINGS pause      before HAProxy stops: returns once the routers send it no new connections
    anycast.py SETTINGS facts      print the sessions; fails if none is established

While a router has this host's route, the VIPs are on the device `anycast` too. As with Pacemaker's VIP, an address
outside the loopback thus marks a holder.
"""

import contextlib
import json
import os
import socket
import sys
import threading
import time
import traceback
from pathlib import Path
from typing import Any

from fournines.commands import capture
from fournines.polling import wait_until
from fournines.services.bgp.onhost import anycast_ring, frr_vty
from fournines.services.bgp.onhost.anycast_rule import Announcement, Balancer, announcement

PERMIT = Path("/run/fournines-vip-permit")
"""Pacemaker's; see `pacemaker/onhost/vip_permit.sh`."""
STOPPING = Path("/run/fournines-haproxy-stopping")
OUTLIER = Path("/run/fournines-outlier.json")
_ROUND_S, _VERIFY_S, _CONVERGE_S = 0.2, 1.0, 1.0
_STABLE_MS = 3000
Settings = dict[str, Any]


def _balancer(settings: Settings) -> Balancer:
    try:
        with socket.create_connection(("127.0.0.1", settings["health_port"]), settings["patience"]) as health:
            health.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return "responds" if health.recv(512) else "hangs"
    except ConnectionRefusedError:
        return "refuses"
    except OSError:
        return "hangs"


def _is_unfit() -> bool:
    try:
        return bool(json.loads(OUTLIER.read_text(encoding="utf-8"))["unfit"])
    except (OSError, ValueError):
        return False


def _sessions() -> "dict[str, dict[str, Any]]":
    """By peer. Empty until bgpd has read its configuration."""
    return frr_vty.show("bgpd", "bgp ipv4 unicast summary").get("peers", {})


def _announced(vips: "list[str]") -> "dict[str, Announcement]":
    """bgpd imports nothing, so its table has only these routes."""
    routes = frr_vty.show("bgpd", "bgp ipv4 unicast").get("routes", {})
    paths = {vip: routes.get(f"{vip}/32") for vip in vips}
    return {vip: ("backup" if it[0].get("path") else "preferred") if it else "withdrawn" for vip, it in paths.items()}


def _announce(settings: Settings, wanted: Announcement) -> bool:
    """Returns whether a router has the routes. Raises OSError, ValueError."""
    if not _sessions():
        return False
    if stale := [vip for vip, it in _announced(settings["vips"]).items() if it != wanted]:
        lines = [
            f"no network {vip}/32" if wanted == "withdrawn" else f"network {vip}/32 route-map {wanted}" for vip in stale
        ]
        frr_vty.send("bgpd", "configure", f"router bgp {settings['asn']}", "address-family ipv4 unicast", *lines, "end")
    sent = any(each["state"] == "Established" and each.get("pfxSnt") for each in _sessions().values())
    return wanted != "withdrawn" and sent


def _mark_holder(vips: "list[str]", holds: bool) -> bool:
    """Returns whether it took effect: the device may not exist yet."""
    verb = "replace" if holds else "delete"
    done = [capture("ip", "address", verb, f"{vip}/32", "dev", anycast_ring.DEVICE) for vip in vips]
    return not holds or not any(each.returncode for each in done)


def _feed_watchdog() -> None:
    with contextlib.suppress(OSError, KeyError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.sendto(b"WATCHDOG=1", os.environ["NOTIFY_SOCKET"].replace("@", "\0", 1))


def _keep_ring(settings: Settings) -> None:
    try:
        anycast_ring.keep(settings)
    except (Exception, SystemExit):
        traceback.print_exc()
    os._exit(1)


def run(settings: Settings) -> None:
    threading.Thread(target=_keep_ring, args=(settings,), daemon=True).start()
    last, held, logged, verified = None, None, "", 0.0
    while True:
        balancer, permitted, unfit = _balancer(settings), PERMIT.exists(), _is_unfit()
        wanted = announcement(balancer, permitted=permitted, stopping=STOPPING.exists(), unfit=unfit)
        # A restart or reload of FRR forgets the routes.
        if wanted != last or time.monotonic() - verified >= _VERIFY_S:
            text = f"{wanted}: HAProxy {balancer}" + ", unfit" * unfit + ", no permit" * (not permitted)
            try:
                holds = _announce(settings, wanted)
            except (OSError, ValueError) as error:
                holds, text = False, f"FRR does not respond: {error}"
            if holds != held and _mark_holder(settings["vips"], holds):
                held = holds
            if text != logged:
                print(text, flush=True)
            last, logged, verified = wanted, text, time.monotonic()
            _feed_watchdog()
        time.sleep(_ROUND_S)


def withdraw(settings: Settings) -> None:
    with contextlib.suppress(OSError, ValueError):
        _announce(settings, "withdrawn")
    _mark_holder(settings["vips"], holds=False)


def pause(settings: Settings) -> None:
    def is_withdrawn() -> bool:
        return not capture("ip", "-oneline", "address", "show", "dev", anycast_ring.DEVICE, "to", vip).stdout

    vip = settings["vips"][0]
    STOPPING.touch()
    # systemd sets no MAINPID after a crash.
    if "MAINPID" in os.environ and not is_withdrawn():
        wait_until(is_withdrawn, 5, 0.1)
        time.sleep(_CONVERGE_S)


def facts(settings: Settings) -> None:
    try:
        sessions = _sessions()
        bfd = {each["peer"]: each["status"] for each in frr_vty.show("bfdd", "bfd peers")}
        found = _announced(settings["vips"])[settings["vips"][0]]
    except (OSError, ValueError) as error:
        sys.exit(f"FRR does not respond: {error}")
    states = {peer: each["state"] for peer, each in sessions.items()}
    print(json.dumps({"sessions": states, "bfd": bfd, "announcement": found}))
    # Just after FRR's start, BFD may reset the first session. A rolling restart must not go on before that.
    sys.exit(not any(it["state"] == "Established" and it["peerUptimeMsec"] >= _STABLE_MS for it in sessions.values()))


if __name__ == "__main__":
    verbs = {"run": run, "withdraw": withdraw, "pause": pause, "facts": facts}
    verbs[sys.argv[2]](json.loads(Path(sys.argv[1]).read_text(encoding="utf-8")))
