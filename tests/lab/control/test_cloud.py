"""The cloud that `nines up` builds: its status, idempotence, drift and changes."""

from __future__ import annotations

import json
import os
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
from running_lab import REPOSITORY, RunningLab, wait_until

from fournines.deploy import stages
from fournines.deploy.agent.oslo import parsed
from fournines.deploy.plan import plan
from fournines.errors import HostError
from fournines.hosts import run
from fournines.model.resources import File
from fournines.model.steps import HostPart, Stage

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

HOSTS = ("c1", "c2", "c3")
"""Where UNITS run."""
UNITS = (
    "corosync",
    "etcd",
    "galera-member",
    "haproxy",
    "haproxy-local",
    "keystone",
    "keystone-fernet.timer",
    "mariadb",
    "memcached",
    "pacemaker",
    "rabbitmq-server",
)


def oslo_files(lab: RunningLab, host: str) -> list[File]:
    """All rendered oslo.config files of that host."""
    return [
        resource
        for stage in stages.stages(lab.cloud, lab.state.vault())
        for part in stage.parts
        if part.host == host
        for resource in part.resources
        if isinstance(resource, File) and resource.oslo
    ]


def rejected_options(lab: RunningLab, host: str, file: File, path: str) -> list[str]:
    """The options in that file that oslo-config-validator rejects, as `section/option`."""
    args = [f"--namespace={name}" for name in file.oslo]
    # The validator does not know sections that the file defines itself; `oslo_groups` lists them.
    args += [f"--exclude-group={section}" for section, _ in file.oslo_groups]
    command = f'exit=0; oslo-config-validator "$@" --input-file {path} 2>&1 || exit=$?; echo "exit $exit"'
    # Importing Cinder takes 3 s of CPU, which can be minutes on a shared machine.
    output = run(lab.fleet[host], ["sh", "-c", command, "sh", *args], timeout=300).splitlines()
    wrong = [line.split()[0].removeprefix("ERROR:root:") for line in output if "not part of the sample config" in line]
    assert output[-1] == ("exit 1" if wrong else "exit 0"), output
    return wrong


def invocation_ids(lab: RunningLab) -> dict[tuple[str, str], str]:
    """(host, unit) -> its InvocationID, which changes with every restart."""
    command = ("systemctl", "show", "--value", "-p", "InvocationID", *UNITS)
    found: dict[tuple[str, str], str] = {}
    for host in HOSTS:
        for unit, activation in zip(UNITS, lab.on(host, *command).split(), strict=True):
            found[host, unit] = activation
    return found


def test_status_is_healthy(lab: RunningLab):
    lab.wait_healthy()
    status = lab.json("status")
    assert status["ok"] is True
    assert status["problems"] == []
    assert len(status["vip"]["holders"]) == 1
    for host in lab.cloud.hosts:
        services = status["hosts"][host.name]["services"]
        assert set(services) == {name for name, each in lab.cloud.services.items() if host in each.hosts}
        assert all(service["ok"] for service in services.values())
    writers = {status["hosts"][host]["services"]["galera"]["facts"]["writer"] for host in HOSTS}
    assert len(writers) == 1, "the hosts' database proxies use different writers"


