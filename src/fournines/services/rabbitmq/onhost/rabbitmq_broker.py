"""Queries and recovers this host's broker over the Erlang distribution protocol.

    rabbitmq_broker.py facts rabbit@HOST                    prints its view of the cluster as JSON; see `facts`
    rabbitmq_broker.py queues rabbit@HOST                   prints all quorum queues as JSON, for audits; see `QUEUES`
    rabbitmq_broker.py whole rabbit@HOST BROKER...          exits 1 if a queue lacks an online replica on any BROKER
    rabbitmq_broker.py enter rabbit@HOST rabbit@OTHER...    ExecStartPre: returns when it may start; see `prepare_start`

A bare Erlang VM needs 0.3 CPU seconds for a query, rabbitmqctl at least twice that. erl_call does not support TLS.
"""

import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import time

FORCE_BOOT_AFTER_S = 30.0
"""Seconds that brokers get after a blackout to work out which of them stopped last."""
CALL_S = 4
"""The timeout of one remote call. A broker that is down fails a query sooner."""
PORT = 5671
"""The client port. A broker opens it only once it runs, not while it waits for its peers."""
DISTRIBUTION = "/etc/rabbitmq/distribution.config"
DATA_DIR = "/var/lib/rabbitmq/mnesia"
# Prints {queues: [{vhost, name, members (brokers), online (brokers with a running replica), leader (a broker, or ""),
# differ (replicas at the same Raft index have different contents)}], alarms: [text], partitions (brokers that some
# broker was partitioned from and has not restarted since)}. Brokers are named rabbit@HOST. Fields that a queue cannot
# report are omitted.
QUEUES = """
    Call = fun(Module, Function, Arguments) -> rpc:call('{node}', Module, Function, Arguments, 15000) end,
    Wanted = [name, type, members, online, leader],
    Contents = fun(Member) ->
        case Call(ra, member_overview, [Member, 4000]) of
            {{ok, #{{last_applied := Index, machine := Machine}}, _}} ->
                [{{Index, maps:with([num_messages, num_checked_out, num_consumers], Machine)}}];
            _ -> []
        end
    end,
    Differ = fun(Resource, Members) ->
        % The queue may have been deleted meanwhile.
        Names = [Call(amqqueue, get_pid, [Queue]) || {{ok, Queue}} <- [Call(rabbit_amqqueue, lookup, [Resource])]],
        Seen = lists:usort(lists:append([Contents({{Name, Member}}) || {{Name, _}} <- Names, Member <- Members])),
        length(Seen) > length(lists:usort([Index || {{Index, _}} <- Seen]))
    end,
    Queues = [
        maps:merge(
            maps:with([members, online, leader], Queue),
            #{{vhost => VHost, name => Name, differ => Differ(maps:get(name, Queue), maps:get(online, Queue, []))}}
        )
        || VHost <- Call(rabbit_vhost, list_names, []),
           Queue = #{{name := {{resource, _, queue, Name}}, type := Type}} <-
               lists:map(fun maps:from_list/1, Call(rabbit_amqqueue, info_all, [VHost, Wanted])),
           lists:member(Type, [quorum, rabbit_quorum_queue, stream])
    ],
    Alarms = [iolist_to_binary(io_lib:format("~0p", [Alarm])) || Alarm <- Call(rabbit_alarm, get_alarms, [])],
    Each = Call(erpc, multicall, [Call(rabbit_nodes, list_running, []), rabbit_node_monitor, partitions, []]),
    Partitioned = lists:usort([Other || {{ok, Others}} <- Each, Other <- Others]),
    Result = #{{queues => Queues, alarms => Alarms, partitions => Partitioned}},
    io:format("~ts~n", [iolist_to_binary(json:encode(Result))])
"""
# Prints {own: {local replica folder: its queue}, others: [{queues: [all queues], made: {queue: creation time of that
# broker's replica, in ms}}, for each other broker]}. Queues are identified by the name of their Raft cluster.
REPLICAS = """
    Read = fun(Call, Files) -> [
        {{Queue, UId, Created}}
        || {{ok, [#{{id := {{Queue, _}}, uid := UId, machine := {{_, _, #{{created := Created}}}}}}]}} <-
               Call(lists, map, [fun file:consult/1, Files])
    ] end,
    View = fun(Other) ->
        true = net_kernel:connect_node(Other),
        Call = fun(Module, Function, Arguments) -> erpc:call(Other, Module, Function, Arguments, 5000) end,
        true = lists:member('{node}', Call(rabbit_nodes, list_members, [])),
        Queues = Call(lists, map, [fun amqqueue:get_pid/1, Call(rabbit_amqqueue, list_by_type, [quorum])]),
        Files = [
            filename:join(["{stores}", Other, "quorum", Other, UId, "config"])
            || {{_, UId}} <- Call(ra_directory, list_registered, [quorum_queues])
        ],
        Created = maps:from_list([{{Queue, Time}} || {{Queue, _, Time}} <- Read(Call, Files)]),
        #{{queues => [Queue || {{Queue, _}} <- Queues], made => Created}}
    end,
    Own = Read(fun erlang:apply/3, filelib:wildcard("{stores}/{node}/quorum/{node}/*/config")),
    Result = #{{
        own => maps:from_list([{{UId, Queue}} || {{Queue, UId, _}} <- Own]),
        others => [View(Other) || Other <- ['{others}']]
    }},
    io:format("~ts~n", [iolist_to_binary(json:encode(Result))])
"""


