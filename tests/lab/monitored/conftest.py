"""The default lab with monitoring and central logs. Its syslog server is down, except in one test."""

import pytest
from cloud_files import default
from receivers import SERVICES, receiving


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    return default(tmp_path_factory.mktemp("cloud"), busy=True, services=SERVICES)


@pytest.fixture(scope="session", autouse=True)
def inbox():
    """Listens before the lab is built, since failed notifications are an alert too."""
    with receiving() as received:
        yield received
