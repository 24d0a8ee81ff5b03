"""Where Keystone's users come from and how they are protected: domains, LDAP, MFA and lockout."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, BeforeValidator, Field, NonNegativeInt, PositiveInt, model_validator

from fournines.model.cloud import Cloud
from fournines.model.resources import Directory, File, Resource
from fournines.model.spec import fields
from fournines.model.steps import Command, Step
from fournines.programs import on_host
from fournines.services import Options
from fournines.services.external import HOST_PATTERN, read_authority, read_password
from fournines.services.openstack.common import admin_steps, database
from fournines.services.openstack.common.oslo import regional
from fournines.state import Vault

FOLDER = "/etc/keystone/fournines-domains"
_CA = f"{FOLDER}/ca.crt"
"""The CAs of all domains: libldap has one TLS context per process."""
AUTH_METHODS = (
    *("external", "password", "token", "oauth1", "mapped", "application_credential"),
    *("totp", "kerberos", "openid", "saml2", "x509"),
)
"""Every method that Keystone ships, because it drops from an MFA rule those that are not loaded. The last four need a
web server module, and only that of `openid` can be deployed: a rule that names another is never met.

Only append: a token stores its methods by position. The first six are upstream's default."""


def _urls(value: str) -> str:
    urls = re.split(r"[\s,]+", value)
    if not all(re.fullmatch(rf"ldaps?://{HOST_PATTERN}(:\d{{1,5}})?/?", url) for url in urls):
        raise ValueError("must be one or more URLs such as ldaps://ldap.example.net or ldap://10.0.0.5:389")
    if len({url.partition(":")[0] for url in urls}) > 1:
        raise ValueError("must be all ldap:// or all ldaps://")
    return ",".join(urls)


def _joined(value: str | list[object]) -> object:
    return ",".join(map(str, value)) if isinstance(value, list) else value


def _line(text: str) -> str:
    if not text or not text.isprintable():
        raise ValueError("must be one line of text")
    return text


def _domain_name(name: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}", name):
        raise ValueError("must be at most 64 letters, digits, dots, hyphens and underscores")
    if name.lower() in ("default", admin_steps.STACK_ADMIN[0]):
        raise ValueError("must not name a domain that holds the cloud's service accounts")
    return name


Line = Annotated[str, AfterValidator(_line)]


class Ldap(Options):
    """A read-only LDAP directory. Keys without a default here are Keystone's `[ldap]` options, with its defaults."""

    url: Annotated[str, BeforeValidator(_joined, json_schema_input_type=str | list[str]), AfterValidator(_urls)]
    """A URL, or a list of URLs that are tried in order."""
    suffix: Line
    """The base DN, such as `dc=example,dc=net`."""
    user: Line | None = None
    """The DN that Keystone binds as to search. Default: an anonymous bind."""
    password_file: fields.Path | None = None
    """A file on this machine with the password of `user`."""
    ca_file: fields.Path | None = None
    """A PEM file on this machine with the servers' CA. Required for ldaps://; turns on StartTLS for ldap://."""
    timeout_seconds: int = Field(default=2, ge=1, le=30)
    """Timeout of each connection attempt and each operation. A request holds one of Keystone's threads meanwhile."""
    query_scope: Literal["one", "sub"] | None = None
    """Search only directly below the tree DNs (`one`), or their whole subtrees."""
    page_size: NonNegativeInt | None = None
    """Entries per page of a search; 0 disables paging."""
    user_tree_dn: Line | None = None
    """Where users are. Default: `ou=Users` below `suffix`."""
    user_objectclass: Line | None = None
    """Default: `inetOrgPerson`."""
    user_filter: Line | None = None
    """An LDAP filter that users must match."""
    user_id_attribute: Line | None = None
    """Default: `cn`. Changing it changes all users' IDs, so they lose their roles."""
    user_name_attribute: Line | None = None
    """The login name. Default: `sn`; most directories need `uid` or `sAMAccountName`."""
    user_mail_attribute: Line | None = None
    """Default: `mail`."""
    user_enabled_attribute: Line | None = None
    """Default: `enabled`; `userAccountControl` for Active Directory."""
    user_enabled_mask: NonNegativeInt | None = None
    """The bit of that attribute that disables a user; 2 for Active Directory."""
    user_enabled_default: Line | None = None
    """The value for users without that attribute; `"512"` for Active Directory."""
    user_enabled_invert: bool | None = None
    """The attribute is true for disabled users."""
    group_tree_dn: Line | None = None
    """Where groups are. Default: `ou=UserGroups` below `suffix`."""
    group_objectclass: Line | None = None
    """Default: `groupOfNames`."""
    group_filter: Line | None = None
    """An LDAP filter that groups must match."""
    group_id_attribute: Line | None = None
    """Default: `cn`."""
    group_name_attribute: Line | None = None
    """Default: `ou`; most directories need `cn`."""
    group_member_attribute: Line | None = None
    """Default: `member`."""
    group_members_are_ids: bool | None = None
    """Members are user IDs, as in a `posixGroup`, not DNs."""
    group_ad_nesting: bool | None = None
    """Resolve Active Directory's nested groups."""

    @model_validator(mode="after")
    def _consistent(self) -> Self:
        if bool(self.user) != bool(self.password_file):
            raise ValueError("must have both `user` and `password_file`, or neither")
        if self.url.startswith("ldaps") and not self.ca_file:
            raise ValueError("must have `ca_file`, to verify an ldaps:// server")
        # ldappool tries no further server after a failed StartTLS.
        if self.start_tls and "," in self.url:
            raise ValueError("must use ldaps:// for several URLs with `ca_file`: StartTLS does not fail over")
        return self

    @property
    def start_tls(self) -> bool:
        return bool(self.ca_file) and not self.url.startswith("ldaps")


