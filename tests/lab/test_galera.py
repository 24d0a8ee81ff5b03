"""Galera's members as they mend themselves, on the standing lab."""

from __future__ import annotations

import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from standing_lab import Standing, until

from fournines.hosts import run
from fournines.services.galera.onhost.galera_rule import FLAP_WINDOW_S

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def status(standing: Standing, host: str) -> str:
    """As its health server tells it: also while mariadbd does not run."""
    return standing.on(host, "sh", "-c", "curl -s http://$(hostname):9200/synced").strip()


def takes_clients(standing: Standing, host: str) -> bool:
    """As the proxies ask it."""
    return standing.on(host, "sh", "-c", "curl -so /dev/null -w '%{http_code}' http://$(hostname):9200/") == "200"


def test_a_member_with_a_typo_in_its_configuration_does_not_open_its_data(standing: Standing) -> None:
    """It did so without Galera, and only a port that the host's proxy held kept it from serving."""
    file = "/etc/mysql/mariadb.conf.d/90-fournines.cnf"
    standing.on("c3", "systemctl", "stop", "mariadb")
    cursor = standing.on("c3", "journalctl", "-qn0", "--show-cursor").split()[-1]

    def said() -> str:
        return standing.on("c3", "journalctl", "-qu", "mariadb", "--after-cursor", cursor)

    try:
        standing.on("c3", "sed", "-i", "1i a typo {", file)
        standing.on("c3", "systemctl", "start", "--no-block", "mariadb")
        until(lambda: said().count("without preceding group") > 1, "two tries that say what is wrong")
        assert "InnoDB" not in said()
    finally:
        standing.on("c3", "sed", "-i", "/^a typo {$/d", file)
    awaited(standing, ["c3"], "Primary Synced")
    standing.well()


def test_a_member_that_left_the_group_for_good_comes_back_by_itself(standing: Standing) -> None:
    """Galera leaves one so when it could not hand over all that it had missed ("node restart required")."""
    assert status(standing, "c3") == "running Primary Synced"
    process = standing.main_process("c3", "mariadb.service")
    standing.on("c3", "mariadb", "-e", "SET GLOBAL wsrep_cluster_address = ''")
    # It leaves in steps ("non-Primary Synced" is one), and for good: only another process is a member again.
    end = time.monotonic() + 120
    while (
        standing.main_process("c3", "mariadb.service") == process or status(standing, "c3") != "running Primary Synced"
    ):
        assert time.monotonic() < end, status(standing, "c3")
        time.sleep(0.5)
    standing.well()


_CLIENT = "mariadb --defaults-extra-file=/etc/fournines/galera-client.cnf -N -e"


def test_clients_stay_when_the_keeper_of_the_writer_dies(standing: Standing) -> None:
    """Whoever asked for its health was refused for a second: all clients of the cloud were sent to another member, and
    back. A controller's update ends it too."""
    writer = standing.on("c1", "sh", "-c", f"{_CLIENT} 'SELECT @@hostname'").strip()
    killed = "sleep 1; systemctl kill --signal=KILL galera-member"
    said = standing.on(writer, "sh", "-ec", f"{_CLIENT} 'SELECT SLEEP(8)' & {killed}; wait $!")
    assert said.strip() == "0", "it slept to its end"
    standing.well()


_ALONE = """table inet nines_test_alone {
  chain input { type filter hook input priority raw - 10; policy accept; tcp dport 4567 drop; tcp sport 4567 drop; }
}
"""


def test_a_member_that_does_not_find_back_to_its_group_is_started_again(standing: Standing) -> None:
    """One went on "Joining" for ever, when what it had missed came in part and Galera asked for a restart."""
    process = standing.main_process("c3", "mariadb.service")
    try:
        standing.on("c3", "nft", "-f", "-", stdin=_ALONE)
        end = time.monotonic() + 240
        while standing.main_process("c3", "mariadb.service") == process:
            assert time.monotonic() < end, status(standing, "c3")
            time.sleep(0.5)
    finally:
        standing.on("c3", "nft", "delete", "table", "inet", "nines_test_alone")
    awaited(standing, ["c3"], "running Primary Synced")
    standing.well()


_HANGS = """
systemctl kill --signal=STOP mariadb
sleep 8
systemctl kill --signal=CONT mariadb
well=0 end=$(($(date +%s) + 120))
while [ $well -lt 40 ] && [ $(date +%s) -lt $end ]; do
  code=$(curl -s -o /dev/null -w '%{http_code}' http://$(hostname):9200/)
  [ $code = 200 ] && well=$((well + 1)) || well=0
  echo $code
  sleep 0.1
done
"""


def test_a_member_that_hung_has_clients_again_when_its_group_has_it_back(standing: Standing) -> None:
    """It takes itself for a member for seconds after: it was given the whole cloud's clients, and answered none."""
    said = run(standing.fleet["c1"], ["sh", "-c", _HANGS], timeout=200).split()
    assert said == ["503"] * said.count("503") + ["200"] * 40
    standing.well()


