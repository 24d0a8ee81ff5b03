"""What a lab's hosts can spare does not do for real ones."""

from __future__ import annotations

from dataclasses import replace

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault


def test_databases_and_brokers_of_real_hosts_are_given_more(cloud: Cloud, vault: Vault) -> None:
    """A broker that takes more memory than that stops all senders, of all brokers."""

    def says(cloud: Cloud, service: str, path: str, *lines: str) -> bool:
        files = catalogue()[service].resources(cloud, cloud.host("c1"), vault)
        text = next(each.content for each in files if isinstance(each, File) and each.path == path)
        return all(line in text for line in lines)

    conf, cnf = "/etc/rabbitmq/rabbitmq.conf", "/etc/mysql/mariadb.conf.d/90-fournines.cnf"
    metal = replace(cloud, provider="ssh")
    assert says(cloud, "rabbitmq", conf, "vm_memory_high_watermark.absolute = 512MB")
    assert says(metal, "rabbitmq", conf, "vm_memory_high_watermark.absolute = 4096MB")
    assert says(metal, "galera", cnf, "innodb_buffer_pool_size = 4096M", "gcache.size=2048M")
    galera = replace(cloud.services["galera"], options={"gcache_megabytes": 300})
    metal = replace(metal, services={**cloud.services, "galera": galera})
    assert says(metal, "galera", cnf, "innodb_buffer_pool_size = 4096M", "gcache.size=300M")


def test_guests_can_be_kept_to_what_the_oldest_processor_has(cloud: Cloud, vault: Vault) -> None:
    """Else a host of an older generation takes none of a newer one's guests when that is to be emptied."""

    def told(**options: object) -> str:
        chosen = replace(cloud.services["nova-compute"], options=options)
        metal = replace(cloud, provider="ssh", services={**cloud.services, "nova-compute": chosen})
        files = catalogue()["nova-compute"].resources(metal, metal.host("g1"), vault)
        return next(each.content for each in files if isinstance(each, File) and "compute_driver" in each.content)

    assert "cpu_mode = custom\ncpu_models = Haswell-noTSX\n" in told(cpu_model="Haswell-noTSX")
    assert "cpu_mode" not in told()
