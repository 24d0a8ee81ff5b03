"""Compares the cluster's configuration with the desired one, and replaces what differs.

    cib.py check|replace < configuration.xml

Leaves alone the sections `nodes` and `status`, and what others maintain. `replace` waits until the change has taken
effect; see `cib_transition.py`. `check` exits 0 if nothing differs, no change is unfinished, the VIP is running, and at
least one fence device is: a single dead BMC must not block changes to the cloud.
"""

import copy
import subprocess
import sys
import xml.etree.ElementTree as ElementTree

from fournines.commands import capture
from fournines.services.pacemaker.onhost.cib_transition import begin, child, finish, is_guarded, parse, program, query

SECTIONS = ("crm_config", "resources", "constraints", "rsc_defaults", "op_defaults")


def canonical(element: ElementTree.Element) -> str:
    """A form that ignores whitespace and the order of attributes and elements, except in a group."""
    children = [canonical(child) for child in element]
    children = children if element.tag == "group" else sorted(children)
    attributes = " ".join(f"{key}={value!r}" for key, value in sorted(element.attrib.items()))
    return f"<{element.tag} {attributes}>{''.join(children)}"


def is_ours(section: str, element: ElementTree.Element) -> bool:
    if section in ("crm_config", "op_defaults"):
        return element.get("id") in ("fournines", "fournines-fence-stop")
    # By these constraints DRBD keeps an outdated copy from being promoted. Only DRBD may remove them.
    return not element.get("id", "").startswith("drbd-fence-by-")


def differences(actual: ElementTree.Element, desired: ElementTree.Element) -> "list[str]":
    """The sections in which two configurations differ."""

    def ours(configuration: ElementTree.Element, name: str) -> "list[str]":
        return sorted(canonical(each) for each in configuration.iterfind(f"{name}/*") if is_ours(name, each))

    return [name for name in SECTIONS if ours(actual, name) != ours(desired, name)]


def merged(cib: ElementTree.Element, desired: ElementTree.Element) -> ElementTree.Element:
    """The CIB with the desired configuration."""
    result = copy.deepcopy(cib)
    configuration = child(result, "configuration")
    for name in differences(configuration, desired):
        section = child(configuration, name)
        section[:] = [*desired.iterfind(f"{name}/*"), *(each for each in section if not is_ours(name, each))]
    return result


def failure_reason(device: ElementTree.Element) -> str:
    """Runs the agent of a failed fence device to get its error, because Pacemaker only reports that it failed."""
    options = {each.get("name", ""): each.get("value") for each in device.iter("nvpair")}
    parameters = [f"{name}={value}" for name, value in options.items() if not name.startswith("pcmk_")]
    try:
        error = capture(device.get("type", ""), stdin="\n".join([*parameters, "action=monitor\n"]), timeout=8).stderr
    except subprocess.TimeoutExpired:
        error = "the BMC does not respond"
    # requests puts the root cause last, in parentheses.
    return f"{device.get('id')}: {' '.join(error.rpartition('(Caused by ')[2].split())[:200]}; "


def replace(desired: ElementTree.Element) -> int:
    cib = query()
    if differences(child(cib, "configuration"), desired) or is_guarded(cib):
        begin(cib, merged(cib, desired))
        finish()
    return 0


def check(desired: ElementTree.Element) -> int:
    actual = parse(program("cibadmin", "--query", "--scope", "configuration"))
    if (different := differences(actual, desired)) or is_guarded(actual):
        print(f"differs: {', '.join(different)}" if different else "the last change is unfinished")
        return 1
    status = parse(program("crm_mon", "--one-shot", "--output-as=xml"))
    running = {
        resource.get("id", "").split(":")[0]
        for resource in status.iter("resource")
        if resource.get("role") == "Started" and resource.get("failed") == "false"
    }
    # Other resources are not deployed yet at this point; their own stages wait for them.
    devices = {each.get("id", ""): each for each in desired.iter("primitive") if each.get("class") == "stonith"}
    wanted = {*devices, *(name for each in desired.iter("primitive") if (name := each.get("id", "")).startswith("vip"))}
    missing = wanted - running
    failed = {each.get("op_key", "").rsplit("_", 2)[0] for each in status.iter("failure")}
    why = next((failure_reason(devices[name]) for name in sorted(missing & devices.keys() & failed)), "")
    print(why + "not started:" if missing else "up to date", ", ".join(sorted(missing)))
    return 1 if missing - devices.keys() or (devices and devices.keys() <= missing) else 0


if __name__ == "__main__":
    sys.exit({"check": check, "replace": replace}[sys.argv[1]](parse(sys.stdin.read())))
