"""Clouds of any size in the shape of clouds/large.yaml: routed racks, cells, network hosts, Ceph and BMCs."""

from __future__ import annotations

import json
from pathlib import Path

from fournines.cli.clouds import load
from fournines.model.cloud import Cloud

_NETWORKS = ("management", "tunnel", "storage", "external")


def sized(
    folder: Path,
    *,
    racks: int,
    compute: int,
    storage: int,
    network: int = 3,
    cells: int = 1,
    storage_racks: int | None = None,
    subnets: int | None = None,
    ovn: bool = False,
) -> Cloud:
    """`compute` and `storage` are hosts per rack. The first three racks share a subnet and the other roles."""
    password = folder / "bmc-password"
    password.write_text("not-a-real-password\n")
    hosts: dict[str, object] = {}

    def add(role: str, rack: int, last: int, networks: str, **more: object) -> None:
        name = f"{role}{rack}-{last}"
        addresses = {each: f"10.{_NETWORKS.index(each)}.{rack}.{last}" for each in networks.split()}
        bmc = {"address": f"{name}.invalid", "system": "/redfish/v1/Systems/1", "username": "fence"}
        bmc["password_file"] = str(password)
        hosts[name] = {"roles": [role], "rack": f"r{rack}", "networks": addresses, "bmc": bmc, **more}

    for rack in (1, 2, 3):
        add("control", rack, 11, "management tunnel storage")
        for cell in range(2, cells + 2):
            add("cell", rack, 10 + cell, "management", cell=f"cell{cell}")
    for number in range(network):
        add("network", 1 + number % 3, 30 + number, "management tunnel external")
    disks = {f"d{disk}": {"device": f"/dev/disk/by-id/d{disk}"} for disk in range(4)}
    for rack in range(1, racks + 1):
        for number in range(storage if rack <= (storage_racks or racks) else 0):
            add("storage", rack, 80 + number, "management storage", disks=disks)
        for number in range(compute):
            add("compute", rack, 100 + number, "management tunnel storage", cell=f"cell{2 + rack % cells}")
    networks: dict[str, dict[str, object]] = {}
    for number, name in enumerate(_NETWORKS):
        routed = {
            f"r{rack}": {"cidr": f"10.{number}.{rack}.0/24", "gateway": f"10.{number}.{rack}.1"}
            for rack in range(4, (subnets or racks) + 1)
            if name != "external"
        }
        networks[name] = {"cidr": f"10.{number}.0.0/22", "gateway": f"10.{number}.0.1"} | (
            {"racks": routed} if routed else {}
        )
    networks["management"]["vip"] = "10.0.0.10"
    spec = {
        "name": "sized",
        "sla": 99.99,
        "provider": {"kind": "ssh"},
        "racks": {f"r[1-{subnets or racks}]": {}},
        "networks": networks,
        "cells": {f"cell{cell}": {"id": cell} for cell in range(2, cells + 2)},
        "hosts": hosts,
        "services": {
            "ceph": {"failure_domain": "rack"},
            **({"neutron": {"backend": "ovn", "distributed_floating_ips": False}} if ovn else {}),
        },
    }
    file = folder / "sized.yaml"
    file.write_text(json.dumps(spec, indent=1))
    return load(str(file))
