"""Runs on a lab's compute host for bench_cell.py: nova-compute services with Nova's fake driver.

fake_computes.py NUMBER REPORT_INTERVAL [--no-periodic]

Each is a process with its own connections and queues. They are forked from one parent, to share its memory.
"""

import gc
import os
import sys
from importlib import import_module

compute = import_module("nova.cmd.compute")
CONF = compute.CONF
compute.config.parse_args(["nova-compute", "--config-file=/etc/nova/fournines-compute.conf"], init_rpc=False)
compute.logging.setup(CONF, "nova")
compute.objects.register_all()
CONF.set_override("compute_driver", "fake.FakeDriverWithoutFakeNodes")
CONF.set_override("report_interval", int(sys.argv[2]))
CONF.set_override("service_down_time", 6 * int(sys.argv[2]))
CONF.set_override("periodic_enable", "--no-periodic" not in sys.argv)
for module in ("nova.compute.manager", "nova.virt.fake", "oslo_messaging._drivers.impl_rabbit", "openstack.connection"):
    import_module(module)
import_module("nova.db.main.api").DISABLE_DB_ACCESS = True
gc.freeze()
STARTING_AT_ONCE = 40
"""On saturated cores fewer would starve beside the running services."""


def serve(name: str, ready: int) -> None:
    import_module("eventlet.hubs").use_hub()
    CONF.set_override("host", name)
    CONF.set_override("state_path", f"/var/lib/nova/{name}")
    os.makedirs(CONF.state_path, exist_ok=True)
    os.environ["OS_OSLO_MESSAGING_RABBIT__HOSTNAME"] = name
    import_module("nova.rpc").init(CONF)
    compute.objects_base.NovaObject.indirection_api = compute.conductor_rpcapi.ConductorAPI()
    compute.objects.Service.enable_min_version_cache()
    compute.service.Service.create(binary="nova-compute", topic="compute").start()
    os.close(ready)
    import_module("eventlet.event").Event().wait()


starting: list[int] = []
for number in range(int(sys.argv[1])):
    reader, writer = os.pipe()
    if os.fork() == 0:
        serve(f"fake{number:04}", writer)
    os.close(writer)
    starting.append(reader)
    if len(starting) == STARTING_AT_ONCE:
        os.read(starting[0], 1)
        os.close(starting.pop(0))
import_module("time").sleep(86400)
