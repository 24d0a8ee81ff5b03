"""clouds/anycast.yaml: controllers in routed racks."""

import pytest
from cloud_files import example


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    return example(tmp_path_factory.mktemp("cloud"), "anycast", "10.88.")
