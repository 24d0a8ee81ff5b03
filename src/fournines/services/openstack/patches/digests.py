"""The patches that correctness requires, with digests of the upstream code that each was written for.

`nines status` compares the digests, and unattended-upgrades holds the packages. See docs/internals/upstream-patches.md.
"""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from fournines.model.cells import name_in
from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Command
from fournines.programs import on_host
from fournines.services import FactsByHost, StatusLine

_MODULES = "/usr/lib/python3/dist-packages"
_RPC_CLIENTS = ("keystone", "nova", "nova-cell", "neutron-openvswitch", "ovn-metadata")
_REPORTERS = ("liveness", "ceph-mgr")
"""On each host, the first of these services that runs there reports the digests of all patches."""


@dataclass(frozen=True, slots=True)
class Code:
    """Upstream code that a patch replaces or relies on."""

    package: str
    path: str
    """Absolute, or relative to Debian's dist-packages."""
    digests: Mapping[str, str]
    """Function, method or constant -> its digest by `onhost/patch_digests.py`."""

    def symbol(self, name: str) -> str:
        """The argument of `onhost/patch_digests.py` for one name in `digests`."""
        return f"{posixpath.join(_MODULES, self.path)}:{name}"


@dataclass(frozen=True, slots=True)
class Patch:
    name: str
    services: tuple[str, ...]
    """The patch is loaded on the hosts of these services."""
    code: tuple[Code, ...]


