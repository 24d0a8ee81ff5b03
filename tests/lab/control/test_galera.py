"""Automatic recovery of Galera members."""

from __future__ import annotations

import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from galera_support import member_status, wait_for_status
from running_lab import SUPPORT, RunningLab, wait_until

from fournines.hosts import run
from fournines.services.galera.onhost.galera_rule import FLAP_WINDOW_S

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def accepts_clients(lab: RunningLab, host: str) -> bool:
    """Whether the member passes the proxies' health check."""
    return lab.on(host, "sh", "-c", "curl -so /dev/null -w '%{http_code}' http://$(hostname):9200/") == "200"


def test_a_member_with_a_configuration_typo_does_not_open_its_data(lab: RunningLab) -> None:
    """Otherwise it would start standalone, without Galera."""
    file = "/etc/mysql/mariadb.conf.d/90-fournines.cnf"
    lab.on("c3", "systemctl", "stop", "mariadb")
    cursor = lab.on("c3", "journalctl", "-qn0", "--show-cursor").split()[-1]

    def output() -> str:
        return lab.on("c3", "journalctl", "-qu", "mariadb", "--after-cursor", cursor)

    try:
        lab.on("c3", "sed", "-i", "1i a typo {", file)
        lab.on("c3", "systemctl", "start", "--no-block", "mariadb")
        wait_until(lambda: output().count("without preceding group") > 1, "two failed starts that log the error")
        assert "InnoDB" not in output()
    finally:
        lab.on("c3", "sed", "-i", "/^a typo {$/d", file)
    wait_for_status(lab, ["c3"], "Primary Synced")
    lab.wait_healthy()


def test_a_member_that_left_the_cluster_rejoins(lab: RunningLab) -> None:
    """Galera leaves a member in this state after an incomplete state transfer ("node restart required")."""
    assert member_status(lab, "c3") == "running Primary Synced"
    process = lab.main_pid("c3", "mariadb.service")
    lab.on("c3", "mariadb", "-e", "SET GLOBAL wsrep_cluster_address = ''")
    # It leaves in steps, such as "non-Primary Synced". Only a new process can rejoin.
    end = time.monotonic() + 120
    while lab.main_pid("c3", "mariadb.service") == process or member_status(lab, "c3") != "running Primary Synced":
        assert time.monotonic() < end, member_status(lab, "c3")
        time.sleep(0.5)
    lab.wait_healthy()


_CLIENT = "mariadb --defaults-extra-file=/etc/fournines/galera-client.cnf -N -e"


def test_connections_survive_a_kill_of_the_writers_health_agent(lab: RunningLab) -> None:
    """If health checks were refused during the agent's restart, all clients would fail over and back.

    Updating a controller also restarts the agent.
    """
    writer = lab.on("c1", "sh", "-c", f"{_CLIENT} 'SELECT @@hostname'").strip()
    killed = "sleep 1; systemctl kill --signal=KILL galera-member"
    output = lab.on(writer, "sh", "-ec", f"{_CLIENT} 'SELECT SLEEP(8)' & {killed}; wait $!")
    assert output.strip() == "0", "the query was interrupted"
    lab.wait_healthy()


_ISOLATE = """table inet nines_test_alone {
  chain input { type filter hook input priority raw - 10; policy accept; tcp dport 4567 drop; tcp sport 4567 drop; }
}
"""


def test_a_member_that_cannot_rejoin_is_restarted(lab: RunningLab) -> None:
    """After a partial state transfer, a member can stay "Joining" forever."""
    process = lab.main_pid("c3", "mariadb.service")
    try:
        lab.on("c3", "nft", "-f", "-", stdin=_ISOLATE)
        end = time.monotonic() + 240
        while lab.main_pid("c3", "mariadb.service") == process:
            assert time.monotonic() < end, member_status(lab, "c3")
            time.sleep(0.5)
    finally:
        lab.on("c3", "nft", "delete", "table", "inet", "nines_test_alone")
    wait_for_status(lab, ["c3"], "running Primary Synced")
    lab.wait_healthy()


