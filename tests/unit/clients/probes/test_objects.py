"""The probes' objects: setup, audit and cleanup. Also the round trips' S3 client, against the same server."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

import pytest
from fake_cloud import MEMBER, SECRET, FakeCloud

from fournines.clients.probes import Session, api_probe, catalogue
from fournines.clients.verify.client import failures
from fournines.clients.verify.s3 import s3
from fournines.drills import objects
from fournines.drills.audits import Evidence
from fournines.drills.audits import catalogue as audits
from fournines.errors import DrillError, NinesError
from fournines.model.cloud import Endpoint
from fournines.model.names import PROBE_PREFIX
from fournines.ops.watch import canaries

S3_PROBES = [catalogue()["s3-get"], catalogue()["s3-put"]]


def stored(keystone: FakeCloud, number: int) -> str:
    async def run() -> str:
        async with Session(keystone.api()) as session:
            return str(await api_probe("s3-put").once(session, number))

    return asyncio.run(run())


def test_objects_are_set_up_found_and_removed(keystone: FakeCloud) -> None:
    api = keystone.api()
    assert objects.ready(api, [catalogue()["token"]]) == 0
    assert keystone.requests == [], "no probe uses objects"
    assert objects.ready(api, S3_PROBES) == 0
    keys = [stored(keystone, 7)]
    assert keystone.objects is not None
    keystone.objects.update({f"old-{n}": b"" for n in range(7)})
    lost = objects.lost(api, [*keys, "old-1", "never"])
    assert set(lost) == {"old-1", "never"}
    assert ["content" in lost[key] for key in ("old-1", "never")] == [True, False]
    assert objects.ready(api, S3_PROBES) == 9, "including the leftovers of a killed drill"
    assert list(keystone.objects) == ["fournines-probe-read"]
    assert objects.remove(api, S3_PROBES) == 1
    assert (keystone.objects, keystone.keys) == (None, {})
    keystone.become("error")
    with pytest.raises(DrillError, match=r"bucket.*status 503") as caught:
        objects.ready(api, S3_PROBES)
    assert caught.value.code == "PROBE-REQUEST-FAILED"


def test_the_key_belongs_to_a_plain_member(keystone: FakeCloud) -> None:
    objects.ready(keystone.api(member=MEMBER, member_password=keystone.password), S3_PROBES)
    assert [key["user"] for key in keystone.keys.values()] == [MEMBER]


def test_watch_gives_an_administrator_no_key(keystone: FakeCloud) -> None:
    with pytest.raises(NinesError) as caught:
        canaries.prepared(keystone.api(), "watcher", writes=False, s3=True, guest=None)
    assert (caught.value.code, keystone.keys) == ("WATCH-S3-ADMIN", {})


def test_another_key_is_refused(keystone: FakeCloud) -> None:
    objects.ready(keystone.api(), S3_PROBES)
    with pytest.raises(DrillError, match="status 401"):
        objects.lost(keystone.api(secret="another one"), ["fournines-probe-read"])


def test_the_audit(keystone: FakeCloud) -> None:
    audit, cloud = audits()["acknowledged-objects"], SimpleNamespace(services={"radosgw": None})

    def look(acknowledged: Mapping[str, tuple[str, ...]]) -> tuple[str, str]:
        return audit.look(Evidence(cloud, {}, {}, acknowledged, keystone.api()))  # pyright: ignore[reportArgumentType]

    objects.ready(keystone.api(), S3_PROBES)
    keys = tuple(stored(keystone, number) for number in range(5))
    written = {"write": ("a",), "s3-put": keys}
    verdict, detail = look(written)
    assert (verdict, re.findall(r"\b\d+\b", detail)) == ("ok", ["5"])
    assert look({"write": ("a",)})[0] == "unknown", "a row is no object"
    assert look({"s3-put": ()})[0] == "unknown"
    assert keystone.objects is not None
    del keystone.objects[keys[2]]
    verdict, detail = look(written)
    assert verdict == "fail"
    assert keys[2] in detail
    assert sorted(re.findall(r"\b\d+\b", detail.replace(keys[2], ""))) == ["1", "5"]
    keystone.become("error")
    with pytest.raises(DrillError, match=r"objects.*status 503"):
        look(written)


def test_the_client_of_round_trips(keystone: FakeCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in {"HTTPS_PROXY": "http://127.0.0.1:1", "AWS_PROFILE": "none", "AWS_CA_BUNDLE": "/none"}.items():
        monkeypatch.setenv(name, value)
    endpoint = Endpoint("radosgw", keystone.port, "/swift/v1")
    url = f"https://127.0.0.1:{keystone.port}{endpoint.path}"
    cloud = SimpleNamespace(region="RegionOne", url=lambda _: url, endpoints={"radosgw": endpoint})  # pyright: ignore[reportUnknownLambdaType]
    cloud.identity = cloud.internal_name = None
    http = SimpleNamespace(verify=keystone.ca_file)
    at: Any = SimpleNamespace(cloud=cloud, http=http, until=time.monotonic() + 120, one_request=65)
    objects.ready(keystone.api(), S3_PROBES)
    client = s3(at, "radosgw", PROBE_PREFIX, SECRET)
    assert client.meta.config.read_timeout == 65, "inherited from the round trip's client"
    client.put_object(Bucket=PROBE_PREFIX, Key="key", Body=b"whole")
    assert client.get_object(Bucket=PROBE_PREFIX, Key="key")["Body"].read() == b"whole"
    keystone.become("error")
    keystone.requests.clear()
    with pytest.raises(failures(), match="503"):
        client.get_object(Bucket=PROBE_PREFIX, Key="key")
    assert len(keystone.requests) == 1, "no retry"
    at.until = time.monotonic() + 0.2
    keystone.become("hang")
    with pytest.raises(failures(), match=r"[Tt]imeout"):
        s3(at, "radosgw", PROBE_PREFIX, SECRET).get_object(Bucket=PROBE_PREFIX, Key="key")
