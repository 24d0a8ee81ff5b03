"""A guest with a PCI device migrates only when stopped."""

from types import SimpleNamespace

from openstack.compute.v2.server import Server

from fournines.ops.maintain import compute


def test_a_running_guest_with_a_pci_device_blocks_the_drain():
    def server(name, status, power, **specs):
        flavor = {"original_name": "f", "extra_specs": specs}
        return Server(id=name, name=name, status=status, power_state=power, compute_host="g1", flavor=flavor)

    gpu = {"pci_passthrough:alias": "a100:1"}
    listed = [server("plain", "ACTIVE", 1), server("running", "ACTIVE", 1, **gpu), server("off", "SHUTOFF", 4, **gpu)]
    guests = compute._guests(SimpleNamespace(compute=SimpleNamespace(servers=lambda **_: listed)), "g1")
    names = [[guest.name for guest in kind] for kind in (guests.movable, guests.stuck, guests.cold)]
    assert names == [["plain"], ["running"], ["off"]]