_FREEZE_AND_POLL = """
systemctl kill --signal=STOP mariadb
sleep 8
systemctl kill --signal=CONT mariadb
streak=0 end=$(($(date +%s) + 120))
while [ $streak -lt 40 ] && [ $(date +%s) -lt $end ]; do
  code=$(curl -s -o /dev/null -w '%{http_code}' http://$(hostname):9200/)
  [ $code = 200 ] && streak=$((streak + 1)) || streak=0
  echo $code
  sleep 0.1
done
"""


def test_a_member_that_hung_gets_clients_only_after_it_has_rejoined(lab: RunningLab) -> None:
    """For seconds after it resumes, it still reports itself as a member, but cannot serve queries."""
    output = run(lab.fleet["c1"], ["sh", "-c", _FREEZE_AND_POLL], timeout=200).split()
    assert output == ["503"] * output.count("503") + ["200"] * 40
    lab.wait_healthy()


def test_a_member_rejoins_after_power_loss_during_a_state_transfer(lab: RunningLab) -> None:
    """After a reboot the stale SST pid file names an unrelated process, for which the next transfer would wait."""
    process = lab.main_pid("c3", "mariadb.service")
    lab.on("c3", "sh", "-ec", "echo 1 > /var/lib/mysql/wsrep_sst.pid; systemctl kill --signal=KILL mariadb")
    end = time.monotonic() + 240
    while lab.main_pid("c3", "mariadb.service") in (process, "0"):
        assert time.monotonic() < end
        time.sleep(0.5)
    wait_for_status(lab, ["c3"], "running Primary Synced")
    lab.wait_healthy()


# Acts like an SST donor: connects as soon as the joiner listens, and keeps retrying after the joiner has exited.
_FAKE_DONOR = """
pem=/etc/mysql/tls/member.pem
systemctl stop mariadb
systemctl start --no-block mariadb
end=$(($(date +%s) + 120))
while [ $(date +%s) -lt $end ]; do
  at=$(ss -Htnlp | awk '/"socat"/ { print $4 }')
  if [ -n "$at" ] && echo | socat -u - openssl-connect:$at,cert=$pem,key=$pem,verify=0; then
    echo | socat -u - openssl-connect:$at,cert=$pem,key=$pem,verify=0,retry=300,interval=0.1 && echo taken in
    exit 0
  fi
  sleep 0.1
done
exit 1
"""


def test_a_failed_state_transfer_does_not_break_the_next(lab: RunningLab) -> None:
    """The old donor keeps connecting for half a minute. The next transfer must not mistake it for its own donor."""
    assert run(lab.fleet["c3"], ["sh", "-ec", _FAKE_DONOR], timeout=300) == ""
    wait_for_status(lab, ["c3"], "running Primary Synced")
    ended = lab.on("c3", "systemctl", "show", "--property=NRestarts", "--value", "mariadb")
    assert ended.strip() == "1", "only the failed transfer may cause a restart"
    lab.wait_healthy()


# Run on the donor: cuts it off from the joiner during the transfer.
_CUT_DURING_SST = """
end=$(($(date +%s) + 60))
until pgrep -f '[w]srep_sst_.*donor'; do [ $(date +%s) -lt $end ] || exit 1; sleep 0.1; done
nft 'table inet nines_test { chain in { type filter hook input priority -300;
tcp dport 4567 drop; tcp sport 4567 drop; }; }'
sleep 8
nft delete table inet nines_test
"""
_FORCE_SST = "systemctl stop mariadb; rm /var/lib/mysql/grastate.dat; systemctl start --no-block mariadb"


def test_a_donor_that_lost_its_cluster_does_not_stay_donor(lab: RunningLab) -> None:
    """Otherwise it bootstraps a new cluster as Donor/Desynced, and no joiner can get a state transfer from it."""
    lab.on("c3", "systemctl", "stop", "mariadb")
    try:
        with ThreadPoolExecutor(1) as pool:
            cutting = pool.submit(run, lab.fleet["c1"], ["sh", "-ec", _CUT_DURING_SST], timeout=120)
            lab.on("c2", "sh", "-ec", _FORCE_SST)
            cutting.result()
    finally:
        lab.on("c3", "systemctl", "start", "--no-block", "mariadb")
    wait_for_status(lab, ["c1", "c2", "c3"], "running Primary Synced")
    lab.wait_healthy()


