"""These tests start their own hosts, some from an edited copy of this cloud."""

import pytest
from cloud_files import default


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    return default(tmp_path_factory.mktemp("cloud"), guests=False)
