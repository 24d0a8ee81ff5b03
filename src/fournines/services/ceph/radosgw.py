"""RADOS Gateway (RGW): S3 and Swift on every storage host, behind the VIP. Users come from Keystone, and S3 keys are
Keystone's EC2 credentials.

A gateway is stateless. Its pools are created in advance, so it needs only read access to the cluster maps and no access
to other pools. Keystone validates S3 keys (`/v3/s3tokens`) only for admins and services; the gateway's user is a
service. `openstack/token_caches.py` limits how long RGW caches a validated key or token.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Annotated

from pydantic import AfterValidator, Field

from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.protocols import ConfigError, FailsOver, LoadBalanced, Validated
from fournines.model.resources import Absent, File, Resource, Unit
from fournines.model.spec.fields import public_name
from fournines.model.steps import Check, Command, Disruption, Http, Step
from fournines.model.strategies import ACTIVE_ACTIVE, EXTERNAL
from fournines.services import Options
from fournines.services.ceph import bucket_domain, pools, presigned_urls, s3_member, sse_kms, suspension
from fournines.services.ceph import cluster as ceph
from fournines.services.openstack import host_roles, keystone_keys
from fournines.services.openstack.common import admin_steps
from fournines.services.openstack.common.oslo import account, regional
from fournines.services.openstack.common.uwsgi import DRAIN, drain_program
from fournines.services.protocols import Drainable, Monitored, Overridable, Provisioned, Supervised
from fournines.services.render import ini, restart_after, server_unit
from fournines.services.tls import api_authority_file
from fournines.state import Vault

PORT = 7480
_CONF = "/etc/ceph/radosgw.conf"
_PASSWORD = "/etc/ceph/radosgw.keystone"  # noqa: S105 - a path
UNIT = "ceph-radosgw.service"
_UNIT = f"/etc/systemd/system/{UNIT}"
_SOCKET = "/run/ceph/radosgw.asok"
_RESELLER = "ResellerAdmin"
"""Swift's role for access to every project's account, as needed to set its quota. No user has it by default."""


class RadosgwOptions(Options):
    threads: int | None = Field(default=None, ge=16)
    """Thread pool size of each gateway. Default 512; 64 in a lab."""
    requests: int = Field(default=1024, ge=16)
    """Maximum concurrent requests of each gateway."""
    project_gigabytes: int = Field(default=ceph.PROJECT_GIGABYTES, ge=1)
    """Object storage quota of a project. It is fixed at the project's first request; change it later with
    `radosgw-admin quota`."""
    domain: Annotated[str, AfterValidator(public_name)] | None = None
    """Serves buckets as `BUCKET.DOMAIN` too. It and `*.DOMAIN` must resolve to the VIP. Usually `public.name`."""


class Radosgw(FailsOver, LoadBalanced, Validated, Overridable, Provisioned, Monitored, Supervised, Drainable):
    """Facts: requests (since the daemon started), failed (of those), active (in progress)."""

    name = "radosgw"
    roles = ("storage",)
    strategies = (ACTIVE_ACTIVE,)
    designs = (EXTERNAL,)
    needs = (
        Needs("ceph-osd", "all-but-one", optional=True),
        Needs("haproxy", "any"),
        Needs("keystone", "any"),
        Needs("barbican", "any", soft=True, optional=True),
    )
    endpoints = (
        Endpoint(
            "radosgw",
            PORT,
            "/swift/v1/AUTH_%(project_id)s",
            "object-store",
            # The second type is the one that Sovereign Cloud Stack's standard 0123 requires.
            also=(("s3", ""), ("object-store-s3", "")),
            published=8080,
            # This check does not touch Ceph, so it can be frequent: by default a dead gateway is ejected within 2 s.
            check="GET /swift/healthcheck",
            check_factor=0.25,
            # Completing a large multipart upload sends no data for a long time.
            idle_s=300,
            # Object storage clients pool connections and retry.
            keep_alive=True,
            rules=presigned_urls.RULES,
        ),
    )
    packages = ("radosgw", *ceph.CLIENT_PACKAGES)
    options = RadosgwOptions
    settings: RadosgwOptions
    administers = False
    keystone_roles = (host_roles.GATEWAY,)
    config_format = "ceph"
    config_files = (_CONF,)
    # Generated from a SysV init script on every host that has the package.
    masked = ("radosgw.service",)
    log_units = (UNIT, suspension.UNIT)
    helpers = (suspension.UNIT,)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from ceph.client_files(cloud, host, vault, _user(host), "ceph")
        yield File(path=_CONF, content=_conf(cloud, host, vault, self.settings))
        # A file for each generation, since a running gateway reads its own again for every token.
        logins = vault.generations("keystone")
        for path, user in zip(logins.valid(_PASSWORD), logins.valid(regional(cloud, self.name)), strict=True):
            yield File.private(path, vault.password(account(user)), group="ceph")
        yield from (Absent(path=path) for path in logins.invalid(_PASSWORD))
        yield from drain_program()
        yield File(path=_UNIT, content=_unit(cloud, host, ceph.login(cloud, vault, _user(host))))
        secrets = (logins.name(_PASSWORD), ceph.keyring_of(vault, _user(host)))
        if sse_kms.used(cloud):
            yield sse_kms.environment(cloud, vault)
            secrets = (*secrets, sse_kms.ENVIRONMENT)
        for marker in keystone_keys.restart_markers(vault):
            yield marker
            secrets = (*secrets, marker.path)
        accounts = {
            "keystone": cloud.url("keystone"),
            "user": logins.name(regional(cloud, self.name)),
            "password_file": logins.name(_PASSWORD),
            "ca": api_authority_file(cloud),
            "ceph_conf": _CONF,
            "ceph_user": f"client.{ceph.login(cloud, vault, _user(host))}",
        }
        yield from suspension.resources(accounts, ceph.keyring_of(vault, _user(host)))
        yield Unit(name=UNIT, reads=(_CONF, *secrets, api_authority_file(cloud), _UNIT))

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        return bucket_domain.validate(cloud, self.settings.domain) if self.settings.domain else ()

    def balanced(self, cloud: Cloud, endpoint: Endpoint) -> Endpoint:
        domain = self.settings.domain
        return replace(endpoint, names=(domain, f"*.{domain}")) if domain else endpoint

    def capacity(self, cloud: Cloud, endpoint: str) -> int:
        return self.settings.requests

    def health(self, cloud: Cloud, host: Host) -> Check:
        # Lists the buckets of an unknown key: to answer InvalidAccessKeyId, RGW must query Keystone and then Ceph. If
        # Keystone rejects the gateway's own token, which RGW does not renew, every key gets a signature error instead.
        unknown_key = "AWSAccessKeyId=nobody&Expires=4102444800&Signature=none"
        url = f"http://{host.management}:{PORT}/?{unknown_key}"
        # Keystone is slow with few cores, and RGW times out a hung connection to it after 10 s.
        awaits = "the gateway to reach Keystone and Ceph"
        return Http(awaits=awaits, url=url, status=(403,), says="InvalidAccessKeyId", timeout=15)

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        """The unit's `ExecStop` drains the gateway."""
        impact = "long S3 and Swift transfers through this gateway are cut"
        if len(cloud.services[self.name].hosts) == 1:
            impact = "outage: S3 and Swift requests fail until the gateway is back"
        yield Disruption(units=(UNIT,), impact=impact)
        yield Disruption(units=self.helpers, impact="")

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command.piped("radosgw_facts.py", _SOCKET, awaits="the gateway's counters", timeout=7)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        hosts = cloud.services[self.name].hosts
        caps = {"mon": "allow r", "mgr": "allow r", "osd": "allow rwx tag rgw *=*"}
        users = {f"client.{_user(host)}": caps for host in hosts}
        yield ceph.provide(cloud, vault, self.name, pools=pools.RADOSGW, users=users)
        yield _zone(hosts[0], ceph.login(cloud, vault, _user(hosts[0])))
        yield admin_steps.role(cloud, vault, _RESELLER)
        yield s3_member.step(cloud, vault)
        if sse_kms.used(cloud):
            yield sse_kms.USER.step(cloud, vault)


