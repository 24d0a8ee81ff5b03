"""One cloud on bare hosts, shared by all tests of this folder. The tests run in order."""

import bare_site
import pytest


@pytest.fixture(scope="session")
def site(lab_state, request):
    """The initially bare hosts and their cloud file."""
    with bare_site.installed(request.config.getoption("--keep")) as found:
        yield found
