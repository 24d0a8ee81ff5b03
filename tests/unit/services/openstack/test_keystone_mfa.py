"""What MFA rules need of Keystone's configuration. tests/lab/default/test_mfa.py logs in."""

import configparser

import pytest
from edited_cloud import edited

from fournines.design import checks
from fournines.model.resources import File
from fournines.services import catalogue

UPSTREAM_DEFAULT = "external,password,token,oauth1,mapped,application_credential"
ALL = f"{UPSTREAM_DEFAULT},totp,kerberos,openid,saml2,x509"


def rendered(cloud, vault, host):
    resources = catalogue()["keystone"].resources(cloud, host, vault)
    files = {each.path: each.content for each in resources if isinstance(each, File)}
    conf = configparser.RawConfigParser()
    conf.read_string(files["/etc/keystone/keystone.conf"])
    return conf, files


def findings(change, check="mfa"):
    return [each.code for each in checks.catalogue()[check].check(checks.Design(edited(change)))]


def test_every_method_is_loaded_at_the_position_that_issued_tokens_have(cloud, vault):
    conf, _ = rendered(cloud, vault, cloud.host("c1"))
    assert conf["auth"]["methods"] == ALL


def test_controllers_share_the_keys_of_receipts_and_credentials(cloud, vault):
    keys = set()
    for host in cloud.having("control"):
        conf, files = rendered(cloud, vault, host)
        rotation = files["/etc/systemd/system/keystone-fernet.service"]
        assert f"fernet-master {conf['fernet_receipts']['key_repository']} " in rotation
        credentials = (files[f"{conf['credential']['key_repository']}/{number}"] for number in (0, 1))
        keys.add((rotation, files["/etc/keystone/fernet-master"], *credentials))
    assert len(keys) == 1


@pytest.mark.parametrize(
    ("methods", "weakens"),
    [
        (f"[{ALL}]", False),
        (f"'{ALL.replace(',', ', ')},own'", False),
        (f"'{UPSTREAM_DEFAULT}'", True),
        (f"[{ALL.replace('application_credential,', '')}]", True),
        ("{file: /methods}", True),
    ],
)
def test_an_override_that_may_drop_a_method_is_an_error(methods, weakens):
    found = findings(f"services.keystone={{config: {{auth: {{methods: {methods}}}}}}}")
    assert found == ["OVERRIDE-MFA"] * weakens


def test_receipt_keys_that_are_not_shared_are_an_error():
    change = "services.keystone={config: {fernet_receipts: {key_repository: /own}}}"
    assert findings(change, "overrides") == ["OVERRIDE-WIRING"]
