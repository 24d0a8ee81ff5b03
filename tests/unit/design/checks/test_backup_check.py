"""Whether a design has backups, and where."""

import pytest
from edited_cloud import edited

from fournines.cli.clouds import load
from fournines.design.checks import Design, catalogue


def codes(cloud):
    return [each.code for each in catalogue()["backups"].check(Design(cloud))]


@pytest.mark.parametrize(
    ("options", "found"),
    [
        ("", ["BACKUP-LOCAL"]),
        ("folder: /mnt/b", []),
        ("s3: {url: 'https://s.test/b', access_key: A, key_file: /k}", []),
    ],
)
def test_archives_should_leave_the_controllers(options, found):
    assert codes(edited(f"services.backup={{recipients_file: /r, {options}}}")) == ["OFFSITE-NONE", *found]


def test_only_real_hosts_need_backups():
    assert (codes(load("metal-example")), codes(load("lab"))) == (["OFFSITE-NONE", "BACKUP-LOCAL"], [])
    assert codes(edited("accept={BACKUP-NONE: a trial}")) == ["OFFSITE-NONE", "BACKUP-NONE"]


@pytest.mark.parametrize(("host", "found"), [("s3.test", []), (edited().vip, ["OFFSITE-SAME-CLOUD"])])
def test_customers_data_must_leave_the_cloud(host, found):
    backup = (
        f"services.backup={{recipients_file: /r, s3: {{url: 'https://{host}:8080/b', access_key: A, key_file: /k}}}}"
    )
    assert codes(edited(backup, "services.offsite={}")) == found
