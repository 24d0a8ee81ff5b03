"""The digest of a configuration."""

from __future__ import annotations

from dataclasses import replace

from fournines.drills.campaign.provenance import configuration
from fournines.model.resources import File
from fournines.model.steps import HostPart, Stage


def stage(*files: File) -> Stage:
    return Stage(name="keystone", after=(), parts=(HostPart(host="c1", resources=files, health=None),))


def test_the_digest_follows_configuration_and_no_secret() -> None:
    plain, secret = File(path="/a", content="x"), File(path="/b", content="password", secret=True)
    one = configuration([stage(plain, secret)])
    assert len(one) == 64
    assert configuration([stage(plain, replace(secret, content="another"))]) == one
    others = [
        stage(replace(plain, content="y"), secret),
        stage(plain, replace(secret, mode=0o600)),
        stage(plain),
        stage(plain, replace(secret, secret=False)),
    ]
    assert len({one, *(configuration([each]) for each in others)}) == 5
