"""Normalizes host names: `CMP1.dc1.example.net` is the host cmp1 with `domain: dc1.example.net`."""

from __future__ import annotations

from dataclasses import replace

from fournines.model.spec.document import Entry, Mapping, Node, Scalar, at, entries
from fournines.model.spec.edits import Edit
from fournines.model.spec.problems import Problem, show


def with_host_key(root: Mapping, edit: Edit) -> Edit:
    """The `--set` override with its host as one key, whether its path has the short or the full name.

    `root` is the document as written. A range gets its name there, and a single host its short name.
    """
    if edit.path[0] != "hosts" or len(edit.path) < 2:
        return edit
    host, rest = edit.path[1].lower(), edit.path[2:]
    written = {name: tuple(name.lower().split(".")) for name in entries(at(root, "hosts"))}
    lower = tuple(key.lower() for key in rest)
    domain = max((each[1:] for each in written.values() if lower[: len(each) - 1] == each[1:]), key=len, default=())
    if "[" in host:
        host = next((name for name, labels in written.items() if labels[0] == host), host)
    return replace(edit, path=("hosts", host, *rest[len(domain) :]))


def split_domains(root: Mapping) -> tuple[Mapping, list[Problem]]:
    """The document with every host under its short name, in lower case. Its ranges are expanded already."""
    hosts = at(root, "hosts")
    if not isinstance(hosts, Mapping):
        return root, []
    found: dict[str, Entry] = {}
    problems: list[Problem] = []
    for name, (mark, host) in hosts.entries.items():
        short, _, domain = name.lower().partition(".")
        if not domain or not short[:1].isalpha() or not isinstance(host, Mapping):
            short = name.lower()
        elif "domain" in host.entries:
            message = f"hosts.{short}.domain: the name {show(name)} has a domain already; remove one of the two"
            problems.append(Problem(host.entries["domain"].key, message, code="FILE-MISPLACED-KEY"))
        else:
            host = Mapping({**host.entries, "domain": Entry(mark, Scalar(domain, mark))}, host.mark)
        if short in found:
            message = f"hosts.{short[:60]} is also at line {found[short].key.line}: names must differ before the dot"
            message += ", and by more than letter case"
            problems.append(Problem(mark, message, code="FILE-DUPLICATE-KEY"))
        else:
            found[short] = Entry(mark, host)
    section = Entry(root.entries["hosts"].key, Mapping(found, hosts.mark))
    return Mapping({**root.entries, "hosts": section}, root.mark), problems


def lower_references(root: Mapping) -> Mapping:
    """The document with the values that name a host in lower case."""
    for service in entries(at(root, "services")):
        root = _lower(root, "services", service, "tie_breaker")
    return root


def _lower(node: Mapping, key: str, *below: str) -> Mapping:
    value: Node | None = at(node, key)
    if isinstance(value, Mapping) and below:
        value = _lower(value, *below)
    elif isinstance(value, Scalar) and value.text and not below:
        value = Scalar(value.text.lower(), value.mark)
    else:
        return node
    return Mapping({**node.entries, key: Entry(node.entries[key].key, value)}, node.mark)