def test_a_stock_client_gets_a_token(lab: RunningLab):
    path = lab.json("status")["clouds_yaml"]
    assert os.stat(path).st_mode & 0o777 == 0o600
    token = subprocess.run(
        [REPOSITORY / ".venv/bin/openstack", "--os-cloud", "test", "token", "issue", "-f", "json"],
        env={**os.environ, "OS_CLIENT_CONFIG_FILE": path},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert token.returncode == 0, token.stderr
    assert json.loads(token.stdout)["id"].startswith("gAAAA"), "a fernet token"


def test_a_second_apply_changes_nothing_and_restarts_nothing(lab: RunningLab):
    before = invocation_ids(lab)
    applied = lab.json("apply")
    assert applied["changes"] == applied["moved"] == applied["steps"] == []
    assert lab.json("plan")["changes"] == []
    assert invocation_ids(lab) == before


def test_drift_is_shown_and_repaired_without_a_restart(lab: RunningLab):
    """No daemon has loaded the edited files, so nothing needs a restart."""
    lab.on("c2", "sh", "-c", "echo '-c 77' >> /etc/memcached.conf")
    lab.on("c2", "sh", "-c", "echo 'debug = true' >> /etc/keystone/keystone.conf")
    before = invocation_ids(lab)
    shown = lab.nines("plan").stdout
    assert "-c 77" in shown, "a unified diff"
    assert "secret changed" in shown
    assert "debug = true" not in shown, "keystone.conf holds a password: its diff is masked"
    lab.nines("apply")
    assert "-c 77" not in lab.on("c2", "cat", "/etc/memcached.conf")
    assert lab.json("plan")["changes"] == []
    assert invocation_ids(lab) == before


def test_a_daemon_that_loaded_a_drifted_file_is_restarted(lab: RunningLab):
    def arguments() -> str:
        return lab.on("c2", "ps", "-o", "args=", "-p", lab.main_pid("c2", "memcached.service"))

    lab.on("c2", "sh", "-c", "echo '-c 77' >> /etc/memcached.conf; systemctl restart memcached")
    # Debian's wrapper reads the file first, and only then execs memcached.
    wait_until(lambda: "-c 77" in arguments(), "memcached to run with the edited option", 60)
    moved = lab.json("apply")["moved"]
    assert [(move["unit"], move["action"]) for move in moved] == [("memcached.service", "restart")]
    assert "-l 127.0.0.1:11211" in arguments()
    assert "-c 77" not in arguments()


_REMOVED_HOST_ROWS = """
INSERT INTO nova.services (created_at, updated_at, last_seen_up, host, `binary`, topic, report_count, disabled,
        forced_down, version, uuid, deleted)
    SELECT created_at, created_at, '2026-01-01', 'gone', `binary`, topic, 1, 0, 0, version, UUID(), 0
    FROM nova.services WHERE host = 'c1' AND `binary` = 'nova-scheduler';
INSERT INTO cinder.services (created_at, updated_at, host, `binary`, topic, report_count, disabled, uuid, deleted)
    SELECT created_at, '2026-01-01', 'gone', `binary`, topic, 1, 0, UUID(), 0
    FROM cinder.services WHERE host = 'c1' AND `binary` = 'cinder-scheduler';
"""


def test_service_records_of_a_removed_host_are_deleted(lab: RunningLab):
    """Otherwise they stay down forever, and `nines up` waits for them."""
    lab.on("c1", "mariadb", stdin=_REMOVED_HOST_ROWS)
    assert len(lab.json("apply")["steps"]) == 2
    for service in ("nova", "cinder"):
        rows = f"SELECT host, deleted <> 0 FROM {service}.services WHERE host = 'gone'"
        assert lab.on("c1", "mariadb", "-N", "-B", "-e", rows).split() in ([], ["gone", "1"])
    assert lab.json("apply")["steps"] == []


def test_a_change_restarts_only_its_readers_one_member_at_a_time(lab: RunningLab, tmp_path: Path):
    changed = lab.edited_file(tmp_path, services="  memcached: {megabytes: 48}\n")
    before = invocation_ids(lab)
    try:
        applied = json.loads(lab.nines("apply", "--json", file=changed).stdout)
        assert [(move["unit"], move["action"]) for move in applied["moved"]] == [("memcached.service", "restart")] * 3
        after = invocation_ids(lab)
        assert {key for key in before if before[key] != after[key]} == {(host, "memcached") for host in HOSTS}
        output = [json.loads(line) for line in lab.state.journal.read_text().splitlines()]
        pid = output[-1]["pid"]
        order = [
            (event["host"], event["text"].split()[0])
            for event in output
            if event["pid"] == pid
            and event["stage"] == "memcached"
            and event["text"] in ("restart memcached.service", "healthy")
        ]
        assert order == [(host, what) for host in HOSTS for what in ("restart", "healthy")]
    finally:
        lab.nines("apply")


@pytest.mark.parametrize("host", HOSTS)
@pytest.mark.parametrize(
    "command",
    [
        ("haproxy", "-c", "-f", "/etc/haproxy/haproxy.cfg"),
        ("haproxy", "-c", "-f", "/etc/haproxy/local.cfg"),
        ("corosync", "-t"),
        ("crm_verify", "--live-check"),
        ("mariadbd", "--user=mysql", "--verbose", "--help"),
        ("systemd-analyze", "verify", "--recursive-errors=no", "mariadb.service", "keystone.service"),
    ],
    ids=lambda command: " ".join(command[:2]),
)
def test_the_daemons_own_checkers_accept_the_rendered_files(built_lab: RunningLab, host: str, command: tuple[str, ...]):
    built_lab.on(host, *command)


# The validator knows keystoneauth's plugin options only in some sections; `nines` knows them in all with an auth_type.
PLUGIN = {"auth_type", "auth_url", "username", "password", "project_name", "project_domain_name", "user_domain_name"}


def test_oslo_config_validator_accepts_every_rendered_file(built_lab: RunningLab):
    """An independent check of the validation that `nines` does itself."""
    files = oslo_files(built_lab, "c1")
    assert "/etc/keystone/keystone.conf" in [file.path for file in files]
    wrong = {
        file.path: [
            option
            for option in rejected_options(built_lab, "c1", file, file.path)
            if not ("auth_type" in parsed(file.content)[option.split("/")[0]] and option.split("/")[1] in PLUGIN)
        ]
        for file in files
    }
    assert {path: options for path, options in wrong.items() if options} == {}


def test_an_unknown_option_is_rejected_by_the_validator_and_by_nines(lab: RunningLab):
    """Control for the test above: the validator must be able to fail."""
    file = next(file for file in oslo_files(lab, "c1") if file.path == "/etc/keystone/keystone.conf")
    script = "sed 's/^provider = fernet/providr = fernet/' /etc/keystone/keystone.conf > /tmp/wrong.conf"
    lab.on("c1", "sh", "-ec", script)
    assert rejected_options(lab, "c1", file, "/tmp/wrong.conf") == ["token/providr"]

    wrong = replace(file, content=file.content.replace("provider = fernet", "providr = fernet"))
    stage = Stage(name="keystone", after=(), parts=(HostPart(host="c1", resources=(wrong,), health=None),))
    before = lab.on("c1", "cat", file.path)
    with pytest.raises(HostError, match=r"\[token\] providr in .* of keystone; did you mean provider\?") as caught:
        plan((stage,), lab.fleet)
    assert caught.value.code == "OSLO-OPTION-UNKNOWN"
    assert lab.on("c1", "cat", file.path) == before


def test_the_image_contains_the_oslo_schema(lab: RunningLab):
    """Generating the schema costs each host seconds of CPU. Equal timestamps show that no host generated it."""
    assert lab.on("c1", "stat", "-c", "%Y", "/var/lib/fournines/oslo.json") == lab.on(
        "c2", "stat", "-c", "%Y", "/var/lib/fournines/oslo.json"
    )


def test_secrets_do_not_leak(lab: RunningLab):
    folder = lab.state.folder
    vault = json.loads((folder / "vault/secrets.json").read_text())
    assert len(vault) > 8
    for path in (folder / "vault").iterdir():
        assert path.stat().st_mode & 0o077 == 0, path
    output = lab.nines("plan").stdout + lab.nines("apply").stderr + lab.nines("status", exits=(0, 1)).stdout
    logs = [lab.state.journal, *Path(lab.state.lab).glob("*.log")]
    output += "".join(path.read_text(errors="replace") for path in logs)
    for host in lab.cloud.hosts:
        output += lab.on(host.name, "ps", "-eo", "args", "--no-headers", "-ww")
        output += lab.on(host.name, "journalctl", "--no-pager", "-b", "-o", "cat")
    for host in HOSTS:
        output += lab.on(host, "cibadmin", "--query")
    shown = [name for name, secret in vault.items() if secret in output]
    assert shown == []
