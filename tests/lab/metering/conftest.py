"""The default lab with Ceilometer and Aodh."""

import pytest
from cloud_files import default


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    return default(tmp_path_factory.mktemp("cloud"), services="  ceilometer: {interval_seconds: 60}\n  aodh: {}\n")
