"""Defaults for real hosts differ from a lab's."""

from __future__ import annotations

from dataclasses import replace

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault


def test_database_and_broker_get_more_memory_on_real_hosts(cloud: Cloud, vault: Vault) -> None:
    """A broker above its memory limit blocks the publishers of all brokers."""

    def contains(cloud: Cloud, service: str, path: str, *lines: str) -> bool:
        files = catalogue()[service].resources(cloud, cloud.host("c1"), vault)
        text = next(each.content for each in files if isinstance(each, File) and each.path == path)
        return all(line in text for line in lines)

    conf, cnf = "/etc/rabbitmq/rabbitmq.conf", "/etc/mysql/mariadb.conf.d/90-fournines.cnf"
    metal = replace(cloud, provider="ssh")
    assert contains(cloud, "rabbitmq", conf, "vm_memory_high_watermark.absolute = 512MB")
    assert contains(metal, "rabbitmq", conf, "vm_memory_high_watermark.absolute = 4096MB")
    assert contains(metal, "galera", cnf, "innodb_buffer_pool_size = 4096M", "gcache.size=2048M")
    galera = replace(cloud.services["galera"], options={"gcache_megabytes": 300})
    metal = replace(metal, services={**cloud.services, "galera": galera})
    assert contains(metal, "galera", cnf, "innodb_buffer_pool_size = 4096M", "gcache.size=300M")


def test_cpu_model_can_be_pinned(cloud: Cloud, vault: Vault) -> None:
    """Otherwise guests cannot be live-migrated from a newer CPU generation to an older one."""

    def nova_conf(**options: object) -> str:
        chosen = replace(cloud.services["nova-compute"], options=options)
        metal = replace(cloud, provider="ssh", services={**cloud.services, "nova-compute": chosen})
        files = catalogue()["nova-compute"].resources(metal, metal.host("g1"), vault)
        return next(each.content for each in files if isinstance(each, File) and "compute_driver" in each.content)

    assert "cpu_mode = custom\ncpu_models = Haswell-noTSX\n" in nova_conf(cpu_model="Haswell-noTSX")
    assert "cpu_mode" not in nova_conf()
