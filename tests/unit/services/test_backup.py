"""The backup job. The suite `restore` runs it with a real database and bucket."""

import gzip
import hashlib
import hmac
import io
import json
import os
import subprocess
import tarfile
import time

import pytest
from backup_job import BackupJob
from edited_cloud import edited
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.errors import NinesError
from fournines.services import catalogue
from fournines.services.backup.onhost.backup_dump import summary
from fournines.services.backup.onhost.backup_retention import DAY_S, STAMP, expired
from fournines.services.backup.onhost.backup_verify import buffer_pool
from fournines.services.rabbitmq.service import disk_reserve
from fournines.state import Vault


@pytest.fixture
def job(tmp_path):
    return BackupJob(tmp_path)


def old_archives(job, *years, cloud=None):
    job.out.mkdir(exist_ok=True)
    paths = {job.out / f"{cloud or job.cloud.name}-{year}0101T020000Z-removed-host.tar.age" for year in years}
    for path in paths:
        path.touch()
    return paths


@pytest.mark.needs("age")
def test_the_archive_has_every_database_and_opens_with_the_key(job):
    before = job("age")
    assert (before.returncode, json.loads(before.stdout)["age"]) == (1, None)
    (job.home / "state.tar.age").write_bytes(b"sealed")
    taken = json.loads(job("take").stdout)
    (archive,) = job.out.iterdir()
    assert archive.stat().st_mode & 0o777 == 0o600
    assert (taken["place"], taken["sha256"]) == (str(archive), hashlib.sha256(archive.read_bytes()).hexdigest())
    with tarfile.open(fileobj=io.BytesIO(subprocess.check_output(["age", "-d", "-i", job.key, archive]))) as tar:
        members = {name: tar.extractfile(name).read() for name in tar.getnames()}
    secret = Vault(job.folder / "vault").password("backup signature").encode()
    assert members.pop("manifest.hmac").decode() == hmac.new(secret, members["manifest.json"], "sha256").hexdigest()
    manifest = json.loads(members.pop("manifest.json"))
    assert (manifest["format"], manifest["server"], members["state.tar.age"]) == (1, "11.8", b"sealed")
    assert manifest["sha256"] == {name: hashlib.sha256(data).hexdigest() for name, data in members.items()}
    assert {*manifest["databases"]} >= {"fournines", "keystone", "nova", "nova_api", "nova_cell0", "barbican"}
    arguments = gzip.decompress(members["databases.sql.gz"]).decode().split()
    assert {*arguments} >= {"--single-transaction", *manifest["databases"]}
    assert 0 <= json.loads(job("age").stdout)["age"] < 3600
    assert [job(f"age {place}").returncode for place in (job.out, "/mnt/new")] == [0, 1]


@pytest.mark.needs("age")
def test_retention_deletes_only_this_clouds_oldest(job):
    others = old_archives(job, 2001, cloud=f"{job.cloud.name}-2")
    oldest, newest = old_archives(job, 2001, 2002), old_archives(job, 2003)
    job("take")
    left = {*job.out.iterdir()}
    assert (len(left), left & (others | oldest | newest)) == (3, others | newest)


