"""cpu_model.py HOST MODEL FLAG...: exits 0 and prints the reason if this host cannot provide that CPU model.

The flag `?` marks a model that nines does not know, but a newer libvirt may. Emulated guests get no model.
"""

import sys
from pathlib import Path

from fournines.services.openstack.nova.onhost.virtualization import cpu_flags, known_problem

CPU_MAP = Path("/usr/share/libvirt/cpu_map")


def problem(model: str, needed: "list[str]") -> str:
    if known_problem():
        return ""
    if needed == ["?"]:
        known = any(path.name.lower() == f"x86_{model.lower()}.xml" for path in CPU_MAP.glob("*"))
        return "" if known else "libvirt has no such model"
    missing = sorted({*needed} - {*cpu_flags()})
    return f"its CPU lacks {', '.join(missing)}" if missing else ""


if __name__ == "__main__":
    if not (why := problem(sys.argv[2], sys.argv[3:])):
        sys.exit(1)
    print(f"{sys.argv[1]} cannot provide the CPU model {sys.argv[2]}: {why}")
