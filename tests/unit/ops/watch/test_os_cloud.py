"""`nines watch --os-cloud`. The suite `logs` runs it against a real cloud."""

import asyncio
from dataclasses import replace

import pytest
from fake_cloud import PASSWORD
from test_watch_history import sample

from fournines.clients.probes import ProbeError, Session
from fournines.ops.watch.history.recorder import conclusive
from fournines.ops.watch.os_cloud import root_of
from fournines.ops.watch.outcome import outcome


@pytest.mark.parametrize("root", ["https://a:8774", "https://a/v2/compute", "https://v2"])
@pytest.mark.parametrize("rest", ["", "/", "/v2.1", f"/v3/{'a' * 32}/", f"/swift/v1/AUTH_{'0' * 32}"])
def test_an_endpoint_keeps_its_prefix(root, rest):
    assert root_of(root + rest) == root


def test_a_rejected_login_is_never_repeated(keystone):
    user = {"name": "admin", "password": "wrong"}

    async def log_in_twice():
        async with Session(replace(keystone.api(), auth={"identity": {"password": {"user": user}}})) as session:
            for _ in range(2):
                with pytest.raises(ProbeError, match="rejected"):
                    await session.authenticate()
                user["password"] = PASSWORD

    asyncio.run(log_in_twice())


def test_a_rate_limit_is_neither_up_nor_down():
    limited = sample(1, "rate limited")
    assert (outcome(limited, 2), conclusive(limited, 2)) == ("unknown", False)


@pytest.mark.parametrize(
    "text", ["clouds: {}", "clouds: {a: {auth: {password: SECRET}}}", "password: 'SECRET", "clouds: 3"]
)
def test_a_bad_clouds_yaml_is_explained_without_its_password(nines, tmp_path, monkeypatch, text):
    (tmp_path / "clouds.yaml").write_text(text)
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    done = nines("watch", "--os-cloud", "a")
    assert (done.codes, "SECRET" in done.err) == (["WATCH-OS-CLOUD-UNUSABLE"], False)
