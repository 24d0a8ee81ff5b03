"""The defaults of kolla-ansible that the conversion depends on."""

from __future__ import annotations

import re

_CORE = ("glance", "heat", "horizon", "keystone", "neutron", "nova")
DEFAULTS = {
    "network_interface": "eth0",
    "api_interface": "{{ network_interface }}",
    "tunnel_interface": "{{ network_interface }}",
    "migration_interface": "{{ api_interface }}",
    "kolla_external_vip_interface": "{{ network_interface }}",
    "kolla_external_vip_address": "{{ kolla_internal_vip_address }}",
    "kolla_internal_fqdn": "{{ kolla_internal_vip_address }}",
    "neutron_external_interface": "eth1",
    "neutron_plugin_agent": "openvswitch",
    "enable_openstack_core": "yes",
    **{f"enable_{project}": "{{ enable_openstack_core }}" for project in _CORE},
    **{f"enable_{name}": "yes" for name in ("haproxy", "mariadb", "memcached", "rabbitmq")},
    "node_custom_config": "{{ node_config }}/config",
    "kolla_certificates_dir": "{{ node_config }}/certificates",
    "kolla_external_fqdn_cert": "{{ kolla_certificates_dir }}/haproxy.pem",
    "kolla_internal_fqdn_cert": "{{ kolla_certificates_dir }}/haproxy-internal.pem",
}

_OTHERS = re.compile(
    r"enable_(aodh|ceilometer|designate|masakari|octavia|neutron_provider_networks)|(glance|cinder|nova)_backend_ceph"
    r"|ceph_(cluster|(glance|cinder|cinder_backup|nova)_(user|pool_name))|cinder_backend_ceph_name"
    r"|kolla_(internal_vip_address|external_fqdn|enable_tls_\w+)|database_(address|port|user)|container_http_proxy"
    r"|neutron_(physical_networks|tenant_network_types|ovn_distributed_fip|dnsmasq_dns_servers)|designate_ns_record"
    r"|openstack_(region_name|logging_debug|service_(rpc_)?workers)|nova_compute_virt_type|fernet_token_expiry"
)


def in_playbook(name: str) -> bool:
    """Whether the playbook's group_vars/all define the variable. They outrank the inventory's group_vars/all and its
    `[GROUP:vars]`, which the defaults of a role do not."""
    return name in DEFAULTS or bool(_OTHERS.fullmatch(name))
