"""clouds/small.yaml with a second compute host, and inspection results for it."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from fournines.deploy.gather import CheckResult
from fournines.deploy.inspect import HostView, ServiceView
from fournines.model import Cloud, load
from fournines.services import catalogue

_SMALL = Path(__file__).parents[4] / "clouds/small.yaml"
_CONVERGED = ["n1", "n2", "n3"]
GONE = HostView(reachable=False, why="is off", services={})


def cloud(folder: Path) -> Cloud:
    """n1 to n3 have every role but compute; g1 and g2 are compute hosts."""
    text = _SMALL.read_text()
    for one, two in (("  g1:", "  g[1-2]:"), (".41\n", ".[41-42]\n")):
        assert one in text
        text = text.replace(one, two)
    file = folder / "small.yaml"
    file.write_text(text)
    return load(file, catalogue())


def member(facts: dict[str, Any] | None = None, ok: bool = True) -> ServiceView:
    return ServiceView(CheckResult(ok, "" if ok else "broken", 0.1), facts, "")


def healthy(cloud: Cloud, **marks: Any) -> dict[str, HostView]:
    """A healthy cloud. `marks` sets the facts disabled, described, standby and noout."""
    facts: dict[str, dict[str, Any]] = {
        "nova": {"disabled": marks.get("disabled", {})},
        "neutron": {"described": marks.get("described", {})},
        "pacemaker": {"quorate": True, "online": _CONVERGED, "standby": marks.get("standby", [])},
        "ceph": {"quorum": _CONVERGED, "noout": marks.get("noout", [])},
        "galera": {"status": "Primary", "uuid": "u", "conf_id": 3, "ready": True, "writer": "n1"},
        "rabbitmq": {"running": _CONVERGED, "partitions": []},
        "etcd": {"members": _CONVERGED, "leader": "n1", "errors": []},
    }
    return {
        host.name: HostView(
            reachable=True,
            why="",
            services={name: member(facts.get(name)) for name, each in cloud.services.items() if host in each.hosts},
        )
        for host in cloud.hosts
    }


def with_unhealthy(views: dict[str, HostView], host: str, service: str) -> dict[str, HostView]:
    """The same views, with that member unhealthy and without facts."""
    services = {**views[host].services, service: member(ok=False)}
    return {**views, host: HostView(reachable=True, why="", services=services)}
