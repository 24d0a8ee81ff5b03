"""Real hosts get workers, threads and caches from their cores and memory."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
from dataclasses import replace

import pytest
from real_hosts import files

from fournines.model.profile import sizes_for
from fournines.services import catalogue
from fournines.services import memory as _memory
from fournines.services.galera import base as galera
from fournines.services.galera.connections import connection_count
from fournines.services.sizing import sizes

NEUTRON, NOVA, RABBITMQ = "/etc/neutron/neutron.conf", "/etc/nova/nova.conf", "/etc/rabbitmq/rabbitmq.conf"
GALERA = "/etc/mysql/mariadb.conf.d/90-fournines.cnf"
SETTINGS = {
    "rpc": (NEUTRON, r"^rpc_workers = (\d+)"),
    "reports": (NEUTRON, r"^rpc_state_report_workers = (\d+)"),
    "nbthread": ("/etc/haproxy/haproxy.cfg", r"nbthread (\d+)"),
    "conductor": (NOVA, r"\[conductor\]\nworkers = (\d+)"),
    "metadata": ("/etc/nova/fournines-nova-api-metadata-uwsgi.ini", r"^processes = (\d+)"),
    "keystone": ("/etc/keystone/fournines-uwsgi.ini", r"^processes = (\d+)"),
    "memcached": ("/etc/memcached.conf", r"^-m (\d+)"),
    "buffer pool": (GALERA, r"^innodb_buffer_pool_size = (\d+)M"),
    "broker memory": (RABBITMQ, r"^vm_memory_high_watermark.absolute = (\d+)MB"),
    "broker disk": (RABBITMQ, r"^disk_free_limit.absolute = (\d+)MB"),
}


def settings(cloud, vault, host="ctl1"):
    rendered = files(cloud, vault, host)
    return [int(re.search(pattern, rendered[path], re.M)[1]) for path, pattern in SETTINGS.values()]


@pytest.mark.parametrize(
    ("cores", "memory", "expected"),
    [
        (2, 6, [1, 1, 2, 1, 1, 1, 128, 1024, 1024, 1024]),
        (None, None, [2, 1, 2, 2, 4, 2, 512, 4096, 4096, 4096]),
        (64, 16, [2, 1, 16, 2, 4, 2, 256, 2048, 2048, 2048]),
        (64, 251, [8, 2, 16, 8, 16, 8, 4096, 32768, 8192, 8192]),
    ],
)
def test_sizes_follow_the_host(metal, vault, cores, memory, expected):
    assert settings(metal(cores, memory), vault) == expected


def test_a_lab_keeps_its_sizes(cloud, vault):
    assert settings(cloud, vault, "c1") == [1, 0, 1, 1, 1, 1, 64, 96, 512, 200]


def test_options_win(metal, vault):
    cloud = metal(
        64,
        256,
        neutron={"rpc_workers": 3, "rpc_state_report_workers": 0},
        haproxy={"threads": 5},
        nova={"conductor_workers": 7, "metadata_processes": 9},
        keystone={"processes": 11},
        memcached={"megabytes": 100},
        galera={"buffer_pool_megabytes": 200},
        rabbitmq={"memory_megabytes": 3000},
    )
    assert settings(cloud, vault) == [3, 0, 5, 7, 9, 11, 100, 200, 3000, 3000]


def test_the_smallest_known_controller_counts_without_its_osds_and_guests(metal):
    cloud = metal(64, 256)
    first, *others = cloud.hosts

    def with_first(**changes):
        return sizes(replace(cloud, hosts=(replace(first, **changes), *others)))

    assert with_first(cores=None, memory_gigabytes=None) == sizes(cloud)
    assert with_first(cores=8) == sizes_for(8, 256 << 10)
    assert with_first(memory_gigabytes=26, disks=cloud.host("sto1").disks) == sizes_for(64, 16 << 10)
    assert with_first(roles=first.roles | {"compute"}) == sizes_for(16, 64 << 10)
    assert with_first(memory_gigabytes=4, disks=cloud.host("sto1").disks).buffer_pool_megabytes == 256


WITHOUT_DNS_AND_METERING = dict.fromkeys(
    ("designate", "bind", "aodh", "ceilometer", "ceilometer-compute", "prometheus")
)
"""With them, even one process of each daemon needs 8 GB, and 525 connections on three controllers."""


@pytest.mark.parametrize(("cores", "memory"), [(2, 6), (2, 8), (8, 12), (16, 24), (32, 46), (64, 256)])
def test_the_defaults_fit_into_memory_and_connection_limits(metal, vault, cores, memory):
    cloud = metal(cores, memory, **(WITHOUT_DNS_AND_METERING if memory < 8 else {}))
    assert _memory.used_megabytes(cloud, cloud.host("ctl1")) <= memory * 1024
    most = sum(connection_count(catalogue()[name], cloud).most for name in cloud.services)
    rendered = files(cloud, vault)
    assert int(re.search(r"^max_connections = (\d+)", rendered[GALERA], re.M)[1]) > 3 * most
    assert min(map(int, re.findall(r"maxconn (\d+)", rendered["/etc/haproxy/local.cfg"]))) > most


@pytest.mark.parametrize("limit", [500, 525, 780, 1020, 1170, 1500, 3120])
def test_a_stated_connection_limit_bounds_the_default_workers(metal, limit):
    cloud = metal(64, 256, galera={"max_connections": limit}, **(WITHOUT_DNS_AND_METERING if limit < 525 else {}))
    assert galera.settings(cloud).max_connections == limit
    assert 3 * sum(connection_count(catalogue()[name], cloud).kept for name in cloud.services) <= limit


def test_a_controller_ejects_itself_before_its_broker_blocks(metal, vault):
    config = next(text for path, text in files(metal(64, 256), vault).items() if path.endswith("outlier.json"))
    assert json.loads(config)["room"] == 9192 * 10**6


@pytest.mark.parametrize(
    ("times_free", "has", "refused"),
    [(2, None, True), (2, 200, True), (2, "the same", False), (0.01, 1, False)],
    ids=["new host", "raised limit", "unchanged limit", "enough room"],
)
def test_a_disk_limit_that_a_host_cannot_meet_is_refused(metal, vault, tmp_path, times_free, has, refused):
    limit = int(shutil.disk_usage(tmp_path).free * times_free) // 10**6
    every = catalogue()["rabbitmq"].preflight_checks(metal(rabbitmq={"disk_free_megabytes": limit}), vault)
    obstacles = [each for each in every if "/var/lib/rabbitmq" in each.found.argv]
    assert [each.host for each in obstacles] == ["ctl1", "ctl2", "ctl3"]
    conf, check = tmp_path / "rabbitmq.conf", obstacles[0].found
    if has:
        conf.write_text(f"disk_free_limit.absolute = {limit if has == 'the same' else has}MB\n")
    here = {"python3": sys.executable, RABBITMQ: str(conf), "/var/lib/rabbitmq": str(tmp_path / "not/yet")}
    ran = subprocess.run(
        [here.get(word, word) for word in check.argv], input=check.stdin, capture_output=True, text=True
    )
    assert (ran.returncode, ran.stderr) == (0 if refused else 1, "")
    assert (f"{limit} MB" in ran.stdout) == refused


def test_fanouts_stay_quorum_queues_which_a_replaced_broker_joins(metal, vault):
    rendered = files(metal(), vault)
    assert "rabbit_stream_fanout = false\n" in rendered[NEUTRON]
    assert "continuous_membership_reconciliation.enabled = true\n" in rendered[RABBITMQ]