class Domain(Options):
    ldap: Ldap | None = None
    """The directory with the domain's users and groups. Default: Keystone's database."""


class Lockout(Options):
    attempts: PositiveInt
    """Consecutive wrong passwords after which a user is locked out."""
    seconds: int = Field(default=1800, ge=1, le=31_536_000)
    """Duration of the lockout."""


def _distinct(domains: dict[str, Domain]) -> dict[str, Domain]:
    # Keystone's database ignores case.
    fields.unique(tuple(name.lower() for name in domains))
    return domains


Domains = Annotated[
    dict[Annotated[str, AfterValidator(_domain_name)], Annotated[Domain, BeforeValidator(fields.none_as_empty)]],
    AfterValidator(_distinct),
]


def identity_options(domains: Domains) -> Mapping[str, str | bool]:
    """Additions to `[identity]`."""
    return {"domain_specific_drivers_enabled": True, "domain_config_dir": FOLDER} if _directories(domains) else {}


def lockout_sections(lockout: Lockout | None) -> Mapping[str, dict[str, str | int | bool | float]]:
    if lockout is None:
        return {}
    return {"security_compliance": {"lockout_failure_attempts": lockout.attempts, "lockout_duration": lockout.seconds}}


def unit_settings(domains: Domains) -> list[tuple[str, str]]:
    """Keystone's timeouts do not cover StartTLS, which would wait forever for a hung server. libldap's own does."""
    seconds = [ldap.timeout_seconds for ldap in _directories(domains).values() if ldap.start_tls]
    return [("Environment", f"LDAPTIMEOUT={max(seconds)}")] if seconds else []


def resources(domains: Domains, threads: int) -> Iterable[Resource]:
    """The domain-specific configuration. Keystone reads it once, at its first request. Raises NinesError."""
    directories = _directories(domains)
    if directories:
        yield Directory(path=FOLDER, group="keystone", mode=0o750)
    authorities: list[str] = []
    for name, ldap in directories.items():
        key = f"services.keystone.domains.{name}.ldap"
        authorities += [read_authority(ldap.ca_file, f"{key}.ca_file")] if ldap.ca_file else []
        password = ldap.password_file and read_password(ldap.password_file, f"{key}.password_file")
        content = _domain_config(ldap, password, threads)
        yield File.private(_path(name), content, group="keystone")
    if authorities:
        yield File(path=_CA, content="".join(dict.fromkeys(authorities)))


