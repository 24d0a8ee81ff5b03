"""`site.proxy` and `site.mirror` with the real apt, against a proxy and a repository on loopback."""

from __future__ import annotations

import base64
import hashlib
import io
import os
import subprocess
import tarfile
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from edited_cloud import edited

from fournines.deploy import base, package_source
from fournines.deploy.agent import write
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.machine import Machine
from fournines.events import silent
from fournines.hosts import mmdebstrap
from fournines.hosts.lab import packages
from fournines.model.find import find_cloud
from fournines.model.site import PackageSource
from fournines.state import Vault

CONTROL = "Package: nines-tiny\nVersion: 1\nArchitecture: all\nMaintainer: t <t@t>\nDescription: t\n"
UNSIGNED = 'Acquire::AllowInsecureRepositories "true"; APT::Get::AllowUnauthenticated "true";'
LOGIN = "Basic " + base64.b64encode(b"me:hunter@2").decode()


def put(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


class Archive(SimpleHTTPRequestHandler):
    """Serves a folder, to a proxy's client only with the password. Records where packages were fetched."""

    def do_GET(self):
        url = urlsplit(self.path)
        if url.netloc and self.headers["Proxy-Authorization"] != LOGIN:
            return self.send_error(407)
        if url.path.endswith(".deb"):
            self.server.fetched.append(("proxy" if url.netloc else "direct", url.path.split("/")[1]))
        self.path = url.path
        return super().do_GET()

    def log_message(self, *_):
        pass


@pytest.fixture
def server(tmp_path, monkeypatch):
    """Has the archives /own, /mirror and /security; the first two with one package."""
    for name in ("http_proxy", "https_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
    put(tmp_path / "tiny/DEBIAN/control", CONTROL)
    put(tmp_path / "tiny/etc/tiny", "")
    (tmp_path / "tiny/DEBIAN").chmod(0o755)
    subprocess.run(["dpkg-deb", "--build", tmp_path / "tiny"], check=True, capture_output=True)
    deb = (tmp_path / "tiny.deb").read_bytes()
    index = f"{CONTROL}Filename: tiny.deb\nSize: {len(deb)}\nSHA256: {hashlib.sha256(deb).hexdigest()}\n"
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    for archive in ("own", "mirror", "security"):
        for suite in ("trixie-security",) if archive == "security" else ("trixie", "trixie-updates"):
            file = tmp_path / f"www/{archive}/dists/{suite}/main/binary-{architecture}/Packages"
            put(file, index if suite == "trixie" else "")
        (tmp_path / f"www/{archive}/tiny.deb").write_bytes(deb)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Archive, directory=tmp_path / "www")) as server:
        server.fetched, server.url = [], f"http://127.0.0.1:{server.server_port}"
        proxy = server.url.replace("//", "//me:hunter%402@")
        server.source = PackageSource(proxy, f"{server.url}/mirror", f"{server.url}/security")
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def root(tmp_path, server):
    """A host with a source of its own."""
    root = tmp_path / "root"
    put(root / "etc/apt/sources.list", "")
    put(root / "etc/apt/sources.list.d/own.list", f"deb {server.url}/own trixie main\n")
    put(root / "etc/apt/apt.conf.d/99own", f'Acquire::http::Proxy "DIRECT"; {UNSIGNED}\n')
    put(root / "var/lib/dpkg/status", "")
    for folder in ("var/lib/apt/lists/partial", "var/cache/apt/archives/partial"):
        (root / folder).mkdir(parents=True)
    return root


