"""The broker's users and virtual hosts."""

from __future__ import annotations

import base64
import hashlib
import json

from fournines.model import cells
from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Command, Step
from fournines.services import catalogue
from fournines.services.failover.disk import disk_of
from fournines.services.rabbitmq import node, streams
from fournines.state import Vault

PROBE = "nines"
"""The client name of the health check."""


def account(service: str) -> str:
    """The name of a user's password in the vault."""
    return f"rabbitmq {service}"


def login(vault: Vault, service: str) -> tuple[str, str]:
    """The user and password with which the service connects."""
    user = vault.generations("rabbitmq").name(service)
    return user, vault.password(account(user))


def _vhosts(cloud: Cloud, cell: str | None) -> dict[str, str]:
    """Client -> its virtual host: one for each service, and `/` for the health check."""
    broker = cells.name_in("rabbitmq", cell)
    needing = [name for name, each in cloud.services.items() if any(need.target == broker for need in each.needs)]
    clients = {catalogue()[name].part_of or name for name in needing}
    return {PROBE: "/", **{name: name for name in sorted(clients)}}


def delete_retired(cloud: Cloud, vault: Vault, host: Host) -> Step:
    """Importing definitions deletes no user."""
    names = (
        "nines",
        *(user for client in _vhosts(cloud, host.cell) for user in vault.generations("rabbitmq").invalid(client)),
    )
    listed = 'all=$(rabbitmqctl -s list_users); found=$(echo "$all" | cut -f1 | grep -xF "$(printf "%s\\n" "$@")" || :)'
    if disk_of(cloud, "rabbitmq"):
        listed = f"systemctl is-active --quiet {node.DAEMON} || exit 0; {listed}"
    delete = f'{listed}; for user in $found; do rabbitmqctl delete_user "$user"; done'
    return Step(
        name="delete the retired RabbitMQ users",
        host=host.name,
        done=Command(
            awaits="retired users to be deleted", argv=("sh", "-ec", f'{listed}; test -z "$found"', *names), timeout=60
        ),
        run=Command(argv=("sh", "-ec", delete, *names), timeout=600),
    )


def definitions(cloud: Cloud, vault: Vault, cell: str | None = None) -> str:
    """The users and virtual hosts that each broker imports at a start or reload."""
    vhosts = _vhosts(cloud, cell)
    users = {user: vhost for client, vhost in vhosts.items() for user in vault.generations("rabbitmq").valid(client)}
    everything = dict.fromkeys(("configure", "write", "read"), ".*")
    return (
        json.dumps(
            {
                "users": [
                    {
                        "name": user,
                        "password_hash": _hash(vault.password(account(user))),
                        "hashing_algorithm": "rabbit_password_hashing_sha256",
                        "tags": [],
                        "limits": {},
                    }
                    for user in users
                ],
                "vhosts": [{"name": vhost, "default_queue_type": "quorum"} for vhost in vhosts.values()],
                "permissions": [{"user": user, "vhost": vhost, **everything} for user, vhost in users.items()],
                **streams.definitions(cloud, vhosts.values()),
            },
            indent=1,
        )
        + "\n"
    )


def _hash(password: str) -> str:
    """RabbitMQ's format: four bytes of salt, then the SHA-256 of salt and password. The salt is derived from the
    password, so that the file is reproducible."""
    salt = hashlib.sha256(b"salt " + password.encode()).digest()[:4]
    return base64.b64encode(salt + hashlib.sha256(salt + password.encode()).digest()).decode()