def _directories(domains: Domains) -> Mapping[str, Ldap]:
    return {name: domain.ldap for name, domain in sorted(domains.items()) if domain.ldap}


def _path(domain: str) -> str:
    return f"{FOLDER}/keystone.{domain}.conf"


def _domain_config(ldap: Ldap, password: str | None, threads: int) -> str:
    options = {
        **ldap.model_dump(exclude={"password_file", "ca_file", "timeout_seconds"}),
        "password": password,
        "tls_cacertfile": ldap.ca_file and _CA,
        "use_tls": ldap.start_tls,
        # A referral may lead to any server, and is followed without a timeout.
        "chase_referrals": False,
        # Only pooled connections time out on a server that accepts them and then hangs.
        "use_pool": True,
        "pool_connection_timeout": ldap.timeout_seconds,
        "pool_retry_max": 1,
        "pool_size": 2 * threads,
        # A pooled connection stays with a hung server until it is this old.
        "pool_connection_lifetime": 60,
    }
    # oslo.config strips one pair of quotes, and expands `$name` unless it is escaped.
    quoted = {key: str(value).replace("$", "\\$") for key, value in options.items() if value is not None}
    return "[identity]\ndriver = ldap\n\n[ldap]\n" + "".join(f'{key} = "{value}"\n' for key, value in quoted.items())


def steps(cloud: Cloud, domains: Domains) -> Iterable[Step]:
    """They precede Keystone's start or restart: it ignores the file of a domain that does not exist yet."""
    stale = f"find {FOLDER} -name 'keystone.*.conf'" + "".join(f" ! -path {_path(n)}" for n in _directories(domains))
    for host in cloud.services["keystone"].hosts:
        yield Step(
            name="remove the LDAP configuration of undeclared domains",
            host=host.name,
            when="before",
            done=Command.shell(f"! {stale} 2>/dev/null | grep .", awaits="only declared domains"),
            run=Command.shell(f"{stale} -delete", timeout=60),
        )
    if domains:
        names = ", ".join(f"'{name}'" for name in domains)
        query = f"SELECT count(*) FROM keystone.project WHERE is_domain AND name IN ({names})"
        yield Step(
            name="create the domains",
            host=database.hosts(cloud)[0].name,
            when="before",
            done=database.sql("the domains", query, str(len(domains))),
            run=Command(
                argv=("runuser", "-u", "keystone", "--", "python3", "-Ic", on_host("keystone_domains.py")),
                stdin=json.dumps(sorted(domains)),
                timeout=180,
            ),
        )


def _service_users(cloud: Cloud) -> list[tuple[str, str]]:
    """(domain, user) of the first generation."""
    services = [name for name, each in cloud.services.items() if any(endpoint.kind for endpoint in each.endpoints)]
    # The services with a user and no endpoint.
    services += cloud.services.keys() & {"ceilometer", "nova-compute"}
    users = [("Default", name) for name in services if name != "keystone"] + [admin_steps.STACK_ADMIN]
    return [(domain, regional(cloud, user)) for domain, user in users]


def _from_users(accounts: Iterable[tuple[str, str]]) -> str:
    return (
        "FROM keystone.local_user u JOIN keystone.project d ON d.id = u.domain_id"
        f" WHERE (d.name, u.name) IN ({', '.join(map(repr, accounts))})"
    )


def delete_retired(cloud: Cloud, vault: Vault) -> Iterable[Step]:
    """The step that deletes the service users of earlier generations, also after a restore has brought them back."""
    generations = vault.generations("keystone")
    retired = [(domain, user) for domain, base in _service_users(cloud) for user in generations.invalid(base)]
    if retired := [each for each in retired if each[1] != regional(cloud, admin_steps.TRUSTEE)]:
        query = f"SELECT u.user_id {_from_users(retired)}"
        done = admin_steps.no_differences("the retired service users to be deleted", [query])
        name, program = "delete the retired service users", "keystone_delete_users.py"
        yield admin_steps.identity_step(cloud, vault, name=name, done=done, program=program, users=retired)
