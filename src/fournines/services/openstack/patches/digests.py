"""The patches that correctness requires, with digests of the upstream code that each was written for.

`nines status` compares the digests, and unattended-upgrades holds the packages. See docs/internals/upstream-patches.md.
"""

from __future__ import annotations

import posixpath
import tomllib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from fournines.model.cells import name_in
from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Command
from fournines.services import FactsByHost, StatusLine

_MODULES = "/usr/lib/python3/dist-packages"
_REPORTERS = ("liveness", "ceph-mgr")
"""On each host, the first of these services that runs there reports the digests of all patches."""


@dataclass(frozen=True, slots=True)
class Code:
    """Upstream code that a patch replaces or relies on."""

    package: str
    path: str
    """Absolute, or relative to Debian's dist-packages."""
    digests: Mapping[str, tuple[str, ...]]
    """Function, method or constant -> its digests by `onhost/patch_digests.py` that the patch is known to work with."""

    def symbol(self, name: str) -> str:
        """The argument of `onhost/patch_digests.py` for one name in `digests`."""
        return f"{posixpath.join(_MODULES, self.path)}:{name}"


@dataclass(frozen=True, slots=True)
class Patch:
    name: str
    services: tuple[str, ...]
    """The patch is loaded on the hosts of these services."""
    code: tuple[Code, ...]


def _patch(name: str, services: list[str], **digests: str | list[str]) -> Patch:
    files: dict[tuple[str, str], dict[str, tuple[str, ...]]] = {}
    for key, digest in digests.items():
        package, path, symbol = key.split()
        files.setdefault((package, path), {})[symbol] = (digest,) if isinstance(digest, str) else tuple(digest)
    return Patch(name, tuple(services), tuple(Code(*file, own) for file, own in files.items()))


_TABLE = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))
PATCHES = tuple(_patch(name, **entry) for name, entry in _TABLE.items())


def packages(cloud: Cloud, host: Host) -> set[str]:
    """The Debian packages whose code is patched on that host."""
    return {code.package for patch in _loaded(cloud, host) for code in patch.code}


def facts(service: str, cloud: Cloud, host: Host, versions_of: Iterable[str] = ()) -> Command | None:
    """Facts: see `package_facts.py`. None if another service reports them for that host."""
    if service != next((name for name in _REPORTERS if _runs(cloud, host, name)), None):
        return None
    symbols = [code.symbol(name) for patch in _loaded(cloud, host) for code in patch.code for name in code.digests]
    return Command.piped("package_facts.py", *symbols, *versions_of, awaits="the state of its packages")


def status_lines(by_host: FactsByHost) -> Iterable[StatusLine]:
    """One for each patch and package whose code has changed. Not trouble, since the patch may still work."""
    for patch in PATCHES:
        changed: dict[str, tuple[set[str], set[str]]] = {}
        for host, reported in by_host.items():
            for code in patch.code:
                for name, known in code.digests.items():
                    if reported.get("digests", {}).get(code.symbol(name), known[0]) not in known:
                        hosts, names = changed.setdefault(code.package, (set(), set()))
                        hosts.add(host)
                        names.add(name)
        for package, (hosts, names) in changed.items():
            yield StatusLine(
                f"patch {patch.name} may no longer work on {', '.join(sorted(hosts))}: an update of {package} changed "
                f"{', '.join(sorted(names))}. Upgrade fournines, or review the patch "
                "(docs/internals/upstream-patches.md) before you update other hosts",
                code="PATCH-CODE-CHANGED",
            )


def _loaded(cloud: Cloud, host: Host) -> list[Patch]:
    return [patch for patch in PATCHES if any(_runs(cloud, host, name) for name in patch.services)]


def _runs(cloud: Cloud, host: Host, service: str) -> bool:
    names = {service, name_in(service, host.cell)} & cloud.services.keys()
    return any(cloud.host(host.name) in cloud.services[name].hosts for name in names)
