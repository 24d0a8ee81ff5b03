"""The download of packages that a lab's image lacks, with this machine's real apt and a mirror in a folder."""

import hashlib
import os
import re
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

from fournines.errors import NinesError
from fournines.events import silent
from fournines.hosts.lab import packages
from fournines.hosts.lab.machine import Definition, Machine
from fournines.state import State


def control(name, more="", version="1"):
    return f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: t <t@t>\n{more}Description: t\n"


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def write_status(root, **states):
    stanzas = [control(name, f"Status: install ok {state}\n") for name, state in states.items()]
    write(root / "var/lib/dpkg/status", "\n".join(stanzas))


@pytest.fixture
def root(tmp_path):
    """An image with `base`. On its mirror, `app` depends on `base` and `lib`, and recommends `extra`."""
    mirror, stanzas = tmp_path / "mirror", []
    mirror.mkdir()
    app = control("app", "Depends: base, lib\nRecommends: extra\n", "2:1")
    for name, text in {"app": app, "base": control("base"), "lib": control("lib"), "extra": control("extra")}.items():
        write(tmp_path / name / "DEBIAN/control", text)
        (tmp_path / name / "DEBIAN").chmod(0o755)
        deb = mirror / f"{name}.deb"
        subprocess.run(["dpkg-deb", "--build", tmp_path / name, deb], check=True, capture_output=True)
        data = deb.read_bytes()
        stanzas.append(f"{text}Filename: {deb.name}\nSize: {len(data)}\nSHA256: {hashlib.sha256(data).hexdigest()}\n")
    write(mirror / "Packages", "\n".join(stanzas))
    write(tmp_path / "root/etc/apt/sources.list", f"deb [trusted=yes] copy:{mirror} ./\n")
    write_status(tmp_path / "root", base="installed")
    return tmp_path / "root"


@pytest.mark.needs("apt-get")
def test_the_repository_has_what_the_image_lacks_and_is_reused(root, tmp_path):
    cache = tmp_path / "a cache"
    write(cache / "apt/var/cache/apt/archives/of-a-killed-run.deb", "")
    archive = packages.repository(root, ["app"], cache, silent)
    with tarfile.open(archive) as tar:
        files = {name: tar.extractfile(name).read() for name in tar.getnames()}
    index = files.pop("Packages").decode()
    assert re.findall(r"^Package: (.*)", index, re.M) == ["app", "lib"]
    listed = dict(re.findall(r"^Filename: \./(.*)\nSize: \d+\nSHA256: (.*)", index, re.M))
    assert listed == {name: hashlib.sha256(data).hexdigest() for name, data in files.items()}
    assert sorted(os.listdir(cache)) == sorted([archive.name, "apt.log"])
    shutil.rmtree(tmp_path / "mirror")
    assert packages.repository(root, ["app"], cache, silent) == archive


@pytest.mark.needs("apt-get")
@pytest.mark.parametrize(
    ("name", "removed", "named"), [("unknown", "extra.deb", "unknown"), ("app", "lib.deb", "lib.deb")]
)
def test_a_failed_download_leaves_no_repository(root, tmp_path, name, removed, named):
    (tmp_path / "mirror" / removed).unlink()
    with pytest.raises(NinesError) as caught:
        packages.repository(root, [name], tmp_path / "cache", silent)
    assert caught.value.code == "LAB-PACKAGES-FAILED"
    assert any(line.startswith("E:") and named in line for line in caught.value.message.splitlines())
    assert os.listdir(tmp_path / "cache") == ["apt.log"]


def test_an_invalid_name_never_reaches_apt(tmp_path):
    with pytest.raises(NinesError) as caught:
        packages.repository(tmp_path, ["a b"], tmp_path / "cache", silent)
    assert caught.value.code == "IMAGE-BAD-NAME"


def test_only_fully_installed_packages_count(tmp_path):
    write_status(tmp_path, one="unpacked", two="installed", three="half-installed", four="config-files")
    assert packages.installed(tmp_path) == {"two"}


def test_only_running_hosts_that_lack_a_package_get_the_source(tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    state, root, downloads, copies = State("t"), tmp_path / "root", [], []
    write_status(root, base="installed")
    wanted = {name: ["base", "app"] for name in ("new", "half", "done", "off", "skipped")}
    wanted |= {"plain": ["base"], "skipped": ["other"]}
    for name in wanted:
        Machine.of(state, name).define(Definition(("layer", str(root)), (), None))
    write_status(Machine.of(state, "half").folder / "upper", base="installed", app="unpacked")
    write_status(Machine.of(state, "done").folder / "upper", base="installed", app="installed")
    monkeypatch.setattr(Machine, "power", lambda self: "off" if self.name == "off" else "on")
    monkeypatch.setattr(packages, "repository", lambda root, names, *_: downloads.append((root, names)) or Path())
    monkeypatch.setattr(packages, "_copy", lambda archive, machine, observer: copies.append(machine.name))
    packages.supply(state, wanted | {"not-created": ["app"]}, silent, skip=["skipped"])
    assert sorted(copies) == ["half", "new"]
    assert downloads == [(root, {"app", "other"})]
    packages.supply(state, wanted, silent, skip=["skipped", "half", "new"])
    assert len(downloads) == 1


def test_progress_counts_packages_and_not_lists():
    progress = packages.Downloads()
    for line in ("Get:1 InRelease", "1 upgraded, 2 newly installed, 0 to remove", "Get:1 app", "Get:2 lib"):
        progress.read(line)
    assert (progress.started, progress.total) == (2, 3)