def test_a_member_that_lost_its_power_in_a_state_transfer_comes_back(standing: Standing) -> None:
    """The number of the process that was at it is another's after the boot, and the next transfer waited for that."""
    process = standing.main_process("c3", "mariadb.service")
    standing.on("c3", "sh", "-ec", "echo 1 > /var/lib/mysql/wsrep_sst.pid; systemctl kill --signal=KILL mariadb")
    end = time.monotonic() + 240
    while standing.main_process("c3", "mariadb.service") in (process, "0"):
        assert time.monotonic() < end
        time.sleep(0.5)
    awaited(standing, ["c3"], "running Primary Synced")
    standing.well()


# As the donor of a transfer does: as soon as somebody listens, and for a while more when that one has ended.
_KNOCK = """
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


def test_a_broken_state_transfer_breaks_no_later_one(standing: Standing) -> None:
    """Its donor knocks for half a minute more. The next transfer took that for its own donor, and ended:
    a member that lost its power twice in a minute never came back."""
    assert run(standing.fleet["c3"], ["sh", "-ec", _KNOCK], timeout=300) == ""
    awaited(standing, ["c3"], "running Primary Synced")
    ended = standing.on("c3", "systemctl", "show", "--property=NRestarts", "--value", "mariadb")
    assert ended.strip() == "1", "the broken transfer's own process, and no other"
    standing.well()


# On the donor: the joiner is lost while it is handed the state.
_LOSES = """
end=$(($(date +%s) + 60))
until pgrep -f '[w]srep_sst_.*donor'; do [ $(date +%s) -lt $end ] || exit 1; sleep 0.1; done
nft 'table inet nines_test { chain in { type filter hook input priority -300;
tcp dport 4567 drop; tcp sport 4567 drop; }; }'
sleep 8
nft delete table inet nines_test
"""
_COPIES = "systemctl stop mariadb; rm /var/lib/mysql/grastate.dat; systemctl start --no-block mariadb"


def test_a_donor_that_lost_its_group_meanwhile_does_not_stay_one(standing: Standing) -> None:
    """It founds the group anew, was donor in it for ever, and nobody else could take a state from it."""
    standing.on("c3", "systemctl", "stop", "mariadb")
    try:
        with ThreadPoolExecutor(1) as pool:
            losing = pool.submit(run, standing.fleet["c1"], ["sh", "-ec", _LOSES], timeout=120)
            standing.on("c2", "sh", "-ec", _COPIES)
            losing.result()
    finally:
        standing.on("c3", "systemctl", "start", "--no-block", "mariadb")
    awaited(standing, ["c1", "c2", "c3"], "running Primary Synced")
    standing.well()


_LOCKS = "FLUSH TABLES WITH READ LOCK; SELECT SLEEP(30); SHOW GLOBAL STATUS LIKE 'wsrep_desync_count'"


def test_a_member_whose_tables_are_locked_for_reading_is_left_alone(standing: Standing) -> None:
    """As backups do. It lags behind like a donor, was taken for one whose transfer had ended, and was shut down."""
    process = standing.main_process("c3", "mariadb.service")
    said = standing.on("c3", "mariadb", "-N", "-e", _LOCKS).split()
    assert said == ["0", "wsrep_desync_count", "1"], "it slept to the end, and lagged"
    awaited(standing, ["c3"], "running Primary Synced")
    assert standing.main_process("c3", "mariadb.service") == process
    standing.well()


_STUCK = "/run/systemd/system/mariadb.service.d/nines-test.conf"
# What Galera did on busy cores after a blackout: it had joined a group that was no more, and waited.
_SLEEPS = f"""
systemctl stop mariadb
mkdir -p $(dirname {_STUCK})
printf '[Service]\\nExecStart=\\nExecStart=/usr/bin/sleep infinity\\n' > {_STUCK}
systemctl daemon-reload
systemctl start --no-block mariadb
"""
_WAKES = f"rm -f {_STUCK}; systemctl daemon-reload; systemctl kill --signal=KILL mariadb"


def until_all(standing: Standing, hosts: tuple[str, ...], wanted: str, within_s: float) -> None:
    end = time.monotonic() + within_s
    while (seen := {host: status(standing, host) for host in hosts}) != dict.fromkeys(hosts, wanted):
        assert time.monotonic() < end, seen
        time.sleep(0.5)


def test_nobody_waits_for_a_member_that_joins_a_group_that_is_no_more(standing: Standing) -> None:
    """The others may not found one while a member starts, and it waited for them: for ever."""
    try:
        standing.on("c2", "sh", "-ec", _SLEEPS)
        until_all(standing, ("c2",), "starting", 60)
        end = time.monotonic() + 30
        # It says so a moment before it does.
        while (process := standing.main_process("c2", "mariadb.service")) == "0":
            assert time.monotonic() < end
            time.sleep(0.1)
        time.sleep(40)
        assert standing.main_process("c2", "mariadb.service") == process, (
            "ended, while there was a group that it could join"
        )
        for host in ("c1", "c3"):
            standing.on(host, "systemctl", "kill", "--signal=KILL", "mariadb")
        until_all(standing, ("c1", "c3"), "running Primary Synced", 240)
    finally:
        standing.on("c2", "sh", "-ec", _WAKES)
    until_all(standing, ("c1", "c2", "c3"), "running Primary Synced", 240)
    standing.well()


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


def log_in(standing: Standing, host: str, file: str) -> None:
    """An option file for clients of the database there."""
    login = f"[client]\nuser = keystone\npassword = {standing.state.vault().password('database keystone')}\n"
    standing.on(host, "sh", "-c", f"umask 77; cat > {file}", stdin=login)


def transaction(standing: Standing, host: str, first: str) -> tuple[str, str, str]:
    """One that has written, and says no more: (the writer, its session there, its port on that host)."""
    log_in(standing, host, f"/run/{_SESSION}.cnf")
    standing.on(
        host, "systemd-run", "--collect", "--unit", _SESSION, "sh", "-c", _OPEN.format(unit=_SESSION, first=first)
    )
    end = time.monotonic() + 60
    while not (session := standing.on(host, "cat", f"/run/{_SESSION}").strip()).isdigit():
        assert time.monotonic() < end, session
        time.sleep(0.2)
    for writer in ("c1", "c2", "c3"):
        query = f"SELECT host FROM information_schema.processlist WHERE id = {session} AND user = 'keystone'"
        if client := standing.on(writer, "mariadb", "-N", "-e", query).strip():
            return writer, session, client.rpartition(":")[2]
    raise AssertionError(f"nobody has session {session}")


def written(standing: Standing, writer: str, session: str) -> int:
    """Rows that the transaction of that session has locked by writing them; 0: there is none any more."""
    query = f"SELECT SUM(trx_rows_modified) FROM information_schema.innodb_trx WHERE trx_mysql_thread_id = {session}"
    return int(standing.on(writer, "mariadb", "-N", "-e", query).strip().replace("NULL", "0"))


@pytest.mark.parametrize("gone", [True, False], ids=["gone without a word", "hangs"])
def test_a_client_does_not_hold_its_locks_for_ever(standing: Standing, gone: bool) -> None:
    """Seen for 17 minutes, after three of ten packets to the writer had been lost: its proxy's goodbye was one."""
    host = "c3"
    try:
        # Whom the network tells of is not left to the other rule.
        own = "SET SESSION idle_write_transaction_timeout = 0;" if gone else ""
        writer, session, port = transaction(standing, host, own)
        assert written(standing, writer, session) == 1
        if gone:
            standing.on(host, "nft", "-f", "-", stdin=_MUTE.format(table=_CUT, port=port))
            standing.on(host, "systemctl", "kill", "--signal", "KILL", _SESSION)
        end = time.monotonic() + 90
        while written(standing, writer, session):
            assert time.monotonic() < end, f"session {session} on {writer} still holds its locks"
            time.sleep(0.5)
    finally:
        clean = f"systemctl stop {_SESSION}; rm -f /run/{_SESSION} /run/{_SESSION}.cnf; nft delete table inet {_CUT}"
        standing.on(host, "sh", "-c", f"{clean} 2> /dev/null; true")
    standing.well()