_LOCKS = "FLUSH TABLES WITH READ LOCK; SELECT SLEEP(30); SHOW GLOBAL STATUS LIKE 'wsrep_desync_count'"


def test_a_member_under_a_global_read_lock_is_not_restarted(lab: RunningLab) -> None:
    """Backups take this lock. The member is then desynced, and must not be mistaken for a stuck donor."""
    process = lab.main_pid("c3", "mariadb.service")
    output = lab.on("c3", "mariadb", "-N", "-e", _LOCKS).split()
    assert output == ["0", "wsrep_desync_count", "1"], "the query must finish, with the member desynced"
    wait_for_status(lab, ["c3"], "running Primary Synced")
    assert lab.main_pid("c3", "mariadb.service") == process
    lab.wait_healthy()


_STUCK = "/run/systemd/system/mariadb.service.d/nines-test.conf"
# Simulates Galera on busy cores after a blackout: it waits forever to join a cluster that no longer exists.
_HANG_AT_START = f"""
systemctl stop mariadb
mkdir -p $(dirname {_STUCK})
printf '[Service]\\nExecStart=\\nExecStart=/usr/bin/sleep infinity\\n' > {_STUCK}
systemctl daemon-reload
systemctl start --no-block mariadb
"""
_UNDO_HANG = f"rm -f {_STUCK}; systemctl daemon-reload; systemctl kill --signal=KILL mariadb"


def wait_for_exact_status(lab: RunningLab, hosts: tuple[str, ...], wanted: str, within_s: float) -> None:
    end = time.monotonic() + within_s
    while (seen := {host: member_status(lab, host) for host in hosts}) != dict.fromkeys(hosts, wanted):
        assert time.monotonic() < end, seen
        time.sleep(0.5)


def test_a_member_stuck_joining_a_dead_cluster_does_not_block_bootstrap(lab: RunningLab) -> None:
    """The others must not bootstrap while a member is starting, and that member waits for them: a deadlock."""
    try:
        lab.on("c2", "sh", "-ec", _HANG_AT_START)
        wait_for_exact_status(lab, ("c2",), "starting", 60)
        end = time.monotonic() + 30
        # The member reports "starting" just before its process exists.
        while (process := lab.main_pid("c2", "mariadb.service")) == "0":
            assert time.monotonic() < end
            time.sleep(0.1)
        time.sleep(40)
        assert lab.main_pid("c2", "mariadb.service") == process, (
            "mariadbd was stopped although there was a cluster to join"
        )
        for host in ("c1", "c3"):
            lab.on(host, "systemctl", "kill", "--signal=KILL", "mariadb")
        wait_for_exact_status(lab, ("c1", "c3"), "running Primary Synced", 240)
    finally:
        lab.on("c2", "sh", "-ec", _UNDO_HANG)
    wait_for_exact_status(lab, ("c1", "c2", "c3"), "running Primary Synced", 240)
    lab.wait_healthy()


_CUT = "nines_test_galera"
_SESSION = "nines-test-session"
_OPEN = """
(echo "{first} BEGIN; INSERT INTO config_register VALUES ('nines-test', 'x'); SELECT CONNECTION_ID();"; sleep 600) |
    mariadb --defaults-extra-file=/run/{unit}.cnf -h 127.0.0.1 --skip-ssl -N -n keystone > /run/{unit} 2>&1
"""
_MUTE = """table inet {table} {{
  chain output {{
    type filter hook output priority raw - 10; policy accept;
    tcp sport {port} drop
  }}
}}
"""


def write_login(lab: RunningLab, host: str, file: str) -> None:
    """Write an option file for database clients on that host."""
    login = f"[client]\nuser = keystone\npassword = {lab.state.vault().password('database keystone')}\n"
    lab.on(host, "sh", "-c", f"umask 77; cat > {file}", stdin=login)


