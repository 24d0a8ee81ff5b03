"""`nines watch --os-cloud` as a member: directly, and behind a proxy that adds path prefixes."""

import json
import os
import re
import secrets
import subprocess
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler

import pytest
import requests
from everyday_support import connect
from receivers import serving
from running_lab import NINES

from fournines.model.names import DEMO

pytestmark = [pytest.mark.lab, pytest.mark.timeout(400)]

READS = {"token", "read", "compute-read", "network-read", "volume-read", "image-read", "secret-read"}


class Prefixes(BaseHTTPRequestHandler):
    """Serves https://VIP:PORT/ as /api/PORT/, and rewrites the URLs in responses."""

    def forward(self):
        lab, (port, rest) = self.server.lab, re.fullmatch(r"/api/(\d+)(.*)", self.path).groups()
        self.server.received.append((self.command, rest))
        body, origin = self.rfile.read(int(self.headers.get("Content-Length", 0))), f"https://{lab.vip}:"
        headers = {name: value for name, value in self.headers.items() if name != "Host"}
        got = requests.request(self.command, origin + port + rest, data=body, headers=headers, verify=self.server.ca)
        self.send_response_only(got.status_code)
        for name in ("Content-Type", "X-Subject-Token"):
            self.send_header(name, got.headers.get(name, ""))
        self.end_headers()
        self.wfile.write(got.text.replace(origin, f"http://{self.headers['Host']}/api/").encode())

    do_GET = do_POST = forward  # noqa: N815


@pytest.fixture
def lab(built_lab):
    return built_lab


@pytest.fixture
def member(lab, sdk):
    """The clouds.yaml entry of a member in the demo guest's project."""
    project, password = sdk.compute.find_server(DEMO).project_id, secrets.token_hex(8)
    user = sdk.identity.create_user(name=f"watcher-{secrets.token_hex(3)}", password=password)
    sdk.grant_role("member", user=user.id, project=project)
    auth = {"auth_url": lab.cloud.url("keystone"), "user_id": user.id, "password": password, "project_id": project}
    yield {"auth": auth, "cacert": str(lab.state.vault().ca_file), "region_name": lab.cloud.region}
    sdk.identity.delete_user(user)


def written(folder, entry):
    (folder / "clouds.yaml").write_text(json.dumps({"clouds": {"mine": entry}}))
    return folder / "clouds.yaml"


@contextmanager
def watching(folder, entry, probes, *flags):
    """Yields the process once each of these probes has succeeded."""
    env = {**os.environ, "NINES_STATE": str(folder), "OS_CLIENT_CONFIG_FILE": str(written(folder, entry))}
    argv, left = [NINES, "watch", "--os-cloud", "mine", "--listen", "127.0.0.1:0", *flags], {*probes}
    with subprocess.Popen(argv, env=env, stderr=subprocess.PIPE, text=True) as process:
        try:
            while left:
                print(line := process.stderr.readline(), end="")
                assert line, left
                left.discard(line.partition(": ok ")[0])
            yield process
        finally:
            process.terminate()
            print(process.stderr.read())


def test_writes_s3_and_a_canary_leave_nothing(member, sdk, tmp_path):
    probes = {*READS, "compute-cycle", "network-cycle", "image-cycle", "s3-cycle", "guest-tcp"}
    with watching(tmp_path, member, probes, "--writes", "--s3", "--canary", f"{DEMO}:80") as process:
        pass
    left = (
        *sdk.compute.server_groups(),
        *sdk.network.security_groups(),
        *sdk.image.images(),
        *sdk.object_store.containers(),
    )
    assert (process.returncode, [each.name for each in left if "canary" in each.name]) == (0, [])


def test_behind_prefixes_it_only_reads_and_stops_at_a_revoked_credential(lab, member, tmp_path):
    identity, user = connect(written(tmp_path, member), "mine").identity, member["auth"]["user_id"]
    credential = identity.create_application_credential(user, "watch")
    with serving("127.0.0.1", 0, Prefixes) as proxy:
        proxy.lab, proxy.ca = lab.cloud, member["cacert"]
        auth = {"application_credential_id": credential.id, "application_credential_secret": credential.secret}
        auth["auth_url"] = f"http://127.0.0.1:{proxy.server_address[1]}/api/5000/v3"
        with watching(tmp_path, {"auth": auth, "auth_type": "v3applicationcredential"}, READS) as process:
            identity.delete_application_credential(user, credential)
            assert process.wait(120) == 1
            assert "WATCH-CREDENTIALS-REJECTED" in process.stderr.read()
    assert {path for method, path in proxy.received if method != "GET"} == {"/v3/auth/tokens"}
