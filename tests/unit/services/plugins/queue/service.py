from fournines.model.cloud import Endpoint, Needs
from fournines.model.visible import Visible
from fournines.services.openstack.common import database, oslo
from fournines.services.openstack.common.base import NEEDS, OpenStack, WsgiApp, wsgi_module
from fournines.services.protocols import Predicted

CONF = "/etc/queue/queue.conf"


class Queue(OpenStack, Predicted):
    name = user = "queue"
    by_default = False
    at_most = 1
    needs = NEEDS
    endpoints = (Endpoint("queue", 8888, "", "messaging"),)
    visible = (Visible("queues", "message queues", "write", (Needs("queue"),), changes=True),)
    packages = ("queue-api",)
    oslo = oslo.LIBRARIES
    database = database.Database(
        service="queue", schemas=("queue",), package="queue-api", conf=CONF, migrate="queue-manage db sync"
    )
    log_units = ("queue-api.service",)

    def apis(self, cloud):
        yield WsgiApp(
            unit="queue-api", endpoint="queue", application=wsgi_module("queue_api.wsgi"), processes=1, threads=4
        )

    def files(self, cloud, host, vault):
        return {
            CONF: {
                "database": database.oslo_options(cloud, vault, self.name),
                "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
            }
        }
