"""The keys for a proxy, mirrors and IPMI."""

import pytest
from edited_cloud import GOOD, edited, refused

from fournines.model.site import PackageSource, without_url_passwords

IPMI = "hosts.ctl1.bmc={protocol: ipmi, address: 10.20.9.11, username: f, password_file: /etc/p}"
PROXY = "http://me:hunter%402@proxy.example.net:3128"


def test_the_package_source_is_resolved():
    cloud = edited(f"site.proxy={PROXY}/", "site.mirror=https://m.example.net/debian/")
    assert cloud.package_source == PackageSource(PROXY, "https://m.example.net/debian")
    assert "hunter" not in repr(cloud)


@pytest.mark.parametrize(
    "change",
    [
        "proxy=me:hunter2@proxy:3128",
        "proxy=http://me:hunter@2@proxy",
        "proxy=http://me:hunter/2@proxy",
        "proxy=socks5://me:hunter2@proxy",
        "proxy=http://proxy:65536",
        "proxy='http://proxy\";APT::x \"1'",
        'mirror="http://m/debian\\ndeb http://other/"',
        "mirror=http://me:hunter2@m/debian",
        "security_mirror=http://m/debian-security",
    ],
)
def test_a_bad_url_is_refused_without_its_password(change):
    error = refused(f"site.{change}")
    assert error.code == "FILE-BAD-VALUE"
    assert f"site.{change.partition('=')[0]}:" in error.message
    assert "hunter" not in error.message


def test_a_file_without_its_proxy_password_still_loads(tmp_path):
    file = tmp_path / "cloud.yaml"
    file.write_text(without_url_passwords(f'{GOOD.read_text()}site: {{proxy: "{PROXY}"}}\n'))
    assert edited(file=file).package_source.proxy == "http://me:***@proxy.example.net:3128"


def test_each_protocol_has_its_port():
    cloud = edited(IPMI)
    assert (cloud.host("ctl1").bmc.url, cloud.host("ctl1").bmc.transport) == ("ipmi://10.20.9.11:623", "udp")
    assert cloud.host("ctl2").bmc.url == "https://10.20.9.12:443/redfish/v1/Systems/1"


@pytest.mark.parametrize(
    ("change", "code"),
    [
        ("ctl1.bmc.system=/redfish/v1/Systems/1", "FILE-MISPLACED-KEY"),
        ("ctl1.bmc.verify=false", "FILE-MISPLACED-KEY"),
        ("ctl2.bmc.cipher_suite=17", "FILE-MISPLACED-KEY"),
        ("ctl1.bmc.protocol=", "FILE-MISSING-KEY"),
        ("ctl1.bmc.protocol=ilo", "FILE-UNKNOWN-NAME"),
        ("ctl1.bmc.cipher_suite=0", "FILE-BAD-VALUE"),
        ("ctl1.bmc.privilege=user", "FILE-UNKNOWN-NAME"),
        ("ctl1.bmc.username=seventeen-letters", "FILE-BAD-VALUE"),
        (IPMI.replace("hosts.ctl1", "ctl2").replace("}", ", port: 623}"), "FILE-DUPLICATE-DEVICE"),
    ],
)
def test_a_bad_bmc_is_refused(change, code):
    assert [each.code for each in refused(IPMI, f"hosts.{change}").failures] == [code]
