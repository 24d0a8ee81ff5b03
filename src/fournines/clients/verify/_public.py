"""Checks that an API also responds on the public VIPs. The round trips themselves use internal URLs."""

from __future__ import annotations

import socket
from ipaddress import IPv6Address

from fournines.clients.verify.client import Client, want
from fournines.services.haproxy import public_vip


def on_public_vips(at: Client, service: str) -> str:
    """Sends the load balancer's health check to each public endpoint, over verified TLS. Returns a suffix for the round
    trip's summary. Raises one of `client.failures()`."""
    endpoints = [endpoint for endpoint in at.cloud.services[service].endpoints if endpoint.public]
    if not (at.cloud.public_vips and endpoints):
        return ""
    reached: list[str] = []
    skipped = ""
    for vip, host in zip(at.cloud.public_vips, public_vip.hosts(at.cloud), strict=True):
        # Many operators' machines have no IPv6, which says nothing about the cloud.
        if isinstance(vip.address, IPv6Address) and not _has_route(vip.address):
            skipped = f"; not checked on {vip.address}: this machine has no route to it"
            continue
        for endpoint in endpoints:
            method, path, *_ = endpoint.check.split()
            url = f"https://{host}:{endpoint.vip_port}{path}"
            status = at.http.request(method, url, allow_redirects=False).status_code
            want(status < 500, f"status {status} to {method} {url}")
        reached.append(str(vip.address))
    return (f"; responds on {' and '.join(reached)}" if reached else "") + skipped


def _has_route(address: IPv6Address) -> bool:
    """Connecting a UDP socket sends nothing."""
    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as probe:
            probe.connect((str(address), 443))
    except OSError:
        return False
    return True
