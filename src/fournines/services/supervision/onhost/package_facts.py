"""Prints what `nines status` must know about this host's packages, as JSON.

package_facts.py PATH:NAME... PACKAGE...   {digests: as by patch_digests.py,
                                            versions: {PACKAGE: installed version},
                                            waiting: {package: days for which its security update has been pending}}
package_facts.py --record                  note which security updates are pending; apt takes seconds to find them
"""

import contextlib
import json
import os
import re
import sys
import time
from pathlib import Path
from typing import Any

from fournines.atomic import write_atomic
from fournines.commands import output_of
from fournines.services.openstack.patches.onhost.patch_digests import digest

ROOT = os.environ.get("NINES_ROOT", "")
_RECORD = "var/lib/fournines/security-updates.json"
"""Package -> {installed: its version, since: when an update for that version was first seen}."""
_SECURITY = re.compile(r"^Inst ([^\s:]+)\S* \[(\S+)\] \(\S+ .*security.*\)", re.M | re.I)


def installed(names: "list[str]") -> "dict[str, str]":
    """Reads dpkg's database as text, which is several times as fast as dpkg-query."""
    found: dict[str, str] = {}
    with contextlib.suppress(FileNotFoundError):
        status = "\n\n" + Path(f"{ROOT}/var/lib/dpkg/status").read_text(encoding="utf-8", errors="replace")
        for name in names:
            start = status.find(f"\n\nPackage: {name}\n")
            stanza = status[start + 2 : status.find("\n\n", start + 2)] if start >= 0 else ""
            fields: dict[str, str] = dict(re.findall(r"^(Status|Version): (.*)", stanza, re.M))
            if "Version" in fields and not fields["Status"].endswith(("config-files", "not-installed")):
                found[name] = fields["Version"]
    return found


def recorded() -> "dict[str, Any]":
    try:
        return json.loads(Path(f"{ROOT}/{_RECORD}").read_text())
    except (FileNotFoundError, ValueError):
        return {}


def record(plan: str, now: float) -> None:
    """`plan`: apt's simulation of an upgrade. A further update of the same package does not restart its wait."""
    before = recorded()
    pending: dict[str, Any] = {}
    for name, version in _SECURITY.findall(plan):
        known = name in before and before[name]["installed"] == version
        pending[name] = before[name] if known else {"installed": version, "since": now}
    write_atomic(Path(f"{ROOT}/{_RECORD}"), json.dumps(pending))


def facts(words: "list[str]", now: float) -> "dict[str, Any]":
    names = [word for word in words if ":" not in word]
    pending = recorded()
    versions = installed([*names, *pending])
    return {
        "digests": {word: digest(word) for word in words if ":" in word},
        "versions": {name: versions[name] for name in names if name in versions},
        "waiting": {
            name: int((now - each["since"]) / 86400)
            for name, each in pending.items()
            if versions.get(name) == each["installed"]
        },
    }


if __name__ == "__main__":
    if sys.argv[1:] == ["--record"]:
        # Also what is held: it is no less vulnerable.
        upgrade = ("apt-get", "--simulate", "--ignore-hold", "upgrade", "--with-new-pkgs", "--no-install-recommends")
        record(output_of(*upgrade, env={**os.environ, "LC_ALL": "C"}, timeout=1800), time.time())
    else:
        print(json.dumps(facts(sys.argv[1:], time.time())))