def _user(host: Host) -> str:
    """The gateway's Ceph user, without `client.`."""
    return f"rgw.{host.name}"


def _conf(cloud: Cloud, host: Host, vault: Vault, options: RadosgwOptions) -> str:
    """The host's ceph.conf plus the gateway's section. A separate file, because all services share ceph.conf."""
    small, logins = cloud.profile.small_ceph, vault.generations("keystone")
    own = {
        "keyring": ceph.keyring_of(vault, _user(host)),
        "admin_socket": _SOCKET,
        "log_to_stderr": True,
        # Otherwise each request and each health check logs two lines.
        "debug_rgw": "0/0" if small else "0/5",
        "debug_rgw_access": "0/0" if small else "0/5",
        "rgw_frontends": f"beast endpoint={host.management}:{PORT}",
        "rgw_thread_pool_size": options.threads or cloud.profile.radosgw_threads,
        "rgw_max_concurrent_requests": options.requests,
        # Shards of Swift's object expiry index. Each gateway locks and reads all of them every ten minutes: with 127,
        # a lab's three gateways cost its OSDs 0.7 of a core, for ten seconds while a host was booting.
        "rgw_objexp_hints_num_shards": 7 if small else 127,
        "rgw_enable_apis": "s3, swift",
        **({"rgw_dns_name": bucket_domain.known_names(cloud, options.domain)} if options.domain else {}),
        # Clients send the catalog's region, or the zonegroup's name, which is `default`. There is only one location.
        "rgw_relaxed_region_enforcement": True,
        # HAProxy forwards the original protocol and client address.
        "rgw_trust_forwarded_https": True,
        "rgw_remote_addr_param": "HTTP_X_FORWARDED_FOR",
        "rgw_keystone_url": cloud.url("keystone").removesuffix("/v3"),
        "rgw_keystone_api_version": 3,
        "rgw_keystone_admin_user": logins.name(regional(cloud, "radosgw")),
        "rgw_keystone_admin_password_path": logins.name(_PASSWORD),
        "rgw_keystone_admin_domain": "Default",
        "rgw_keystone_admin_project": "service",
        "rgw_keystone_verify_ssl": True,
        # Not `reader`: this version has no read-only role.
        "rgw_keystone_accepted_roles": f"admin, member, {_RESELLER}",
        "rgw_keystone_accepted_admin_roles": _RESELLER,
        "rgw_keystone_token_cache_size": 1000 if small else 10_000,
        # Each project has its own bucket namespace.
        "rgw_keystone_implicit_tenants": True,
        "rgw_s3_auth_use_keystone": True,
        **(sse_kms.options(cloud) if sse_kms.used(cloud) else {}),
        "rgw_user_default_quota_max_size": options.project_gigabytes << 30,
        "rgw_swift_account_in_url": True,
        "rgw_swift_versioning_enabled": True,
        "rgw_swift_enforce_content_length": True,
        # Time out a stalled Keystone connection, as during a VIP failover, after this instead of 300 s.
        "rgw_curl_low_speed_time": 10,
    }
    return f"{ceph.host_conf(cloud, host, vault)}\n{ini({f'client.{ceph.login(cloud, vault, _user(host))}': own})}"


