"""A guest on Ceph keeps running during a snapshot.

Nova clones the disk into the images pool and sets the image's location in Glance. If either is forbidden, it suspends
the guest until the whole disk has been copied to a file on the compute host.
"""

from __future__ import annotations

import configparser
import json

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault


def test_nova_may_write_to_the_images_pool(cloud: Cloud, vault: Vault) -> None:
    images = configparser.RawConfigParser()
    images.read_string(glance_files(cloud, vault)["/etc/glance/glance-api.conf"])
    step = next(step for step in catalogue()["nova"].steps(cloud, vault) if "Ceph pools" in step.name)
    caps = json.loads(step.run.stdin)["users"]["client.nova"]["caps"]
    assert f"profile rbd pool={images['ceph']['rbd_store_pool']}" in caps["osd"].split(", ")


def test_only_services_may_set_an_image_location(cloud: Cloud, vault: Vault) -> None:
    files = glance_files(cloud, vault)
    assert "show_multiple_locations = true" in files["/etc/glance/glance-api.conf"].splitlines()
    # The last file in name order wins, and Debian's is 00_default_policy.yaml.
    policy = files["/etc/glance/policy.d/90-fournines.yaml"]
    assert policy == '"set_image_location": "rule:context_is_admin or service_roles:service"\n'


def glance_files(cloud: Cloud, vault: Vault) -> dict[str, str]:
    """Path -> content."""
    host = cloud.services["glance"].hosts[0]
    return {
        each.path: each.content
        for each in catalogue()["glance"].resources(cloud, host, vault)
        if isinstance(each, File)
    }