def open_transaction(lab: RunningLab, host: str, first: str) -> tuple[str, str, str]:
    """Open a transaction that writes a row and then idles. Returns (writer, session id, client port)."""
    write_login(lab, host, f"/run/{_SESSION}.cnf")
    lab.on(host, "systemd-run", "--collect", "--unit", _SESSION, "sh", "-c", _OPEN.format(unit=_SESSION, first=first))
    end = time.monotonic() + 60
    while not (session := lab.on(host, "cat", f"/run/{_SESSION}").strip()).isdigit():
        assert time.monotonic() < end, session
        time.sleep(0.2)
    for writer in ("c1", "c2", "c3"):
        query = f"SELECT host FROM information_schema.processlist WHERE id = {session} AND user = 'keystone'"
        if client := lab.on(writer, "mariadb", "-N", "-e", query).strip():
            return writer, session, client.rpartition(":")[2]
    raise AssertionError(f"no member has session {session}")


def modified_rows(lab: RunningLab, writer: str, session: str) -> int:
    """The number of rows that the session's transaction has modified; 0 once the transaction has ended."""
    query = f"SELECT SUM(trx_rows_modified) FROM information_schema.innodb_trx WHERE trx_mysql_thread_id = {session}"
    return int(lab.on(writer, "mariadb", "-N", "-e", query).strip().replace("NULL", "0"))


@pytest.mark.parametrize("gone", [True, False], ids=["vanishes", "hangs"])
def test_an_idle_client_loses_its_locks(lab: RunningLab, gone: bool) -> None:
    """Under packet loss, a proxy's FIN can be lost. Without timeouts, the locks were held for 17 minutes."""
    host = "c3"
    try:
        # Disable the idle timeout, so that TCP keepalive alone must detect the vanished client.
        own = "SET SESSION idle_write_transaction_timeout = 0;" if gone else ""
        writer, session, port = open_transaction(lab, host, own)
        assert modified_rows(lab, writer, session) == 1
        if gone:
            lab.on(host, "nft", "-f", "-", stdin=_MUTE.format(table=_CUT, port=port))
            lab.on(host, "systemctl", "kill", "--signal", "KILL", _SESSION)
        end = time.monotonic() + 90
        while modified_rows(lab, writer, session):
            assert time.monotonic() < end, f"session {session} on {writer} still holds its locks"
            time.sleep(0.5)
    finally:
        clean = f"systemctl stop {_SESSION}; rm -f /run/{_SESSION} /run/{_SESSION}.cnf; nft delete table inet {_CUT}"
        lab.on(host, "sh", "-c", f"{clean} 2> /dev/null; true")
    lab.wait_healthy()


_LOGIN = "/run/nines-test.cnf"
_LEAVING = "/run/mysqld/galera-leaving"
_CLIENTS = ("python3", "-", _LOGIN, "40")


def test_draining_and_restoring_the_writer_aborts_no_transaction(lab: RunningLab) -> None:
    """Clients fail over and back. Closing their connections at once would abort transactions."""
    # A member that earlier tests made flap is healthy, but delays its failback.
    wait_until(
        lambda: all(accepts_clients(lab, host) for host in ("c1", "c2")),
        "c1 and c2 to accept clients",
        FLAP_WINDOW_S + 30,
    )
    write_login(lab, "c2", _LOGIN)
    output: list[list[str]] = []

    def clients() -> None:
        program = (SUPPORT / "database_clients.py").read_text()
        lines = run(lab.fleet["c2"], _CLIENTS, stdin=program, timeout=120).splitlines()
        output.extend(line.split(maxsplit=2) for line in lines)

    client_thread = threading.Thread(target=clients)
    try:
        client_thread.start()
        time.sleep(3)
        lab.on("c1", "touch", _LEAVING)
        time.sleep(10)
        back = time.time()
        lab.on("c1", "rm", _LEAVING)
        client_thread.join()
    finally:
        lab.on("c1", "rm", "-f", _LEAVING)
        lab.on("c2", "rm", "-f", _LOGIN)
    after = [(member, *error) for ended, member, *error in output if float(ended) > back]
    assert {member for member, *_ in after} == {"c1", "c2"}, "c1 had no clients, or nothing was written meanwhile"
    assert [(member, *error) for _, member, *error in output if error] == []
    assert {member for member, *_ in after[-20:]} == {"c1"}, "not all clients failed back to c1"
    lab.wait_healthy()
