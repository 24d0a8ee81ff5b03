"""A request keeps its own token while another thread validates a different one."""

from __future__ import annotations

import threading

from real_hosts import files

from fournines.services.openstack.patches.onhost.keystone_token import isolate_token


def token_after_a_concurrent_request(patched: bool) -> str:
    class Middleware:
        def __init__(self):
            self.token = None

        def fetch_token(self, token):
            self.token = token

    # As in Keystone, the instance exists before the patch.
    shared = Middleware()
    if patched:
        isolate_token(Middleware)
    assert shared.token is None
    shared.fetch_token("member")
    other = threading.Thread(target=shared.fetch_token, args=("admin",))
    other.start()
    other.join()
    return shared.token


def test_a_request_keeps_its_token():
    assert token_after_a_concurrent_request(patched=False) == "admin"
    assert token_after_a_concurrent_request(patched=True) == "member"


def test_labs_and_real_hosts_load_the_patch(cloud, metal, vault):
    for each, host in ((cloud, "c1"), (metal(), "ctl1")):
        assert "isolate_token(" in files(each, vault, host)["/usr/local/lib/fournines/keystone_public.py"]
