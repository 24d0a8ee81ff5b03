"""RBD images of interrupted uploads. The errors are those of rbd 18."""

import json
import time
from configparser import ConfigParser
from types import SimpleNamespace

import pytest

from fournines.services.recovery.onhost import recovery_glance, recovery_leaks

NAME = "b2eafa2b-6727-4e23-bc0c-1311535e1adf"
HEADLESS = f"rbd: rbd: error opening image {NAME}: (2) No such file or directory"
SAVING = {"'saving'": [{"id": NAME, "status": "saving", "owner": "p", "updated_at": ""}]}


def access(error, rows=None):
    """`rows`: a part of a query -> its result."""
    options, calls = ConfigParser(), []
    options["ceph"] = {"rbd_store_user": "glance", "rbd_store_pool": "images"}

    def rbd(_, verb, *argv):
        calls.append(f"{verb} {argv[0]}" if verb in ("snap", "trash") else verb)
        if error and verb not in ("ls", "rm"):
            raise RuntimeError(error)
        return {"ls": NAME, "snap": '[{"name": "snap", "protected": "true"}]'}.get(verb, '{"watchers": []}')

    def select(_, query, *words, cell=""):
        return next((found for part, found in (rows or {}).items() if part in query), [])

    update = lambda *_: calls.append("update")  # noqa: E731
    return SimpleNamespace(options=lambda _: options, rbd=rbd, rows=select, update=update, calls=calls)


def test_an_upload_without_a_header_is_requeued():
    cloud = access(HEADLESS, SAVING)
    (upload,) = recovery_glance.images(cloud)
    upload.action()
    assert cloud.calls[-2:] == ["rm", "update"]


def test_a_complete_upload_that_was_never_registered_goes_to_the_trash_without_its_snapshot():
    cloud = access("", SAVING | {"create_time": [{"id": NAME}]})
    (upload,) = recovery_glance.images(cloud)
    upload.action()
    assert cloud.calls[-4:] == ["snap unprotect", "snap purge", "trash mv", "update"]


@pytest.mark.parametrize("failing", ["image-meta set", "snap unprotect", "snap purge", "trash mv"])
def test_a_complete_upload_reaches_the_trash_when_a_step_is_retried(failing):
    cloud, failures, done = access(""), [failing], {}
    respond = cloud.rbd

    def rbd(user, *argv):
        step = " ".join(argv[:2])
        if step in failures:
            raise RuntimeError(f"{failures.pop()} timed out")
        done[step] = argv
        if step == "snap ls" and "snap purge" in done:
            return "[]"
        return " ".join(done.get("image-meta set", ())[3:]) if step == "image-meta list" else respond(user, *argv)

    cloud.rbd = rbd
    with pytest.raises(RuntimeError):
        recovery_glance.discard_upload(cloud, "glance", NAME)
    recovery_glance.discard_upload(cloud, "glance", NAME)
    assert (cloud.calls[-1], "rm" in cloud.calls) == ("trash mv", False)


def test_a_complete_upload_of_a_restored_row_is_kept():
    cloud = access("", SAVING)
    (upload,) = recovery_glance.images(cloud)
    upload.action()
    assert cloud.calls == ["ls", "info", "snap ls", "update"]


def test_a_complete_upload_of_a_deleted_image_needs_no_confirmation():
    cloud = access("", {"checksum IS NULL": [{"id": NAME}]})
    (leak,) = recovery_leaks.image_data(cloud)
    leak.action()
    assert (leak.automatic, cloud.calls[-1]) == (True, "trash mv")


@pytest.mark.parametrize(("error", "automatic"), [(HEADLESS, True), ("", False)])
def test_only_a_leak_without_a_header_needs_no_confirmation(error, automatic):
    assert [each.automatic for each in recovery_leaks.image_data(access(error))] == [automatic]


def test_another_error_is_no_reason_to_delete():
    with pytest.raises(RuntimeError):
        list(recovery_leaks.image_data(access(f"rbd: error opening image {NAME}: (110) Connection timed out")))


def guest_disk(rows, watchers=()):
    """A cloud with one disk in the guests' pool, and no guest."""
    cloud = access("", rows)
    cloud.options("cinder")["rbd"] = {"rbd_user": "cinder"}
    cloud.config = {"rbd_backends": ["rbd"], "guest_pool": "vms", "cells": [""]}
    answers = {
        "ls": f"{NAME}_disk",
        "info": json.dumps({"size": 1 << 30, "create_timestamp": time.ctime(1798761600)}),
        "status": json.dumps({"watchers": watchers}),
    }
    respond = cloud.rbd
    cloud.rbd = lambda user, verb, *argv: answers.get(verb) or respond(user, verb, *argv)
    (leak,) = recovery_leaks.guest_data(cloud)
    return cloud, leak


def test_the_disk_of_a_guest_that_was_deleted_while_its_host_was_down_goes_unasked():
    cloud, leak = guest_disk({"deleted <> 0": [{"project_id": "p"}]})
    assert (leak.automatic, leak.project, leak.size, leak.created) == (True, "p", 1 << 30, 1798761600)
    leak.action()
    assert cloud.calls[-2:] == ["snap purge", "rm"]


def test_it_stays_while_that_host_has_it_open():
    cloud, leak = guest_disk({"deleted <> 0": [{"project_id": "p"}]}, watchers=["g1"])
    with pytest.raises(RuntimeError, match="open"):
        leak.action()
    assert cloud.calls == []


def test_a_disk_that_a_restore_has_made_unknown_needs_confirmation():
    cloud, leak = guest_disk({})
    leak.action()
    assert (leak.automatic, cloud.calls) == (False, ["trash mv"])
