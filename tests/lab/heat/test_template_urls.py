"""A member's URL is fetched from outside and from the object store, and not from the cloud's own networks."""

from __future__ import annotations

import json
import os
import re
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import requests
from everyday_support import connect

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

VERSION = {"heat_template_version": "2021-04-16"}
TEMPLATE = json.dumps({**VERSION, "description": "fetched"})
OPTION = "services.heat.template_networks"
PORT = 5081
UNIT = "test-templates"


class Templates(BaseHTTPRequestHandler):
    def do_GET(self):
        target = self.path.partition("?to=")[2]
        self.send_response(302 if target else 200)
        self.send_header("Location", target)
        self.end_headers()
        self.wfile.write(TEMPLATE.encode())

    def log_message(self, *_):
        pass


@pytest.fixture(scope="module")
def member(built_lab):
    with closing(connect(Path(built_lab.json("project", "add", "urls")["clouds_yaml"]), "urls")) as sdk:
        yield sdk


@pytest.fixture(scope="module")
def outside(built_lab):
    """A web server on the external network's gateway."""
    address = str(built_lab.cloud.networks["external"].gateway)
    with ThreadingHTTPServer((address, 0), Templates) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://{address}:{server.server_port}/a.yaml"
        server.shutdown()


@pytest.fixture(scope="module")
def inside(built_lab):
    """A web server on each controller's loopback. Afterwards, none has had a request."""
    hosts = [host.name for host in built_lab.cloud.having("control")]
    serve = (
        f"mkdir -p /run/{UNIT} && cat >/run/{UNIT}/a.yaml && systemd-run -q --collect -u {UNIT} -p RuntimeMaxSec=900"
    )
    serve += f" -p StandardError=truncate:/run/{UNIT}/log python3 -m http.server -b 127.0.0.1 -d /run/{UNIT} {PORT}"
    serve += f" && until ss -Hltn src 127.0.0.1:{PORT} | grep -q .; do sleep 0.5; done"
    for host in hosts:
        built_lab.on(host, "timeout", "60", "sh", "-c", serve, stdin=TEMPLATE)
    yield f"http://127.0.0.1:{PORT}/a.yaml"
    stop = f"systemctl stop {UNIT}; cat /run/{UNIT}/log; rm -r /run/{UNIT}"
    assert [built_lab.on(host, "sh", "-c", stop) for host in hosts] == [""] * len(hosts)


@pytest.fixture(scope="module")
def stored(built_lab, member):
    """A template in a public container."""
    store = member.object_store
    store.put("/templates", headers={"X-Container-Read": ".r:*"}).raise_for_status()
    store.put("/templates/a.yaml", data=TEMPLATE).raise_for_status()
    yield built_lab.cloud.public_url("radosgw") % {"project_id": member.current_project_id} + "/templates/a.yaml"
    store.delete("/templates/a.yaml")
    store.delete("/templates")


@pytest.fixture(scope="module")
def panel(built_lab, member):
    """Posts the member's form "Select Template"."""
    url = f"https://{built_lab.cloud.vip}"
    trust = {"verify": str(built_lab.state.vault().ca_file), "timeout": 120}
    with requests.Session() as session:

        def post(path, **fields):
            token = re.search(r'csrfmiddlewaretoken" value="(\w+)', session.get(url + path, **trust).text)[1]
            form = {"csrfmiddlewaretoken": token, **fields}
            return session.post(url + path, form, headers={"Referer": url + path}, allow_redirects=False, **trust)

        login = member.config.auth
        assert post("/auth/login/", username=login["username"], password=login["password"], region="0").is_redirect
        yield lambda **fields: post("/project/stacks/select_template", environment_source="raw", **fields)


def nesting(kind, **properties):
    return {**VERSION, "resources": {"inner": {"type": kind, "properties": properties}}}


@pytest.fixture(params=["template_url", "nested", "registry", "aws", "cfn", "panel", "panel get_file"])
def use(request, built_lab, member):
    """Has a template's URL fetched. Returns whether that worked, and the response."""

    def heat(path, **body):
        response = member.orchestration.post(path, json=body, raise_exc=False)
        return response.ok, response.text

    def aws(url):
        body = {"stack_name": "aws", "template": nesting("AWS::CloudFormation::Stack", TemplateURL=url)}
        return heat("/stacks/preview", **body)

    def cfn(url):
        query = {"Action": "ValidateTemplate", "TemplateUrl": url}
        # This header selects token authentication instead of an AWS signature.
        options = {"params": query, "headers": {"X-Auth-User": "urls"}, "raise_exc": False}
        response = member.session.get(built_lab.cloud.public_url("heat-cfn") + "/", **options)
        return "fetched" in response.text, response.text

    def form(**fields):
        response = request.getfixturevalue("panel")(**fields)
        return 'name="stack_name"' in response.text, response.text

    def get_file(url):
        template = {**VERSION, "outputs": {"file": {"value": {"get_file": url}}}}
        return form(template_source="raw", template_data=json.dumps(template))

    return {
        "template_url": lambda url: heat("/validate", template_url=url),
        "nested": lambda url: heat("/validate", template=nesting(url)),
        "registry": lambda url: heat(
            "/validate", template=nesting("My::Type"), environment={"resource_registry": {"My::Type": url}}
        ),
        "aws": aws,
        "cfn": cfn,
        "panel": lambda url: form(template_source="url", template_url=url),
        "panel get_file": get_file,
    }[request.param]


def test_templates_come_from_outside_and_from_the_object_store(use, outside, stored):
    for url in (outside, stored):
        worked, response = use(url)
        assert worked, response[-2000:]


def test_no_template_comes_from_a_controller(use, outside, inside):
    by_other_names = [inside.replace("127.0.0.1", name) for name in ("localhost", "[::ffff:127.0.0.1]")]
    for url in (inside, f"{outside}?to={inside}", *by_other_names):
        worked, response = use(url)
        assert (worked, OPTION in response) == (False, True), (url, response[-2000:])


def test_a_remote_stack_logs_in_to_this_cloud_and_not_at_a_controller(member, inside):
    def validate(auth):
        credential = json.dumps({"auth_type": "password", "auth": auth})
        secret = member.key_manager.create_secret(payload=credential, payload_content_type="text/plain").secret_id
        stack = nesting("OS::Heat::Stack", template=TEMPLATE, context={"credential_secret_id": secret})
        try:
            body = {"stack_name": "remote", "template": stack}
            return member.orchestration.post("/stacks/preview", json=body, raise_exc=False)
        finally:
            member.key_manager.delete_secret(secret)

    own = validate(member.config.auth)
    assert own.ok, own.text
    refused = validate({**member.config.auth, "auth_url": inside})
    assert (refused.status_code, OPTION in refused.text) == (400, True), refused.text
