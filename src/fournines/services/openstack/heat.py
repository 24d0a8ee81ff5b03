"""Heat: orchestration. Deployed only if the cloud file names it: `services: {heat: {}}`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from pydantic import IPvAnyNetwork, PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host
from fournines.model.protocols import Scheduled, Upgradable
from fournines.model.resources import File, Resource
from fournines.model.steps import Disruption, Step
from fournines.programs import on_host
from fournines.services import Upgrade
from fournines.services.openstack.common import admin_steps, database, long_jobs, oslo, outbound
from fournines.services.openstack.common.base import ApiOptions, OpenStack, Worker, WsgiApp
from fournines.services.openstack.common.database import RETENTION_DAYS, Database
from fournines.services.openstack.common.oslo import DAEMONS, Sections
from fournines.services.openstack.common.permanent_user import PermanentUser
from fournines.services.openstack.patches.onhost.heat_urls import REMOTE_CLOUDS, TEMPLATES
from fournines.services.sizing import sizes
from fournines.services.tls import api_authority_file
from fournines.state import Vault

_CONF = "/etc/heat/heat.conf"
_DOMAIN, _DOMAIN_ADMIN = admin_steps.STACK_ADMIN
_STACK_ROLE = "heat_stack_user"
"""Guests signal wait conditions and deployments as users of this domain, whose role allows nothing else."""
_DOMAIN_PASSWORD = "heat domain admin"  # noqa: S105 - its name in the vault
_TRUSTEE = PermanentUser(admin_steps.TRUSTEE, "Trustee of stacks")


class HeatOptions(ApiOptions):
    engine_workers: PositiveInt | None = None
    """heat-engine processes. Default: as for `processes`."""
    template_networks: tuple[IPvAnyNetwork, ...] = ()
    """Private or internal networks from which Heat and its Horizon panel fetch templates for every project, and in
    which remote stacks may log in. Without them, only public addresses, the external networks and the object store."""


class Heat(OpenStack, Scheduled, Upgradable):
    name = user = "heat"
    by_default = False
    endpoints = (
        Endpoint("heat", 8004, "/v1/%(project_id)s", "orchestration"),
        Endpoint("heat-cfn", 8000, "/v1", "cloudformation"),
    )
    oslo = (
        *("heat.common.cache", "heat.common.config", "heat.common.context", "heat.common.crypt", "heat.common.wsgi"),
        *("heat.engine.clients", "heat.engine.clients.os.keystone.heat_keystoneclient", "heat.engine.notification"),
        *("heat.engine.resources", "heat.api.aws.ec2token", "oslo.cache"),
        *DAEMONS,
    )
    packages = ("heat-api", "heat-api-cfn", "heat-engine")
    options = HeatOptions
    settings: HeatOptions
    database = Database.of(
        "heat", conf=_CONF, migrate="heat-manage db_sync", purge=f"heat-manage purge_deleted {RETENTION_DAYS}"
    )
    upgrade = Upgrade(
        packages=("heat-",), major=24, check="heat-status upgrade check", together=("heat-engine.service",)
    )
    log_units = ("heat-api.service", "heat-api-cfn.service", "heat-engine.service", "heat-purge.service")
    jobs = ("heat-purge.service",)

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        api = _program("heat_api.py")
        yield replace(self.api(cloud, api.path), program=api)
        cfn = _program("heat_cfn.py")
        yield replace(self.api(cloud, cfn.path), unit="heat-api-cfn", endpoint="heat-cfn", program=cfn)

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        program = _program("heat_engine.py")
        command = f"/usr/bin/python3 {program.path} --config-file={_CONF}"
        yield Worker(unit="heat-engine", command=command, program=program, processes=self._engines(cloud))

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield template_rules(cloud, TEMPLATES)
        yield _rules(cloud, REMOTE_CLOUDS, _own_cloud(cloud))
        yield from super().resources(cloud, host, vault)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from super().steps(cloud, vault)
        yield admin_steps.role(cloud, vault, _STACK_ROLE)
        generations = vault.generations("keystone")
        for user, secret in zip(
            generations.valid(oslo.regional(cloud, _DOMAIN_ADMIN)), generations.valid(_DOMAIN_PASSWORD), strict=True
        ):
            yield _stack_domain(cloud, vault, user, vault.password(secret))
        # At first the trustee is Heat's service user.
        if _TRUSTEE.generation(cloud, vault) != oslo.regional(cloud, _TRUSTEE.name):
            yield _TRUSTEE.step(cloud, vault)

    def long_jobs(self, cloud: Cloud, host: Host, reason: str) -> Iterable[Disruption]:
        # No engine takes over the resources of a stopped one: their stack stays in progress. Heartbeats are 60 s apart.
        alive = long_jobs.recent("COALESCE(updated_at, created_at)", 180)
        engines = f"SELECT engine_id FROM heat.service WHERE host = '{host.name}'"
        own = f"engine_id IN ({engines} AND deleted_at IS NULL AND {alive})"
        query = " UNION ".join(
            f"SELECT 'stack', stack_id FROM heat.{it} WHERE {own}" for it in ("resource", "stack_lock")
        )
        unit, jobs = "heat-engine.service", "stack operations"
        yield long_jobs.disruption(cloud, self.name, unit, jobs, long_jobs.wait(cloud, host, unit, jobs, query))

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        login, generations = oslo.login(cloud, vault, self.name), vault.generations("keystone")
        return {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "host": host.name,
                    "transport_url": oslo.transport_url(cloud, vault, self.name),
                    "num_engine_workers": self._engines(cloud),
                    "auth_encryption_key": vault.password("heat encryption")[:32],
                    "heat_metadata_server_url": cloud.public_url("heat-cfn").removesuffix("/v1"),
                    "heat_waitcondition_server_url": f"{cloud.public_url('heat-cfn')}/waitcondition",
                    "server_keystone_endpoint_type": "public",
                    "stack_user_domain_name": _DOMAIN,
                    "stack_domain_admin": generations.name(oslo.regional(cloud, _DOMAIN_ADMIN)),
                    "stack_domain_admin_password": vault.password(generations.name(_DOMAIN_PASSWORD)),
                    "heat_stack_user_role": _STACK_ROLE,
                    "region_name_for_services": cloud.region,
                    "rpc_response_timeout": cloud.timers.rpc_response,
                },
                "database": database.oslo_options(cloud, vault, self.name),
                "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
                # Stacks use Keystone trusts, so Heat stores no user passwords.
                "trustee": {
                    **{key: login[key] for key in ("auth_type", "auth_url")},
                    "username": oslo.regional(cloud, _TRUSTEE.name),
                    "password": _TRUSTEE.password(cloud, vault),
                    "user_domain_name": login["user_domain_name"],
                },
                "clients": {"ca_file": api_authority_file(cloud), "endpoint_type": "internalURL"},
                "clients_keystone": {"auth_uri": cloud.url("keystone"), "ca_file": api_authority_file(cloud)},
                # Guests signal this endpoint.
                "clients_heat": {"endpoint_type": "publicURL"},
                "ec2authtoken": {"auth_uri": cloud.url("keystone"), "ca_file": api_authority_file(cloud)},
                "oslo_concurrency": {"lock_path": "/run/lock/heat"},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                **oslo.messaging(cloud),
            }
        }

    def _engines(self, cloud: Cloud) -> int:
        return self.settings.engine_workers or sizes(cloud).workers


def template_rules(cloud: Cloud, path: str) -> File:
    """Where a customer's template may be fetched from."""
    return _rules(cloud, path, outbound.public_endpoints(cloud, "radosgw"))


