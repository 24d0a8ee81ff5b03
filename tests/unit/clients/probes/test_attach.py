"""The attach probe, against a fake Cinder, Nova and guest."""

from __future__ import annotations

from collections.abc import Coroutine
from typing import Any

import pytest
from fake_cloud import SERVER, FakeCloud, within
from fake_volumes import Volume

from fournines.cli.clouds import load
from fournines.clients.prober import cleanup
from fournines.clients.probes import ProbeError, Session, api_probe, describe
from fournines.clients.probes._cleanup import undo
from fournines.errors import DrillError
from fournines.ops.watch.run import watchable_probes

OURS = {"made-by": "fournines"}


def once(session: Session) -> Coroutine[Any, Any, str | None]:
    return api_probe("attach").once(session, 7)


def test_the_volume_is_created_attached_read_and_deleted(keystone: FakeCloud) -> None:
    yours = Volume("fournines-probe-7", {})
    keystone.volumes.all[yours.id] = yours
    within(keystone, once)
    (made,) = [each for each in keystone.volumes.all.values() if each is not yours]
    assert (made.name, made.metadata, made.server) == ("fournines-probe-7", OURS, SERVER)
    posted = [path for method, path, _ in keystone.requests if method == "POST"]
    attached = f"/v2.1/servers/{SERVER}/os-volume_attachments"
    assert posted == ["/v3/auth/tokens", "/v3/volumes", attached], "no retries"
    within(keystone, lambda session: undo(session, 7))
    assert keystone.volumes.deleted == [f"{attached}/{made.id}", f"/v3/volumes/{made.id}"]
    assert list(keystone.volumes.all.values()) == [yours], "the name alone does not make it ours"


def test_success_needs_the_guest_to_see_the_disk(keystone: FakeCloud) -> None:
    keystone.volumes.unseen = True
    with pytest.raises(TimeoutError) as caught:
        within(keystone, once, deadline=4)
    assert describe(caught.value) == ("deadline", "no disk in the guest, the volume was in-use")


def test_a_rejected_attach_and_a_volume_error_are_reported(keystone: FakeCloud) -> None:
    keystone.volumes.refuses = 409
    with pytest.raises(ProbeError, match=r"status 409: .*locked"):
        within(keystone, once)
    keystone.volumes.refuses, keystone.volumes.fails = 0, True
    with pytest.raises(ProbeError, match="volume ERROR"):
        within(keystone, once)


def test_volumes_in_transition_are_deleted_once_they_settle(keystone: FakeCloud) -> None:
    for name, server in (("fournines-probe-3", ""), ("fournines-probe-4", SERVER), ("fournines-watch-3", "")):
        volume = Volume(name, OURS, server=server)
        keystone.volumes.all[volume.id] = volume
    assert cleanup.remove(keystone.api()) == 2
    assert keystone.volumes.names == {"fournines-watch-3"}


def test_a_watch_has_no_guest_to_attach_to() -> None:
    assert "create-to-answer" in {probe.name for probe in watchable_probes(load("lab"), ["create-to-answer"])}
    with pytest.raises(DrillError, match="attach") as caught:
        watchable_probes(load("lab"), ["attach"])
    assert caught.value.code == "WATCH-PROBE-UNSUPPORTED"
