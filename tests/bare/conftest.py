"""One cloud on bare hosts, shared by all tests of this folder. The tests run in order."""

import bare_site
import pytest
from running_lab import RunningLab


@pytest.fixture(scope="session")
def site(lab_state, request):
    """The initially bare hosts and their cloud file."""
    keep = request.config.getoption("--keep")
    if not keep:
        bare_site.remove()
    try:
        yield RunningLab(bare_site.install())
    finally:
        if not keep:
            bare_site.remove()
