"""Rejects unknown options in OpenStack configuration files, which oslo.config would silently ignore.

Files are validated against the schema of the installed packages (`hosts/onhost/oslo_schema.py`), which is cached until
those packages change. A file cannot be validated before its packages are installed.
"""

from __future__ import annotations

import json
import os

from fournines.deploy.agent import programs
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.machine import Data, Machine, Refusal
from fournines.hosts.onhost import oslo_schema

CACHE = oslo_schema.CACHE
QUERY_TIMEOUT = 180.0
MAX_LINES = 20
REMEDY = (
    "correct the name under `config` in the cloud file, or list it under `unchecked`; if it is not there, correct it "
    "where the service renders it (src/fournines/services). oslo-config-generator on the host lists the options"
)

Sections = dict[str, dict[str, str]]


def refuse_unknown_options(machine: Machine, resources: list[Data], channel: Channel, incomplete: bool) -> None:
    """Raise a Refusal that lists every unknown option in all files that have `oslo` namespaces.

    `incomplete`: packages are still missing, so skip files whose namespaces are not all available.
    """
    files = [resource for resource in resources if resource["kind"] == "file" and resource.get("oslo")]
    if not files:
        return
    wanted = {name for file in files for name in file["oslo"]}
    known = cached_schema(machine) if incomplete else load_schema(machine, wanted, channel)
    problems: list[str] = []
    for file in files:
        missing = [name for name in file["oslo"] if name not in known["namespaces"]]
        if missing and not incomplete:
            why = known["broken"].get(missing[0], "no installed package provides it")
            raise Refusal(
                f"{file['path']}: no option schema for {', '.join(missing)}: {why}", code="OSLO-SCHEMA-MISSING"
            )
        if not missing:
            problems += unknown(file, known)
    if problems:
        more = [f"and {len(problems) - MAX_LINES} more"] if len(problems) > MAX_LINES else []
        raise Refusal(
            "\n  ".join(["unknown options:", *problems[:MAX_LINES], *more]), REMEDY, code="OSLO-OPTION-UNKNOWN"
        )


def unknown(file: Data, known: Data) -> list[str]:
    """One line for each option that would be ignored."""
    groups: dict[str, set[str]] = {}
    for name in file["oslo"]:
        for group, options in known["namespaces"][name].items():
            groups.setdefault(group, set()).update(options)
    for section, group in file["oslo_groups"]:
        groups.setdefault(section, set()).update(groups.get(group, ()))
    unchecked = {(section, option) for section, option in file.get("oslo_unchecked", ())}
    problems: list[str] = []
    for section, options in parsed(file["content"]).items():
        names = groups.get(section, set())
        # keystoneauth registers a plugin's options only after reading auth_type. Cinder lists every plugin's options
        # for one section, but not auth_type itself.
        if names & {"auth_type", "auth_url"}:
            names = names | {"auth_type", "auth_section"}
        plugin = options.get("auth_type", "") if "auth_type" in names else ""
        if plugin and plugin not in known["auth"] and (section, "auth_type") not in unchecked:
            problems.append("[{}] auth_type in {}: no such plugin: {}".format(section, file["path"], plugin))
            continue
        names = names.union(known["auth"].get(plugin, ()))
        for option in options:
            if option not in names and (section, option) not in unchecked:
                service = file["oslo"][0].split(".")[0]
                problems.append(
                    "[{}] {} in {} is not an option of {}{}".format(
                        section, option, file["path"], service, suggestion(section, option, names, groups)
                    )
                )
    return problems


def suggestion(section: str, option: str, names: set[str], groups: dict[str, set[str]]) -> str:
    from difflib import get_close_matches

    elsewhere = [group for group in sorted(groups) if option in groups[group]]
    if elsewhere:
        return "; it belongs in {}".format(", ".join(f"[{group}]" for group in elsewhere[:3]))
    if not names:
        near = get_close_matches(section, groups, 1)
        return "; there is no such section" + (f", did you mean [{near[0]}]?" if near else "")
    near = get_close_matches(option, names, 1)
    return f"; did you mean {near[0]}?" if near else ""


def parsed(text: str) -> Sections:
    """Section -> option -> first line of its value, parsed as oslo.config does."""
    found: Sections = {}
    options = found.setdefault("DEFAULT", {})
    for line in text.splitlines():
        if not line.strip() or line[0] in "#; \t":
            # An indented line continues the previous value.
            continue
        if line.startswith("["):
            options = found.setdefault(line.strip()[1:-1], {})
        else:
            place = min(each for each in (line.find("="), line.find(":"), len(line)) if each >= 0)
            options.setdefault(line[:place].strip(), line[place + 1 :].strip())
    return found


def cached_schema(machine: Machine) -> Data:
    """The cached schema; an empty one if the installed packages have changed since."""
    empty: Data = {"made_of": {}, "namespaces": {}, "auth": {}, "broken": {}}
    try:
        found: Data = json.loads(machine.read(CACHE) or b"{}")
    except ValueError:
        return empty
    folder = machine.at(oslo_schema.LIBRARIES)
    now = oslo_schema.distributions(folder) if os.path.isdir(folder) else {}
    return found if found.get("made_of") == now and now else empty


def load_schema(machine: Machine, wanted: set[str], channel: Channel) -> Data:
    """The schema, including those of the `wanted` namespaces that exist. Queries and caches any that are missing."""
    known = cached_schema(machine)
    if wanted <= known["namespaces"].keys():
        return known
    with machine.lock("options", channel):
        known = cached_schema(machine)
        missing = sorted(wanted - known["namespaces"].keys())
        if missing:
            source = oslo_schema.__loader__.get_source(oslo_schema.__name__)
            with channel.heartbeat(lambda: f"the option schemas of {len(missing)} namespaces"):
                # No -S: it needs the host's site packages. -B: it must not write bytecode among them.
                result = programs.execute(["python3", "-IB", "-c", source, *missing], timeout=QUERY_TIMEOUT)
            if result.exit != 0:
                raise Refusal(
                    f"cannot list the options of {', '.join(missing)}: {result.message()[-500:]}",
                    code="OSLO-SCHEMA-MISSING",
                )
            new: Data = json.loads(result.out)
            for key in ("namespaces", "auth", "broken"):
                new[key] = {**known[key], **new[key]}
            known = new
            machine.put(CACHE, (json.dumps(known, sort_keys=True) + "\n").encode())
            machine.sync()
    return known
