"""What a design shows to customers and to the networks between the cloud and a site's servers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any
from urllib.parse import urlsplit

from fournines.deploy.sshd_access import exposed_network
from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.model.cloud import Cloud
from fournines.services.external import is_external
from fournines.services.haproxy import public_vip

PASSWORD = Code(
    "PASSWORD-IN-CLEAR",
    "error",
    "a password is sent without TLS",
    "Whoever can read the traffic to the server gets the password. For LDAP that is every user's. Traffic to an "
    "external database or broker also carries tokens and customers' data. `apply` refuses this finding too.",
    "Turn TLS on at the server, and name its CA in `ca_file`. To decline TLS, accept this finding in the cloud file.",
)
MANAGEMENT = Code(
    "PUBLIC-ON-MANAGEMENT",
    "error",
    "customers are served on the internal VIP",
    "The cloud has a public name, but no public VIP. The site must then route customers to the management network, "
    "which also has the hosts' sshd and the cloud's unauthenticated health checks and metrics.",
    "Add a public VIP (docs/deploy/public-api.md). Accept this finding if only a proxy of yours reaches the VIP.",
)
SSHD = Code(
    "SSH-EXPOSED",
    "warning",
    "sshd is open to guests and the Internet",
    "The firewall closes sshd on the external and public networks, except on an address that `ssh.address` names.",
    "Log in through the management network, or list the operators' subnets in provider.sources.",
)


class Exposure(Check):
    name = "exposure"
    codes = (PASSWORD, MANAGEMENT, SSHD)

    def check(self, design: Design) -> Iterable[Finding]:
        cloud = design.cloud
        yield from passwords_in_clear(cloud)
        if cloud.public and cloud.profile.operator_hosts and not public_vip.is_separate(cloud):
            why = f"{cloud.public.name} must resolve to {cloud.vip}, so customers must reach the management network"
            yield MANAGEMENT.found("management", why, ("public", "name"))
        exposed = [host.name for host in cloud.hosts if exposed_network(host)]
        if exposed and not cloud.ssh_sources:
            why = f"anyone can connect to sshd on {listed(exposed)}, through the address at which nines logs in"
            yield SSHD.found("sshd", why, ("hosts", exposed[0], "ssh"))


def passwords_in_clear(cloud: Cloud) -> Iterable[Finding]:
    for name in ("galera", "rabbitmq"):
        if is_external(cloud, name) and not cloud.services[name].options["ca_file"]:
            why = f"services.{name} has no ca_file, so passwords, tokens and data reach that server in clear"
            yield PASSWORD.found(name, why, ("services", name))
    for name, domain in _entries(cloud, "keystone", "domains").items():
        if domain["ldap"] and not domain["ldap"]["ca_file"]:
            why = f"the domain {name} has no ca_file, so its users' passwords reach the LDAP server in clear"
            yield PASSWORD.found("keystone", why, ("services", "keystone", "domains", name, "ldap"))
    for name, receiver in _entries(cloud, "monitoring", "receivers").items():
        webhook: Mapping[str, Any] = receiver["webhook"] or {}
        url = urlsplit(str(webhook.get("url") or ""))
        if url.scheme == "http" and url.password:
            why = f"the webhook of {name} has a password in an http:// URL"
            loc = ("services", "monitoring", "receivers", name, "webhook")
            yield PASSWORD.found("monitoring", why, loc, fix="Use an https:// URL, or accept this finding.")


def _entries(cloud: Cloud, service: str, key: str) -> Mapping[str, Any]:
    options: Mapping[str, Any] = cloud.services[service].options if service in cloud.services else {}
    return options.get(key) or {}
