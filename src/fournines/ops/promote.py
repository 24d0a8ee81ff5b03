"""Makes the standby region the primary of a shared Keystone; see docs/recover/promote.md.

Order matters after a crash. The term rises on the hosts first, which fences the old primary and blocks `apply`. The
vault follows only once the data is loaded, so that no `apply` ever creates an empty Keystone.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from fournines.deploy.skip_hosts import skippable
from fournines.errors import HostError, NinesError
from fournines.model.cloud import Cloud
from fournines.model.keystone_pair import REPLICA, KeystonePair
from fournines.model.names import some
from fournines.model.steps import Command
from fournines.ops.maintain.site import Site
from fournines.parallel import parallel
from fournines.services.openstack.common import database
from fournines.services.openstack.replica.onhost.keystone_member import COPY_S, DRAIN_S
from fournines.services.openstack.replica.service import ReplicaFacts, command
from fournines.state import peers, primary

STAGE = "promote"
_LOAD_S = 3600.0
Members = Mapping[str, ReplicaFacts]


@dataclass(frozen=True, slots=True)
class Promotion:
    copy_taken: float
    """The Unix time of the loaded copy."""
    lossless: bool
    """All controllers of the old primary had stopped serving before that."""


def pair_of(cloud: Cloud) -> KeystonePair:
    """Raises NinesError unless the cloud is the primary or the standby."""
    pair = cloud.keystone_pair
    if pair is None or cloud.name not in pair.names:
        remedy = f"promote {pair.standby.cloud}" if pair else "see identity.standby in docs/recover/promote.md"
        raise NinesError(f"{cloud.name} is no standby region", remedy, code="PROMOTE-NO-STANDBY")
    return pair


def members(site: Site) -> Members:
    """Raises HostError unless all hosts respond, since the apply that follows needs them."""
    replicas = [host.name for host in site.cloud.services[REPLICA].hosts]
    names = [host.name for host in site.cloud.hosts if host.name not in site.cloud.away]

    def read(name: str) -> str:
        try:
            return site.run(name, command("facts") if name in replicas else Command(argv=("true",)))
        except HostError as error:
            other = f"add --without {name}" if skippable(site.cloud.host(name)) else "take it out of the cloud file"
            error.remedy = f"repair the host, or {other}"
            raise

    found = dict(zip(names, parallel(read, names), strict=True))
    return {name: ReplicaFacts(json.loads(found[name])) for name in replicas}


def newest_copy(pair: KeystonePair, found: Members) -> tuple[str, float]:
    """Its host and its Unix time. Raises NinesError if the standby cannot be promoted."""
    if max(each.term for each in found.values()) > pair.term + 1:
        raise NinesError(
            "this vault lacks later promotions",
            f"run nines plan {pair.primary.cloud}, which fetches that region's vault; then run this again",
            code="REGION-PROMOTED",
        )
    copies = {
        host: each.taken
        for host, each in found.items()
        if each.taken is not None and (each.deployed_term, each.primary) == (pair.term, False)
    }
    if not copies or any(each.primary for each in found.values()):
        raise NinesError(
            f"{pair.standby.cloud} has no copy of the data of {pair.primary.cloud}",
            f"run nines apply {pair.standby.cloud} while that region is up, or restore that region from its backup",
            code="PROMOTE-NO-COPY",
        )
    return max(copies.items(), key=lambda each: each[1])


def require_loadable(site: Site, host: str, version: str) -> None:
    """Keystone cannot downgrade a schema. Raises NinesError."""
    installed = site.run(host, Command(argv=("dpkg-query", "-W", "-f", "${Version}", "keystone")))
    if _major(version) > _major(installed):
        raise NinesError(
            f"the copy is of Keystone {version}, but {host} has {installed}",
            f"install that release's keystone package on the controllers of {site.cloud.name}",
            code="PROMOTE-NO-COPY",
        )


def _major(version: str) -> int:
    return int(version.rpartition(":")[2].partition(".")[0])


def impact(cloud: Cloud, taken: float) -> Iterator[str]:
    """What the operator confirms."""
    pair = pair_of(cloud)
    old = pair.primary.cloud
    yield f"{cloud.name} takes Keystone and Horizon over from {old}."
    yield f"- Its copy is of {_utc(taken)}, {max(0, time.time() - taken):.0f} s ago. Unless {old} responds,"
    yield "  later changes to users, projects, roles and credentials are lost."
    yield f"- All tokens end. Logins move to {cloud.name}, whose APIs restart."
    yield f"- If {old} runs but is cut off, it serves until the link is back."
    yield "  Its changes meanwhile are lost too; power it off if you can."


def take_over(site: Site) -> Promotion:
    """Afterwards the cloud's file resolves to the primary, and needs an apply. Idempotent until it returns.

    The caller holds the lock. Raises HostError, NinesError.
    """
    cloud, pair = site.cloud, pair_of(site.cloud)
    hosts = [host.name for host in cloud.services[REPLICA].hosts]
    site.note(STAGE, f"beginning term {pair.term + 1}, and fencing {pair.primary.cloud}")
    claim = command("claim", timeout=DRAIN_S + 30)
    claims = dict(zip(hosts, parallel(lambda host: json.loads(site.run(host, claim)), hosts), strict=True))
    final = _final_copy(site, claims)
    found = members(site)
    # Not by the controllers' clocks, if one copy is known to be the last.
    host, taken = newest_copy(pair, {final: found[final]} if final else found)
    site.note(STAGE, f"loading the copy of {_utc(taken)}", host)
    load = command("load", *_urls(cloud)).argv
    site.stream(STAGE, host, load, _LOAD_S, code="PROMOTE-FAILED", remedy="repair the database; then run it again")
    site.vault.store("admin", site.vault.password(peers.IDENTITY_ADMIN))
    primary.record(site.vault.folder, primary.Primary(pair.term + 1, cloud.name))
    return Promotion(taken, lossless=host == final and claims[host]["fenced"])


def _final_copy(site: Site, claims: Mapping[str, Mapping[str, bool]]) -> str:
    """The host that got one after the fence; else empty."""
    host = max(claims, key=lambda each: (claims[each]["fenced"], claims[each]["responded"]))
    if claims[host]["responded"]:
        try:
            site.run(host, command("pull", timeout=2 * COPY_S))
        except HostError as error:
            site.note(STAGE, f"no final copy: {error.message}", host)
        else:
            return host
    return ""


def require_database(site: Site) -> None:
    """Before the old primary is fenced. Raises HostError."""
    for host in site.cloud.services[REPLICA].hosts:
        site.run(host.name, database.write("SELECT count(*) FROM mysql.db"))


def _urls(cloud: Cloud) -> tuple[str, str]:
    """Keystone's internal and public URL once this region runs it."""
    assert cloud.identity is not None  # noqa: S101
    endpoint = cloud.identity.endpoints["keystone"]
    names = (cloud.internal_name or cloud.vip, cloud.public.name if cloud.public else cloud.public_address)
    internal, public = (f"https://{name}:{endpoint.vip_port}{endpoint.path}" for name in names)
    return internal, public