_LOGIN = "/run/nines-test.cnf"
_LEAVING = "/run/mysqld/galera-leaving"
_CLIENTS = ("python3", "-", _LOGIN, "40")


def test_a_writer_that_leaves_and_comes_back_cuts_off_nobody(standing: Standing) -> None:
    """Its clients go to another one, and come back. Cut off at once, some were in the middle of a transaction."""
    # One that earlier tests cost its group again and again is well, and yet leaves the clients to the next.
    until(
        lambda: all(takes_clients(standing, host) for host in ("c1", "c2")),
        "c1 and c2 take clients",
        FLAP_WINDOW_S + 30,
    )
    log_in(standing, "c2", _LOGIN)
    said: list[list[str]] = []

    def clients() -> None:
        program = Path(__file__).with_name("database_clients.py").read_text()
        lines = run(standing.fleet["c2"], _CLIENTS, stdin=program, timeout=120).splitlines()
        said.extend(line.split(maxsplit=2) for line in lines)

    asking = threading.Thread(target=clients)
    try:
        asking.start()
        time.sleep(3)
        standing.on("c1", "touch", _LEAVING)
        time.sleep(10)
        back = time.time()
        standing.on("c1", "rm", _LEAVING)
        asking.join()
    finally:
        standing.on("c1", "rm", "-f", _LEAVING)
        standing.on("c2", "rm", "-f", _LOGIN)
    after = [(member, *error) for ended, member, *error in said if float(ended) > back]
    assert {member for member, *_ in after} == {"c1", "c2"}, "c1 had no clients, or nobody wrote meanwhile"
    assert [(member, *error) for _, member, *error in said if error] == []
    assert {member for member, *_ in after[-20:]} == {"c1"}, "all of them are back where all proxies lead"
    standing.well()


def awaited(standing: Standing, hosts: list[str], wanted: str) -> None:
    end = time.monotonic() + 180
    for host in hosts:
        while wanted not in (said := status(standing, host)):
            assert time.monotonic() < end, f"{host}: {said}"
            time.sleep(0.5)