PATCHES = (
    Patch(
        "keep_queues",
        _RPC_CLIENTS,
        (
            Code(
                "python3-oslo.messaging",
                "oslo_messaging/_drivers/impl_rabbit.py",
                {"Consumer.declare": "02270161da4c", "Consumer.consume": "25570767045b"},
            ),
            Code("python3-kombu", "kombu/entity.py", {"Queue.delete": "41b3fdae5aa9"}),
        ),
    ),
    Patch(
        "broker_failover",
        _RPC_CLIENTS,
        (
            Code("python3-kombu", "kombu/connection.py", {"Connection._ensure_connection": "df66599de3be"}),
            Code("python3-amqp", "amqp/transport.py", {"_AbstractTransport._connect": "a22cbf3bf1b5"}),
        ),
    ),
    Patch(
        "in_flight",
        _RPC_CLIENTS,
        (
            Code(
                "python3-oslo.messaging",
                "oslo_messaging/server.py",
                {"MessageHandlingServer._on_incoming": "ed6eedc74d52"},
            ),
            Code(
                "python3-oslo.messaging",
                "oslo_messaging/rpc/server.py",
                {"RPCServer._process_incoming": "948a81cc5e03"},
            ),
        ),
    ),
    Patch(
        "in_flight for Nova",
        ("nova-compute",),
        (Code("python3-nova", "nova/compute/manager.py", {"ComputeManager.build_and_run_instance": "a10f129f5b97"}),),
    ),
    Patch(
        "in_flight for Cinder",
        ("cinder",),
        (Code("python3-cinder", "cinder/backup/manager.py", {"BackupManager._cleanup_one_backup": "167b616de89a"}),),
    ),
    Patch(
        "in_flight for Heat",
        ("heat",),
        (Code("python3-heat", "heat/engine/service.py", {"ThreadGroupManager.start": "995419b5d856"}),),
    ),
    Patch(
        "in_flight for Octavia",
        ("octavia",),
        (
            Code(
                "python3-ovn-octavia-provider",
                "ovn_octavia_provider/helper.py",
                {
                    "OvnProviderHelper.__init__": "c41c4043413a",
                    "OvnProviderHelper.request_handler": "6d3d17ce0647",
                    "OvnProviderHelper.add_request": "8627c799fc2b",
                },
            ),
        ),
    ),
    Patch(
        "nova_fail_build",
        ("nova",),
        (Code("python3-nova", "nova/conductor/manager.py", {"ComputeTaskManager._bury_in_cell0": "58b1bb252dbc"}),),
    ),
    Patch(
        "cinder_quota_sync",
        ("cinder",),
        (Code("python3-cinder", "cinder/cmd/manage.py", {"QuotaCommands._check_project_sync": "f1e6cb724212"}),),
    ),
    Patch(
        "plugins",
        _RPC_CLIENTS,
        (Code("python3-stevedore", "stevedore/_cache.py", {"_build_cacheable_data": "cba5726cefba"}),),
    ),
    Patch(
        "keystone_public",
        ("keystone",),
        (
            Code(
                "python3-keystone",
                "keystone/common/rbac_enforcer/enforcer.py",
                {"RBACEnforcer._enforcer": "c85b99ce73cd"},
            ),
            Code("python3-keystone", "keystone/server/wsgi.py", {"initialize_public_application": "b43a8ed59051"}),
        ),
    ),
    Patch(
        "keystone_token",
        ("keystone",),
        (
            Code(
                "python3-keystone",
                "keystone/server/flask/request_processing/middleware/auth_context.py",
                {
                    "AuthContextMiddleware.fetch_token": "f93e73c14264",
                    "AuthContextMiddleware.fill_context": "b13a77c2f334",
                },
            ),
        ),
    ),
    Patch(
        "nova_compute",
        ("nova-compute",),
        (
            Code("python3-nova", "nova/cmd/compute.py", {"main": "fdcec64250e9"}),
            Code("python3-nova", "nova/service.py", {"serve": "6be1121d4084"}),
            Code(
                "python3-nova",
                "nova/compute/manager.py",
                {
                    "ComputeManager.start_instance": "72dbd62fbf56",
                    "ComputeManager.stop_instance": "d744b9d02bce",
                    "ComputeManager.reboot_instance": "4b0c04287a51",
                    "ComputeManager.rescue_instance": "41c30520012c",
                    "ComputeManager.rebuild_instance": "cb769219c972",
                    "ComputeManager.pause_instance": "6be7b6399e45",
                    "ComputeManager.unpause_instance": "98f6cc59934a",
                    "ComputeManager.suspend_instance": "218967a1e005",
                    "ComputeManager.resume_instance": "395f0fd8583c",
                    "ComputeManager.unrescue_instance": "2d864fbcb8e1",
                    "ComputeManager.live_migration": "1a0bf13bd32b",
                    "ComputeManager.prep_resize": "6a1a994166fc",
                    "ComputeManager.resize_instance": "c546ec068de2",
                    "ComputeManager.finish_resize": "7323c43332e3",
                    "ComputeManager.revert_resize": "4458f73717e7",
                    "ComputeManager.finish_revert_resize": "1abe40671630",
                    "ComputeManager.shelve_instance": "05cfc2c548ce",
                    "ComputeManager.reserve_block_device_name": "872f3c850214",
                    "ComputeManager.attach_volume": "2746c6c1a99c",
                    "ComputeManager.detach_volume": "a5eb24773847",
                    "ComputeManager.detach_interface": "ce91b1fa8fec",
                    "ComputeManager._validate_instance_group_policy": "275b05149b74",
                },
            ),
            Code("python3-nova", "nova/virt/libvirt/host.py", {"Host.initialize": "4836cc70b516"}),
        ),
    ),
    Patch(
        "nova_node",
        ("nova-compute",),
        (
            Code(
                "python3-nova",
                "nova/virt/node.py",
                {
                    "read_local_node_uuid": "c4944657d0ca",
                    "write_local_node_uuid": "754b8dccf1cc",
                    "get_local_node_uuid": "27de9e161d6a",
                },
            ),
            Code(
                "python3-nova",
                "nova/compute/manager.py",
                {"ComputeManager._ensure_existing_node_identity": "415f509d3894"},
            ),
        ),
    ),
    Patch(
        "neutron_l3_agent",
        ("neutron-l3",),
        (
            Code(
                "python3-neutron",
                "neutron/agent/linux/keepalived.py",
                {"KeepalivedInstance.__init__": "bbe10d86db18", "KeepalivedInstance.build_config": "092bf61700d1"},
            ),
            Code("python3-neutron", "neutron/agent/l3/namespaces.py", {"Namespace.create": "6ace112f6fea"}),
            Code(
                "python3-neutron",
                "neutron/agent/linux/external_process.py",
                {"ProcessMonitor._respawn_action": "98a091ecfd19"},
            ),
        ),
    ),
    Patch(
        "neutron_openvswitch_agent",
        ("neutron-openvswitch",),
        (
            Code(
                "python3-neutron",
                "neutron/agent/rpc.py",
                {"CacheBackedPluginApi.get_devices_details_list_and_failed_devices": "016d066a3b50"},
            ),
            Code(
                "python3-neutron",
                "neutron/plugins/ml2/drivers/openvswitch/agent/openflow/native/ofswitch.py",
                {
                    "OpenFlowSwitchMixin._send_msg_retry": "cc611e77217f",
                    "OpenFlowSwitchMixin._send_msg": "2dc4539b0f5c",
                },
            ),
            Code(
                "python3-neutron-lib",
                "neutron_lib/plugins/ml2/ovs_constants.py",
                {"MAX_DEVICE_RETRIES": "9f2c489a048e"},
            ),
            Code("python3-os-ken", "os_ken/app/ofctl/api.py", {"send_msg": "9b5e381caf90"}),
        ),
    ),
    Patch(
        "heat_cfn",
        ("heat",),
        (Code("python3-heat", "heat/api/aws/ec2token.py", {"EC2Token._authorize": "afdbae878e0e"}),),
    ),
    Patch(
        "ceph_mgr_bcrypt",
        ("ceph-mgr",),
        (Code("ceph-mgr", "/usr/share/ceph/mgr/mgr_util.py", {"password_hash": "a9beafcd45db"}),),
    ),
    Patch(
        "neutron_ovn_api",
        ("ovn-db",),
        (
            Code(
                "python3-neutron",
                "neutron/common/ovn/constants.py",
                {
                    "HASH_RING_TOUCH_INTERVAL": "69f4f488a43e",
                    "HASH_RING_NODES_TIMEOUT": "629bfad95c1d",
                    "HASH_RING_CACHE_TIMEOUT": "e94aecd0ed35",
                },
            ),
        ),
    ),
    Patch(
        "aodh_evaluator",
        ("aodh",),
        (
            Code(
                "python3-aodh",
                "aodh/evaluator/__init__.py",
                {
                    "AlarmEvaluationService._evaluate_alarm": "5cefaa547a3d",
                    "AlarmEvaluationService._assigned_alarms": "790cee6ddd49",
                },
            ),
            Code("python3-aodh", "aodh/evaluator/prometheus.py", {"PrometheusEvaluator.evaluate_rule": "f65b15102e47"}),
            Code("python3-aodh", "aodh/notifier/rest.py", {"RestAlarmNotifier.notify": "6b8baaf1aaa8"}),
        ),
    ),
    Patch(
        "aodh_api",
        ("aodh",),
        (Code("python3-aodh", "aodh/api/controllers/v2/alarms.py", {"Alarm.validate": "9c0073a92755"}),),
    ),
    Patch(
        "ceilometer_polling",
        ("ceilometer", "ceilometer-compute"),
        (
            Code(
                "python3-ceilometer",
                "ceilometer/compute/discovery.py",
                {"InstanceDiscovery.get_server": "0904a2d90f8b"},
            ),
            Code("python3-ceilometer", "ceilometer/objectstore/swift.py", {"_Base._get_account_info": "070d69edeb52"}),
        ),
    ),
    Patch(
        "designate_pool",
        ("designate",),
        (Code("python3-designate", "designate/central/service.py", {"Service.update_pool": "61d1b8e6d918"}),),
    ),
    Patch(
        "octavia_ovn_sync",
        ("octavia",),
        (
            Code(
                "python3-ovn-octavia-provider",
                "ovn_octavia_provider/driver.py",
                {"OvnProviderDriver._ensure_loadbalancer": "e5d5d7cb757e"},
            ),
        ),
    ),
)


