"""Two controllers, active/backup."""

import pytest
from pair_support import pair_file


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    return pair_file(tmp_path_factory.mktemp("cloud"))
