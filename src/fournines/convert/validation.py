"""Runs the cloud file's own validation on a draft, and takes out and lists whatever it refuses."""

from __future__ import annotations

import re
from ipaddress import IPv4Network
from typing import Any, cast

from fournines.convert.draft import Draft, KeyPath
from fournines.errors import SpecError
from fournines.model import resolve
from fournines.model.offers import check_cloud, check_services
from fournines.model.spec.document import Entry, Mapping, Node, Scalar, Sequence
from fournines.model.spec.loader import validate
from fournines.model.spec.placeholders import FILL_IN
from fournines.model.spec.problems import Mark, Problem, Problems
from fournines.model.spec.tokens import MAX_BYTES
from fournines.services import catalogue
from fournines.services.ceph.options import CephOptions

_STAND_INS: dict[str, object] = {
    "fsid": "00000000-0000-4000-8000-000000000001",
    "monitors": ["192.0.2.1"],
    "address": "192.0.2.1",
    "addresses": ["192.0.2.1"],
    "user": "nines",
    "url": "ldap://192.0.2.1",
    "suffix": "dc=example",
}
"""Valid values for the required options of services. Any other placeholder there is a file."""
_OPTIONAL = ("mtu", "tenant_vlans", "region", "proxy")


def prune(draft: Draft) -> None:
    """Afterwards the draft loads, given valid values for its placeholders. Raises SpecError if that cannot be had.

    Each round takes a value out, so this ends. A removal may invalidate other values, such as a rule that refers to it.
    """
    _repair_topology(draft)
    unknown: dict[str, str] = {}
    while problems := _service_problems(draft):
        # A problem of a whole service or section is not that of any one setting.
        refused = {_unit(path): problem for path, problem in reversed(problems) if len(path) > 2}
        origins = _origins(draft, refused)
        if not origins:
            raise _unconvertible(problems[0][1].text, problems[0][1].code)
        for path, names in origins.items():
            _take_out(draft, path)
            problem = refused[path]
            for name in names:
                if problem.code == "FILE-UNKNOWN-KEY":
                    unknown.setdefault(name, _reason(problem))
                else:
                    draft.dropped.append(f"{name}: {_reason(problem)}")
    # An option for several services is carried over if one of them has it.
    kept = {name for names in draft.origins.values() for name in names}
    draft.dropped += [f"{name}: {reason}" for name, reason in unknown.items() if name not in kept]
    draft.to_fill += [remark for name, remark in draft.remarks.items() if name in kept]


def check_size(draft: Draft) -> None:
    """Raises SpecError."""
    if len(draft.text().encode(errors="replace")) > MAX_BYTES:
        raise _unconvertible(f"the cloud file would be larger than {MAX_BYTES >> 20} MiB", "FILE-TOO-LARGE")


def _unconvertible(text: str, code: str) -> SpecError:
    return SpecError(f"cannot convert this site: {text}", "convert a copy of it without that part", code=code)


def _repair_topology(draft: Draft) -> None:
    """Outside `services`, most keys are required: a refused value becomes a placeholder."""
    while True:
        root, paths = _document({key: value for key, value in draft.spec.items() if value and key != "services"})
        try:
            validate(root)
            return
        except Problems as error:
            refused = {paths[each.mark.line]: each for each in error.problems if FILL_IN not in each.text}
        for problem in refused.values():
            if problem.code == "FILE-TOO-LARGE":
                raise _unconvertible(problem.text, problem.code)
        origins = _origins(draft, {path: problem for path, problem in refused.items() if path in draft.origins})
        if not origins:
            draft.to_fill += [problem.text for problem in refused.values()]
            return
        for path, names in origins.items():
            draft.dropped += [f"{name}: {_reason(refused[path])}" for name in names]
            if path[-1] in _OPTIONAL:
                del draft.section(*path[:-1])[path[-1]]
            else:
                draft.section(*path[:-1])[path[-1]] = FILL_IN


