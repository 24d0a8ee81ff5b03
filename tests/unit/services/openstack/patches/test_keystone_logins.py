"""Which logins the patched Keystone refuses, with stand-ins for its parts. tests/lab/default has the real one."""

from types import SimpleNamespace as Stub

import pytest

from fournines.services.openstack.patches.onhost import keystone_gateways, keystone_totp

RIGHT = {"password": "secret", "totp": "123456"}


class UnauthorizedError(Exception):
    pass


class Keystone:
    """Accepts any one right method, as upstream does for a user without rules."""

    def __init__(self):
        self.cache = {}
        self.cache_up = True
        self.receipt = None
        self.codes_checked = 0
        client = Stub(add=self.add, set=lambda *_, time: None, delete=self.cache.pop, disconnect_all=lambda: None)
        self.modules = {
            "keystone.exception": Stub(Unauthorized=UnauthorizedError),
            "keystone.conf": Stub(CONF=Stub(cache=Stub(memcache_servers=[]))),
            "keystone.receipt.handlers": Stub(extract_receipt=lambda _: self.receipt),
            "keystone.auth.plugins": Stub(TOTPUserInfo=Stub(create=lambda payload, _: Stub(user_id=payload[0]))),
            "memcache": Stub(Client=lambda *_, **__: client),
        }

    def add(self, key, value, time):
        if not self.cache_up or key in self.cache:
            return False
        self.cache[key] = time
        return True

    def authenticate(self, info, context):
        for method in info.get_method_names():
            user, secret = info.get_method_data(method)
            self.codes_checked += method == "totp"
            if secret != RIGHT[method] or context.setdefault("user_id", user) != user:
                raise UnauthorizedError

    def accepts(self, **given):
        identity = {"methods": [*given], **given}
        info = Stub(
            auth={"identity": identity}, get_method_names=lambda: identity["methods"], get_method_data=given.get
        )
        try:
            keystone_totp.second_factor_only(self.authenticate)(info, {})
        except UnauthorizedError:
            return False
        assert identity["methods"] == [*given]
        return True


@pytest.fixture
def keystone(monkeypatch):
    found = Keystone()
    for patch in (keystone_totp, keystone_gateways):
        monkeypatch.setattr(patch, "import_module", found.modules.get)
    return found


PASSWORD = ("alice", RIGHT["password"])
CODE = ("alice", RIGHT["totp"])
WRONG = ("alice", "000000")


def test_a_code_is_not_even_checked_without_its_users_other_factor(keystone):
    assert not keystone.accepts(totp=CODE)
    assert not keystone.accepts(totp=CODE, password=WRONG)
    assert not keystone.accepts(totp=CODE, password=("bob", RIGHT["password"]))
    keystone.receipt = Stub(methods=["totp"])
    assert not keystone.accepts(totp=CODE)
    assert (keystone.codes_checked, keystone.cache) == (0, {})


def test_both_factors_log_in_at_once_or_by_receipt_as_often_as_wanted(keystone):
    for _ in range(10):
        assert keystone.accepts(password=PASSWORD, totp=CODE)
        assert keystone.accepts(totp=CODE, password=PASSWORD)
    keystone.receipt = Stub(methods=["password"])
    assert keystone.accepts(totp=CODE)


def test_five_wrong_codes_stop_a_users_codes_for_a_quarter_of_an_hour(keystone):
    for _ in range(5):
        assert keystone.accepts(password=PASSWORD, totp=CODE), "and this resets nothing"
        assert not keystone.accepts(password=PASSWORD, totp=WRONG)
    assert not keystone.accepts(password=PASSWORD, totp=CODE)
    assert keystone.accepts(password=("bob", RIGHT["password"]), totp=("bob", RIGHT["totp"]))
    assert [*keystone.cache.values()] == [900] * 5


def test_without_memcached_only_codes_are_refused(keystone):
    keystone.cache_up = False
    assert not keystone.accepts(password=PASSWORD, totp=CODE)
    assert keystone.accepts(password=PASSWORD)


@pytest.mark.usefixtures("keystone")
def test_an_s3_key_gets_no_administrators_token():
    log_in = keystone_gateways.no_administrator(lambda roles: Stub(roles=[{"name": each} for each in roles]))
    assert log_in(["heat_stack_user"])
    with pytest.raises(UnauthorizedError):
        log_in(["member", "Admin"])
