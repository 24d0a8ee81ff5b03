"""The default lab with Heat, and without network and compute hosts."""

import pytest
from cloud_files import default


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    return default(tmp_path_factory.mktemp("cloud"), guests=False, services="  heat: {}\n")
