"""Resolves a cloud file into a `Cloud`: hosts, daemons, endpoints, failure domains and dependencies, as frozen data."""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.model.find import find_cloud
from fournines.model.offers import json_schema_of
from fournines.model.resolve import load, load_with_places, resolve

__all__ = ["Cloud", "find_cloud", "json_schema_of", "load", "load_with_places", "resolve"]
