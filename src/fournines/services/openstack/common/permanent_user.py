"""A service user whose ID is stored elsewhere, so that a rotation changes its password instead of replacing it."""

from __future__ import annotations

from dataclasses import dataclass, replace

from fournines.model.cloud import Cloud
from fournines.model.steps import Step
from fournines.services.openstack.common import admin_steps, database
from fournines.services.openstack.common.oslo import account, regional
from fournines.state import Vault


@dataclass(frozen=True, slots=True)
class PermanentUser:
    name: str
    purpose: str
    """The start of its description. The rest names the password that it has."""
    project: str | None = None
    """The project in which it has `role`."""
    role: str = "reader"
    program: str = "keystone_user.py"

    def generation(self, cloud: Cloud, vault: Vault) -> str:
        """The password's name: that of the oldest valid generation, so it changes in a rotation's last phase."""
        return vault.generations("keystone").valid(regional(cloud, self.name))[0]

    def password(self, cloud: Cloud, vault: Vault) -> str:
        return vault.password(account(self.generation(cloud, vault)))

    def step(self, cloud: Cloud, vault: Vault) -> Step:
        """Directly before the user's daemons restart: after a change of the password, they cannot log in until then."""
        user = regional(cloud, self.name)
        description = f"{self.purpose}, with the password of {self.generation(cloud, vault)}"
        query = (
            "SELECT count(*) FROM keystone.user u JOIN keystone.local_user l ON l.user_id = u.id WHERE"
            f" (l.domain_id, l.name, JSON_VALUE(u.extra, '$.description')) = ('default', '{user}', '{description}')"
        )
        if self.project:
            query += " AND u.id IN (SELECT actor_id FROM keystone.assignment)"
        found = admin_steps.identity_step(
            cloud,
            vault,
            name=f"set up the user {user}",
            done=database.sql(f"the user {user} and its password", query, "1"),
            program=self.program,
            project=self.project,
            role=self.role,
            user=user,
            user_password=self.password(cloud, vault),
            description=description,
        )
        return replace(found, when="before")