@pytest.mark.needs("apt-get", "dpkg-deb")
def test_the_keys_apply_to_the_first_installation_and_are_undone(server, root, tmp_path, monkeypatch):
    put(tmp_path / "apt.conf", f'Dir "{root}/"; Dir::State::status "{root}/var/lib/dpkg/status";\n')
    installed = {}

    def download(machine, wanted, channel, vet):
        """Stands in for the installation, which would change this machine."""
        for verb in (["update"], ["download", *wanted]):
            env = os.environ | {"APT_CONFIG": str(tmp_path / "apt.conf")}
            subprocess.run(["apt-get", *verb], env=env, cwd=root, check=True, capture_output=True)
        next(root.glob("*.deb")).unlink()
        installed["nines-tiny"] = "1"

    monkeypatch.setattr(write, "install", download)
    monkeypatch.setattr("fournines.deploy.agent.gather.versions", lambda names: installed)
    own = {path: path.read_text() for path in (root / "etc").rglob("*") if path.is_file()}
    put(root / "etc/passwd", "root:x:0:0::/root:/bin/sh\n")
    put(root / "etc/group", "root:x:0:\n")
    source = server.source
    proxy, mirror = [f"site.proxy={source.proxy}"], [f"site.mirror={source.mirror}"]
    mirror.append(f"site.security_mirror={source.security_mirror}")
    for changes in (proxy + mirror, mirror, proxy, []):
        installed.clear()
        resources = [each.as_data() for each in package_source.resources(edited(*changes))]
        resources.append({"kind": "package", "name": "nines-tiny"})
        assert "hunter" not in str(write.write_locked(Machine(str(root)), resources, Channel(io.StringIO())))
        for path in (root / "etc/apt").rglob("*"):
            assert path.is_dir() or "hunter" not in path.read_text() or path.stat().st_mode & 0o077 == 0
    assert server.fetched == [("proxy", "mirror"), ("direct", "mirror"), ("proxy", "own"), ("direct", "own")]
    assert {path: path.read_text() for path in (root / "etc/apt").rglob("*") if path.is_file()} == own


def test_only_apt_on_real_hosts_knows_the_proxy(tmp_path):
    proxy, vault = "site.proxy=http://proxy.example.net:3128", Vault(tmp_path)

    def paths(cloud):
        resources = base.stage(cloud, vault).parts[0].resources
        return [Path(each.path).parent for each in resources if "proxy.example" in getattr(each, "content", "")]

    assert paths(edited(proxy)) == [Path("/etc/apt/apt.conf.d")]
    assert paths(edited(proxy, file=find_cloud("lab"))) == []


@pytest.mark.needs("apt-get", "dpkg-deb")
def test_a_lab_downloads_added_packages_from_the_mirror_through_the_proxy(server, root, tmp_path):
    (root / "etc/apt/sources.list.d/own.list").unlink()
    put(root / "etc/apt/apt.conf.d/99own", UNSIGNED)
    with tarfile.open(packages.repository(root, ["nines-tiny"], tmp_path / "cache", silent, server.source)) as archive:
        assert "nines-tiny_1_all.deb" in archive.getnames()
    assert server.fetched == [("proxy", "mirror")]


@pytest.mark.needs("root", "mmdebstrap")
def test_an_image_is_built_from_the_mirror_and_remembers_nothing(server, tmp_path):
    image, log, debs = tmp_path / "image", tmp_path / "log", tmp_path / "debs"
    debs.mkdir()
    options = [f"--aptopt={UNSIGNED}"]
    argv = mmdebstrap.command("trixie", "extract", ["nines-tiny"], image, debs, options, server.source)
    assert mmdebstrap.run(argv, log, "image", silent, proxy=server.source.proxy) == 0, log.read_text()
    assert server.fetched == [("proxy", "mirror")]
    assert (image / "etc/tiny").exists()
    # The variant `extract` skips this hook.
    (hook,) = [word.partition("=")[2] for word in argv if word.startswith("--customize-hook=")]
    subprocess.run(["sh", "-c", hook, "hook", image], check=True)
    assert (image / "etc/apt/sources.list").read_text().splitlines() == PackageSource().sources("trixie")
    kept = [path.read_text() for path in (image / "etc").rglob("*") if path.is_file()]
    assert "hunter" not in "".join([*kept, *argv, log.read_text()])
