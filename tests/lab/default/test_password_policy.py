"""A password policy binds customers, and never the cloud's own accounts."""

import secrets

import pytest
import requests

from fournines.services.openstack.common.oslo import account

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1500)]

POLICY = """\
  keystone:
    config:
      security_compliance:
        password_expires_days: 90
        disable_user_account_days_inactive: 90
        change_password_upon_first_use: true
"""
EXEMPTIONS = "FROM user_option WHERE option_id IN ('1000', '1001', '1004')"


def test_the_cloud_works_after_all_passwords_have_expired(lab, sdk, tmp_path):
    def sql(statement):
        return lab.on("c1", "mariadb", "-N", "keystone", stdin=statement).strip()

    def log_in(name, password):
        login = {"name": name, "domain": {"id": "default"}, "password": password}
        identity = {"methods": ["password"], "password": {"user": login}}
        url, authority = f"{lab.cloud.url('keystone')}/auth/tokens", str(lab.state.vault().ca_file)
        return requests.post(url, json={"auth": {"identity": identity}}, verify=authority, timeout=60)

    assert sql(f"SELECT count(*) {EXEMPTIONS} AND user_id = '{sdk.identity.find_user('nova').id}'") == "3"
    # As earlier releases left them.
    sql(f"DELETE {EXEMPTIONS}")
    password, file = secrets.token_hex(), lab.edited_file(tmp_path, services=POLICY)
    user = sdk.identity.create_user(name=f"expiring-{secrets.token_hex(4)}", domain_id="default", password=password)
    try:
        lab.nines("apply", file=file)
        assert log_in(user.name, password).status_code == 201
        sql("UPDATE password SET expires_at_int = 1 WHERE expires_at_int IS NULL")
        assert "password is expired" in log_in(user.name, password).text
        sql("UPDATE user SET last_active_at = '2000-01-01'")
        # The services hold tokens, so a round trip alone would not show that they can still log in.
        for name in ("nova", "neutron", "glance", "placement", "radosgw"):
            assert log_in(name, lab.state.vault().password(account(name))).status_code == 201, name
        lab.nines("verify", file=file)
    finally:
        sql("UPDATE password SET expires_at_int = NULL WHERE expires_at_int = 1; UPDATE user SET last_active_at = NULL")
        lab.nines("apply")
        sdk.identity.delete_user(user)