def waiting(pair: KeystonePair, found: Members) -> list[str]:
    """The primary's controllers whose Keystone awaits the standby. Raises NinesError if the standby was promoted."""
    if late := [host for host, each in found.items() if each.term > pair.term]:
        raise NinesError(
            f"{some(late)} heard that {pair.standby.cloud} was promoted",
            f"run nines promote -c {pair.standby.cloud}, which finishes that or fetches its vault",
            code="REGION-PROMOTED",
        )
    return [host for host, each in found.items() if each.primary and not each.serving]


def permit(site: Site, hosts: list[str]) -> None:
    """The operator denies a promotion in place of the standby. Raises HostError."""
    parallel(lambda host: site.run(host, command("permit")), hosts)


def result(cloud: Cloud, done: Promotion | None) -> Iterator[str]:
    """`cloud` is the primary."""
    pair = pair_of(cloud)
    yield f"{cloud.name} runs Keystone at {cloud.public_url('keystone')}"
    if done:
        lost = f"Changes in {pair.standby.cloud} after {_utc(done.copy_taken)} are lost."
        yield "No data was lost." if done.lossless else lost
    yield from ("", "Next:")
    for name in (each for each in pair.clouds if each != cloud.name):
        yield f"  nines apply {name}" + "  # once it is up" * (name == pair.standby.cloud)
    if "backup" in cloud.services:
        yield f"  nines backup -c {cloud.name}  # earlier archives lack Keystone's data"


def _utc(seconds: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(seconds))
