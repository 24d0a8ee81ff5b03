"""Which cinder-backup daemons the scheduler may choose."""

from types import SimpleNamespace

import pytest

from fournines.services.openstack.patches.onhost.cinder_backup_hosts import prefer_live_hosts


@pytest.mark.parametrize(
    ("ready", "up", "enabled", "wanted"),
    [
        pytest.param("abc", "ab", "abc", "ab", id="one is dead"),
        pytest.param("abc", "abc", "bc", "bc", id="one is disabled"),
        pytest.param("ab", "abc", "abc", "ab", id="one is starting"),
        pytest.param("", "abc", "abc", "abc", id="all have just restarted"),
        pytest.param("a", "bc", "abc", "bc", id="the only ready one is dead"),
        pytest.param("abc", "", "ab", "ab", id="all heartbeats are stale"),
        pytest.param("abc", "abc", "", "", id="all are disabled"),
        pytest.param("", "z", "z", "", id="only another zone has one"),
    ],
)
def test_candidates(ready, up, enabled, wanted):
    class HostManager:
        def _list_backup_services(self, availability_zone, driver=None):
            return list(ready)

        def _az_matched(self, service, availability_zone):
            return service.host != "z"

    def services(context, topic, disabled):
        assert (topic, disabled) == ("cinder-backup", False)
        return [SimpleNamespace(host=host, is_up=host in up) for host in enabled]

    prefer_live_hosts(
        SimpleNamespace(
            HostManager=HostManager,
            cinder_context=SimpleNamespace(get_admin_context=object),
            constants=SimpleNamespace(BACKUP_TOPIC="cinder-backup"),
            objects=SimpleNamespace(ServiceList=SimpleNamespace(get_all_by_topic=services)),
        )
    )
    assert HostManager()._list_backup_services("nova") == list(wanted)