def _unit(cloud: Cloud, host: Host, login: str) -> str:
    where = f"{host.management}:{PORT}"
    drain = f"/usr/bin/python3 {DRAIN}"
    return server_unit(
        "RADOS Gateway",
        ("Type", "exec"),
        ceph.allocator(cloud),
        *([("EnvironmentFile", sse_kms.ENVIRONMENT)] if sse_kms.used(cloud) else []),
        ceph.CREATE_RUN_DIR,
        ("ExecStartPre", f"{drain} close {where}"),
        (
            "ExecStart",
            f"/usr/bin/radosgw -f --cluster ceph --conf {_CONF} --name client.{login} --setuser ceph --setgroup ceph",
        ),
        ("ExecStartPost", f"{drain} open {where}"),
        # RGW itself would abort requests in progress.
        ("ExecStop", f"{drain} drain {where}"),
        ("LimitNOFILE", "1048576"),
        ("TasksMax", "infinity"),
        ("PrivateTmp", "true"),
        ("ProtectHome", "true"),
        ("ProtectSystem", "full"),
        ("TimeoutStartSec", "120"),
        # Applies separately to the drain, which has its own timeout, and to the shutdown.
        ("TimeoutStopSec", "40"),
        ("KillMode", "mixed"),
        *restart_after("500ms"),
        after="network-online.target",
    )


def admin(cloud: Cloud, host: Host, vault: Vault) -> tuple[str, ...]:
    """The command radosgw-admin, for a gateway's host."""
    return ("radosgw-admin", *_identity(ceph.login(cloud, vault, _user(host))))


def _identity(login: str) -> tuple[str, ...]:
    """No admin socket, or these tools would take over the daemon's."""
    return ("--conf", _CONF, "--name", f"client.{login}", "--admin_socket=")


def _zone(host: Host, login: str) -> Step:
    """Create the default zone from one host: gateways that start concurrently might create two."""
    identity = _identity(login)
    return Step(
        name="create the RGW zone",
        host=host.name,
        when="before",
        done=Command(
            awaits="the gateways' zone",
            argv=(
                "rados",
                *identity,
                "--client_mount_timeout=5",
                "--pool",
                ".rgw.root",
                "stat",
                "zonegroups_names.default",
            ),
        ),
        run=Command(argv=("radosgw-admin", *identity, "metadata", "list", "user"), timeout=120),
    )
