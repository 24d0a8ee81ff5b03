"""Values under `config` and `policy` that replace what the cloud's availability rests on."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from fournines.design.checks import Check
from fournines.design.checks._formatting import listed
from fournines.design.checks.design import Design
from fournines.design.checks.finding import Code, Finding
from fournines.model.cloud import Cloud
from fournines.model.overrides import Overrides
from fournines.services import overrides, service_as
from fournines.services.openstack.neutron import physical
from fournines.services.protocols import Overridable

AVAILABILITY = Code(
    "OVERRIDE-AVAILABILITY",
    "warning",
    "an override changes what failover rests on",
    "nines derives timeouts, retries and replication from the cloud's design and its timers. The other checks, the "
    "prediction and the budgets of drills assume those values, and do not see one that is set under `config`.",
    "Remove the override, or measure its effect with `nines drill` and accept the finding.",
)
WIRING = Code(
    "OVERRIDE-WIRING",
    "error",
    "an override replaces an address, identity or key",
    "nines connects the services, and creates the accounts, keys and firewall rules that match. With another value "
    "under `config`, a daemon is cut off from the rest of the cloud, or bypasses what makes it highly available.",
    "Remove the override, or accept the finding if the rest of the cloud is prepared for it.",
)
MTU = Code(
    "OVERRIDE-MTU",
    "warning",
    "an override raises Neutron's MTU above the network's",
    "nines derives Neutron's MTUs from the networks' `mtu`, and verifies that on the hosts. With a larger value under "
    "`config`, small packets pass and large ones may be dropped.",
    "Remove the override, and set `mtu` under `networks` and `physical_networks`.",
)


class Rule(NamedTuple):
    code: Code
    pattern: str
    """Matches SECTION.OPTION in full; for Ceph and Horizon the name alone."""
    effect: str
    instead: str = ""
    """The key of the cloud file that changes it consistently."""


_OSLO = (
    Rule(WIRING, r"\w*database\.(slave_)?connection", "how it reaches the database's writer", "services.galera"),
    Rule(WIRING, r"DEFAULT\.transport_url", "the list of brokers that it fails over between", "services.rabbitmq"),
    Rule(WIRING, r"DEFAULT\.(host|cluster)|.*\.backend_host", "the name under which failover finds the daemon"),
    Rule(WIRING, r"coordination\.backend_url", "the locks that keep active/active daemons apart"),
    Rule(WIRING, r"(fernet_\w+|credential)\.key_repository|simple_crypto_plugin\.kek", "keys that hosts share"),
    Rule(WIRING, r"DEFAULT\.auth_encryption_key|.*\.metadata_proxy_shared_secret", "a key that hosts share"),
    Rule(WIRING, r"federation\.assertion_prefix", "what keeps request headers from being claims", "services.oidc"),
    Rule(WIRING, r"keystone_authtoken\.(auth_url|username|password)", "how it validates tokens through the VIP"),
    Rule(
        AVAILABILITY,
        r".*\.(report_interval|service_down_time|agent_down_time|rpc_response(_max)?_timeout|ha_vrrp_advert_int)",
        "how soon a failure is detected",
        "timers",
    ),
    Rule(
        AVAILABILITY,
        r"oslo_messaging_rabbit\.(heartbeat_\w+|kombu_reconnect_delay|rabbit_(retry_\w+|interval_max))",
        "how soon it leaves a dead broker",
    ),
    Rule(
        AVAILABILITY,
        r"oslo_messaging_rabbit\.(\w*quorum\w*|use_queue_manager|rabbit_stream_fanout|rabbit_ha_queues|ssl)",
        "whether messages survive the loss of a broker",
    ),
    Rule(
        AVAILABILITY,
        r"\w*database\.((db_)?(max_retries|retry_interval)|connection_recycle_time|max_pool_size|max_overflow)",
        "how it rides out a database failover, within the server's connection limit",
    ),
    Rule(
        AVAILABILITY,
        r"cache\.(enabled|backend|\w*expiration_time)|.*\.memcache\w*|catalog\.cache_time",
        "the host-local cache, and how long it may be stale",
    ),
    Rule(
        AVAILABILITY,
        r"(token|revoke|role|identity|resource|(application_)?credential)\.cache_time|.*\.token_cache_time",
        "how soon access that was taken away ends",
    ),
    Rule(AVAILABILITY, r"keystone_authtoken\.http_\w+", "how it rides out a failover of the VIP"),
    Rule(
        AVAILABILITY,
        r"token\.(provider|expiration|allow_expired_window)|fernet_tokens\.max_active_keys",
        "whether every controller has the key of every valid token",
        "services.keystone.token_expiration_seconds",
    ),
    Rule(
        AVAILABILITY,
        r"DEFAULT\.(l3_ha|max_l3_agents_per_router|dhcp_agents_per_network)",
        "the redundancy of routers and DHCP",
        "services.neutron",
    ),
    Rule(
        AVAILABILITY,
        r"DEFAULT\.(allow_automatic_\w+_failover|agent_mode|enable_dvr|router_distributed|ha_vrrp_\w+)",
        "how routers and DHCP fail over",
    ),
    Rule(
        AVAILABILITY,
        r"libvirt\.(images_type|images_rbd_\w+)|DEFAULT\.(resume_guests_state_on_host_boot|vif_plugging_timeout)",
        "whether guests recover from the loss of their host",
    ),
    Rule(
        AVAILABILITY,
        r"libvirt\.live_migration_(scheme|uri|with_native_tls|permit_\w+|timeout_action)",
        "live migration, which empties a host for maintenance",
    ),
    Rule(
        AVAILABILITY,
        r"DEFAULT\.((cpu|ram)_allocation_ratio|reserved_host_memory_mb)",
        "the capacity that is left for evacuations",
        "services.nova-compute",
    ),
    Rule(
        AVAILABILITY,
        r"(host_failure|taskflow_driver_recovery_flows)\..*|DEFAULT\.(host_failure_\w+|wait_period_after_evacuation"
        r"|duplicate_notification_\w+|process_unfinished_\w+)",
        "how guests are evacuated",
    ),
    Rule(AVAILABILITY, r"DEFAULT\.enabled_backends|glance_store\.default_backend", "where data is stored"),
    Rule(AVAILABILITY, r"api\.list_records_by_skipping_down_cells", "whether listings are complete during a failover"),
)
_CEPH = (
    Rule(WIRING, r"fsid|mon_host|(public|cluster)_(network|addr)|key(ring|file)?", "how daemons find each other"),
    Rule(WIRING, r"ms_bind_(port_\w+|msgr\d|ipv\d)|rgw_frontends", "the ports that the firewall and HAProxy expect"),
    Rule(WIRING, r"rgw_keystone_(url|admin_\w+)", "how the gateways reach Keystone through the VIP"),
    Rule(
        AVAILABILITY,
        r"osd_heartbeat_(interval|grace)|osd_mon_report_interval|mon_(lease\w*|election_timeout|tick_interval)"
        r"|paxos_propose_interval|mon_client_(ping|hunt)_\w+|mon_osd_adjust_heartbeat_grace",
        "how soon a failure is detected",
        "timers",
    ),
    Rule(
        AVAILABILITY,
        r"mon_osd_(min_down_reporters|reporter_subtree_level|down_out_\w+|min_(up|in)_ratio)|osd_fast_fail_\w+",
        "when an OSD is marked down or out",
    ),
    Rule(AVAILABILITY, r"osd_pool_default_(min_)?size", "the number of replicas", "services.ceph.size"),
    Rule(AVAILABILITY, r"(osd_)?crush_(location\w*|update_on_start)", "the failure domains of replicas", "racks"),
    Rule(
        AVAILABILITY, r"osd_memory_target", "the memory that is left for others", "services.ceph.osd_memory_megabytes"
    ),
    Rule(AVAILABILITY, r"rgw_max_concurrent_requests", "the load that HAProxy sends", "services.radosgw.requests"),
)
_DJANGO = (
    Rule(WIRING, r"SECRET_KEY|DATABASES|OPENSTACK_KEYSTONE_URL", "what lets every controller serve every session"),
    Rule(WIRING, r"ALLOWED_HOSTS", "the names that health checks and clients use", "public.name"),
    Rule(WIRING, r"WEBROOT|STATIC_(URL|ROOT)", "the paths that health checks and the web server use"),
    Rule(AVAILABILITY, r"SESSION_ENGINE|CACHES", "whether sessions survive the loss of a controller"),
)
_POLICY = (
    Rule(AVAILABILITY, r"identity:(validate|check)_token|service_role|service_api", "calls between services"),
    Rule(
        AVAILABILITY,
        r"os_compute_api:os-(evacuate|services:\w+|migrate-server:\w+|server-external-events:create)|update_agent",
        "calls that evacuation and maintenance need",
    ),
)
_RULES = {"oslo": _OSLO, "ceph": _CEPH, "django": _DJANGO}


class OverridesCheck(Check):
    name = "overrides"
    codes = (AVAILABILITY, WIRING, MTU)

    def check(self, design: Design) -> Iterable[Finding]:
        # One finding for each option, however many services and hosts override it.
        found: dict[tuple[Rule, str], list[tuple[Overrides, tuple[str, ...]]]] = {}
        for name, placement in design.cloud.services.items():
            service = service_as(design.cloud, name, Overridable)
            for entry in placement.overrides.values():
                for rule, key, loc in (*_matches(service, entry), *_large_mtus(design.cloud, entry)):
                    found.setdefault((rule, key), []).append((entry, loc))
        for (rule, key), places in found.items():
            services = list(dict.fromkeys(entry.service for entry, _ in places))
            hosts = list(dict.fromkeys(entry.host or "" for entry, _ in places))
            own = [host for host in hosts if host]
            where = f"{' everywhere, and again' if '' in hosts else ''} on {listed(own)}" if own else ""
            fix = f"Remove the override, and use `{rule.instead}`" if rule.instead else ""
            why = f"{key} of {listed(services)} is overridden{where}. It decides {rule.effect}"
            yield rule.code.found(services[0], why, places[0][1], fix=fix)


def is_wiring(section: str, option: str) -> bool:
    """Whether an override of this oslo.config option is an error."""
    return any(rule.code is WIRING and re.fullmatch(rule.pattern, f"{section}.{option}") for rule in _OSLO)


def _large_mtus(cloud: Cloud, entry: Overrides) -> Iterator[tuple[Rule, str, tuple[str, ...]]]:
    """Like `_matches`, for Neutron's MTUs that are above those of the networks."""
    for each in overrides.settings(entry):
        key, text = f"{each.section}.{each.name}", str(each.value).strip()
        if key == "DEFAULT.global_physnet_mtu":
            limits = [(text, physical.largest_mtu(cloud))]
        elif key == "ml2.path_mtu":
            # 0 lifts the limit, and leaves global_physnet_mtu.
            limits = [(str(physical.largest_mtu(cloud)) if text == "0" else text, cloud.network("tunnel").mtu)]
        elif key == "ml2.physical_network_mtus":
            pairs, known = re.findall(r"([\w-]+)\s*:\s*([0-9]+)", text), cloud.physical_networks
            limits = [(mtu, known[name].mtu) for name, mtu in pairs if name in known]
        else:
            continue
        for mtu, limit in limits:
            if mtu.isdecimal() and float(mtu) > limit:
                effect = f"the size of guests' packets: up to {mtu} bytes, where the network carries {limit}"
                yield Rule(MTU, key, effect), key, each.loc


def _matches(service: Overridable, entry: Overrides) -> Iterator[tuple[Rule, str, tuple[str, ...]]]:
    """The first rule that matches each key of an entry, with the key and its place."""
    rules, sectioned = _RULES[service.config_format or ""], service.config_format == "oslo"
    keys = [
        *(
            (rules, f"{each.section}.{each.name}" if sectioned else each.name, each.loc)
            for each in overrides.settings(entry)
        ),
        *((_POLICY, name, (*entry.loc, "policy", name)) for name in entry.policy),
    ]
    for candidates, key, loc in keys:
        if rule := next((each for each in candidates if re.fullmatch(each.pattern, key)), None):
            yield rule, key, loc
