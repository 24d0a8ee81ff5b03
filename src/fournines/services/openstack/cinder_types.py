"""Cinder's volume types: an encrypted one, one for multi-attach, and one for each of Ceph's device classes."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.names import ENCRYPTED_TYPE
from fournines.model.steps import PreflightCheck, Step
from fournines.services.ceph.options import is_external, options
from fournines.services.openstack.cinder_backends import CLASS_PREFIX, configured, in_own_ceph
from fournines.services.openstack.common import admin_steps, database, oslo
from fournines.state import Vault

ONLY_ON_REQUEST: oslo.Options = {"filter_function": "extra.volume_backend_name == stats.volume_backend_name"}
"""For a class's backend. Otherwise a volume of the default type would go to whichever class has most room, and Cinder
refuses to tie a type to a backend once it has volumes."""
MULTIATTACH_TYPE = "multiattach"
_LUKS = "LUKS, with a key in Barbican"
_ENCRYPTED, _REPLICATED = f"[scs:encrypted] {_LUKS}", f"[scs:encrypted, replicated] {_LUKS}"
"""Descriptions that name the type's aspects as Sovereign Cloud Stack's standard 0114 specifies."""


def scheduler_options(cloud: Cloud) -> oslo.Options:
    """Cinder's default filters, and the one that evaluates `filter_function`."""
    filters = ("AvailabilityZoneFilter", "CapacityFilter", "CapabilitiesFilter", "DriverFilter")
    return {"scheduler_default_filters": filters} if options(cloud).classes else {}


def encrypted_step(cloud: Cloud, vault: Vault) -> Step:
    """The step that creates a volume type with LUKS, unless the cloud has volume types of its own.

    It keeps that type's description true, unless the operator has changed it. The type may use any backend, and only
    the cloud's own Ceph is known to replicate.
    """
    replicated = not is_external(cloud) and configured(cloud).keys() <= in_own_ceph(cloud).keys()
    description = _REPLICATED if replicated else _ENCRYPTED
    outdated = [each for each in (_LUKS, _ENCRYPTED, _REPLICATED) if each != description]
    types = "SELECT 1 FROM cinder.volume_types WHERE deleted = 0"
    differences = [
        f"SELECT 1 FROM DUAL WHERE NOT EXISTS ({types} AND name <> '__DEFAULT__' AND name NOT LIKE 'fournines-%')",
        f"{types} AND BINARY name = '{ENCRYPTED_TYPE}' AND BINARY description IN {tuple(outdated)}",
    ]
    return admin_steps.step(
        cloud,
        vault,
        name=f"create the volume type {ENCRYPTED_TYPE}",
        done=admin_steps.no_differences("a volume type", differences),
        program="cinder_encrypted_type.py",
        cinder=admin_steps.url(cloud, "cinder"),
        type=ENCRYPTED_TYPE,
        description=description,
        outdated=outdated,
    )


def multiattach_steps(cloud: Cloud, vault: Vault) -> Iterable[Step]:
    """The step that creates a type whose volumes several guests can attach, unless the cloud has types of its own."""
    if MULTIATTACH_TYPE in options(cloud).classes:
        return
    own = (
        f"SELECT 1 FROM cinder.volume_types WHERE deleted = 0 AND name NOT IN ('__DEFAULT__', '{ENCRYPTED_TYPE}')"
        " AND name NOT LIKE 'fournines-%'"
    )
    yield admin_steps.step(
        cloud,
        vault,
        name=f"create the volume type {MULTIATTACH_TYPE}",
        done=admin_steps.no_differences("a volume type", [f"SELECT 1 FROM DUAL WHERE NOT EXISTS ({own})"]),
        program="cinder_multiattach_type.py",
        cinder=admin_steps.url(cloud, "cinder"),
        type=MULTIATTACH_TYPE,
    )


def step(cloud: Cloud, vault: Vault) -> Step:
    """The step that creates the types of the listed classes, and deletes those of other classes."""
    wanted = {name: f"{CLASS_PREFIX}{name}" for name in options(cloud).classes}
    types = (
        "SELECT 1 FROM cinder.volume_types t JOIN cinder.volume_type_extra_specs s ON s.volume_type_id = t.id"
        " WHERE t.deleted = 0 AND s.deleted = 0 AND s.key = 'volume_backend_name'"
    )
    backends = ", ".join(f"'{backend}'" for backend in ("", *wanted.values()))
    differences = [
        f"{types} AND s.value = CONCAT('{CLASS_PREFIX}', t.name) AND s.value NOT IN ({backends})",
        *(
            f"SELECT 1 FROM DUAL WHERE NOT EXISTS ({types} AND t.name = '{name}' AND s.value = '{backend}')"
            for name, backend in wanted.items()
        ),
    ]
    return admin_steps.step(
        cloud,
        vault,
        name="create the volume types of Ceph's device classes",
        done=admin_steps.no_differences("a volume type for each device class", differences),
        program="cinder_class_types.py",
        cinder=admin_steps.url(cloud, "cinder"),
        types=wanted,
        prefix=CLASS_PREFIX,
    )


def removed_services(cloud: Cloud) -> str:
    """A query for (binary, host) of the services of classes that are no longer listed."""
    return f"SELECT s.binary, s.host FROM cinder.services s WHERE s.deleted = 0 AND {_removed(cloud, 's.host')}"


def preflight_checks(cloud: Cloud) -> Iterable[PreflightCheck]:
    yield from database.preflight_checks(
        cloud,
        "SELECT CONCAT(COUNT(*), ' volumes are in a device class that is no longer listed') FROM cinder.volumes"
        f" WHERE deleted = 0 AND {_removed(cloud, 'host')} HAVING COUNT(*) > 0",
        "restore services.ceph.classes, and first delete or retype those volumes",
    )
    for name in options(cloud).classes:
        yield from database.preflight_checks(
            cloud,
            f"SELECT 'the volume type {name} exists, and is not that of the device class' FROM cinder.volume_types t"
            f" WHERE t.deleted = 0 AND t.name = '{name}' AND NOT EXISTS (SELECT 1 FROM cinder.volume_type_extra_specs s"
            f" WHERE s.volume_type_id = t.id AND s.deleted = 0 AND s.value = '{CLASS_PREFIX}{name}')",
            f"rename it: openstack volume type set --name OTHER {name}",
        )


def _removed(cloud: Cloud, column: str) -> str:
    """The condition that HOST@BACKEND or HOST@BACKEND#POOL belongs to a class that is no longer listed."""
    listed = (f"%@{CLASS_PREFIX}{name}{pool}" for name in options(cloud).classes for pool in ("", "#%"))
    return f"{column} LIKE '%@{CLASS_PREFIX}%'" + "".join(f" AND {column} NOT LIKE '{each}'" for each in listed)
