"""The `look` operation: differences from the desired state, check results and host facts."""

from __future__ import annotations

import os
import threading
import time

from fournines.deploy.agent import minimum_versions
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.checks import evaluate_all, fail_restart_loops
from fournines.deploy.agent.facts import free_space
from fournines.deploy.agent.files import follow_renewals, has_content
from fournines.deploy.agent.kinds import DIFF, SUBJECT
from fournines.deploy.agent.machine import Changes, Data, Differences, Machine, Refusal
from fournines.deploy.agent.oslo import refuse_unknown_options
from fournines.deploy.agent.packages import POLICY, POLICY_SAVED, POLICY_TEXT, names_in, versions
from fournines.deploy.agent.units import RELOAD, contents, deployed, diff_leftovers, diff_unit, read_stamps, unit_states


def differences(machine: Machine, resources: list[Data], installed: dict[str, str] | None = None) -> Changes:
    """All differences between the host and `resources`, in their order.

    `installed`: package versions, if already known; saves a dpkg query.
    """
    found: Changes = []
    follow_renewals(machine, resources)
    if installed is None:
        installed = versions(names_in(resources))
    units = [r for r in resources if r["kind"] == "unit"]
    states = unit_states([r["name"] for r in units])
    stamps, will_be = read_stamps(machine), contents(machine, resources)
    outdated = minimum_versions.outdated(resources)
    for path in minimum_versions.loaders(resources, outdated):
        # So that a plan shows the restarts.
        will_be[path] = b"upgraded"
    for index, wanted in enumerate(resources):
        kind = wanted["kind"]
        if kind == "leftovers":
            for name, action in diff_leftovers(resources, stamps):
                found.append({"index": index, "kind": "unit", "subject": name, "action": action, "diff": ""})
            continue
        if kind == "package":
            diffs: Differences = [("create", "")] if wanted["name"] not in installed else []
        elif kind == minimum_versions.KIND:
            version = outdated.get(wanted["name"])
            diffs = [("update", f"({version} is vulnerable; fixed in {wanted['version']})\n")] if version else []
        elif kind == "unit":
            name = wanted["name"]
            diffs = diff_unit(machine, wanted, states[name], stamps, will_be)
        elif kind in DIFF:
            diffs = DIFF[kind](machine, wanted)
        else:
            raise Refusal(f"unknown kind of resource: {kind}", code="AGENT-BAD-REQUEST")
        subject = wanted[SUBJECT.get(kind, "path")]
        for action, diff, *code in diffs:
            change = {"index": index, "kind": kind, "subject": subject, "action": action, "diff": diff}
            found.append({**change, "code": code[0]} if code else change)
    own: list[tuple[str, str, str]] = []
    if os.path.lexists(machine.at(RELOAD)) or any(s.get("NeedDaemonReload") == "yes" for s in states.values()):
        own.append(("systemd", "unit files", "reload"))
    if machine.read(POLICY) == POLICY_TEXT or os.path.lexists(machine.at(POLICY_SAVED)):
        own.append(("file", POLICY, "remove"))
    found.extend({"index": None, "kind": k, "subject": s, "action": a, "diff": ""} for k, s, a in own)
    return found


def look(machine: Machine, request: Data, channel: Channel) -> Data:
    began, clock = time.monotonic(), time.time()
    if not all(has_content(machine, each) for each in request["resources"] if "sha256" in each):
        return {"needs_content": True}
    seen: dict[str, Data] = {}
    limit, ramp = float(request["limit"]), float(request.get("ramp", 0))
    checking = threading.Thread(target=lambda: seen.update(evaluate_all(request["checks"], limit, ramp)), daemon=True)
    checking.start()
    resources: list[Data] = request["resources"]
    wanted = names_in(resources)
    installed = versions(wanted)
    changes = differences(machine, resources, installed)
    refuse_unknown_options(machine, resources, channel, incomplete=len(installed) < len(set(wanted)))
    facts: Data = {"room": free_space(machine, resources), "versions": installed, "deployed": deployed(machine)}
    with channel.heartbeat(lambda: "its checks"):
        checking.join()
        fail_restart_loops(request["checks"], seen)
    seconds = round(time.monotonic() - began, 3)
    return {"changes": changes, "checks": seen, "seconds": seconds, **facts, "clock": [clock, time.time()]}
