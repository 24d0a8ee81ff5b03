"""What a compute host keeps of its memory."""

from __future__ import annotations

from dataclasses import replace

from fournines.model import Cloud
from fournines.services.openstack.nova.compute import kept_memory


def test_guests_are_not_given_what_the_host_itself_needs(cloud: Cloud) -> None:
    compute, storage = cloud.host("g1"), cloud.host("s1")
    assert kept_memory(cloud, compute) == 1024
    metal = replace(cloud, provider="ssh")
    assert kept_memory(metal, compute) == 4096
    assert kept_memory(metal, replace(compute, memory_gigabytes=100)) == 4096 + 5120
    assert kept_memory(metal, replace(compute, memory_gigabytes=6)) == 1536 + 307
    osds = len(storage.disks)
    assert osds
    assert kept_memory(metal, replace(compute, disks=storage.disks)) == 4096 + osds * 5120


def test_nor_what_a_controller_needs(cloud: Cloud) -> None:
    """Else guests would have the kernel end the database."""
    both = replace(cloud.host("g1"), roles=frozenset({"control", "compute"}))
    galera = cloud.services["galera"]
    large = replace(galera, options={**galera.options, "buffer_pool_megabytes": 16384})
    metal = replace(cloud, provider="ssh", services={**cloud.services, "galera": large})
    assert kept_memory(metal, both) > 4096 + 4096 + 16384
    external = replace(metal, services={**cloud.services, "galera": replace(large, hosts=())})
    assert kept_memory(metal, both) - kept_memory(external, both) == 16384 * 5 // 4
    assert kept_memory(external, both) > 4096 + 4096
