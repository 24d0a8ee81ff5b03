"""apt's configuration on real hosts for `site.proxy` and `site.mirror`.

The hosts' own files are overridden, never edited, so removing ours restores them. The proxy is an option of apt and not
an environment variable, so no daemon of the cloud uses it.
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.hosts.lab.image import SUITE
from fournines.model.cloud import Cloud
from fournines.model.resources import Absent, File, Resource

# apt reads the folder in alphabetical order, and the last value wins.
_PROXY = "/etc/apt/apt.conf.d/zz-fournines-proxy"
_MIRROR = "/etc/apt/apt.conf.d/zz-fournines-mirror"
_SOURCES = "/etc/apt/fournines.list"
_USE_SOURCES = (
    f"// Written by fournines. Further sources belong in {_SOURCES}.d.\n"
    'Dir::Etc::SourceList "fournines.list";\n'
    'Dir::Etc::SourceParts "fournines.list.d";\n'
)


def resources(cloud: Cloud) -> Iterable[Resource]:
    """The same for every host. A lab's hosts get their packages from this machine instead."""
    if not cloud.profile.operator_hosts:
        return
    source = cloud.package_source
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
