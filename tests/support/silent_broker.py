"""Runs on a controller: silences an oslo.messaging consumer's broker, for this process only.

silent_broker.py dead|hung ADDRESS...

Prints that broker, and then the one that the consumer has failed over to. A hung broker still completes TCP handshakes.
"""

import json
import os
import socket
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

import oslo_messaging
from oslo_config import cfg
from oslo_messaging._drivers import amqpdriver, common

GROUP = 4242
fault, *brokers = sys.argv[1:]
login = json.loads(Path("/etc/fournines/rabbitmq-check.json").read_text())
hosts = ",".join(f"{login['user']}:{login['password']}@{each}:{login['port']}" for each in brokers)
os.setgid(GROUP)
cfg.CONF([])
transport = oslo_messaging.get_rpc_transport(cfg.CONF, f"rabbit://{hosts}/")
for option, value in {"ssl": True, "ssl_ca_file": login["authority"], "heartbeat_timeout_threshold": 4}.items():
    cfg.CONF.set_override(option, value, "oslo_messaging_rabbit")
consumer = transport._driver._get_connection(common.PURPOSE_LISTEN)
kombu = consumer.connection.connection
if fault == "hung":
    never_accepts = socket.create_server(("127.0.0.1", 0))
    kombu.collect()
    kombu.hostname, kombu.port = never_accepts.getsockname()
print(first := kombu.hostname)
rule = f"meta skgid {GROUP} ip daddr {first} drop" if fault == "dead" else ""
table = f"table ip silent {{\n chain out {{\n type filter hook output priority 0\n {rule}\n }}\n}}\n"
subprocess.run(["nft", "-f", "-"], input=table, text=True, check=True)
try:
    end = time.monotonic() + 50
    while (kombu.hostname == first or not kombu.connected) and time.monotonic() < end:
        with suppress(common.Timeout):
            consumer.consume(timeout=amqpdriver.ACK_REQUEUE_EVERY_SECONDS_MAX)
    print(kombu.hostname if kombu.connected else "none")
finally:
    subprocess.run(["nft", "delete", "table", "ip", "silent"], check=True)
