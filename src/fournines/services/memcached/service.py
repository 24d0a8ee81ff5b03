"""memcached: the token and identity cache, one per controller. Daemons read only from their local cache.

With remote cache servers, a power loss on one caused a 40 s latency tail. Sets and deletes are instead replicated
asynchronously by memcached's built-in proxy (`routelib`). A change therefore invalidates Keystone's cache on all
controllers, and one lookup fills all caches.
"""

from __future__ import annotations

from collections.abc import Iterable

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Host
from fournines.model.ports import LivenessProbe, Mesh, Port
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Check, Tcp
from fournines.model.strategies import LOCAL
from fournines.services import Options
from fournines.services.protocols import Networked, Supervised
from fournines.services.render import REQUEST_PATH_PRIORITY, template
from fournines.services.sizing import sizes
from fournines.state import Vault

PORT = 11211
_MESH = Mesh(port=11213, hears=11212, leads=11221)
_CONF = "/etc/memcached.conf"
_ROUTES = "/etc/memcached-routes.lua"
_DROP_IN = "/etc/systemd/system/memcached.service.d/fournines.conf"


class MemcachedOptions(Options):
    megabytes: PositiveInt | None = None
    """Cache size. Default: 64 to 4096, by the controllers' memory; 64 in a lab."""


def megabytes(cloud: Cloud) -> int:
    """Size of each controller's cache."""
    options = MemcachedOptions.model_validate(cloud.services["memcached"].options)
    return options.megabytes or sizes(cloud).memcached_megabytes


class Memcached(Networked, Supervised):
    name = "memcached"
    strategies = (LOCAL,)
    packages = ("memcached",)
    ports = (Port(PORT, reach="host"),)
    mesh = _MESH
    liveness_probe = LivenessProbe(f"127.0.0.1:{PORT}", "version\r\n")
    options = MemcachedOptions
    log_units = ("memcached.service",)
    leaves = ()

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        placement = cloud.services[self.name]
        lines = [
            f"-l 127.0.0.1:{PORT}",
            "-u memcache",
            f"-m {megabytes(cloud)}",
            f"-t {sizes(cloud).memcached_threads}",
        ]
        peers = _MESH.ways(placement.hosts, host)
        reads = [_CONF, _DROP_IN]
        if peers:
            lines += [f"-l tag_peer_:127.0.0.1:{_MESH.hears}", f"-o proxy_config=routelib,proxy_arg={_ROUTES}"]
            yield File(path=_ROUTES, content=template("memcached-routes.lua.j2", peers=peers))
            reads.append(_ROUTES)
        yield File(path=_CONF, content="\n".join(lines) + "\n")
        yield Directory(path="/etc/systemd/system/memcached.service.d")
        # High priority: clients treat a slow cache as dead, and then do several times the work. No start limit:
        # Debian's unit gives up after five failed starts within half a second, as when memory is short.
        drop_in = f"[Unit]\nStartLimitIntervalSec=0\n\n[Service]\n{'='.join(REQUEST_PATH_PRIORITY)}\nRestartSec=1\n"
        yield File(path=_DROP_IN, content=drop_in)
        yield Unit(name="memcached.service", reads=tuple(reads))

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Tcp(awaits="memcached to accept connections", address="127.0.0.1", port=PORT)