def _service_problems(draft: Draft) -> list[tuple[KeyPath, Problem]]:
    root, paths = _document(_with_stand_ins(draft.spec))
    offers = catalogue()
    try:
        cloud = resolve(validate(root, lambda each: check_services(each, offers)), offers)
        problems = list(check_cloud(root, cloud, offers))
    except Problems as error:
        problems = error.problems
    names = {name.partition(".")[0]: name for name in draft.spec["hosts"]}
    found = ((paths[each.mark.line], each) for each in problems)
    return [
        (("hosts", names[path[1]], *path[2:]) if len(path) > 1 and path[0] == "hosts" else path, each)
        for path, each in found
    ]


def _with_stand_ins(spec: dict[str, Any]) -> dict[str, Any]:
    """The draft's hosts and services on invented networks, with the storage hosts that the operator must add."""
    hosts = dict(spec["hosts"])
    if stored := sum("disks" in host for host in hosts.values()):
        hosts |= {f"stand-in-{n}": {"roles": ["storage"], "disks": True} for n in range(stored, CephOptions().size)}
    subnet = IPv4Network("198.18.0.0/16")
    return {
        "name": spec["name"],
        "provider": {"kind": "ssh"},
        "networks": {"management": {"cidr": subnet, "vip": subnet[1]}},
        "physical_networks": {"physnet1": {"device": "eth1"}},
        "provider_networks": {"public": {"physical": "physnet1", "cidr": "198.19.0.0/24"}},
        "hosts": {
            name.partition(".")[0]: {
                "roles": host["roles"],
                "networks": {"management": subnet[number]},
                **({"disks": {"d0": {"device": "/dev/disk/by-id/d0"}}} if "disks" in host else {}),
                **({"services": _filled(host["services"])} if "services" in host else {}),
            }
            for number, (name, host) in enumerate(hosts.items(), start=2)
        },
        "services": _filled(spec["services"]),
    }


def _filled(value: Any, key: str = "") -> object:
    if isinstance(value, dict):
        return {name: _filled(item, name) for name, item in cast("dict[str, Any]", value).items()}
    return _STAND_INS.get(key, "/file") if value == FILL_IN else value


def _document(spec: dict[str, Any]) -> tuple[Mapping, list[KeyPath]]:
    """A document in which each line number is an index into the list of key paths."""
    paths: list[KeyPath] = []

    def node(value: Any, path: KeyPath) -> Node:
        mark = Mark(len(paths), 1)
        paths.append(path)
        if isinstance(value, dict):
            below = {key: node(item, (*path, key)) for key, item in cast("dict[str, Any]", value).items()}
            return Mapping({key: Entry(item.mark, item) for key, item in below.items()}, mark)
        if isinstance(value, list):
            return Sequence(tuple(node(item, path) for item in cast("list[Any]", value)), mark)
        return Scalar(str(value), mark)

    return cast("Mapping", node(spec, ())), paths


def _unit(path: KeyPath) -> KeyPath:
    """What must go with a refused key, because the rest would mean something else without it."""
    match path:
        case ("services", "cinder", "backends", _, key) if key not in ("rbd_user", "rbd_secret_uuid"):
            return path[:4]
        case ("services", "keystone", "domains", _, "ldap"):
            return path[:4]
        case _:
            return path


def _origins(draft: Draft, refused: dict[KeyPath, Problem]) -> dict[KeyPath, list[str]]:
    """Removes the origins at or below each refused path from the draft, and returns them."""
    found: dict[KeyPath, list[str]] = {}
    for path in list(draft.origins):
        if above := next((path[:end] for end in range(1, len(path) + 1) if path[:end] in refused), None):
            found.setdefault(above, []).extend(draft.origins.pop(path))
    return found


def _take_out(draft: Draft, path: KeyPath) -> None:
    """Also removes the mappings that only existed for the key."""
    if path[-1] in _STAND_INS and not {"config", "policy"} & {*path} and path[-2] not in ("domains", "backends"):
        draft.section(*path[:-1])[path[-1]] = FILL_IN
        return
    del draft.section(*path[:-1])[path[-1]]
    while len(path := path[:-1]) > 1 and path not in draft.origins and not draft.section(*path):
        del draft.section(*path[:-1])[path[-1]]


def _reason(problem: Problem) -> str:
    """The message without its key path, and without the refused value."""
    return re.sub(r"^\S+: |, not ['\"].*", "", problem.text)
