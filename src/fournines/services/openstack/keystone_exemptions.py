"""Exempts the cloud's own accounts from Keystone's `[security_compliance]`, which would otherwise stop the cloud.

New service users are exempt from their creation (`onhost/keystone_objects.py`). This covers `admin` and older ones.
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.steps import Step
from fournines.services.openstack.common import admin_steps, database

_OPTION_IDS = ("1000", "1001", "1002", "1004")
"""Keystone's user options that ignore the change upon first use, password expiry, lockout and inactivity."""
_USERS = (
    "SELECT user_id FROM keystone.local_user WHERE (domain_id, name) = ('default', 'admin') OR user_id IN ("
    "SELECT a.actor_id FROM keystone.assignment a JOIN keystone.project p ON p.id = a.target_id WHERE"
    f" (p.domain_id, p.name) = ('default', 'service') OR p.is_domain AND p.name = '{admin_steps.STACK_ADMIN[0]}')"
)
"""By role assignment, because their names differ by region and after each rotation."""


def steps(cloud: Cloud) -> Iterable[Step]:
    """In SQL, so that it precedes the restart that enforces a policy, and works once `admin` cannot log in."""
    keystone = cloud.services["keystone"]
    sections = {section.lower() for entry in keystone.overrides.values() for section in entry.config}
    if not keystone.options.get("lockout") and "security_compliance" not in sections:
        return
    options = " UNION ".join(f"SELECT '{each}' AS id" for each in _OPTION_IDS)
    missing = (
        f"FROM ({_USERS}) u JOIN ({options}) o WHERE (u.user_id, o.id) NOT IN"
        " (SELECT user_id, option_id FROM keystone.user_option WHERE option_value = 'true')"
    )
    yield Step(
        name="exempt the admin and service users from lockout and expiry",
        host=database.hosts(cloud)[0].name,
        when="before",
        done=database.sql("the exemptions", f"SELECT count(*) {missing}", "0"),
        run=database.write(
            f"REPLACE INTO keystone.user_option (user_id, option_id, option_value) SELECT u.*, o.id, 'true' {missing}"
        ),
    )
