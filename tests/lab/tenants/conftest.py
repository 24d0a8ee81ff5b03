"""The default lab with one controller and one network host, which leaves CPU for several customers."""

import pytest
from cloud_files import default
from running_lab import write_edited

FEWER_HOSTS = (
    ("c[1-3]:  # c1, c2 and c3; the ranges below expand in lockstep", "c1:"),
    ("[control]\n    rack: r[1-3]", "[control]\n    rack: r1"),
    ("[11-13]", "11"),
    ("n[1-2]:", "n1:"),
    ("[network]\n    rack: r[1-2]", "[network]\n    rack: r1"),
    ("[21-22]", "21"),
)
MORE = """
internal: {tls: true}

accept:
  QUORUM-ONE: no test here stops the controller
  SPOF-HOST: no test here stops the controller or the network host
  SPOF-RACK: no test here stops a rack
"""


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory):
    file = default(tmp_path_factory.mktemp("cloud"), busy=True)
    return write_edited(file.read_text() + MORE, file, *FEWER_HOSTS)
