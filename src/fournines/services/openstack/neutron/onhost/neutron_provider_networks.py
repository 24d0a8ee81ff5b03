"""Creates, updates and deletes provider networks and their subnets. Safe to repeat.

    neutron_provider_networks.py < {keystone, password, neutron, mark, networks: [body], subnets: [{segment, body}],
                                    subnets_only: [segment]}

A network is identified by its segment, [physical network, VLAN or null], and a subnet by that and its CIDR. Only those
of the admin project with the description `mark` are deleted, and Neutron refuses that while they have ports.
"""

from typing import Any

from fournines.services.openstack.common.onhost.openstack_api import call_api, request

URL = f"{request['neutron']}/v2.0"
_FIXED = ("cidr", "ip_version", "ipv6_address_mode")


def segment(network: "dict[str, Any]") -> "list[Any]":
    return [network.get("provider:physical_network"), network.get("provider:segmentation_id")]


def ensure(kind: str, found: "dict[str, Any] | None", body: "dict[str, Any]") -> "dict[str, Any]":
    if found is None:
        return call_api("POST", f"{URL}/{kind}s", {kind: body})[kind]
    changed = {key: value for key, value in body.items() if key not in _FIXED and found.get(key) != value}
    return call_api("PUT", f"{URL}/{kind}s/{found['id']}", {kind: changed})[kind] if changed else found


def ensure_subnets(network: "dict[str, Any]") -> None:
    wanted = {each["body"]["cidr"]: each["body"] for each in request["subnets"] if each["segment"] == segment(network)}
    existing = {each["cidr"]: each for each in call_api("GET", f"{URL}/subnets?network_id={network['id']}")["subnets"]}
    for cidr, subnet in existing.items():
        if cidr not in wanted and subnet["description"] == request["mark"] and subnet["project_id"] == admin:
            call_api("DELETE", f"{URL}/subnets/{subnet['id']}")
    for cidr, body in wanted.items():
        ensure("subnet", existing.get(cidr), {**body, "network_id": network["id"]})


admin = call_api("GET", f"{request['keystone']}/projects?name=admin&domain_id=default")["projects"][0]["id"]
networks = call_api("GET", f"{URL}/networks?project_id={admin}")["networks"]
for each in networks:
    if each["description"] == request["mark"] and segment(each) not in map(segment, request["networks"]):
        call_api("DELETE", f"{URL}/networks/{each['id']}")
    elif segment(each) in request["subnets_only"]:
        ensure_subnets(each)
for declared in request["networks"]:
    current = next((each for each in networks if segment(each) == segment(declared)), None)
    ensure_subnets(ensure("network", current, declared))
