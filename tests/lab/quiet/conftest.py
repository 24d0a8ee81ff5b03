"""The default lab with rare health checks, for long tests that measure no failover."""

import pytest
from cloud_files import quiet


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    return quiet(tmp_path_factory.mktemp("cloud"))
