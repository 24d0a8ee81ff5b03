"""Two regions with one Keystone, of which the second is the standby."""

import pytest
from regions_support import regions_file
from running_lab import write_edited


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    file = regions_file(tmp_path_factory.mktemp("cloud"))
    return write_edited(file.read_text(), file, ("# standby:", "standby:"))
