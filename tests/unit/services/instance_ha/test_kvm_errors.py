"""A paused guest counts as crashed only on QEMU's word: a restart loses its memory."""

import pytest

from fournines.services.instance_ha.onhost.compute_agent import kvm_failed


@pytest.mark.parametrize(
    ("reply", "code", "expected"),
    [
        ('{"return":{"status":"internal-error","running":false},"id":"libvirt-9"}', 0, True),
        ('{"return":{"status":"paused","running":false}}', 0, False),
        ('{"return":{"status":"io-error","running":false}}', 0, False),
        ('{"return":{"status":"postmigrate","running":false}}', 0, False),
        ('{"error":{"class":"GenericError"}}', 0, False),
        ("", 1, False),
    ],
)
def test_only_an_internal_error_is_a_crash(reply, code, expected, tmp_path, monkeypatch):
    (tmp_path / "virsh").write_text(f"#!/bin/sh\necho '{reply}'\nexit {code}\n")
    (tmp_path / "virsh").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert kvm_failed("guest") is expected
