"""The lifetimes of all caches between a change in Keystone and the request that it refuses.

They add up, because each is filled from the one before it:

    database -> Keystone's records or role assignments -> Keystone's validated tokens -> an API or a gateway

Keystone invalidates its own entries on all controllers at once. The sum does not rely on that: a controller can miss an
invalidation, and a change in an LDAP directory causes none. Horizon adds nothing, since it sends the user's token with
every call.
"""

from __future__ import annotations

from fournines.services.openstack.patches.onhost.keystone_gateways import CLIENT_CACHE_S

CLIENT_S = CLIENT_CACHE_S
"""keystonemiddleware and RADOS Gateway. The largest share, since it spares Keystone a request for each of a client's,
and lets APIs serve known tokens while Keystone fails over."""
TOKEN_S = 5
RECORD_S = 20
"""Users, projects, domains, credentials and revocation events."""
ROLE_S = RECORD_S // 2
"""A user's roles are cached, and so is the list of assignments that they are computed from."""
CATALOG_S = 60
"""It decides on no access."""


def keystone_seconds(chosen: int | None) -> dict[str, int]:
    """Section of keystone.conf -> lifetime of its entries. `cache` has the default of the sections not named here.

    `chosen`: the option `cache_seconds`, which replaces the lifetimes of records and roles.
    """
    if chosen:
        short = min(chosen, CATALOG_S)
        return {"cache": chosen, "identity": chosen, "role": chosen, "revoke": short, "token": short, "catalog": short}
    return {
        "cache": RECORD_S,
        # These two have a default of their own: 600 and 3600.
        "identity": RECORD_S,
        "revoke": RECORD_S,
        "role": ROLE_S,
        "token": TOKEN_S,
        "catalog": CATALOG_S,
    }
