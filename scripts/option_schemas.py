"""Generates the schemas against which `nines check` validates `config` and `policy`, from Debian's packages.

Run it with Debian's Python, on a disposable system that has the packages of every service, such as an overlay of the
lab image with masakari-api installed. It needs no network:

    unshare -n chroot ROOT python3 - /tmp/schemas < scripts/option_schemas.py
    cp ROOT/tmp/schemas/*.json src/fournines/services/overrides/schemas/

A type is a kind, or a list that starts with one: ["int", minimum, maximum], ["choice", value...], and for a deprecated
name ["renamed", section, name]. `services/overrides/schema.py` lists the kinds.
"""

from __future__ import annotations

import ast
import json
import multiprocessing
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from importlib.metadata import distributions, entry_points
from pathlib import Path
from typing import Any

LIBRARIES = Path("/usr/lib/python3/dist-packages")
PROJECTS = (
    *("aodh", "barbican", "cinder", "designate", "glance", "heat", "keystone", "masakari", "neutron", "nova"),
    *("octavia", "placement"),
)
SETTINGS = (
    *("django/conf/global_settings.py", "horizon/defaults.py", "openstack_auth/defaults.py"),
    *("openstack_dashboard/defaults.py", "openstack_dashboard/settings.py"),
)
LOADABLE = re.compile(
    r"\w*(Driver|Scheduler|Weigher|Filter|Manager|API|Handler|Provider)\w*|Dnsmasq"
    r"|all_filters|all_weighers|(standard|select)_extensions"
)
PLUGIN_GROUPS = re.compile(r"(castellan|cinder|keystone|neutron|oslo\.messaging\.notify)\.")
PLUGIN_SETTINGS = ("heat_dashboard/local_settings.d", "masakaridashboard/local/local_settings.d")


def oslo_type(option: Any) -> object:
    from oslo_config import types

    kind = option.type
    if option.multi:
        return "multi"
    if isinstance(kind, types.Boolean):
        return "bool"
    if isinstance(kind, types.Number):
        return number("int" if kind.num_type is int else "float", kind.min, kind.max)
    if isinstance(kind, types.List | types.Dict):
        name = "list" if isinstance(kind, types.List) else "dict"
        return f"bounded-{name}" if kind.bounds else name
    if isinstance(kind, types.String) and kind.choices:
        choices = sorted(str(each) for each in kind.choices if each is not None)
        return ["choice-any-case" if kind.ignore_case else "choice", *choices]
    return "str"


def number(kind: str, low: object, high: object) -> object:
    return kind if low is None and high is None else [kind, low, high]


def section_name(group: Any) -> str:
    name = str(getattr(group, "name", group) or "DEFAULT")
    return name if name == "DEFAULT" else name.lower()


def sections(namespace: str) -> dict[str, dict[str, object]]:
    from oslo_config import generator

    found: dict[str, dict[str, object]] = {}
    for _, listing in generator._list_opts([namespace]):
        for group, options in listing:
            section = section_name(group)
            for option in options:
                found.setdefault(section, {})[option.dest] = oslo_type(option)
                for old in option.deprecated_opts:
                    place = found.setdefault(section_name(old.group or section), {})
                    place.setdefault((old.name or option.dest).replace("-", "_"), ["renamed", section, option.dest])
    return found


def distribution(namespaces: list[str], projects: list[str]) -> tuple[dict[str, Any], dict[str, list[str]]]:
    """The options and the policy rules of one distribution."""
    options: dict[str, Any] = {}
    for name in namespaces:
        try:
            options[name] = sections(name)
        except Exception as error:
            # Some namespaces belong to test suites that Debian does not ship.
            print(f"skipped {name}: {error!r}", file=sys.stderr)
    rules = {
        name: sorted({rule.name for rule in entry_points(group="oslo.policy.policies")[name].load()()})
        for name in projects
    }
    return options, rules


def auth_plugins() -> dict[str, dict[str, object]]:
    from keystoneauth1 import loading

    found: dict[str, dict[str, object]] = {}
    for name in loading.get_available_plugin_names():
        options = loading.get_auth_plugin_conf_options(name)
        found[name] = {option.dest: oslo_type(option) for option in options}
    return found


def openstack() -> tuple[dict[str, Any], dict[str, list[str]]]:
    work = []
    for each in distributions():
        namespaces = sorted(each.entry_points.select(group="oslo.config.opts").names)
        projects = sorted(each.entry_points.select(group="oslo.policy.policies").names & {*PROJECTS})
        if namespaces and "tempest" not in each.name:
            work.append((namespaces, projects))
    options: dict[str, Any] = {}
    rules: dict[str, list[str]] = {}
    # A process for each: two services in one would register conflicting options.
    with multiprocessing.get_context("fork").Pool(1, maxtasksperchild=1) as pool:
        for more_options, more_rules in pool.starmap(distribution, work, chunksize=1):
            options |= more_options
            rules |= more_rules
    if missing := {*PROJECTS} - rules.keys():
        sys.exit(f"not installed: {', '.join(sorted(missing))}")
    return {"namespaces": options, "auth": auth_plugins()}, rules


