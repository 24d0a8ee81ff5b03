"""Heat, the example of an added service: naming it in the cloud file is enough."""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest
import requests
from everyday_support import connect
from running_lab import RunningLab, wait_until

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def test_heat_creates_a_stack(lab: RunningLab):
    (heat,) = (trip for trip in lab.json("verify")["verified"] if trip["service"] == "heat")
    assert heat["ok"], heat["detail"]


@pytest.mark.parametrize("handle", ["OS::Heat::WaitConditionHandle", "AWS::CloudFormation::WaitConditionHandle"])
def test_a_members_wait_condition_is_signalled(lab: RunningLab, handle: str):
    """By a token of the stack's own user, or by a pre-signed URL of the CloudFormation API."""
    native = handle.startswith("OS::")
    properties = {"handle": {"get_resource": "handle"}, "timeout": 300}
    if not native:
        properties = {name.title(): value for name, value in properties.items()}
    template = {
        "heat_template_version": "2021-04-16",
        "resources": {
            "handle": {"type": handle},
            "wait": {"type": handle.removesuffix("Handle"), "properties": properties},
        },
        "outputs": {"url": {"value": {"get_resource": "handle"}}},
    }
    sdk = connect(Path(lab.json("project", "add", "stacks")["clouds_yaml"]), "stacks")
    heat, trust = sdk.orchestration, str(lab.state.vault().ca_file)
    stack = heat.create_stack(name="waits", template=template)
    try:

        def resource(name: str) -> dict:
            return heat.get(f"/stacks/waits/{stack.id}/resources/{name}").json()["resource"]

        wait_until(lambda: resource("wait")["resource_status"] == "CREATE_IN_PROGRESS", "the wait condition")
        found = resource("handle")
        if native:
            headers = {"X-Auth-Token": found["attributes"]["token"]}
            url, body = found["attributes"]["endpoint"], {"status": "SUCCESS"}
            sent = requests.post(url, json=body, headers=headers, verify=trust, timeout=60)
        else:
            url = heat.get(f"/stacks/waits/{stack.id}/outputs/url").json()["output"]["output_value"]
            body = {"Status": "SUCCESS", "Reason": "done", "UniqueId": "1", "Data": ""}
            sent = requests.put(url, data=json.dumps(body), verify=trust, timeout=60)
        assert sent.ok, sent.text
        wait_until(lambda: heat.get_stack(stack.id).status == "CREATE_COMPLETE", "the stack")
    finally:
        heat.delete_stack(stack)
        wait_until(lambda: not list(heat.stacks()), "the stack to be deleted")
        sdk.close()
