"""The backup job. The suite `restore` runs it with a real database and bucket."""

import gzip
import hashlib
import io
import json
import subprocess
import tarfile

import pytest
from backup_job import BackupJob
from edited_cloud import edited
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.errors import NinesError
from fournines.services import catalogue
from fournines.services.backup.onhost.backup_dump import summary
from fournines.services.backup.onhost.database_backup import DAY_S, expired


@pytest.fixture
def job(tmp_path):
    return BackupJob(tmp_path)


def old_archives(job, *years, cloud=None):
    job.out.mkdir(exist_ok=True)
    paths = {job.out / f"{cloud or job.cloud.name}-{year}0101T020000Z-removed-host.tar.age" for year in years}
    for path in paths:
        path.touch()
    return paths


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
    manifest = json.loads(members.pop("manifest.json"))
    assert (manifest["format"], manifest["server"], members["state.tar.age"]) == (1, "11.8", b"sealed")
    assert manifest["sha256"] == {name: hashlib.sha256(data).hexdigest() for name, data in members.items()}
    assert {*manifest["databases"]} >= {"fournines", "keystone", "nova", "nova_api", "nova_cell0", "barbican"}
    arguments = gzip.decompress(members["databases.sql.gz"]).decode().split()
    assert {*arguments} >= {"--single-transaction", *manifest["databases"]}
    assert 0 <= json.loads(job("age").stdout)["age"] < 3600
    assert [job(f"age {place}").returncode for place in (job.out, "/mnt/new")] == [0, 1]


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


def test_only_the_first_controller_that_lives_takes_the_nightly_backup(job):
    old = old_archives(job, 2001, 2999)
    assert job("nightly", host="second", keep=9).returncode == job("nightly", host="third", keep=9).returncode == 0
    (new,) = {*job.out.iterdir()} - old
    assert new.name.endswith("-second.tar.age")


@pytest.mark.parametrize(
    ("fault", "cause"),
    [
        ({"dump": "echo half; echo 'Lost connection' >&2; exit 2"}, "Lost connection"),
        ({"dump": "head -c 1M /dev/urandom", "recipients": ["age1" + "q" * 58]}, "recipient"),
        ({}, "restore"),
    ],
)
def test_a_failed_run_leaves_no_archive_and_deletes_none(job, fault, cause):
    old = old_archives(job, 2001, 2002, 2003)
    if not fault:
        (job.home / "restoring").touch()
    failed = job("take", **fault)
    assert failed.returncode == 1
    assert cause in failed.stderr
    assert "Traceback" not in failed.stderr
    assert {*job.out.iterdir()} == old


def test_the_summary_of_a_dump_ignores_only_the_order_of_rows():
    def of(*rows):
        text = "USE `a`;\nCREATE TABLE `e` (\n  `x` int\n);\nCREATE TABLE `t` (\n);\nINSERT INTO `t` VALUES\n"
        return summary(io.BytesIO(gzip.compress((text + ",\n".join(rows) + ";\n").encode())))

    assert {table: rows for table, (rows, _) in of("(1)", "(2)").items()} == {"a.e": 0, "a.t": 2}
    assert of("(1)", "(2)") == of("(2)", "(1)") != of("(1)", "(3)")


def test_controllers_start_one_after_another(job):
    for index, start in enumerate(("23:00", "23:10", "23:20")):
        assert f"OnCalendar={start} UTC" in job.rendered(index)["fournines-backup.timer"]


def test_an_ssh_key_is_a_recipient(job, tmp_path):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "a's $key", "-f", tmp_path / "id"], check=True)
    line = (tmp_path / "id.pub").read_text()
    (tmp_path / "public").write_text(f"\ufeff# operators\r\n\r\n{line}")
    assert json.loads(job.rendered()["backup.json"])["recipients"] == [" ".join(line.split()[:2])]


@pytest.mark.parametrize("content", [None, "", "age1" + "q" * 58, "ssh-ed25519 AAAA"])
def test_a_private_or_mistyped_key_or_an_empty_file_is_refused(job, tmp_path, content):
    (tmp_path / "public").write_text(job.key.read_text() if content is None else content)
    with pytest.raises(NinesError) as caught:
        job.rendered()
    assert caught.value.code == "SERVICE-FILE-UNUSABLE"
    assert "AGE-SECRET" not in caught.value.message


@pytest.mark.parametrize(("path", "prefix"), [("", ""), ("/", ""), ("/a/b", "a/b/"), ("/a/", "a/")])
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
        ("{}", "recipients_file"),
        *((f"{{folder: {bad}}}", "folder") for bad in ("here", "/", "/a/../b", '"/a b%h"')),
        *((f"{{s3: {{url: '{bad}', access_key: A, key_file: /k}}}}", "url") for bad in ("s3://b", "https://s3.test")),
    ],
)
def test_bad_options_are_refused(options, key):
    with pytest.raises(NinesError, match=key):
        edited(f"services.backup={options}")


def test_status_reports_each_stale_controller_and_an_unfinished_restore(job):
    facts = {"a": {"age": 3600}, "b": {"age": 30 * 3600}, "c": {"age": None, "restoring": True}, "unreachable": {}}
    found = list(catalogue()["backup"].remarks(job.cloud, {"backup": facts}))
    assert [each.code for each in found if each.trouble] == ["RESTORE-UNFINISHED", "BACKUP-STALE", "BACKUP-STALE"]
    assert (found[-1].code, "1.0 h" in found[-1].text) == ("BACKUP-AGE", True)
