"""On random sites, no setting vanishes, and `nines check` reads the converted file.

Each traced setting has a number of its own in its value. That number must be in the file, or the setting in its notes.
"""

import itertools
import os
import random
import re
from collections import defaultdict

import pytest
from kolla_site import GLOBALS, INVENTORY, converted, filled_in

from fournines.design import checks
from fournines.design.checks.design import Design
from fournines.services.overrides.oslo import option_types

CHOICES = (
    *(f"enable_{name}: yes" for name in ("designate", "octavia", "masakari", "ceilometer", "aodh", "prometheus")),
    *(f"enable_{name}: no" for name in ("mariadb", "rabbitmq", "openstack_core")),
    *(f"{name}_backend_ceph: yes" for name in ("glance", "cinder", "nova")),
    *("neutron_plugin_agent: ovn", "neutron_ovn_distributed_fip: yes", "neutron_tenant_network_types: vlan"),
    *("kolla_external_vip_address: 198.51.100.9", "kolla_enable_tls_internal: yes", "kolla_enable_tls_external: yes"),
)
VARIABLES = {
    "#": "fernet_token_expiry ansible_port database_port openstack_service_workers nova_api_workers parrots",
    "a#": "openstack_region_name ansible_user ceph_nova_user ceph_cinder_pool_name tunnel_interface network_interface "
    "neutron_external_interface neutron_physical_networks nova_libvirt_cpu_mode nova_compute_virt_type database_user",
    "a#.example.org": "kolla_internal_fqdn kolla_external_fqdn designate_ns_record neutron_dns_domain database_address",
    "http://proxy.example.org:#": "container_http_proxy docker_http_proxy",
}
SOURCES = ("globals.yml",) * 4 + (
    *("globals.d/a.yaml", "group_vars/all.yml", "group_vars/compute.yml", "group_vars/control/a.yml"),
    *("group_vars/gone.yml", "host_vars/ctl2", "host_vars/cmp1.yml", "multinode"),
)
FILES = {
    "nova": "global.conf nova.conf nova/nova-api.conf nova/nova-compute.conf nova/cmp1/nova.conf nova/ctl1/nova.conf",
    "neutron": "neutron.conf neutron/ml2_conf.ini neutron/l3_agent.ini neutron/cmp2/neutron.conf ml2_conf.ini",
    "cinder": "cinder.conf cinder/cinder-volume.conf cinder/ctl3/cinder.conf cinder/cmp1/cinder.conf",
    "keystone": "keystone.conf keystone/domains/keystone.corp.conf keystone/ctl1/keystone.conf",
    **{name: f"{name}.conf global.conf" for name in ("glance", "heat", "designate", "octavia")},
}
SPECIAL = {
    "nova": "DEFAULT.cpu_allocation_ratio=# libvirt.cpu_models=a# compute.cpu_shared_set=# DEFAULT.host=a# "
    "compute.cpu_dedicated_set=0-# libvirt.virt_type=a# DEFAULT.resize_confirm_window=#",
    "neutron": "DEFAULT.global_physnet_mtu=# ml2.path_mtu=# ml2.physical_network_mtus=physnet1:# "
    "ml2_type_vlan.network_vlan_ranges=physnet1:1:# DEFAULT.dns_domain=a#.example.",
    "cinder": "DEFAULT.enabled_backends=a# fast.rbd_pool=a# fast.rbd_user=a# fast.san_password=# rbd-1.rbd_pool=a# "
    "backend_defaults.rbd_pool=a# fast.rbd_max_clone_depth=# fast.volume_driver=a.B#",
    "keystone": "ldap.url=ldaps://a#.example ldap.user=cn=# ldap.password=# ldap.page_size=# token.expiration=# "
    "security_compliance.lockout_duration=# security_compliance.lockout_failure_attempts=#",
}
BACKEND = "[DEFAULT]\nenabled_backends = fast,rbd-1\n[fast]\nvolume_driver = cinder.volume.drivers.rbd.RBDDriver\n"


def random_site(rng):
    """The files, and for each (file, name) the number in its value."""
    files = defaultdict(str, {"multinode": INVENTORY + "[compute:vars]\n", "config/cinder.conf": BACKEND})
    files["globals.yml"] = GLOBALS + "".join(f"{line}\n" for line in rng.sample(CHOICES, 5))
    traced, numbers = {}, itertools.count(2101)

    def value(file, name, form):
        traced[file, name] = str(next(numbers))
        odd = rng.choice(("two words #", "-#", "{{ # + 1 }}", "$a#"))
        return (odd if rng.random() < 0.2 else form).replace("#", traced[file, name])

    for name, form in rng.choices([(name, form) for form, names in VARIABLES.items() for name in names.split()], k=12):
        file = rng.choice(SOURCES)
        files[file] += f"{name}{'=' if file == 'multinode' else ': '}'{value(file, name, form)}'\n"
    for project in rng.choices([*FILES, *SPECIAL], k=25):
        file, form = rng.choice(FILES[project].split()), "#"
        if rng.random() < 0.5:
            section, key, form = re.split("[.=]", rng.choice(SPECIAL.get(project, "a.b=#").split()), maxsplit=2)
        else:
            section, key = rng.choice([(name, key) for name, keys in option_types(project).items() for key in keys])
        files[f"config/{file}"] += f"[{section}]\n{key} = {value(file, f'{file}: [{section}] {key}', form)}\n"
    return files, traced


def is_listed(draft, file, name):
    """By its own name, or as part of a file that is left out as a whole."""
    notes = "\n".join([*draft.to_fill, *draft.differences, *draft.dropped])
    whole = rf"(?m)^{re.escape(file)}: [^[]|^files .* {re.escape(file)}(,|$)"
    return re.search(rf"(?<![\w/]){re.escape(name)}\b", notes) or re.search(whole, "\n".join(draft.dropped))


@pytest.mark.parametrize("seed", range(int(os.environ.get("NINES_KOLLA_SEEDS", "20"))))
def test_no_setting_vanishes_and_the_file_loads(tmp_path, seed):
    files, traced = random_site(random.Random(seed))
    draft = converted(tmp_path, files)
    text = draft.text().replace(str(tmp_path), "")
    assert [place for place, number in traced.items() if number not in text and not is_listed(draft, *place)] == []
    assert any(number in str(draft.spec) for number in traced.values()), "listing everything is no conversion"
    findings = checks.catalogue()["overrides"].check(Design(filled_in(tmp_path, draft)))
    assert [each for each in findings if each.severity == "error"] == []