def ceph() -> dict[str, object]:
    """Any client's admin socket describes all options, also while it finds no monitor."""
    with tempfile.TemporaryDirectory() as folder:
        socket = Path(folder, "socket")
        options = ("--conf=/dev/null", "--no-mon-config", "--auth_client_required=none", f"--admin_socket={socket}")
        with subprocess.Popen(["rados", *options, "-m", "127.0.0.1", "lspools"], stderr=subprocess.DEVNULL) as client:
            try:
                while not socket.exists() and client.poll() is None:
                    time.sleep(0.1)
                described, shown = (
                    json.loads(subprocess.check_output(["ceph", "--admin-daemon", socket, "config", verb]))
                    for verb in ("help", "show")
                )
            finally:
                client.kill()
    # The help omits the log levels.
    levels = {name: "str" for name in shown if name.startswith("debug_")}
    return levels | {each["name"]: ceph_type(each) for each in described["options"]}


def ceph_type(option: dict[str, Any]) -> object:
    if option.get("enum_values"):
        return ["choice", *option["enum_values"]]
    if option["type"] == "float":
        return number("float", *(None if option.get(key, "") == "" else float(option[key]) for key in ("min", "max")))
    # Ceph's integers take units, such as 4G or 5m.
    return {"bool": "bool", "int": "scaled", "uint": "scaled", "size": "scaled"}.get(option["type"], "str")


def horizon() -> dict[str, str]:
    """Reads the settings from the source: importing them needs a configured site."""
    plugins = [path for folder in PLUGIN_SETTINGS for path in sorted((LIBRARIES / folder).glob("*.py"))]
    found: dict[str, str] = {}
    for path in (*(LIBRARIES / name for name in SETTINGS), *plugins):
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            match node:
                case ast.Assign(targets=[ast.Name(id=name)]) if name.isupper() and not name.startswith("_"):
                    kind = python_type(node.value)
                    found[name] = kind if found.get(name, kind) == kind else "any"
    return found


def python_type(value: ast.expr) -> str:
    if isinstance(value, ast.Constant):
        return {bool: "bool", int: "int", str: "str"}.get(type(value.value), "any")
    return {ast.Dict: "dict", ast.List: "list", ast.Tuple: "list"}.get(type(value), "any")


def code() -> dict[str, dict[str, list[str]]]:
    """What an option can name: the dotted paths of drivers and the like, and the entry points of each group."""
    plugins: dict[str, set[str]] = {}
    for each in distributions():
        for point in each.entry_points:
            if PLUGIN_GROUPS.match(point.group):
                plugins.setdefault(point.group, set()).add(point.name)
    classes = {project: sorted(loadable(project)) for project in ("cinder", "neutron", "nova")}
    return {"classes": classes, "plugins": {group: sorted(names) for group, names in plugins.items()}}


def loadable(project: str) -> set[str]:
    """Reads the source: most drivers cannot be imported without a vendor's library."""
    found: set[str] = set()
    for path in (LIBRARIES / project).rglob("*.py"):
        if {"tests", "objects", "extensions", "openstack"} & {*path.parts}:
            continue
        module = ".".join(path.relative_to(LIBRARIES).with_suffix("").parts).removesuffix(".__init__")
        for node in ast.parse(path.read_text(encoding="utf-8")).body:
            match node:
                case ast.Assign(targets=[ast.Name(id="MAPPING")]) if module == "cinder.volume.manager":
                    # The former paths of drivers, which Cinder still translates.
                    found.update(ast.literal_eval(node.value))
                case ast.ClassDef(name=name) | ast.FunctionDef(name=name) | ast.Assign(targets=[ast.Name(id=name)]):
                    if LOADABLE.fullmatch(name):
                        found.add(f"{module}.{name}")
    return found


def dumped(value: Any, depth: int) -> str:
    """JSON with a line for each key down to `depth`, which keeps the diffs readable."""
    if not depth:
        return json.dumps(value, sort_keys=True, separators=(",", ":"))
    return "{\n" + ",\n".join(f"{json.dumps(key)}:{dumped(value[key], depth - 1)}" for key in sorted(value)) + "\n}"


def main(folder: Path, wanted: list[str]) -> None:
    folder.mkdir(parents=True, exist_ok=True)

    def write(name: str, value: object, depth: int = 1) -> None:
        (folder / f"{name}.json").write_text(dumped(value, depth) + "\n")

    others: dict[str, Callable[[], object]] = {"ceph": ceph, "horizon": horizon}
    for name in wanted or (*others, "code", "openstack"):
        if name == "code":
            write(name, code(), 2)
        elif name in others:
            write(name, others[name]())
        else:
            options, rules = openstack()
            write("oslo", options, 3)
            write("policy", rules)


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2:])
