"""clouds/metal-example.yaml with every service, and with hosts of a stated size."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from ruamel.yaml import YAML

from fournines.model import Cloud, load
from fournines.model.resources import File, Resource
from fournines.services import catalogue
from fournines.state import Vault

Metal = Callable[..., Cloud]
EXAMPLE = Path(__file__).parents[3] / "clouds/metal-example.yaml"


def optional_services(folder: Path) -> dict[str, dict]:
    """The services that a cloud file must name, with their required options. Octavia would need OVN."""
    (folder / "recipients").write_text("age14gtfp3p0v3vhdaqg6td8vlu5x6dntjc0sg2wn4t6cmsqgfcdsefq20xqvm\n")
    optional = {name: {} for name, service in catalogue().items() if not service.by_default and name != "octavia"}
    del optional["keystone-replica"]  # Needs a second region.
    optional["monitoring"] = {"receivers": {"pager": {"webhook": {"url": "https://pager.example.org/"}}}}
    (folder / "s3-key").write_text("PASSWORD(s3)\n")
    optional["offsite"] = {"s3": {"url": "https://s3.example.org/b", "access_key": "A", "key_file": f"{folder}/s3-key"}}
    return optional | {"backup": {"recipients_file": str(folder / "recipients")}}


def metal_cloud(folder: Path, cores: int | None = None, memory: int | None = None, **options: dict) -> Cloud:
    """`options`: by service name; None omits the service. The example's explicit database size is dropped."""
    yaml = YAML(typ="safe")
    yaml.sort_base_mapping_type_on_output = False
    spec = yaml.load(EXAMPLE)
    for host in spec["hosts"].values():
        host.update(cores=cores, memory_gigabytes=memory)
    spec["services"] |= {"galera": {}, **optional_services(folder), **options}
    spec["services"] = {name: entry for name, entry in spec["services"].items() if entry is not None}
    password = folder / "bmc-password"
    password.write_text("PASSWORD(bmc)\n")
    password.chmod(0o600)
    for host in spec["hosts"].values():
        host["bmc"]["password_file"] = str(password)
    yaml.dump(spec, folder / "metal.yaml")
    return load(folder / "metal.yaml", catalogue())


def resources(cloud: Cloud, vault: Vault, host: str) -> list[Resource]:
    here = cloud.host(host)
    running = [catalogue()[name] for name, placement in cloud.services.items() if here in placement.hosts]
    return [each for service in running for each in service.resources(cloud, here, vault)]


def files(cloud: Cloud, vault: Vault, host: str = "ctl1") -> dict[str, str]:
    return {each.path: each.content for each in resources(cloud, vault, host) if isinstance(each, File)}
