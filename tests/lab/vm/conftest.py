"""Two emulated servers and a container, shared by the tests of a module."""

import pytest
import vm_site
from qemu_pair import bmcs


@pytest.fixture(scope="module")
def site(lab_state, request):
    keep, rack = request.config.getoption("--keep"), vm_site.RACK
    if not keep:
        vm_site.remove()
    try:
        found = vm_site.install(request.module.CLOUD_FILE, request.module.CPU_OF_V2)
        with bmcs(found.vms.values(), rack.state.vault(), rack.gateway, rack.bmc_password_file.read_text().strip()):
            yield found
    finally:
        if not keep:
            vm_site.remove()