def evaluate(node: str, expression: str, timeout: float) -> str:
    """The output of an Erlang expression, run in a bare VM that is connected to the broker. Raises OSError."""
    # The VM gets its dynamic node name from its first connection; until then rpc:call does not connect.
    connect = f"net_kernel:connect_node('{node}')"
    done = subprocess.run(
        [
            *("erl", "-noinput", "-boot", "start_clean", "+S", "1:1", "-hidden", "-dist_listen", "false"),
            *("-sname", "undefined", "-proto_dist", "inet_tls", "-ssl_dist_optfile", DISTRIBUTION),
            # A query before the first start would leave an epmd that takes the port of epmd.socket.
            *("-start_epmd", "false"),
            *("-eval", f"{connect}, {expression}, halt(0)."),
        ],
        # The cookie is read from the broker user's home, and never appears on a command line.
        env={**os.environ, "HOME": "/var/lib/rabbitmq", "ERL_CRASH_DUMP_SECONDS": "0"},
        capture_output=True,
        text=True,
        timeout=timeout,
        check=False,
    )
    if done.returncode:
        raise OSError((done.stdout + done.stderr).strip()[-300:])
    return done.stdout


def call(node: str, *functions: str, timeout: float = 10) -> list[str]:
    """The result of each `module:function()` on the running broker, as Erlang text. Raises OSError."""
    calls = ", ".join(
        "rpc:call('{}', {}, {}, [], {})".format(node, *each.split(":"), CALL_S * 1000) for each in functions
    )
    output = evaluate(node, f'[io:format("~0p~n", [Result]) || Result <- [{calls}]]', timeout).strip().splitlines()
    if len(output) != len(functions) or any("badrpc" in line for line in output):
        raise OSError("\n".join(output)[-300:])
    return output


def facts(node: str) -> int:
    """Prints `running` and `partitions` (lists of hosts), and `alarms` of all brokers (list of [host, resource])."""
    found: dict[str, object] = {"running": [], "partitions": [], "alarms": []}
    functions = "rabbit_nodes:list_running", "rabbit_node_monitor:partitions", "rabbit_alarm:get_alarms"
    began = time.monotonic()
    try:
        running, partitions, alarms = call(node, *functions, timeout=45)
        # Such as {{resource_limit,memory,rabbit@c2},[]}.
        limits = re.findall(r"resource_limit,(\w+),'?rabbit@([\w.-]+)", alarms)
        found["alarms"] = sorted({(host, resource) for resource, host in limits})
        found["running"] = sorted(re.findall(r"rabbit@([\w.-]+)", running))
        found["partitions"] = re.findall(r"rabbit@([\w.-]+)", partitions)
    except (OSError, subprocess.SubprocessError) as error:
        # Erlang reports a TLS handshake that timed out as `nodedown`.
        slow = time.monotonic() - began >= CALL_S and is_listening(node)
        found["error"] = ("timed out: " if slow else "") + str(error)[-200:]
    print(json.dumps(found))
    return 0


def queues(node: str) -> int:
    try:
        print(evaluate(node, QUEUES.format(node=node), 25), end="")
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(str(error)[-300:])
    return 0


