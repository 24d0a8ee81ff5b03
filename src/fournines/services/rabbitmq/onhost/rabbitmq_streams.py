"""Gives this host's broker a replica of every stream. Exits 1 if it must be repeated.

    rabbitmq_streams.py rabbit@HOST

A client can consume a stream only from a broker with a replica. RabbitMQ grows quorum queues onto a new or replaced
broker, but not streams. The broker must also be a member of the stream coordinator, whose leader looks for new brokers
only once a minute.
"""

import subprocess
import sys

from fournines.services.rabbitmq.onhost.rabbitmq_broker import evaluate

# Prints a line for each stream that had no replica here, which begins with the result of adding one.
GROW = """
    Call = fun(Module, Function, Arguments) -> erpc:call('{node}', Module, Function, Arguments, 60000) end,
    true = Call(rabbit, is_running, []),
    Streams = Call(rabbit_amqqueue, list_by_type, [stream]),
    Join = fun Again(Tries) when Tries > 0 ->
        is_pid(Call(erlang, whereis, [rabbit_stream_coordinator])) orelse begin
            [
                Call(ra, cast_aux_command, [{{rabbit_stream_coordinator, Broker}}, maybe_resize_coordinator_cluster])
                || Broker <- Call(rabbit_nodes, list_running, [])
            ],
            timer:sleep(1000),
            Again(Tries - 1)
        end
    end,
    Streams == [] orelse Join(90),
    [
        io:format("~0p ~ts/~ts~n", [Call(rabbit_stream_queue, add_replica, [VHost, Name, '{node}']), VHost, Name])
        || Stream <- Streams,
           not lists:member('{node}', maps:get(nodes, Call(amqqueue, get_type_state, [Stream]))),
           {{resource, VHost, queue, Name}} <- [Call(amqqueue, get_name, [Stream])]
    ]
"""


def main(node: str) -> int:
    try:
        results = evaluate(node, GROW.format(node=node), 600).splitlines()
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(f"cannot add stream replicas: {str(error)[-300:]}")
    for line in results:
        print(f"adding a replica: {line}")
    return 0 if all(line.startswith("ok ") for line in results) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
