"""The Tempest plugins of optional services. All are installed; their tests run only in a cloud with the service."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Plugin:
    service: str
    package: str
    """The first part of its test IDs."""
    area: str
    smoke: tuple[str, ...] = ()
    """Further scenarios that get the tag `smoke`."""


PLUGINS = (
    Plugin("designate", "designate_tempest_plugin", "dns"),
    Plugin(
        "octavia",
        "octavia_tempest_plugin",
        "load balancer",
        # Its only smoke test needs an HTTP listener and ROUND_ROBIN. These are for layer 4 and SOURCE_IP_PORT.
        smoke=(
            "test_source_ip_port_tcp_traffic",
            "test_load_balancer_ipv4_CRUD",
            "test_TCP_SIP_pool_with_listener_CRUD",
            "test_UDP_SIP_pool_with_listener_CRUD",
        ),
    ),
)


def with_smoke_tag(tagged: str) -> str:
    """A line of the test list, with that tag if `Plugin.smoke` names the test."""
    plugin = plugin_of(tagged)
    named = plugin and ".scenario." in tagged and any(f".{name}[" in tagged for name in plugin.smoke)
    return f"{tagged[:-1]},smoke]" if named else tagged


def plugin_of(test_id: str) -> Plugin | None:
    return next((each for each in PLUGINS if test_id.startswith(f"{each.package}.")), None)
