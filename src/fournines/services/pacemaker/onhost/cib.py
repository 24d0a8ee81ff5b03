"""Compares the cluster's configuration with the desired one, and replaces what differs.

    cib.py check|replace < configuration.xml

Leaves alone the sections `nodes` and `status`, and the properties that Pacemaker maintains. `check` exits 0 if nothing
differs, the VIP is running, and at least one fence device is: a single dead BMC must not block changes to the cloud.
"""

import subprocess
import sys
import xml.etree.ElementTree as ElementTree

SECTIONS = ("crm_config", "resources", "constraints", "rsc_defaults")


def canonical(element: ElementTree.Element) -> str:
    """A form that ignores whitespace and the order of attributes and elements, except in a group."""
    children = [canonical(child) for child in element]
    children = children if element.tag == "group" else sorted(children)
    attributes = " ".join(f"{key}={value!r}" for key, value in sorted(element.attrib.items()))
    return f"<{element.tag} {attributes}>{''.join(children)}"


def section(configuration: ElementTree.Element, name: str) -> ElementTree.Element:
    found = configuration.find(name)
    if found is None:
        return ElementTree.Element(name)
    if name == "crm_config":
        for child in list(found):
            if child.get("id") != "fournines":
                found.remove(child)
    return found


def program(*argv: str, stdin: str = "") -> str:
    done = subprocess.run(argv, input=stdin, capture_output=True, text=True, timeout=20, check=False)
    if done.returncode:
        sys.exit(f"{argv[0]}: {(done.stderr or done.stdout).strip()[-500:]}")
    return done.stdout


def failure_reason(device: ElementTree.Element) -> str:
    """Runs the agent of a failed fence device to get its error, because Pacemaker only reports that it failed."""
    options = {each.get("name", ""): each.get("value") for each in device.iter("nvpair")}
    parameters = [f"{name}={value}" for name, value in options.items() if not name.startswith("pcmk_")]
    agent = [device.get("type", "")]
    try:
        error = subprocess.run(
            agent,
            input="\n".join([*parameters, "action=monitor\n"]),
            capture_output=True,
            text=True,
            timeout=8,
            check=False,
        ).stderr
    except subprocess.TimeoutExpired:
        error = "the BMC does not respond"
    # requests puts the root cause last, in parentheses.
    return f"{device.get('id')}: {' '.join(error.rpartition('(Caused by ')[2].split())[:200]}; "


def drbd_fences(configuration: ElementTree.Element) -> "list[ElementTree.Element]":
    """The constraints by which DRBD keeps an outdated copy from being promoted. Only DRBD may remove them."""
    return [each for each in section(configuration, "constraints") if each.get("id", "").startswith("drbd-fence-by-")]


desired = ElementTree.fromstring(sys.stdin.read())  # noqa: S314 - our own text
actual = ElementTree.fromstring(program("cibadmin", "--query", "--scope", "configuration"))  # noqa: S314
section(desired, "constraints").extend(drbd_fences(actual))
different = [name for name in SECTIONS if canonical(section(desired, name)) != canonical(section(actual, name))]
if sys.argv[1] == "replace":
    # A constraint must refer to an existing resource, so first delete those of removed resources, such as the fence
    # device of a removed controller.
    removed = {each.get("id") for each in section(actual, "resources")} - {
        each.get("id") for each in section(desired, "resources")
    }
    for each in section(actual, "constraints"):
        if removed & {each.get(key) for key in ("rsc", "with-rsc", "first", "then")}:
            program("cibadmin", "--delete", "--xml-text", f'<{each.tag} id="{each.get("id")}"/>')
    for name in different:
        text = ElementTree.tostring(section(desired, name), encoding="unicode")
        verb = ("--modify", "--allow-create") if name == "crm_config" else ("--replace",)
        program("cibadmin", *verb, "--scope", name, "--xml-pipe", stdin=text)
        print(f"replaced {name}")
    sys.exit(0)
if different:
    print("differs:", ", ".join(different))
    sys.exit(1)
status = ElementTree.fromstring(program("crm_mon", "--one-shot", "--output-as=xml"))  # noqa: S314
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
sys.exit(1 if missing - devices.keys() or (devices and devices.keys() <= missing) else 0)
