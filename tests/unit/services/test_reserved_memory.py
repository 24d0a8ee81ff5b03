"""The memory that a compute host reserves for itself."""

from __future__ import annotations

from dataclasses import replace

from fournines.model import Cloud
from fournines.services.openstack.nova.compute import reserved_memory


def test_reserved_memory_covers_the_host_and_its_osds(cloud: Cloud) -> None:
    compute, storage = cloud.host("g1"), cloud.host("s1")
    assert reserved_memory(cloud, compute) == 1024
    metal = replace(cloud, provider="ssh")
    assert reserved_memory(metal, compute) == 4096
    assert reserved_memory(metal, replace(compute, memory_gigabytes=100)) == 4096 + 5120
    assert reserved_memory(metal, replace(compute, memory_gigabytes=6)) == 1536 + 307
    osds = len(storage.disks)
    assert osds
    assert reserved_memory(metal, replace(compute, disks=storage.disks)) == 4096 + osds * 5120


def test_reserved_memory_covers_a_colocated_control_plane(cloud: Cloud) -> None:
    """Otherwise guests could make the OOM killer end the database."""
    both = replace(cloud.host("g1"), roles=frozenset({"control", "compute"}))
    galera = cloud.services["galera"]
    large = replace(galera, options={**galera.options, "buffer_pool_megabytes": 16384})
    metal = replace(cloud, provider="ssh", services={**cloud.services, "galera": large})
    assert reserved_memory(metal, both) > 4096 + 4096 + 16384
    external = replace(metal, services={**cloud.services, "galera": replace(large, hosts=())})
    assert reserved_memory(metal, both) - reserved_memory(external, both) == 16384 * 5 // 4
    assert reserved_memory(external, both) > 4096 + 4096
