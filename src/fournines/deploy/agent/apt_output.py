"""Parses apt-get's output for the progress of an installation and the cause of a failure."""

from __future__ import annotations

import re

from fournines.deploy.agent.machine import Refusal

SOURCES_REMEDY = (
    "fix the host's apt sources (/etc/apt/sources.list.d), or site.mirror and site.proxy in the cloud file; test with "
    "apt-get update, then run nines again"
)
_MISSING = re.compile(r"Unable to locate package (\S+)|Package '?([^\s']+)'? has no installation candidate")
_FAILED = re.compile(r"^dpkg: error processing (?:package|archive) (?:\S*/(?:\d+-)?)?([a-z0-9][a-z0-9+.-]*)", re.M)
_PACKAGE_START = ("Setting up ", "Unpacking ", "Preparing to unpack ", "Processing triggers ")
_MAX_LINES = 8


def progress(output: str) -> str:
    """One short line with a count."""
    counts = re.search(r"^(\d+) upgraded, (\d+) newly installed", output, re.M)
    if counts is None:
        return "packages: resolving dependencies"
    unfinished = re.search(r"^(\d+) not fully installed", output, re.M)
    total = int(counts[1]) + int(counts[2]) + (int(unfinished[1]) if unfinished else 0)
    downloaded, unpacked, configured = (
        min(total, output.count(f"\n{word}")) for word in ("Get:", "Unpacking ", "Setting up ")
    )
    # dpkg configures a few packages early, for others that pre-depend on them.
    if configured and unpacked >= int(counts[1]) + int(counts[2]):
        return f"packages: {configured}/{total} configured"
    return f"packages: {unpacked}/{total} unpacked" if unpacked else f"packages: {downloaded}/{total} downloaded"


def errors(output: str) -> str:
    """apt's own error lines, else the end of the output."""
    lines = [line for line in output.splitlines() if line.startswith(("E:", "Err:"))]
    return "; ".join(lines[:4])[:600] or output.strip()[-600:]


def failure(output: str, services: dict[str, str], log: str) -> Refusal:
    """The cause of a failed `apt-get install`, with its remedy. `services`: package -> service that needs it."""

    def named(package: str) -> str:
        return f"{package} ({services[package]})" if services.get(package) else package

    if missing := [name for pair in _MISSING.findall(output) for name in pair if name]:
        return Refusal(f"apt cannot find {', '.join(map(named, missing))}", SOURCES_REMEDY, code="APT-SOURCES")
    if "No space left on device" in output or "enough free space" in output:
        return Refusal(
            f"apt-get install: out of disk space: {errors(output)}",
            "free disk space on the host, then run nines again",
            code="DEPLOY-DISK-FULL",
        )
    # Report only the first package: its dependents fail in turn.
    if failed := _FAILED.search(output):
        before, after = output[: failed.start()].splitlines(), output[failed.end() :].splitlines()
        begin = max((number + 1 for number, line in enumerate(before) if line.startswith(_PACKAGE_START)), default=0)
        excerpt = [line.strip() for line in (*before[begin:][-_MAX_LINES:], *after[1:2]) if line.strip()]
        return Refusal(
            f"dpkg failed on the package {named(failed[1])}:" + "".join(f"\n  {line[:300]}" for line in excerpt),
            f"fix the cause on the host (full output: {log}), then run nines again",
            code="APT-INSTALL-FAILED",
        )
    if "unmet dependencies" in output.lower():
        unmet = [line.strip() for line in output.splitlines() if re.match(r" .*(Depends|Conflicts|Breaks): ", line)]
        return Refusal(
            "apt-get install: unmet dependencies:" + "".join(f"\n  {line}" for line in unmet[:_MAX_LINES]),
            "release held packages (apt-mark showhold) and use only Debian 13 sources, then run nines again",
            code="APT-DEPENDENCIES",
        )
    if "Failed to fetch" in output:
        return Refusal(f"apt-get install: {errors(output)}", SOURCES_REMEDY, code="APT-SOURCES")
    return Refusal(
        f"apt-get install: {errors(output)}", f"see {log} on the host, then run nines again", code="APT-INSTALL-FAILED"
    )