@settings(derandomize=True, max_examples=100, deadline=None)
@given(st.sets(st.integers(0, 20 * DAY_S)), st.integers(0, 20 * DAY_S), st.integers(1, 5))
def test_retention_keeps_whole_days_and_today_even_if_the_clock_was_set_back(times, now, keep):
    gone = {*expired([{"name": each, "time": each} for each in times], now, keep)}
    kept_days, gone_days = ({each // DAY_S for each in some} for some in ((times - gone) | {now}, gone))
    assert kept_days.isdisjoint(gone_days)
    assert len(kept_days) == min(keep, len(kept_days | gone_days))
    assert all(day > old for day in kept_days - {now // DAY_S} for old in gone_days)


@pytest.mark.needs("age")
def test_only_the_first_controller_that_lives_takes_the_nightly_backup(job):
    old = old_archives(job, 2001, 2999)
    assert job("nightly", host="second", keep=9).returncode == job("nightly", host="third", keep=9).returncode == 0
    (new,) = {*job.out.iterdir()} - old
    assert new.name.endswith("-second.tar.age")


@pytest.mark.needs("age")
def test_a_new_key_gets_an_archive_at_once(job):
    job.out.mkdir()
    (job.out / f"{job.cloud.name}-{time.strftime(STAMP, time.gmtime(time.time() - 10))}-c1.tar.age").touch()
    keys = {"keys_file": str(job.folder / "public")}
    assert job(f"age {job.out}", **keys).returncode == 1
    assert "name" in json.loads(job("nightly", **keys).stdout)
    assert job(f"age {job.out}", **keys).returncode == 0


@pytest.mark.parametrize(
    ("fault", "cause"),
    [
        ({"dump": "echo half; echo 'Lost connection' >&2; exit 2"}, "Lost connection"),
        ({"dump": "head -c 1M /dev/urandom", "recipients": ["age1" + "q" * 58]}, "recipient"),
        ({"recipients": []}, "--recovery-key"),
        ({}, "restore"),
    ],
)
@pytest.mark.needs("age")
def test_a_failed_run_leaves_no_archive_and_deletes_none(job, fault, cause):
    old = old_archives(job, 2001, 2002, 2003)
    if not fault:
        (job.home / "restoring").touch()
    failed = job("take", **fault)
    assert failed.returncode == 1
    assert cause in failed.stderr
    assert "Traceback" not in failed.stderr
    assert {*job.out.iterdir()} == old


@settings(derandomize=True, max_examples=100, deadline=None)
@given(st.lists(st.sets(st.sampled_from(["lacks-a", "lacks-b", "unverified"])), max_size=15), st.integers(1, 3))
def test_night_after_night_the_last_good_copies_stay_and_the_store_is_bounded(nights, keep):
    stored, last_good = [], {}
    for day, flags in enumerate(nights):
        stored.append({"name": day, "time": day * DAY_S, "flags": flags})
        last_good |= dict.fromkeys({"lacks-a", "lacks-b", "unverified"} - flags, day) | ({} if flags else {"": day})
        gone = expired(stored, day * DAY_S, keep)
        stored = [each for each in stored if each["name"] not in gone]
        assert {each["name"] for each in stored} == {*last_good.values(), *range(day + 1)[-keep:]}


@pytest.mark.needs("age")
def test_a_controller_waits_for_a_running_backup_and_then_skips_its_own(job, tmp_path):
    os.mkfifo(gate := tmp_path / "gate")
    first = job.start("nightly", dump=f"cat {gate}", host="first")
    with gate.open("w"):
        second = job.start("nightly", host="second")
        assert "the backup on first" in second.stderr.readline()
    name = json.loads(first.communicate()[0])["name"]
    assert second.communicate()[0] == f"skipped: there is {name}\n"
    assert [each.name for each in job.out.iterdir()] == [name]


@pytest.mark.needs("age")
def test_the_lease_of_a_dead_controller_expires(job):
    job.out.mkdir()
    (job.out / f"{job.cloud.name}.dead.{int(time.time()) - 301}.running").touch()
    name = json.loads(job("nightly").stdout)["name"]
    assert [each.name for each in job.out.iterdir()] == [name]


@pytest.mark.needs("age")
def test_a_full_disk_gets_no_archive_and_loses_only_leftovers_and_expired_ones(job):
    assert json.loads(job.rendered()["backup.json"])["reserve"] > disk_reserve(job.cloud)
    old_archives(job, 2001)
    kept = old_archives(job, 2002, 2003)
    (job.home / "backup-scratch/left").mkdir(parents=True)
    (job.out / f".{job.cloud.name}.c1.partial").touch()
    failed = job("take", reserve=1 << 60, host="c1")
    assert (failed.returncode, failed.stderr.splitlines()[-1][:21]) == (1, "not enough disk space")
    assert ({*job.out.iterdir()}, (job.home / "backup-scratch").exists()) == (kept, False)


@pytest.mark.needs("root", "age")
@pytest.mark.parametrize(
    ("size", "scratch_dump", "cause", "stays"),
    [
        (1 << 60, "", "not enough disk space", ["", ".unverified"]),
        # It first overfills the pipe, so that the signal arrives while the dump is read, and not during its start.
        (1, "seq 300000; kill $PPID; exec sleep 600", "SIGTERM", ["", ".unverified"]),
        (1, "echo '(2);'", "differ after a restore: a.t", []),
        (1, "", "", [""]),
    ],
)
def test_only_a_mismatch_discards_a_dump_and_only_success_the_last_verified(job, size, scratch_dump, cause, stays):
    (old,) = old_archives(job, 2001)
    dump = rf"printf 'USE `a`;\nCREATE TABLE `t`\n(1);\n'; case $1 in --no-defaults) {scratch_dump};; esac"
    client = rf'case "$(cat)" in *table_schema*) printf "a.t\t{size}";; *) echo 1;; esac'
    done = job("take verify", dump, {"mariadb": client, "setpriv": "exec sleep 600"}, keep=1)
    assert (done.returncode, cause in done.stderr, old.exists()) == (bool(cause), True, bool(cause))
    assert sorted(each.name.partition(".tar.age")[2] for each in job.out.iterdir() if each != old) == stays
    assert not (job.home / "backup-scratch").exists()


@pytest.mark.parametrize(("source", "available", "pool"), [(8192, 65536, 8192), (8192, 4096, 1024), (96, 4096, 128)])
def test_the_scratch_server_gets_the_real_buffer_pool_if_memory_allows(source, available, pool):
    assert buffer_pool(source << 20, f"MemFree: 1 kB\nMemAvailable:  {available << 10} kB\n") == pool << 20


def test_the_summary_of_a_dump_ignores_only_the_order_of_rows():
    def of(*rows):
        text = "USE `a`;\nCREATE TABLE `e` (\n  `x` int\n);\nCREATE TABLE `t` (\n);\nINSERT INTO `t` VALUES\n"
        return summary(io.BytesIO((text + ",\n".join(rows) + ";\n").encode()))

    assert {table: rows for table, (rows, _) in of("(1)", "(2)").items()} == {"a.e": 0, "a.t": 2}
    assert of("(1)", "(2)") == of("(2)", "(1)") != of("(1)", "(3)")


@pytest.mark.needs("age")
def test_controllers_start_one_after_another_and_the_writer_last(job):
    for index, start in enumerate(("23:20", "23:10", "23:00")):
        assert f"OnCalendar={start} UTC" in job.rendered(index)["fournines-backup.timer"]


@pytest.mark.needs("age", "ssh-keygen")
def test_an_ssh_key_is_a_recipient(job, tmp_path):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "a's $key", "-f", tmp_path / "id"], check=True)
    line = (tmp_path / "id.pub").read_text()
    (tmp_path / "public").write_text(f"\ufeff# operators\r\n\r\n{line}")
    assert json.loads(job.rendered()["backup.json"])["recipients"] == [" ".join(line.split()[:2])]


@pytest.mark.parametrize("content", [None, "", "age1" + "q" * 58, "ssh-ed25519 AAAA"])
@pytest.mark.needs("age")
def test_a_private_or_mistyped_key_or_an_empty_file_is_refused(job, tmp_path, content):
    (tmp_path / "public").write_text(job.key.read_text() if content is None else content)
    with pytest.raises(NinesError) as caught:
        job.rendered()
    assert caught.value.code == "SERVICE-FILE-UNUSABLE"
    assert "AGE-SECRET" not in caught.value.message


@pytest.mark.parametrize(("path", "prefix"), [("", ""), ("/", ""), ("/a/b", "a/b/"), ("/a/", "a/")])
@pytest.mark.needs("age")
def test_a_buckets_url_has_the_server_the_bucket_and_a_folder(tmp_path, path, prefix):
    (tmp_path / "secret").write_text("secret key\n")
    job = BackupJob(
        tmp_path, f"s3: {{url: 'https://s3.test:8443/b{path}', access_key: A, key_file: {tmp_path}/secret}}"
    )
    s3 = json.loads(job.rendered()["backup.json"])["s3"]
    assert (s3["endpoint"], s3["bucket"], s3["prefix"]) == ("https://s3.test:8443", "b", prefix)
    assert tmp_path / "secret" in job.cloud.secret_files()


@pytest.mark.parametrize(
    ("options", "key"),
    [
        *((f"{{folder: {bad}}}", "folder") for bad in ("here", "/", "/a/../b", '"/a b%h"')),
        *((f"{{s3: {{url: '{bad}', access_key: A, key_file: /k}}}}", "url") for bad in ("s3://b", "https://s3.test")),
    ],
)
def test_bad_options_are_refused(options, key):
    with pytest.raises(NinesError, match=key):
        edited(f"services.backup={options}")


@pytest.mark.needs("age")
def test_status_reports_each_stale_controller_and_an_unfinished_restore(job):
    facts = {"a": {"age": 3600}, "b": {"age": 30 * 3600}, "c": {"age": None, "restoring": True}, "unreachable": {}}
    found = list(catalogue()["backup"].status_lines(job.cloud, {"backup": facts}))
    assert [each.code for each in found if each.trouble] == ["RESTORE-UNFINISHED", "BACKUP-STALE", "BACKUP-STALE"]
    assert (found[-1].code, "1.0 h" in found[-1].text) == ("BACKUP-AGE", True)
