"""Two regions with one Keystone."""

import pytest
from regions_support import regions_file


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    return regions_file(tmp_path_factory.mktemp("cloud"))
