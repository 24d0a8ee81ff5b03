"""Recognising and converting disk images, with the real qemu-img."""

from __future__ import annotations

import gzip
import subprocess

import pytest

from fournines.clients.start.disk_image import format_of, to_raw
from fournines.errors import NinesError

DISK = (b"boot".ljust(510, b"\0") + b"\x55\xaa").ljust(1 << 20, b"\0")


def qemu_img(*arguments):
    subprocess.run(["qemu-img", *map(str, arguments)], check=True, capture_output=True)


@pytest.fixture
def raw(tmp_path):
    (tmp_path / "disk").write_bytes(DISK)
    return tmp_path / "disk"


def test_the_content_decides_the_format(raw, tmp_path):
    assert format_of(raw) == "raw"
    # An installer's ISO has a partition table too.
    (tmp_path / "a.qcow2").write_bytes(DISK[:32769] + b"CD001")
    assert format_of(tmp_path / "a.qcow2") == "iso"


@pytest.mark.parametrize(("content", "named"), [(gzip.compress(DISK), "gzip"), (b"<html>404", "not a"), (b"", "not a")])
def test_other_files_are_refused(tmp_path, content, named):
    (tmp_path / "a.img").write_bytes(content)
    with pytest.raises(NinesError, match=named) as caught:
        format_of(tmp_path / "a.img")
    assert caught.value.code == "IMAGE-FILE-UNUSABLE"


@pytest.mark.needs("qemu-img")
def test_qcow2_is_converted_whatever_its_name(raw, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    file, seen = tmp_path / "-nbd:a b", []
    qemu_img("convert", "-O", "qcow2", raw, file)
    to_raw(file.relative_to(tmp_path), format_of(file), tmp_path / "out", seen.append)
    assert (tmp_path / "out").read_bytes() == DISK
    assert seen[-1] == 100


@pytest.mark.parametrize("option", ["backing_fmt=raw,backing_file", "data_file"])
@pytest.mark.needs("qemu-img")
def test_an_image_that_would_publish_another_file_is_refused(raw, tmp_path, option):
    qemu_img("create", "-f", "qcow2", "-o", f"{option}={raw}", tmp_path / "a.qcow2", "1M")
    with pytest.raises(NinesError, match=str(raw)) as caught:
        to_raw(tmp_path / "a.qcow2", "qcow2", tmp_path / "out", print)
    assert caught.value.code == "IMAGE-FILE-UNUSABLE"
    assert not (tmp_path / "out").exists()


def test_a_missing_qemu_img_is_named(raw, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(NinesError) as caught:
        to_raw(raw, "qcow2", tmp_path / "out", print)
    assert caught.value.code == "IMAGE-NEEDS-QEMU-IMG"
