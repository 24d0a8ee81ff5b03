"""`services.rabbitmq.stream_fanout`, on the controllers' brokers and a cell's."""

import pytest

from fournines.cli.clouds import load_located
from fournines.deploy import firewall
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.services.openstack.common import oslo
from fournines.services.rabbitmq import streams


@pytest.mark.parametrize("name", ["rabbitmq", "rabbitmq.cell2"])
@pytest.mark.parametrize(
    ("value", "clients", "brokers"), [("true", True, True), ("false", False, True), ("", False, False)]
)
def test_brokers_keep_replicating_after_clients_stop(name, value, clients, brokers, vault):
    key = "services.rabbitmq.stream_fanout"
    cloud, _ = load_located("cells", [f"{key}=true", f"{key}={value}"])
    host, service = cloud.services[name].hosts[0], catalogue()[name]
    files = {each.path: each.content for each in service.resources(cloud, host, vault) if isinstance(each, File)}
    assert oslo.messaging(cloud)["oslo_messaging_rabbit"]["rabbit_stream_fanout"] is clients
    assert ("25700-26199" in firewall.ruleset(cloud, host)) is brokers
    assert ("{25700, 26199}" in files["/etc/rabbitmq/advanced.config"]) is brokers
    assert (f"Wants={streams.UNIT}" in files["/etc/systemd/system/rabbitmq-server.service"]) is brokers
    assert any("stream_fanout" in each.remedy for each in service.preflight_checks(cloud, vault)) is not brokers
