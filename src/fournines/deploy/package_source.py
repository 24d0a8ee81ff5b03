"""apt's configuration on real hosts for `site.proxy`, `site.mirror` and `site.openstack`.

The hosts' own files are overridden, never edited, so removing ours restores them. The proxy is an option of apt and not
an environment variable, so no daemon of the cloud uses it.
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.hosts.lab.image import SUITE
from fournines.model.cloud import Cloud
from fournines.model.protocols import Upgradable
from fournines.model.resources import Absent, File, Package, Resource
from fournines.model.site import DEBIAN_MIRROR
from fournines.services import Upgrade, service_as
from fournines.services.external import read_text

# apt reads the folder in alphabetical order, and the last value wins.
_PROXY = "/etc/apt/apt.conf.d/zz-fournines-proxy"
_MIRROR = "/etc/apt/apt.conf.d/zz-fournines-mirror"
_SOURCES = "/etc/apt/fournines.list"
_USE_SOURCES = (
    f"// Written by fournines. Further sources belong in {_SOURCES}.d.\n"
    'Dir::Etc::SourceList "fournines.list";\n'
    'Dir::Etc::SourceParts "fournines.list.d";\n'
)
_RELEASE_LISTS = tuple(f"/etc/apt/{each}.list.d/fournines-openstack.list" for each in ("sources", "fournines"))
"""The first is read with the host's own sources, the second with ours."""
_RELEASE_PIN = "/etc/apt/preferences.d/fournines-openstack"
_RELEASE_KEY = "/etc/apt/keyrings/fournines-openstack.asc"


def upgraded(cloud: Cloud) -> dict[str, Upgrade]:
    """The services that take their packages from `site.openstack`, in the order of a deployment."""
    release = cloud.package_source.openstack
    chosen = [name for name in cloud.services if release and name in (release.services or cloud.services)]
    return {name: upgrade for name in chosen if (upgrade := service_as(cloud, name, Upgradable).upgrade)}


def package(cloud: Cloud, name: str) -> Package:
    """That package, from the suite that the cloud file chooses for it."""
    release = cloud.package_source.openstack
    if release and any(name.startswith(each.packages) for each in upgraded(cloud).values()):
        return Package(name=name, suite=release.suite)
    return Package(name=name)


def _release(cloud: Cloud) -> Iterable[Resource]:
    source = cloud.package_source
    wanted: dict[str, str] = {}
    if release := source.openstack:
        if release.key_file:
            wanted[_RELEASE_KEY] = read_text(release.key_file, "site.openstack.key_file")
        signed, url = f"[signed-by={_RELEASE_KEY}] " * bool(wanted), release.mirror or source.mirror or DEBIAN_MIRROR
        # As for backports: only what was installed from there follows its updates. Written before the source.
        wanted[_RELEASE_PIN] = f"Package: *\nPin: release {release.suite}\nPin-Priority: 100\n"
        wanted[_RELEASE_LISTS[bool(source.mirror)]] = f"deb {signed}{url} {release.suite} main\n"
    yield from (File(path=path, content=content, before_packages=True) for path, content in wanted.items())
    unwanted = (path for path in (*_RELEASE_LISTS, _RELEASE_PIN, _RELEASE_KEY) if path not in wanted)
    yield from (Absent(path=path, before_packages=True) for path in unwanted)


def resources(cloud: Cloud) -> Iterable[Resource]:
    """The same for every host. A lab's hosts get their packages from this machine instead. Raises NinesError."""
    if not cloud.profile.operator_hosts:
        return
    source = cloud.package_source
    yield from _release(cloud)
    if source.proxy:
        secret = "@" in source.proxy
        lines = (f'Acquire::{scheme}::Proxy "{source.proxy}";\n' for scheme in ("http", "https"))
        content = "// Written by fournines.\n" + "".join(lines)
        yield File(path=_PROXY, content=content, mode=0o600 if secret else 0o644, secret=secret, before_packages=True)
    else:
        yield Absent(path=_PROXY, before_packages=True)
    if source.mirror:
        yield File(path=_SOURCES, content="".join(f"{line}\n" for line in source.sources(SUITE)), before_packages=True)
        yield File(path=_MIRROR, content=_USE_SOURCES, before_packages=True)
    else:
        yield from (Absent(path=path, before_packages=True) for path in (_MIRROR, _SOURCES))
