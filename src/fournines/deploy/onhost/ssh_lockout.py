"""Exits 0, with a message, if the rules of `sshd_access.py` on standard input would refuse this SSH connection."""

import json
import os
import sys
from ipaddress import ip_address, ip_network


def lockout(connection: str, rules: list[tuple[str, str, bool]]) -> str | None:
    """`connection`: sshd's SSH_CONNECTION."""
    client, _, server, _ = connection.split()
    ends = {"saddr": ip_address(client), "daddr": ip_address(server)}
    # A tunnel that ends on the host passes no rule.
    if ends["daddr"].is_loopback:
        return None
    accepted = next((accept for side, subnet, accept in rules if ends[side] in ip_network(subnet)), True)
    return None if accepted else f"the firewall would refuse this SSH connection, from {client} to {server}"


if __name__ == "__main__":
    session = os.environ.get("SSH_CONNECTION")
    message = lockout(session, json.load(sys.stdin)) if session else None
    if message is None:
        sys.exit(1)
    print(message)
