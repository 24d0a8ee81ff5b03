"""Tries each broker of an external RabbitMQ cluster, and prints the problems with their remedies.

    external_broker.py any|some|none REQUEST QUEUE

Exits 0 if any broker works, if some but not all do, or if none does. REQUEST is a JSON file, or `-` for standard input;
see `rabbitmq/external.py`. Unless QUEUE is empty, a message must pass an exchange and a quorum queue of that name, as
OpenStack's do. Both expire by themselves.
"""

import contextlib
import json
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pika
import pika.exceptions

_ACCESS_REFUSED = 403
_LIMIT_S = 5


def connect(request: dict[str, Any], address: str) -> pika.BlockingConnection:
    tls = None
    if request["authority"]:
        # As py-amqp does: the default context is stricter about a CA's extensions.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(cadata=request["authority"])
        tls = pika.SSLOptions(context, address)
    return pika.BlockingConnection(
        pika.ConnectionParameters(
            address,
            request["port"],
            request["vhost"],
            pika.PlainCredentials(request["user"], request["password"]),
            ssl_options=tls,
            connection_attempts=1,
            socket_timeout=3,
            stack_timeout=_LIMIT_S,
            blocked_connection_timeout=_LIMIT_S,
        )
    )


def round_trip(connection: Any, name: str) -> None:
    channel = connection.channel()
    channel.confirm_delivery()
    channel.exchange_declare(name, "topic", durable=True, auto_delete=True)
    channel.queue_declare(name, durable=True, arguments={"x-queue-type": "quorum", "x-expires": 600_000})
    channel.queue_bind(name, name, name)
    channel.basic_publish(name, name, b"", mandatory=True)
    while channel.basic_get(name, auto_ack=True)[0]:
        pass


def explain(error: Exception, request: dict[str, Any]) -> str:
    user, vhost = request["user"], request["vhost"]
    permit = f"rabbitmqctl set_permissions -p {vhost} {user} '.*' '.*' '.*'"
    if isinstance(error, pika.exceptions.ProbableAuthenticationError):
        return f"rejects the login of {user}: correct user or password_file"
    if isinstance(error, pika.exceptions.ProbableAccessDeniedError):
        return f"refuses the virtual host ({error}): rabbitmqctl add_vhost {vhost}; {permit}"
    if isinstance(error, pika.exceptions.ConnectionBlockedTimeout):
        return "blocks publishers: clear its memory or disk alarm"
    if isinstance(error, pika.exceptions.ChannelClosedByBroker) and error.reply_code == _ACCESS_REFUSED:
        return f"grants too little ({error.reply_text}): {permit}"
    if isinstance(error, pika.exceptions.AMQPChannelError):
        return f"cannot deliver through a quorum queue ({error!r}): check the cluster's quorum and queue limits"
    return f"cannot be used ({error!r}): check addresses, port and ca_file"


def problem(request: dict[str, Any], address: str, queue: str) -> str:
    try:
        connection = connect(request, address)
        if queue:
            round_trip(connection, queue)
    except Exception as error:  # pika's errors have no common base class.
        return f"{address}:{request['port']} {explain(error, request)}"
    with contextlib.suppress(pika.exceptions.AMQPError):
        connection.close()
    return ""


def main(verb: str, source: str, queue: str) -> int:
    request = json.loads(sys.stdin.read() if source == "-" else Path(source).read_text(encoding="utf-8"))
    addresses: list[str] = request["addresses"]
    with ThreadPoolExecutor(len(addresses)) as pool:
        tries = [pool.submit(problem, request, address, queue) for address in addresses]
    found = [text for each in tries if (text := each.result())]
    working = len(addresses) - len(found)
    print("\n".join(found))
    return 0 if {"any": working, "some": working and found, "none": not working}[verb] else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
