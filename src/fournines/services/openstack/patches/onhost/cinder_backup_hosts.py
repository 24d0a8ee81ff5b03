"""Makes Cinder's scheduler send backups to daemons that are up.

It goes only by each daemon's last capability report. A dead, stopped or disabled daemon keeps its share of all new
backups. A starting daemon first reports before its driver is initialized, and gets none for one to two minutes.
"""

from collections.abc import Callable
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import


def prefer_live_hosts(module: Any) -> None:
    reported_ready: Callable[..., list[str]] = module.HostManager._list_backup_services

    def candidates(manager: Any, availability_zone: "str | None", driver: "str | None" = None) -> "list[str]":
        context = module.cinder_context.get_admin_context()
        enabled = module.objects.ServiceList.get_all_by_topic(context, module.constants.BACKUP_TOPIC, disabled=False)
        up = [each.host for each in enabled if each.is_up and manager._az_matched(each, availability_zone)]
        ready = reported_ready(manager, availability_zone, driver)
        # After a database outage every heartbeat is stale, although the daemons are running.
        return [host for host in ready if host in up] or up or [each.host for each in enabled if each.host in ready]

    module.HostManager._list_backup_services = candidates


after_import("cinder.scheduler.host_manager", prefer_live_hosts)
