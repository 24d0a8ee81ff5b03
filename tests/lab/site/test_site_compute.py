"""CPU pinning on g1, which has one dedicated and one shared CPU."""

from __future__ import annotations

import os
import re

import pytest

from fournines.model.names import DEMO
from fournines.services.openstack.nova.options import cpu_set, options_on

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def placement(sdk, host, what):
    (provider,) = [each for each in sdk.placement.resource_providers() if each.name.partition(".")[0] == host]
    return sdk.placement.get(f"/resource_providers/{provider.id}/{what}").json()[what]


def test_placement_has_the_cpus_of_each_host(lab, sdk):
    options = options_on(lab.cloud, lab.cloud.host("g1"))
    found = {
        name: (each["total"], each["allocation_ratio"]) for name, each in placement(sdk, "g1", "inventories").items()
    }
    assert found["PCPU"] == (len(cpu_set(options.dedicated_cpus)), 1)
    assert found["VCPU"] == (len(cpu_set(options.shared_cpus)), options.cpu_allocation_ratio)
    other = placement(sdk, "a1", "inventories")
    assert "PCPU" not in other
    assert other["VCPU"]["allocation_ratio"] == 4


def test_a_pinned_guest_gets_the_dedicated_cpu_and_keeps_it(lab, sdk, tmp_path):
    (cpu,) = cpu_set(options_on(lab.cloud, lab.cloud.host("g1")).dedicated_cpus)
    flavor = sdk.compute.create_flavor(name="nines-pinned", vcpus=1, ram=128, disk=1)
    server = None
    try:
        sdk.compute.create_flavor_extra_specs(flavor, {"hw:cpu_policy": "dedicated"})
        image = next(sdk.image.images(name=DEMO))
        server = sdk.compute.create_server(name="pinned", flavor_id=flavor.id, image_id=image.id, networks="none")
        server = sdk.compute.wait_for_server(server, wait=100)
        assert server.compute_host == "g1"
        assert placement(sdk, "g1", "usages")["PCPU"] == 1
        assert lab.on("g1", "virsh", "-q", "vcpupin", server.id).split() == ["0", str(cpu)]
        written = re.search(r"dedicated_cpus: [^,}\n]+", lab.file.read_text())[0]
        removed = lab.edited_file(tmp_path, (written, "dedicated_cpus: null"))
        assert "PREFLIGHT-BLOCKED" in lab.nines("plan", file=removed, exits=(1,)).stderr
    finally:
        if server:
            sdk.compute.delete_server(server)
            sdk.compute.wait_for_delete(server)
        sdk.compute.delete_flavor(flavor)
