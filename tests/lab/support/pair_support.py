"""clouds/pair.yaml as a test lab, and a client that sends confirmed messages to its broker."""

import re
from contextlib import contextmanager

from running_lab import NUMBER, REPOSITORY, RunningLab, write_edited

_CLIENT = """
import itertools, json, os, ssl, sys, time, pika
config = json.load(open("/run/messages.json"))

def channel():
    tls = pika.SSLOptions(ssl.create_default_context(cafile=config["authority"]), config["host"])
    login = pika.PlainCredentials(config["user"], config["password"])
    parameters = pika.ConnectionParameters(config["host"], config["port"], "/", login, ssl_options=tls, heartbeat=5)
    opened = pika.BlockingConnection(parameters).channel()
    opened.queue_declare("test.messages", durable=True)
    opened.confirm_delivery()
    return opened

if sys.argv[1] == "receive":
    opened = channel()
    while (body := opened.basic_get("test.messages", auto_ack=True)[2]) is not None:
        print(body.decode())
    sys.exit()
numbers = itertools.count()
with open("/run/messages.confirmed", "w", buffering=1) as confirmed:
    while True:
        try:
            opened = channel()
            for number in numbers:
                opened.basic_publish("", "test.messages", str(number), pika.BasicProperties(delivery_mode=2), True)
                print(number, file=confirmed)
                time.sleep(0.1)
        except (pika.exceptions.AMQPError, OSError):
            time.sleep(0.5)
"""


def pair_file(folder, *changes):
    text = (REPOSITORY / "clouds/pair.yaml").read_text()
    return write_edited(
        text, folder / "test.yaml", ("name: pair\n", "name: test\n"), *changes, ("10.78.", f"10.{NUMBER}.")
    )


def tie_breaker_file(folder):
    """The pair without guests, with Galera and tie-breakers, and with every API active/backup."""
    text = pair_file(folder).read_text()
    text, number = re.subn(r"  [ng]\[1-2\]:.*\n(?:    .*\n)+\n", "", text)
    assert number == 2
    apis = ("keystone", "glance", "placement", "nova", "neutron", "barbican", "heat", "horizon")
    return write_edited(
        re.sub(r"  (galera|neutron-l3|pacemaker|  supervises):.*\n", "", text),
        folder / "test.yaml",
        ("  # corosync: {", "  galera: {tie_breaker: s3}\n  corosync: {"),
        ("\nservices:\n", "\nservices:\n" + "".join(f"  {name}: {{strategy: active-backup}}\n" for name in apis)),
    )


@contextmanager
def confirmed_messages(lab: RunningLab, host="s1"):
    """Sends ten messages a second from that host meanwhile. Every confirmed one must be delivered afterwards."""
    lab.on(host, "tee", "/run/messages.json", stdin=lab.on("c1", "cat", "/etc/fournines/rabbitmq-check.json"))
    lab.on(host, "python3", "-c", _CLIENT, "receive")
    lab.on(host, "tee", "/run/messages.py", stdin=_CLIENT)
    lab.on(host, "systemd-run", "--collect", "--unit=messages", "python3", "/run/messages.py", "send")
    try:
        yield
    finally:
        lab.on(host, "systemctl", "stop", "messages")
    confirmed = set(lab.on(host, "cat", "/run/messages.confirmed").split())
    received = set(lab.on(host, "python3", "-c", _CLIENT, "receive").split())
    print(f"{len(confirmed)} messages confirmed, {len(received)} received")
    assert len(confirmed) > 50
    assert confirmed - received == set()


def runs(lab: RunningLab, host):
    """The Pacemaker resources on a host."""
    return set(lab.json("status", exits=(0, 1))["hosts"][host]["services"]["pacemaker"]["facts"]["runs"])


def writer(lab: RunningLab, asked="c1"):
    return lab.on(asked, "mariadb", "-NBe", "SELECT @@hostname").strip()
