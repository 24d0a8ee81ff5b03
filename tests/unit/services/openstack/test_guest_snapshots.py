"""A guest on Ceph runs on while an image is made of it.

Nova clones its disk into the pool of images and tells Glance where that lies. Where it may not do either, it suspends
the guest until all of the disk has been copied to a file on the compute host.
"""

from __future__ import annotations

import configparser
import json

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault


def test_nova_may_clone_a_guests_disk_to_where_images_lie(cloud: Cloud, vault: Vault) -> None:
    images = configparser.RawConfigParser()
    images.read_string(glance_files(cloud, vault)["/etc/glance/glance-api.conf"])
    step = next(step for step in catalogue()["nova"].steps(cloud, vault) if "in Ceph" in step.name)
    caps = json.loads(step.run.stdin)["users"]["client.nova"]["caps"]
    assert f"profile rbd pool={images['ceph']['rbd_store_pool']}" in caps["osd"].split(", ")


def test_glance_is_told_where_an_image_lies_by_services_alone(cloud: Cloud, vault: Vault) -> None:
    files = glance_files(cloud, vault)
    assert "show_multiple_locations = true" in files["/etc/glance/glance-api.conf"].splitlines()
    # Debian's own file in that folder is 00_default_policy.yaml: the last one counts.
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
