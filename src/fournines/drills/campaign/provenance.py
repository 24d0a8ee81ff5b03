"""Records what the cloud consisted of when a campaign started."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Mapping
from typing import Any

from fournines.deploy.gather import HostState
from fournines.model.cloud import Cloud
from fournines.model.resources import File
from fournines.model.steps import Stage


def configuration(stages: Iterable[Stage]) -> str:
    """The SHA-256, in hexadecimal, of all hosts' desired state.

    A secret file contributes only its metadata, so the digest reveals no secret. A rebuilt cloud has new ids and a new
    CA, and therefore a new digest.
    """
    digest = hashlib.sha256()
    for stage in stages:
        for part in stage.parts:
            for resource in part.resources:
                data = resource.as_data()
                if isinstance(resource, File) and resource.secret:
                    del data["content"]
                line = json.dumps([stage.name, part.host, data], sort_keys=True)
                digest.update(line.encode() + b"\n")
    return digest.hexdigest()


def versions(gathered: Mapping[str, HostState]) -> dict[str, dict[str, str]]:
    """Host -> package -> version."""
    return {name: dict(sorted(look.versions.items())) for name, look in sorted(gathered.items())}


def predicted(cloud: Cloud) -> dict[str, Any]:
    """The output of `nines predict --json`."""
    from fournines.design.predict.prediction import as_json, predict

    return as_json(cloud, predict(cloud))