def check_replicas(node: str, *brokers: str) -> int:
    result = json.loads(evaluate(node, QUEUES.format(node=node), 25))["queues"]
    degraded = [queue["name"] for queue in result if not {*brokers} <= {*queue.get("online", ())}]
    print(
        f"{len(degraded)} of {len(result)} queues lack a replica", *([f"such as {min(degraded)}"] if degraded else [])
    )
    return 1 if degraded else 0


def prepare_start(node: str, *others: str) -> int:
    """Lets a broker that has lost its data directory rejoin, and removes stale replicas.

    The cluster rejects a known member that returns without data. That broker would then run standalone with the same
    users, and clients would lose the messages they send to it. So it is first removed with `forget_cluster_node`, once
    a majority, or all of the others, are running.

    After a blackout this would deadlock: the others wait for this broker, which may have stopped last, and it waits
    for them. It has no data to contribute, so once all others are reachable one of them is forced to boot.
    """
    waits_since = time.monotonic()
    while not os.path.exists(f"{DATA_DIR}/{node}"):
        views = {other: view for other in others if node in (view := membership(other))[0]}
        if not views:
            break
        other, (known, running) = next(iter(views.items()))
        if running or {*known} != {node, *views}:
            waits_since = time.monotonic()
        elif time.monotonic() - waits_since >= FORCE_BOOT_AFTER_S:
            print(f"{', '.join(views)} wait for this broker, which has no data: forcing {other} to boot", flush=True)
            with contextlib.suppress(OSError, subprocess.SubprocessError):
                call(other, "rabbit_table:force_load")
            waits_since = time.monotonic()
        if 2 * len(running) <= len(known) and {*known} != {node, *running}:
            print(
                f"waiting for a majority of {', '.join(known)}: {other} sees {len(running)} running. If a majority has "
                f"lost its data, reset {' and '.join(views)} too: systemctl stop rabbitmq-server && "
                f"rm -r {DATA_DIR}/* && systemctl start rabbitmq-server",
                flush=True,
            )
        elif not subprocess.run(["rabbitmqctl", "-n", other, "forget_cluster_node", node], check=False).returncode:
            break
        time.sleep(1)
    with contextlib.suppress(OSError, subprocess.SubprocessError, ValueError):
        remove_stale_replicas(node, *others)
    return 0


def remove_stale_replicas(node: str, *others: str) -> None:
    """Removes this broker's replicas of queues that were deleted while it was down; it recreates any that it needs.

    A queue redeclared under the same name would otherwise adopt the old replica. Its replicas then disagree on what was
    delivered, and messages are lost or redelivered (upstream: rabbitmq-server issue 12366). Nothing is removed unless
    a majority runs without this broker. Raises OSError, SubprocessError, ValueError."""
    folder = f"{DATA_DIR}/{node}/quorum/{node}"
    running = [other for other in others if os.path.exists(folder) and is_listening(other)]
    if 2 * len(running) <= 1 + len(others):
        return
    # Creating a replica writes to the WAL, so any queue created while this broker ran is no newer than this.
    last_ms = 1000 * max(each.stat().st_mtime for each in os.scandir(folder) if each.name.endswith(".wal"))
    expression = REPLICAS.format(node=node, stores=DATA_DIR, others="', '".join(running))
    result = json.loads(evaluate(running[0], expression, 30))
    queues = {queue for view in result["others"] for queue in view["queues"]}
    for replica, queue in result["own"].items():
        if queue not in queues or all(view["made"].get(queue, 0) > last_ms for view in result["others"]):
            print(f"{queue} was deleted while this broker was down: removing its stale replica", flush=True)
            shutil.rmtree(f"{folder}/{replica}")


def is_listening(node: str) -> bool:
    with contextlib.suppress(OSError), socket.create_connection((node.partition("@")[2], PORT), timeout=1):
        return True
    return False


def membership(node: str) -> tuple[list[str], list[str]]:
    """(all members, running members) according to that broker; both empty if it does not respond."""
    try:
        known, running = call(node, "rabbit_nodes:list_members", "rabbit_nodes:list_running")
    except (OSError, subprocess.SubprocessError):
        return [], []
    return re.findall(r"rabbit@[\w.-]+", known), re.findall(r"rabbit@[\w.-]+", running)


if __name__ == "__main__":
    commands = {"facts": facts, "queues": queues, "whole": check_replicas, "enter": prepare_start}
    sys.exit(commands[sys.argv[1]](*sys.argv[2:]))
