"""Selects tests by their IDs, which have the form `module.Class.method[tag,tag]`."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import ClassVar

from fournines.clients.tempest.plugins import plugin_of, with_smoke_tag
from fournines.errors import NinesError

AREAS = ("identity", "image", "compute", "network", "volume", "object storage", "scenario")
_NEEDS_SSH = re.compile(
    r"\.scenario\.|\.test_attach_interfaces\.|\.test_device_tagging\.|\.test_create_server\.\w+\."
    r"test_(verify_created_server_|host_name_is_same|create_server_with_fqdn|verify_hostname)"
    r"|\.ServerActionsV293TestJSON\."
)
"""The scenarios, and the API tests that are skipped, or fail, without `run_validation`."""


class SelectionError(NinesError):
    exit_code: ClassVar[int] = 2


@dataclass(frozen=True, slots=True)
class Exclusion:
    regex: str
    reason: str


@dataclass(frozen=True, slots=True)
class Group:
    """The selected tests of one class. They share its setUpClass, so one worker runs them."""

    name: str
    methods: tuple[str, ...]

    @property
    def ids(self) -> tuple[str, ...]:
        return tuple(f"{self.name}.{method}" for method in self.methods)

    @property
    def validation(self) -> bool:
        """Whether Tempest logs in to the guests of this class."""
        return any(_NEEDS_SSH.search(each) for each in self.ids)


@dataclass(frozen=True, slots=True)
class Selection:
    groups: tuple[Group, ...]
    """In the order in which they start."""
    excluded: dict[str, str]
    """Test ID -> reason."""

    @property
    def ids(self) -> tuple[str, ...]:
        return tuple(each for group in self.groups for each in group.ids)

    def has(self, regex: str) -> bool:
        return any(re.search(regex, each) for each in self.ids)


@cache
def exclusions() -> tuple[Exclusion, ...]:
    entries = tomllib.loads(Path(__file__).with_name("exclusions.toml").read_text(encoding="utf-8"))
    return tuple(Exclusion(**each) for each in entries["exclusion"])


def area(test_id: str) -> str:
    """One of AREAS, or that of a plugin."""
    if plugin := plugin_of(test_id):
        return plugin.tempest_area
    found = re.search(r"\.api\.(\w+)\.", test_id)
    return found[1].replace("_", " ") if found else "scenario"


def matcher(wanted: str) -> Callable[[str], object]:
    """The predicate on test IDs for `smoke`, `api` or a regular expression. Raises SelectionError."""
    named = {"smoke": r"\[.*\bsmoke\b", "api": r"^tempest\.api\.(?!.*\[.*\bslow\b)"}
    remedy = "give smoke, api, or a regular expression such as 'tempest\\.api\\.image'"
    if not wanted:
        raise SelectionError("the value of --tempest is empty", remedy, code="TEMPEST-SELECTION-INVALID")
    try:
        return re.compile(named.get(wanted, wanted)).search
    except (re.error, OverflowError, RecursionError) as error:
        message = f"--tempest {wanted!r} is not a regular expression: {error}"
        raise SelectionError(message, remedy, code="TEMPEST-SELECTION-INVALID") from None


def select(wanted: str, listing: Path, services: Collection[str] = ()) -> Selection:
    """The wanted tests among those in the file, for a cloud with these services. Raises SelectionError if none runs."""
    methods: dict[str, list[str]] = {}
    excluded: dict[str, str] = {}
    absent: set[str] = set()
    for tagged in filter(matcher(wanted), map(with_smoke_tag, listing.read_text(encoding="utf-8").split())):
        test_id = tagged.partition("[")[0]
        if (plugin := plugin_of(test_id)) and plugin.name not in services:
            absent.add(plugin.name)
        elif reason := next((each.reason for each in exclusions() if re.search(each.regex, tagged)), None):
            excluded[test_id] = reason
        else:
            name, _, method = test_id.rpartition(".")
            methods.setdefault(name, []).append(method)
    if not methods:
        reasons = " ".join(dict.fromkeys(excluded.values()))
        found = f"only excluded tests. {reasons}" if excluded else "no test"
        if absent and not excluded:
            found = f"only tests of {' and '.join(sorted(absent))}, which this cloud does not have"
        raise SelectionError(
            f"--tempest {wanted!r} matches {found}", f"see the test IDs in {listing}", code="TEMPEST-SELECTION-INVALID"
        )
    groups = [Group(name, tuple(each)) for name, each in methods.items()]
    # Serial classes block all other workers. A worker restarts to switch validation, so switch it once.
    groups.sort(key=lambda group: (".serial_tests." in group.name, not group.validation))
    return Selection(tuple(groups), excluded)


def regex_of(ids: Iterable[str]) -> str:
    """A regular expression that selects these tests. A tearDownClass stands for its whole class."""
    methods: dict[str, list[str]] = {}
    for each in ids:
        name, _, method = each.rpartition(".")
        methods.setdefault(name, []).append(method)

    def tests(names: Sequence[str]) -> str:
        return "" if "tearDownClass" in names else rf"({'|'.join(names)})\b"

    return "|".join(rf"^{re.escape(name)}\.{tests(each)}" for name, each in methods.items())
