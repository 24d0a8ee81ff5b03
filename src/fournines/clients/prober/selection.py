"""Selects the probes and credentials for a cloud, and makes one-off requests with the probes' client."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import replace
from typing import TypeVar
from xml.etree.ElementTree import ParseError

import aiohttp

from fournines.clients.demo import possible
from fournines.clients.probes import GUEST, Api, Probe, ProbeError, Session, catalogue, describe
from fournines.errors import DrillError
from fournines.model.cloud import Cloud
from fournines.model.names import PROBE_PREFIX
from fournines.model.regions import by_address
from fournines.services.bind import service as bind
from fournines.services.ceph import s3_member
from fournines.services.openstack.common.oslo import admin_password
from fournines.services.openstack.neutron.backend import counterpart
from fournines.state import Vault
from fournines.state.admin_password import vaults

_BOUND_S = 60
_GUEST_S = 10
"""The timeout of one guest request, allowing for a busy machine."""
T = TypeVar("T")


def probes_of(cloud: Cloud, requested: Collection[str] = ()) -> list[Probe]:
    """The probes for the cloud's services, in deployment order, with each service's reads first.

    Optional probes are included only if requested. Raises DrillError if any other name is requested.
    """
    order = list(cloud.services)
    probes = [probe for probe in catalogue().values() if counterpart(cloud, probe.service) in cloud.services]
    # A dependent region's faults do not affect Keystone, and its audits cannot read Keystone's tables.
    probes = [probe for probe in probes if not (cloud.identity and probe.service == "keystone")]
    choice = [probe.name for probe in probes if probe.on_request and (possible(cloud) or not probe.creates_resources)]
    if wrong := [name for name in requested if name not in choice]:
        available = ", ".join(choice) or "none"
        raise DrillError(
            f"no such optional probe: {', '.join(wrong)}",
            f"optional probes of {cloud.name}: {available}",
            code="PROBE-UNKNOWN",
        )
    probes = [probe for probe in probes if not probe.on_request or probe.name in requested]
    return sorted(
        probes,
        key=lambda each: (
            order.index(counterpart(cloud, each.service)),
            each.writes or each.all_copies,
            each.name != "token",
        ),
    )


def api_of(cloud: Cloud, vault: Vault) -> Api:
    """The endpoints and admin credentials for probes, and the S3 key of a plain member."""
    secret = vault.password("s3 key of probes")
    # Access keys are unique in Keystone. No other region has this one, and no customer can take it in advance.
    access = f"{PROBE_PREFIX}-{hashlib.sha256(f'{cloud.name} {secret}'.encode()).hexdigest()[:16]}"
    return replace(with_member(admin_of(cloud, vault), cloud, vault), access=access, secret=secret)


def with_member(api: Api, cloud: Cloud, vault: Vault) -> Api:
    """Adds the user who owns S3 keys."""
    if "radosgw" not in cloud.services:
        return api
    name, password = s3_member.login(cloud, vault)
    return replace(api, member=name, member_password=password)


def admin_of(cloud: Cloud, vault: Vault) -> Api:
    """Like `api_of` without the S3 key, so it adds no secret to the vault of a built cloud."""
    # By address, for which the public VIP presents a certificate of the cloud's own CA.
    endpoints = {
        name: f"https://{cloud.public_address if each.public else cloud.vip}:{each.vip_port}"
        for name, each in cloud.endpoints.items()
    }
    if cloud.identity:
        endpoints["keystone"] = by_address(cloud, cloud.url("keystone")).removesuffix("/v3")
    return Api(
        endpoints=endpoints,
        ca_file=str(vault.api_ca_file),
        username="admin",
        password=admin_password(cloud, vault),
        vaults=vaults(vault),
        project="admin",
        region=cloud.region,
        name_servers=tuple(bind.addresses(cloud).values()),
    )


def supported_by_guest(api: Api, probes: Sequence[Probe]) -> tuple[list[Probe], list[str]]:
    """(the probes that the demo guest supports, a note for each skipped one).

    A guest from an older image lacks some paths. Without a guest, all guest probes are skipped without a note.
    """
    paths = {probe.guest_path for probe in probes if probe.guest_path}
    if not api.guest:
        return [probe for probe in probes if not probe.guest_path], []
    unknown = asyncio.run(_missing_paths(api, paths))
    notes = [
        f"{probe.name} was skipped: the demo guest runs an older image; nines demo --delete, then nines demo"
        for probe in probes
        if probe.guest_path in unknown
    ]
    absent = [probe for probe in probes if probe.guest_path and probe.guest_endpoint not in api.endpoints]
    notes += [f"{probe.name} was skipped: the demo has no {probe.guest_endpoint}; nines demo" for probe in absent]
    return [probe for probe in probes if probe.guest_path not in unknown and probe not in absent], notes


async def _missing_paths(api: Api, paths: Collection[str]) -> set[str]:
    """The paths for which the guest returns 404."""

    async def status_of(path: str) -> int:
        try:
            async with asyncio.timeout(_GUEST_S):
                return (await session.request("GET", GUEST, path)).status
        except (ProbeError, aiohttp.ClientError, OSError):
            return 0  # the baseline reports the failure

    async with Session(api) as session:
        statuses = await asyncio.gather(*map(status_of, paths))
    return {path for path, status in zip(paths, statuses, strict=True) if status == 404}


def as_client(api: Api, work: Callable[[Session], Awaitable[T]], what: str) -> T:
    """Run `work` in an authenticated session for at most 60 s. Raises DrillError: could not `what`."""

    async def run() -> T:
        async with asyncio.timeout(_BOUND_S), Session(api) as session:
            await session.prepare(_BOUND_S)
            return await work(session)

    try:
        return asyncio.run(run())
    except (ProbeError, aiohttp.ClientError, OSError, ParseError) as error:
        kind, detail = describe(error)
        raise DrillError(
            f"could not {what}: {kind} {detail}".rstrip(), "see nines status", code="PROBE-REQUEST-FAILED"
        ) from error
