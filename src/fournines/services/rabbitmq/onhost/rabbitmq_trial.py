"""Attempts to publish a message on this host's broker and prints the result; see `fournines.services.SplitBrainCheck`.

    rabbitmq_trial.py /etc/fournines/rabbitmq-check.json

Uses the quorum queue of the health check (`rabbitmq_check.py`), which consumes any message it finds there.
"""

import json
import signal
import ssl
import sys
from typing import Any

import pika.exceptions

from fournines.services.rabbitmq.onhost.rabbitmq_connect import connect

LIMIT_S = 4
"""The timeout for the publisher confirm; pika itself would wait forever."""
INCONCLUSIVE = (
    pika.exceptions.UnroutableError,
    pika.exceptions.ProbableAuthenticationError,
    pika.exceptions.ProbableAccessDeniedError,
)
"""Errors that do not show whether the broker would accept a message."""


def publish(config: dict[str, Any]) -> None:
    """Returns when the broker has confirmed the message."""
    channel = connect(config, LIMIT_S).channel()
    channel.confirm_delivery()
    channel.basic_publish("", f"fournines.check.{config['host']}", b"trial", mandatory=True)


def on_alarm(number: int, frame: object) -> None:
    raise TimeoutError(f"not confirmed within {LIMIT_S} s")


def untrusted(error: BaseException) -> bool:
    """Whether certificate verification failed, however deeply pika has wrapped that error."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return True
    inner = [*error.args, *getattr(error, "exceptions", ()), getattr(error, "exception", None)]
    return any(untrusted(each) for each in inner if isinstance(each, BaseException))


def main() -> int:
    with open(sys.argv[1], encoding="utf-8") as file:
        config = json.load(file)
    signal.signal(signal.SIGALRM, on_alarm)
    signal.alarm(LIMIT_S)
    accepted: bool | None
    try:
        publish(config)
        signal.alarm(0)
        accepted, seen = True, "confirmed"
    except INCONCLUSIVE as error:
        accepted, seen = None, f"{type(error).__name__}: {error}"
    except (pika.exceptions.AMQPError, OSError) as error:
        accepted, seen = None if untrusted(error) else False, repr(error)
    print(json.dumps({"accepted": accepted, "seen": seen[:200]}), flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