def packages(cloud: Cloud, host: Host) -> set[str]:
    """The Debian packages whose code is patched on that host."""
    return {code.package for patch in _loaded(cloud, host) for code in patch.code}


def facts(service: str, cloud: Cloud, host: Host) -> Command | None:
    """Facts: `digests` (`Code.symbol` -> digest). None if another service reports them for that host."""
    if service != next((name for name in _REPORTERS if _runs(cloud, host, name)), None):
        return None
    symbols = [code.symbol(name) for patch in _loaded(cloud, host) for code in patch.code for name in code.digests]
    argv = ("python3", "-IS", "-", *symbols)
    return Command(awaits="digests of patched code", argv=argv, stdin=on_host("patch_digests.py"))


def status_lines(by_host: FactsByHost) -> Iterable[StatusLine]:
    """One for each patch and package whose code has changed. Not trouble, since the patch may still work."""
    for patch in PATCHES:
        changed: dict[str, tuple[set[str], set[str]]] = {}
        for host, reported in by_host.items():
            for code in patch.code:
                for name, digest in code.digests.items():
                    if reported.get("digests", {}).get(code.symbol(name), digest) != digest:
                        hosts, names = changed.setdefault(code.package, (set(), set()))
                        hosts.add(host)
                        names.add(name)
        for package, (hosts, names) in changed.items():
            yield StatusLine(
                f"patch {patch.name} may no longer work on {', '.join(sorted(hosts))}: an update of {package} changed "
                f"{', '.join(sorted(names))}. Upgrade fournines, or review the patch "
                "(docs/internals/upstream-patches.md) before you update other hosts",
                code="PATCH-CODE-CHANGED",
            )


def _loaded(cloud: Cloud, host: Host) -> list[Patch]:
    return [patch for patch in PATCHES if any(_runs(cloud, host, name) for name in patch.services)]


def _runs(cloud: Cloud, host: Host, service: str) -> bool:
    names = {service, name_in(service, host.cell)} & cloud.services.keys()
    return any(cloud.host(host.name) in cloud.services[name].hosts for name in names)
