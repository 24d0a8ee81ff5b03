"""The flavors that a new cloud starts with."""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.model.steps import Step
from fournines.services.openstack.common import admin_steps, database
from fournines.state import Vault

FLAVORS = {
    "m1.tiny": {"vcpus": 1, "ram": 512, "disk": 5},
    "m1.small": {"vcpus": 1, "ram": 2048, "disk": 20},
    "m1.medium": {"vcpus": 2, "ram": 4096, "disk": 40},
    "m1.large": {"vcpus": 4, "ram": 8192, "disk": 80},
    "m1.xlarge": {"vcpus": 8, "ram": 16384, "disk": 160},
}
"""Memory in MiB, disk in GiB."""


def step(cloud: Cloud, vault: Vault) -> Step:
    """The step that creates the missing flavors, unless the cloud has flavors of its own. None is ever changed."""
    names = ", ".join(f"'{name}'" for name in FLAVORS)
    own = f"name NOT IN ({names}) AND name NOT REGEXP '^(four)?nines-'"
    query = f"SELECT COALESCE(SUM({own}) > 0 OR SUM(name IN ({names})) = {len(FLAVORS)}, 0) FROM nova_api.flavors"
    return admin_steps.step(
        cloud,
        vault,
        name="create the default flavors",
        done=database.sql("the default flavors", query, "1"),
        program="nova_flavors.py",
        nova=admin_steps.url(cloud, "nova"),
        flavors=FLAVORS,
    )
