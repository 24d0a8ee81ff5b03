"""RBD images whose creation a power cut interrupted. The errors are those of rbd 18."""

from configparser import ConfigParser
from types import SimpleNamespace

import pytest

from fournines.services.recovery.onhost import recovery_glance, recovery_leaks

NAME = "b2eafa2b-6727-4e23-bc0c-1311535e1adf"
HEADLESS = f"rbd: rbd: error opening image {NAME}: (2) No such file or directory"


def access(error, rows=()):
    options, calls = ConfigParser(), []
    options["ceph"] = {"rbd_store_user": "glance", "rbd_store_pool": "images"}

    def rbd(_, verb, *argv):
        calls.append(verb)
        if error and verb not in ("ls", "rm"):
            raise RuntimeError(error)
        return {"ls": NAME, "snap": '[{"name": "snap"}]'}.get(verb, "{}")

    def select(_, query, *words, cell=""):
        return rows if "'saving'" in query else []

    update = lambda *_: calls.append("update")  # noqa: E731
    return SimpleNamespace(options=lambda _: options, rbd=rbd, rows=select, update=update, calls=calls)


def test_an_upload_without_a_header_is_requeued():
    cloud = access(HEADLESS, [{"id": NAME, "status": "saving", "owner": "p", "updated_at": ""}])
    (upload,) = recovery_glance.images(cloud)
    upload.action()
    assert cloud.calls[-2:] == ["rm", "update"]


@pytest.mark.parametrize(("error", "automatic"), [(HEADLESS, True), ("", False)])
def test_only_a_leak_without_a_header_needs_no_confirmation(error, automatic):
    assert [each.automatic for each in recovery_leaks.image_data(access(error))] == [automatic]


def test_another_error_is_no_reason_to_delete():
    with pytest.raises(RuntimeError):
        list(recovery_leaks.image_data(access(f"rbd: error opening image {NAME}: (110) Connection timed out")))
