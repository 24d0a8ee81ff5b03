"""The compute hosts' processors: whether each can provide its `cpu_model`, and whether guests can migrate."""

from __future__ import annotations

import tomllib
from collections.abc import Iterable, Mapping
from functools import cache
from pathlib import Path

from fournines.model.cloud import Cloud
from fournines.model.derived import per_cloud
from fournines.model.spec.problems import suggest
from fournines.model.steps import Command, PreflightCheck
from fournines.services.openstack.nova.options import CPU_MODES, key_path, options_by_host

_VENDORS = frozenset({"vmx", "svm"})
"""Guests cannot migrate between Intel and AMD, whatever their model."""


@cache
def models() -> Mapping[str, frozenset[str]]:
    """libvirt's model -> the flags that it needs. Bundled, because a bare host has no libvirt to ask."""
    table: dict[str, str] = tomllib.loads(Path(__file__).with_name("cpu_models.toml").read_text(encoding="utf-8"))
    return {name: frozenset(flags.split()) for names, flags in table.items() for name in names.split()}


@cache
def _named(cpu_model: str | None) -> Mapping[str, frozenset[str] | None]:
    """The models that the option lists, each with its flags; None if unknown. Nova ignores case."""
    known = {name.lower(): flags for name, flags in models().items()}
    names = () if not cpu_model or cpu_model in CPU_MODES else map(str.strip, cpu_model.split(","))
    return {name: known.get(name.lower()) for name in names}


def preflight_checks(cloud: Cloud) -> Iterable[PreflightCheck]:
    """nova-compute does not start with a model that its host cannot provide."""
    for host, options in options_by_host(cloud).items():
        for name, flags in _named(options.cpu_model).items():
            needed = ["?"] if flags is None else sorted(flags)
            hint = suggest(name, [*models()]) if flags is None else ""
            if "rtm" in needed:
                hint = ". Debian's kernel disables TSX (hle, rtm), so prefer a -noTSX model"
            yield PreflightCheck(
                host=host,
                found=Command.piped("cpu_model.py", host, name, *needed, awaits="the CPU's flags"),
                remedy=f"change {'.'.join(key_path(cloud, host, 'cpu_model'))}{hint}",
            )


@per_cloud
def nova_compares(cloud: Cloud) -> bool:
    """Whether Nova compares CPUs to choose a live migration's target. libvirt always does before it migrates.

    Without a named model, Nova demands every flag of the source host, even those that KVM gives no guest, such as
    `monitor`. It then rejects identical hosts. So it is useful only where all hosts name models, and these differ.
    """
    chosen = {frozenset(map(str.lower, _named(each.cpu_model))) for each in options_by_host(cloud).values()}
    return len(chosen) > 1 and all(chosen)


def migration_warnings(cloud: Cloud) -> Iterable[str]:
    """One for each kind of host whose guests another kind in its cell cannot take."""
    relevant = _VENDORS.union(*models().values())
    kinds: dict[tuple[str | None, frozenset[str], frozenset[str]], list[str]] = {}
    for name, options in options_by_host(cloud).items():
        host, named = cloud.host(name), _named(options.cpu_model)
        if vendor := host.cpu_flags & _VENDORS:
            offered = used = host.cpu_flags & relevant
            if named or options.cpu_model == "none":
                used = vendor.union(*filter(None, named.values())) & offered
            kinds.setdefault((host.cell, offered, used), []).append(name)
    for (cell, _, used), sources in kinds.items():
        for (other_cell, offered, _), targets in kinds.items():
            if cell == other_cell and (missing := used - offered):
                why = f"missing {_some(sorted(missing))}; set a cpu_model that all hosts support"
                why = "Intel and AMD differ; keep them in separate zones" if missing & _VENDORS else why
                yield f"guests that start on {_some(sources)} cannot live-migrate to {_some(targets)}: {why}"


def _some(names: list[str]) -> str:
    return ", ".join(names[:4]) + (f" and {len(names) - 4} more" if len(names) > 4 else "")
