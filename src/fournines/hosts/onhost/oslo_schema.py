"""Lists the oslo.config options of the installed OpenStack packages. The result is cached on the host.

Listing costs seconds of CPU (it imports Nova), so it runs as a separate program in the host's python3:
`python3 -I -c SOURCE [NAMESPACE...]` prints one JSON object, by default for all namespaces.

    {"made_of": {distribution: ns}, "namespaces": {namespace: {group: [name]}}, "auth": {plugin: [name]},
     "broken": {namespace: reason}}

The names are all that oslo.config accepts in a file, including deprecated ones. `made_of` is `distributions()` at that
time. A namespace that no distribution provides is omitted.

This code, without comments and docstrings, is part of the lab image's digest: any change to it rebuilds the image.
"""

from __future__ import annotations

import contextlib
import json
import os
import sys
from collections.abc import Iterable
from typing import Any

CACHE = "/var/lib/fournines/oslo.json"
LIBRARIES = "/usr/lib/python3/dist-packages"


def distributions(folder: str) -> dict[str, int]:
    """Python distribution with its version -> modification time in ns. This detects every package change, even of the
    Debian revision alone, because dpkg renames new files into the folder."""
    with os.scandir(folder) as entries:
        found = [entry for entry in entries if entry.name.endswith((".egg-info", ".dist-info"))]
        return {entry.name: entry.stat().st_mtime_ns for entry in found}


def names_of(options: Iterable[Any]) -> set[str]:
    return {name for option in options for name in (option.name, option.dest)}


def groups_of(namespace: str) -> dict[str, list[str]]:
    """Section -> option names, from the same source as oslo-config-generator and oslo-config-validator."""
    from oslo_config import generator  # pyright: ignore

    module: Any = generator
    found: dict[str, set[str]] = {}
    for _, listing in module._list_opts([namespace]):
        for group, options in listing:
            section = str(getattr(group, "name", group) or "DEFAULT")
            found.setdefault(section, set()).update(names_of(options))
            for option in options:
                for old in option.deprecated_opts:
                    names = {old.name, old.name.replace("-", "_")} if old.name else {option.name, option.dest}
                    found.setdefault(old.group or section, set()).update(names)
    return {section: sorted(names) for section, names in sorted(found.items())}


def auth_plugins() -> dict[str, list[str]]:
    """`auth_type` -> the options that keystoneauth registers for a section with that plugin."""
    from keystoneauth1 import loading  # pyright: ignore

    module: Any = loading
    found: dict[str, list[str]] = {}
    for name in module.get_available_plugin_names():
        options = module.get_auth_plugin_conf_options(name)
        old = [each for option in options for each in option.deprecated_opts]
        found[name] = sorted(names_of(options) | {each.name.replace("-", "_") for each in old if each.name})
    return found


def asked(namespaces: list[str]) -> dict[str, Any]:
    """List each distribution's options in a process of its own, one per CPU at a time: two services in one process
    would register conflicting options."""
    from importlib.metadata import distributions as installed

    answer: dict[str, Any] = {"made_of": distributions(LIBRARIES), "namespaces": {}, "auth": {}, "broken": {}}
    works: list[list[str]] = []
    for distribution in installed():
        names = {each.name for each in distribution.entry_points if each.group == "oslo.config.opts"}
        if wanted := sorted(name for name in names if not namespaces or name in namespaces):
            works.append(wanted)
    if not works:
        return answer
    # Import before forking, since imports are much of each child's work.
    import oslo_config.generator  # noqa: F401  # pyright: ignore

    with contextlib.suppress(ImportError):
        answer["auth"] = auth_plugins()
    # Slowest first: a service has more dependencies, and more namespaces, than a library.
    works.sort(key=len)
    running: dict[int, int] = {}
    while works or running:
        while works and len(running) < (os.cpu_count() or 1):
            work, sink = works.pop(), os.memfd_create("answer")
            child = os.fork()
            if child == 0:
                tell(sink, work)
            running[child] = sink
        child, _ = os.wait()
        sink = running.pop(child)
        for key, found in json.loads(os.pread(sink, os.fstat(sink).st_size, 0)).items():
            answer[key].update(found)
        os.close(sink)
    return answer


def tell(sink: int, namespaces: list[str]) -> None:
    """In a child process: write these namespaces' options to `sink`, and exit."""
    found: dict[str, dict[str, Any]] = {"namespaces": {}, "broken": {}}
    for name in namespaces:
        try:
            found["namespaces"][name] = groups_of(name)
        except BaseException as error:
            # Upstream code may raise anything, and some namespaces belong to test suites that Debian does not ship.
            found["broken"][name] = f"{type(error).__name__}: {error}"[:300]
    os.write(sink, json.dumps(found).encode())
    os._exit(0)


if __name__ == "__main__":
    print(json.dumps(asked(sys.argv[1:]), sort_keys=True))
