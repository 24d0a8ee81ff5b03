"""The `write` operation: apply all changes except unit starts and stops."""

from __future__ import annotations

import os
from functools import partial

from fournines.deploy.agent import minimum_versions
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.gather import differences
from fournines.deploy.agent.kinds import APPLY
from fournines.deploy.agent.machine import Data, Machine, Refusal, code_of, remedy_of
from fournines.deploy.agent.oslo import refuse_unknown_options
from fournines.deploy.agent.packages import INSTALL_TIMEOUT, POLICY, install, names_in, progress, versions
from fournines.deploy.agent.units import RELOAD, UNITS, forget_stamps, is_unit, is_unit_action, set_enabled


def write(machine: Machine, request: Data, channel: Channel) -> Data:
    # The agent of a killed run finishes its package installation, so wait that long.
    with machine.lock("write", channel, INSTALL_TIMEOUT, lambda: progress(machine)):
        return write_locked(machine, request["resources"], channel)


def write_locked(machine: Machine, resources: list[Data], channel: Channel) -> Data:
    found = differences(machine, resources)
    did = [change for change in found if not is_unit_action(change)]
    if not did:
        return {"did": [], "left": found, "versions": versions(names_in(resources))}
    forget_stamps(machine, found, channel)
    changed = [c for c in did if is_unit(c) or c["subject"].startswith(("/etc/systemd/", "/usr/lib/systemd/"))]
    if changed:
        machine.put(RELOAD, b"")
    # Mask before installing, so that a package's units are masked from the start.
    for change in changed:
        if change["action"] == "mask":
            own = "{}/{}".format(UNITS, change["subject"])
            if os.path.exists(machine.at(own)) and not os.path.islink(machine.at(own)):
                raise Refusal(f"cannot mask {own}: a unit file exists there; remove it", code="UNIT-MASK-CONFLICT")
            machine.link(own, "/dev/null")
        elif change["action"] == "unmask":
            machine.remove("{}/{}".format(UNITS, change["subject"]))
    packages = [resources[int(change["index"])] for change in did if change["kind"] == "package"]
    missing: dict[str, str] = {
        "/".join(filter(None, (each["name"], each.get("suite")))): each.get("service", "") for each in packages
    }
    outdated = minimum_versions.outdated(resources)
    minimum_versions.mark_stale(machine, resources, outdated, channel)
    missing |= dict.fromkeys(outdated, "")
    interrupted = any(change["index"] is None and change["subject"] == POLICY for change in did)
    if missing or interrupted:
        for change in did:
            if change["kind"] in ("file", "absent") and change["index"] is not None:
                file = resources[int(change["index"])]
                if file.get("before_packages"):
                    APPLY[change["kind"]](machine, file)
        install(machine, missing, channel, partial(minimum_versions.refuse_vulnerable, resources, outdated))
    unmasked = any(change["action"] == "unmask" for change in changed)
    if unmasked:
        machine.check_output("systemctl", "daemon-reload", timeout=90)
    # `look` could not validate options while packages were missing.
    refuse_unknown_options(machine, resources, channel, incomplete=False)
    # Compare again: packages add files, directories and users, and a mask hides whether its unit is enabled.
    pending = differences(machine, resources) if missing or interrupted or unmasked else did
    for kind, apply in APPLY.items():
        todo: list[Data] = [c for c in pending if c["kind"] == kind and c["index"] is not None]
        if kind == "directory":
            # Parents before their children.
            todo.sort(key=lambda c: str(c["subject"]))
        for change in todo:
            resource = resources[int(change["index"])]
            what = "{} {}".format(kind, change["subject"])
            if "service" in resource:
                what = "{}: {}".format(resource["service"], what)
            try:
                apply(machine, resource)
            except Refusal as error:
                raise Refusal(f"{what}: {error}", error.remedy, code=error.code) from None
            except OSError as error:
                raise Refusal(f"{what}: {error.strerror}", remedy_of(error), code=code_of(error)) from error
    machine.sync()
    set_enabled(machine, [c for c in pending if is_unit(c)])
    if os.path.lexists(machine.at(RELOAD)) or any(c["kind"] == "systemd" for c in pending):
        machine.check_output("systemctl", "daemon-reload", timeout=90)
        machine.remove(RELOAD)
    left = differences(machine, resources)
    if pending := [c for c in left if is_unit(c) and not is_unit_action(c)]:
        # An init script makes a unit look enabled until systemd loads our unit file of the same name.
        set_enabled(machine, pending)
        machine.check_output("systemctl", "daemon-reload", timeout=90)
        left = differences(machine, resources)
    stuck = ["{action} {kind} {subject}".format(**change) for change in left if not is_unit_action(change)]
    if stuck:
        hint = ""
        if any(is_unit(change) and not is_unit_action(change) for change in left):
            hint = " (a unit without [Install], or an init script? Declare it with enabled=None, or mask it.)"
        raise Refusal(f"changes remain after writing: {', '.join(stuck)}{hint}", code="DEPLOY-NOT-CONVERGED")
    return {"did": did, "left": left, "versions": versions(names_in(resources))}
