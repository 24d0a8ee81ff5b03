"""The CRUSH rules that nines creates, and the device classes that they select."""

import re

from fournines.services.ceph.onhost.ceph_client import Cluster

_OURS = re.compile(r"replicated_(host|rack)|fournines_(host|rack)_(?P<device_class>.+)")


def rule_name(domain: str, device_class: "str | None") -> str:
    return f"fournines_{domain}_{device_class}" if device_class else f"replicated_{domain}"


def is_ours(rule: str) -> bool:
    return bool(_OURS.fullmatch(rule))


def class_of(rule: str) -> "str | None":
    """The class that one of our rules selects; None for any other rule."""
    found = _OURS.fullmatch(rule)
    return found["device_class"] if found else None


def class_pool(device_class: str) -> str:
    """The pool of the class's volume type."""
    return f"volumes-{device_class}"


def pool_rules(cluster: Cluster) -> "dict[str, str]":
    """Pool -> the name of its rule."""
    rules = {rule["rule_id"]: rule["rule_name"] for rule in cluster.must("osd crush rule dump")}
    return {pool["pool_name"]: rules[pool["crush_rule"]] for pool in cluster.must("osd pool ls", detail="detail")}


def classes_in_use(cluster: Cluster) -> "set[str]":
    """The classes to which our rules confine a pool."""
    return {name for rule in pool_rules(cluster).values() if (name := class_of(rule))}


def osd_classes(cluster: Cluster) -> "dict[int, str | None]":
    """OSD id -> its class."""
    return {device["id"]: device.get("class") for device in cluster.must("osd crush dump")["devices"]}
