"""Subjects for tests of the design document."""

from __future__ import annotations

import json
from functools import cache
from pathlib import Path

from fournines.bundled import EXAMPLES
from fournines.cli.clouds import load_located
from fournines.cli.findings import locate
from fournines.design.document.blocks import Document
from fournines.design.document.compose import compose
from fournines.design.document.subject import Subject

CLOUDS = sorted(path.stem for path in EXAMPLES.glob("*.yaml") if path.stem != "large")
"""Without the example of 1,000 hosts, which has a test of its own."""
MARKUP = '</td><script>document.title="x"</script> <b>a</b> | *b* _c_ `d` [e](f) ![g](h) &amp; \\| {{ 7 * 7 }}'
ACCEPT_WITH_MARKUP = f"accept.SPOF-HOST={json.dumps(MARKUP)}"


@cache
def subject(name: str, *changes: str) -> Subject:
    cloud, places = load_located(name, changes)
    return Subject(cloud, places.path.name, locate(cloud, places))


@cache
def document(name: str, *changes: str) -> Document:
    return compose(subject(name, *changes))


def many_racks(folder: Path, racks: int, controllers: int = 3) -> str:
    """A cloud file with 25 compute hosts in each rack, which has a single switch."""
    hosts = {
        f"ctl[1-{controllers}]": {
            "roles": ["control", "network", "storage"],
            "rack": f"r[1-{controllers}]",
            "networks": {
                "management": f"10.0.0.[11-{10 + controllers}]",
                "external": f"10.1.0.[11-{10 + controllers}]",
            },
            "disks": {"d": {"device": "/dev/disk/by-id/d"}},
        }
    }
    for rack in range(1, racks + 1):
        networks = {"management": f"10.0.{rack}.[1-25]"}
        hosts[f"cmp{rack}-[1-25]"] = {"roles": ["compute"], "rack": f"r{rack}", "networks": networks}
    spec = {
        "name": "large",
        "sla": 99.99,
        "provider": {"kind": "ssh"},
        "feeds": ["a", "b"],
        "switches": [f"leaf{rack}" for rack in range(1, racks + 1)],
        "racks": {f"r[1-{racks}]": {"feeds": ["a", "b"], "switches": [f"leaf[1-{racks}]"]}},
        "networks": {"management": {"cidr": "10.0.0.0/16", "vip": "10.0.0.1"}, "external": {"cidr": "10.1.0.0/24"}},
        "hosts": hosts,
    }
    file = folder / "large.yaml"
    file.write_text(json.dumps(spec, indent=1))
    return str(file)
