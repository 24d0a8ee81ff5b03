"""clouds/cells.yaml."""

import pytest
from cloud_files import example


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    return example(tmp_path_factory.mktemp("cloud"), "cells", "10.84.")
