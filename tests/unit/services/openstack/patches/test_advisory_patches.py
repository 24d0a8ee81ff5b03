"""The patches for advisories that Debian has not fixed. tests/lab/default/test_advisories.py runs them in the APIs."""

import itertools
import json
import re
import subprocess
import sys
from types import SimpleNamespace

import pytest

from fournines.services.openstack.patches.onhost.access_rules import path_matches
from fournines.services.openstack.patches.onhost.cinder_initiators import check_initiators
from fournines.services.openstack.patches.onhost.cinder_messages import limit_to_project
from fournines.services.openstack.patches.onhost.glance_owner import guard_owner
from fournines.services.openstack.patches.onhost.nova_rebuild import forget_addresses, skip_detached
from fournines.services.openstack.patches.startup import startup_source


class RefusedError(Exception):
    def __init__(self, *words, **named):
        super().__init__(*words)


def test_access_rules_keep_the_meaning_of_their_wildcards():
    meanings = {"a": "a", "/": "/", "*": "[^/]+", "{id}": "[^/]+", "**": ".*"}
    paths = ["".join(each) for length in range(5) for each in itertools.product("ab/", repeat=length)]
    for tokens in (each for length in range(4) for each in itertools.product(meanings, repeat=length)):
        pattern = "".join(tokens)
        if ("*", "*") in itertools.pairwise(tokens) or ("*", "**") in itertools.pairwise(tokens):
            continue
        meaning = re.compile("".join(meanings[token] for token in tokens))
        assert [path for path in paths if path_matches(path, pattern) != bool(meaning.fullmatch(path))] == [], pattern


@pytest.mark.parametrize(
    ("pattern", "path", "matches"),
    [
        ("/v2.1/servers/*/ips", "/v2.1/servers/1f/ips", True),
        ("/v2.1/servers", "/v2x1/servers", False),
        ("/v2/(images|tasks)", "/v2/images", False),
        ("/v2/(", "/v2/(", True),
        ("/v2/.+", "/v2/images", False),
    ],
)
def test_other_characters_of_an_access_rule_are_literal(pattern, path, matches):
    assert path_matches(path, pattern) == matches


@pytest.mark.timeout(10)
@pytest.mark.parametrize("pattern", ["/(.+)+!", "/" + "**" * 110 + "!", "/" + "*a" * 110 + "!", "/**a" * 55 + "!"])
def test_no_access_rule_makes_matching_slow(pattern):
    assert not path_matches("/" + "a" * 8000 + "/a" * 4000, pattern)


def test_real_hosts_apply_every_patch_of_a_module(tmp_path):
    (tmp_path / "keystonemiddleware").mkdir()
    (tmp_path / "keystonemiddleware/auth_token.py").write_text("class AuthProtocol:\n    _create_session = None\n")
    check = """
from keystonemiddleware import auth_token
assert auth_token.AuthProtocol._create_session
assert auth_token._path_matches("/a", "/*")
"""
    script = startup_source(resource_patches=False) + check
    subprocess.run([sys.executable, "-S", "-"], input=script, text=True, cwd=tmp_path, check=True)


@pytest.mark.parametrize("operation", ["_do_add", "_do_replace"])
@pytest.mark.parametrize(
    ("admin", "name", "value", "allowed"),
    [
        (False, "owner", "other", False),
        (False, "owner", None, False),
        (False, "image_id", "another", False),
        (False, "owner", "own", True),
        (False, "owner_id", "other", True),
        (True, "owner", "other", True),
    ],
)
def test_only_an_administrator_changes_whose_image_it_is(operation, admin, name, value, allowed):
    class ImagesController:
        def _do_add(self, req, image, api_pol, change):
            setattr(image, change["path"][0], change["value"])

        _do_replace = _do_add

    webob = SimpleNamespace(exc=SimpleNamespace(HTTPForbidden=RefusedError))
    guard_owner(SimpleNamespace(ImagesController=ImagesController, webob=webob))
    image = SimpleNamespace(owner="own", image_id="1")
    request = SimpleNamespace(context=SimpleNamespace(is_admin=admin))
    arguments = (request, image, None, {"path": [name], "value": value})
    if allowed:
        getattr(ImagesController(), operation)(*arguments)
    else:
        with pytest.raises(RefusedError):
            getattr(ImagesController(), operation)(*arguments)
    assert (getattr(image, name) == value) == allowed


@pytest.mark.parametrize(
    ("admin", "project", "filters", "listed"),
    [
        (False, "a", None, ["a"]),
        (False, "a", {"project_id": "b"}, ["a"]),
        (False, None, None, []),
        (True, "a", None, ["a", "b", None]),
        (True, "a", {"project_id": "b"}, ["b"]),
    ],
)
def test_a_project_lists_only_its_own_messages(admin, project, filters, listed):
    class API:
        def get_all(self, context, filters=None, limit=None):
            return [each for each in ("a", "b", None) if (filters or {}).get("project_id", each) == each][:limit]

    limit_to_project(SimpleNamespace(API=API))
    assert API().get_all(SimpleNamespace(is_admin=admin, project_id=project), filters=filters, limit=9) == listed


def test_an_initiators_name_is_no_path():
    class ISCSITarget:
        def validate_connector(self, connector):
            return True

    exception = SimpleNamespace(InvalidConnectorException=RefusedError)
    check_initiators(SimpleNamespace(ISCSITarget=ISCSITarget, exception=exception))
    for name in ("iqn.1993-08.org.debian:01:5f3c", "eui.02004567A425678D", "iqn.2004-10.com.example:node_1"):
        assert ISCSITarget().validate_connector({"initiator": name})
    for name in ("iqn.2004-10.a/../b", "..", "iqn.a\n", "iqn.a,b", "", None, ["iqn.a"]):
        with pytest.raises(RefusedError):
            ISCSITarget().validate_connector({"initiator": name})


@pytest.mark.parametrize(("kind", "kept"), [("iscsi", False), ("fibre_channel", False), ("rbd", True), ("nfs", True)])
def test_a_rebuild_forgets_an_address_that_can_be_reused(kind, kept):
    detached = []

    class ComputeManager:
        def _detach_root_volume(self, context, instance, root_bdm):
            detached.append(json.loads(root_bdm.connection_info))

        def _detach_volume(self, context, bdm, instance, destroy_bdm=True, attachment_id=None):
            detached.append(json.loads(bdm.connection_info))

    forget_addresses(SimpleNamespace(ComputeManager=ComputeManager))
    address = {"driver_volume_type": kind}
    root, data = (SimpleNamespace(connection_info=json.dumps(address)) for _ in range(2))
    ComputeManager()._detach_root_volume(None, None, root)
    ComputeManager()._detach_volume(None, data, None, destroy_bdm=False)
    assert detached == [address, address]
    assert [bool(each.connection_info) for each in (root, data)] == [kept, kept]
    # The next rebuild.
    ComputeManager()._detach_root_volume(None, None, root)


def test_a_volume_without_an_address_is_not_disconnected():
    class Device(dict):
        def driver_detach(self, context):
            self["disconnected"] = True

    skip_detached(SimpleNamespace(DriverVolumeBlockDevice=Device))
    for address in ({}, {"driver_volume_type": "iscsi"}):
        device = Device(connection_info=address)
        device.driver_detach(None)
        assert ("disconnected" in device) == bool(address)
