"""Health check: publishes a message to a quorum queue on this host's broker, with confirms, and consumes it.

    rabbitmq_check.py /etc/fournines/rabbitmq-check.json

Also checks the cluster membership, because a broker that failed to join at its first start serves standalone.
"""

import json
import re
import sys
import uuid

import pika.exceptions

from fournines.services.rabbitmq.onhost.rabbitmq_connect import connect

with open(sys.argv[1], encoding="utf-8") as file:
    config = json.load(file)
folder = f"/var/lib/rabbitmq/mnesia/rabbit@{config['name']}"
joined: set[str] = set()
try:
    # An active-backup broker has no members.
    if config["members"]:
        with open(f"{folder}/cluster_nodes.config", encoding="utf-8") as file:
            joined = set(re.findall(r"rabbit@([\w.-]+)", file.read()))
except OSError as error:
    sys.exit(f"cannot read the broker's cluster membership: {error}")
if missing := sorted(set(config["members"]) - joined):
    sys.exit(
        f"the broker is not clustered with {', '.join(missing)}; if it runs standalone, reset it: systemctl stop "
        "rabbitmq-server && rm -r /var/lib/rabbitmq/mnesia/* && systemctl start rabbitmq-server"
    )
try:
    connection = connect(config, 5)
    channel = connection.channel()
    channel.confirm_delivery()
    queue = "fournines.check." + config["host" if config["members"] else "name"]
    channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "quorum", "x-max-length": 10})
    body = uuid.uuid4().bytes
    channel.basic_publish("", queue, body, mandatory=True)
    for method, _, received in channel.consume(queue, inactivity_timeout=4):
        if method is None:
            sys.exit("a confirmed message was not delivered within 4 s")
        channel.basic_ack(method.delivery_tag or 0)
        if received == body:
            break
    connection.close()
except (pika.exceptions.AMQPError, OSError) as error:
    sys.exit(f"{type(error).__name__}: {error}"[:300])
print("confirmed and delivered")
