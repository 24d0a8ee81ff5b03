"""A site with its own networks, storage and directory."""

import os
from pathlib import Path

import ldap_server
import pytest
from running_lab import NUMBER, write_edited


@pytest.fixture(scope="session")
def cloud_file(tmp_path_factory, lab_state):
    secrets = Path(os.environ["NINES_STATE"]) / "ldap"  # outlives the run, as a kept lab does
    ldap_server.write_secrets(secrets)
    text, path = Path(__file__).with_name("site.yaml").read_text(), tmp_path_factory.mktemp("cloud") / "test.yaml"
    return write_edited(text, path, ("/LDAP_FOLDER", str(secrets)), ("10.75.", f"10.{NUMBER}."))