def _rules(cloud: Cloud, path: str, endpoints: Iterable[tuple[str, int]]) -> File:
    networks = HeatOptions.model_validate(cloud.services["heat"].options).template_networks
    option = "services.heat.template_networks"
    return outbound.rules_file(cloud, path, option=option, networks=networks, endpoints=endpoints)


def _own_cloud(cloud: Cloud) -> Iterable[tuple[str, int]]:
    """A remote stack's credential may be for this cloud, and Heat's trustee logs in through the same session."""
    identity = cloud.identity or cloud
    yield from outbound.public_endpoints(cloud, "heat")
    yield from outbound.public_endpoints(identity, "keystone")
    yield identity.vip, identity.endpoints["keystone"].vip_port


def _program(name: str) -> File:
    return File(path=f"/usr/local/lib/fournines/{name}", content=on_host(name))


def _stack_domain(cloud: Cloud, vault: Vault, user: str, password: str) -> Step:
    query = (
        "SELECT count(*) > 0 FROM keystone.project d JOIN keystone.local_user u ON u.domain_id = d.id"
        " JOIN keystone.assignment a ON a.actor_id = u.user_id AND a.target_id = d.id"
        f" WHERE d.is_domain AND d.name = '{_DOMAIN}' AND u.name = '{user}'"
    )
    return admin_steps.identity_step(
        cloud,
        vault,
        name=f"create the stack domain and {user}",
        done=database.sql("the stack domain and its administrator", query, "1"),
        program="heat_domain.py",
        domain=_DOMAIN,
        user=user,
        user_password=password,
    )
