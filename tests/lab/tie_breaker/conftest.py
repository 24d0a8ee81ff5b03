"""Two controllers and a tie-breaker."""

import pytest
from pair_support import tie_breaker_file


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    return tie_breaker_file(tmp_path_factory.mktemp("cloud"))
