"""Secrets are masked in every encoding and wherever output was truncated; the rest of the text stays."""

import base64
import json
import random
import shlex
import string
from urllib.parse import quote, quote_plus

from hypothesis import given
from hypothesis import strategies as st

from fournines.deploy.agent import programs
from fournines.deploy.redact import redacted
from fournines.services.ceph import cluster as ceph
from fournines.state import Vault, masking
from fournines.state.masking import CUT, FRAGMENT, MASK, Masker, mask

GENERATED = st.integers(0, 1 << 32).map(
    lambda seed: base64.urlsafe_b64encode(random.Random(seed).randbytes(32)).decode().rstrip("=")
)
CHOSEN = st.text(string.ascii_letters + string.digits + " !\"#$%&'+/:=?@\\é€", min_size=4, max_size=30).filter(
    lambda text: text == text.strip()
)
SECRETS = GENERATED | CHOSEN
# No character of these occurs in any encoding of a secret.
AROUND = st.text("αβγ\n", min_size=1, max_size=30)
ENCODINGS = st.sampled_from(
    [
        str,
        quote,
        quote_plus,
        lambda secret: quote(secret, safe=""),
        lambda secret: json.dumps(secret)[1:-1],
        lambda secret: repr(secret)[1:-1],
        lambda secret: repr(secret.encode())[2:-1],
        lambda secret: shlex.quote(secret).removeprefix("'").removesuffix("'"),
        lambda secret: base64.b64encode(secret.encode()).decode(),
        lambda secret: base64.urlsafe_b64encode(secret.encode()).decode(),
    ]
)


@given(SECRETS, ENCODINGS, AROUND, AROUND)
def test_only_the_secret_is_masked(secret, encode, before, after):
    assert Masker([secret]).mask(before + encode(secret) + after) == before + MASK + after


@given(SECRETS, ENCODINGS, AROUND, st.sampled_from([programs.head, programs.tail]), st.integers(len(CUT) + 1, 120))
def test_nothing_is_left_where_the_agent_truncated(secret, encode, around, truncate, size):
    masked = Masker([secret]).mask(truncate(around + encode(secret) + around, size))
    assert set(masked.replace(CUT, "").replace(MASK, "")) <= set(around)


@given(GENERATED, st.integers(0, 43 - FRAGMENT), st.integers(FRAGMENT, 43))
def test_a_quoted_fragment_is_masked(secret, start, size):
    assert Masker([secret]).mask(f"near '{secret[start : start + size]}' at line 1") == "near '***' at line 1"


@given(GENERATED, st.text(string.ascii_lowercase, max_size=8))
def test_basic_authentication(secret, user):
    header = base64.b64encode(f"{user}:{secret}".encode()).decode()
    unmasked = Masker([secret]).mask(header).replace(MASK, "").rstrip("=")
    # The user's name, and one character at each end that the secret shares with its neighbour.
    assert len(unmasked) <= (len(user) + 1) * 8 // 6 + 2


def test_the_vault_is_read_again_when_it_grows(tmp_path):
    masking.protect([tmp_path / "vault", tmp_path / "missing"])
    assert mask("Error ERANGE: pg_num 32 size 3") == "Error ERANGE: pg_num 32 size 3"
    vault = Vault(tmp_path / "vault")
    assert mask(f"IDENTIFIED BY '{vault.password('db')}'") == "IDENTIFIED BY '***'"
    assert mask(f"key = {ceph.cephx(vault, 'client.nova')}") == "key = ***"
    assert mask(base64.urlsafe_b64encode(vault.key("fernet", 96)).decode()) == MASK
    lines = vault.certificate("etcd", ["10.0.0.1"])[1].splitlines()
    assert [mask(f"bad line {line}") for line in lines[1:-1]] == ["bad line ***"] * (len(lines) - 2)
    assert mask(ceph.fsid(vault)) == ceph.fsid(vault)


def test_secrets_are_recognised_by_format():
    assert mask("rabbit://nova:old@10.0.0.1:5671/") == "rabbit://nova:***@10.0.0.1:5671/"
    assert mask(f"X-Auth-Token: gAAAAA{'b_9-' * 30}") == "X-Auth-Token: ***"
    assert mask("https://10.0.0.1:5000/v3 for admin@default") == "https://10.0.0.1:5000/v3 for admin@default"


def test_a_password_that_is_a_word_changes_no_names_and_no_states(tmp_path):
    (tmp_path / "bmc").write_text("admin\n")
    masking.protect([tmp_path / "bmc"])
    facts = {"admin": "admin", "why": "login with admin failed"}
    change = {"subject": "/etc/ceph/admin.keyring", "diff": "+admin"}
    answer = redacted({"changes": [change], "checks": {"facts x": {"seen": json.dumps(facts)}}}, ["facts x"])
    assert answer["changes"] == [{"subject": "/etc/ceph/admin.keyring", "diff": "+***"}]
    assert json.loads(answer["checks"]["facts x"]["seen"]) == {"admin": "admin", "why": "login with *** failed"}


def test_the_agent_uses_the_same_truncation_marker():
    assert programs.CUT == CUT
