"""Asks this host's broker through Erlang's own distribution, as another broker would.

    rabbitmq_broker.py facts rabbit@HOST     prints its view of the cluster as JSON, see `facts`
    rabbitmq_broker.py queues rabbit@HOST    prints all quorum queues as JSON, see `QUEUES`; an audit sends this program
    rabbitmq_broker.py whole rabbit@HOST BROKER...    exits 1 where a queue has no living member on one of these
    rabbitmq_broker.py enter rabbit@HOST rabbit@OTHER...    run before it starts: returns when it may, see `enter`

A bare Erlang machine takes 0.3 CPU seconds for it, rabbitmqctl twice that and more. erl_call speaks no TLS.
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

PATIENCE = 30.0
"""Seconds for which brokers that have lost power together are left to find out who was the last to run."""
PORT = 5671
"""For clients. A broker opens it when it runs, not while it waits for others."""
DISTRIBUTION = "/etc/rabbitmq/distribution.config"
STORES = "/var/lib/rabbitmq/mnesia"
# {queues: [{vhost, name, members (brokers), online (brokers whose member lives), leader (a broker, or ""),
# differ (members that have come equally far hold something else)}],
# alarms: [text], partitions (brokers from which another one was parted, and was not started anew since)}, a broker as
# rabbit@HOST. What a queue cannot say of itself is not there.
QUEUES = """
    Ask = fun(Module, Function, Arguments) -> rpc:call('{node}', Module, Function, Arguments, 15000) end,
    Wanted = [name, type, members, online, leader],
    Held = fun(Member) ->
        case Ask(ra, member_overview, [Member, 4000]) of
            {{ok, #{{last_applied := Far, machine := Machine}}, _}} ->
                [{{Far, maps:with([num_messages, num_checked_out, num_consumers], Machine)}}];
            _ -> []
        end
    end,
    Differ = fun(Resource, Members) ->
        % It may be gone by now.
        Names = [Ask(amqqueue, get_pid, [Queue]) || {{ok, Queue}} <- [Ask(rabbit_amqqueue, lookup, [Resource])]],
        Seen = lists:usort(lists:append([Held({{Name, Member}}) || {{Name, _}} <- Names, Member <- Members])),
        length(Seen) > length(lists:usort([Far || {{Far, _}} <- Seen]))
    end,
    Queues = [
        maps:merge(
            maps:with([members, online, leader], Queue),
            #{{vhost => Place, name => Name, differ => Differ(maps:get(name, Queue), maps:get(online, Queue, []))}}
        )
        || Place <- Ask(rabbit_vhost, list_names, []),
           Queue = #{{name := {{resource, _, queue, Name}}, type := Type}} <-
               lists:map(fun maps:from_list/1, Ask(rabbit_amqqueue, info_all, [Place, Wanted])),
           lists:member(Type, [quorum, rabbit_quorum_queue])
    ],
    Alarms = [iolist_to_binary(io_lib:format("~0p", [Alarm])) || Alarm <- Ask(rabbit_alarm, get_alarms, [])],
    Each = Ask(erpc, multicall, [Ask(rabbit_nodes, list_running, []), rabbit_node_monitor, partitions, []]),
    Parted = lists:usort([Other || {{ok, Others}} <- Each, Other <- Others]),
    Said = #{{queues => Queues, alarms => Alarms, partitions => Parted}},
    io:format("~ts~n", [iolist_to_binary(json:encode(Said))])
"""
# {own: {folder of a replica here: its queue}, others: [{queues: [all that there are], made: {queue: when the replica
# there was, in ms}}] of each of the others}, a queue as the name of its Raft cluster.
REPLICAS = """
    Read = fun(Ask, Files) -> [
        {{Queue, UId, Made}}
        || {{ok, [#{{id := {{Queue, _}}, uid := UId, machine := {{_, _, #{{created := Made}}}}}}]}} <-
               Ask(lists, map, [fun file:consult/1, Files])
    ] end,
    View = fun(Other) ->
        true = net_kernel:connect_node(Other),
        Ask = fun(Module, Function, Arguments) -> erpc:call(Other, Module, Function, Arguments, 5000) end,
        true = lists:member('{node}', Ask(rabbit_nodes, list_members, [])),
        Queues = Ask(lists, map, [fun amqqueue:get_pid/1, Ask(rabbit_amqqueue, list_by_type, [quorum])]),
        Files = [
            filename:join(["{stores}", Other, "quorum", Other, UId, "config"])
            || {{_, UId}} <- Ask(ra_directory, list_registered, [quorum_queues])
        ],
        Made = maps:from_list([{{Queue, Time}} || {{Queue, _, Time}} <- Read(Ask, Files)]),
        #{{queues => [Queue || {{Queue, _}} <- Queues], made => Made}}
    end,
    Own = Read(fun erlang:apply/3, filelib:wildcard("{stores}/{node}/quorum/{node}/*/config")),
    Said = #{{
        own => maps:from_list([{{UId, Queue}} || {{Queue, UId, _}} <- Own]),
        others => [View(Other) || Other <- ['{others}']]
    }},
    io:format("~ts~n", [iolist_to_binary(json:encode(Said))])
"""


def evaluate(node: str, expression: str, timeout: float) -> str:
    """What an Erlang expression prints on a bare machine that is connected to the broker. Raises OSError."""
    # It is given its own name by the node that it connects to, and before that rpc:call connects to none.
    connect = f"net_kernel:connect_node('{node}')"
    done = subprocess.run(
        [
            *("erl", "-noinput", "-boot", "start_clean", "+S", "1:1", "-hidden", "-dist_listen", "false"),
            *("-sname", "undefined", "-proto_dist", "inet_tls", "-ssl_dist_optfile", DISTRIBUTION),
            *("-eval", f"{connect}, {expression}, halt(0)."),
        ],
        # The cookie is read from the home of the broker's user, never given as an argument.
        env={**os.environ, "HOME": "/var/lib/rabbitmq", "ERL_CRASH_DUMP_SECONDS": "0"},
        capture_output=True,
        text=True,
        timeout=timeout,
        check=False,
    )
    if done.returncode:
        raise OSError((done.stdout + done.stderr).strip()[-300:])
    return done.stdout


def ask(node: str, *functions: str) -> list[str]:
    """What each `module:function()` of the running broker returns, as Erlang text. Raises OSError."""
    calls = ", ".join("rpc:call('{}', {}, {}, [], 4000)".format(node, *each.split(":")) for each in functions)
    said = evaluate(node, f'[io:format("~0p~n", [Said]) || Said <- [{calls}]]', 10).strip().splitlines()
    if len(said) != len(functions) or any("badrpc" in line for line in said):
        raise OSError("\n".join(said)[-300:])
    return said


def facts(node: str) -> int:
    """Prints running and partitions, lists of hosts, and alarms: [host, what it lacks] of any broker."""
    found: dict[str, object] = {"running": [], "partitions": [], "alarms": []}
    functions = "rabbit_nodes:list_running", "rabbit_node_monitor:partitions", "rabbit_alarm:get_alarms"
    try:
        running, partitions, alarms = ask(node, *functions)
        # Such as {{resource_limit,memory,rabbit@c2},[]}.
        lacks = re.findall(r"resource_limit,(\w+),'?rabbit@([\w.-]+)", alarms)
        found["alarms"] = sorted({(host, what) for what, host in lacks})
        found["running"] = sorted(re.findall(r"rabbit@([\w.-]+)", running))
        found["partitions"] = re.findall(r"rabbit@([\w.-]+)", partitions)
    except (OSError, subprocess.SubprocessError) as error:
        found["error"] = str(error)[:200]
    print(json.dumps(found))
    return 0


def queues(node: str) -> int:
    try:
        print(evaluate(node, QUEUES.format(node=node), 25), end="")
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(str(error)[-300:])
    return 0


def whole(node: str, *brokers: str) -> int:
    said = json.loads(evaluate(node, QUEUES.format(node=node), 25))["queues"]
    lacking = [queue["name"] for queue in said if not {*brokers} <= {*queue.get("online", ())}]
    print(f"{len(lacking)} of {len(said)} queues lack a member", *([f"such as {min(lacking)}"] if lacking else []))
    return 1 if lacking else 0


def enter(node: str, *others: str) -> int:
    """A broker without a store, whom the others know, is refused by them and would go on alone, with the same users:
    clients would lose what they send there. So they forget it first, once a majority of them runs, or all others do.

    When all lost power, the others wait for this one, which may have been the last to run, and this one for them: for
    ever. It has nothing left to wait for, so once they are all there one of them is told to go on with what it has."""
    waits_since = time.monotonic()
    while not os.path.exists(f"{STORES}/{node}"):
        views = {other: view for other in others if node in (view := membership(other))[0]}
        if not views:
            break
        other, (known, running) = next(iter(views.items()))
        if running or {*known} != {node, *views}:
            waits_since = time.monotonic()
        elif time.monotonic() - waits_since >= PATIENCE:
            print(f"{', '.join(views)} wait for this broker, which has no store: {other} goes on", flush=True)
            with contextlib.suppress(OSError, subprocess.SubprocessError):
                ask(other, "rabbit_table:force_load")
            waits_since = time.monotonic()
        if 2 * len(running) <= len(known) and {*known} != {node, *running}:
            print(
                f"waiting for a majority of {', '.join(known)}: {other} sees {len(running)}. Where most have lost "
                f"their stores, have {' and '.join(views)} begin anew too: systemctl stop rabbitmq-server && "
                f"rm -r {STORES}/* && systemctl start rabbitmq-server",
                flush=True,
            )
        elif not subprocess.run(["rabbitmqctl", "-n", other, "forget_cluster_node", node], check=False).returncode:
            break
        time.sleep(1)
    with contextlib.suppress(OSError, subprocess.SubprocessError, ValueError):
        forget(node, *others)
    return 0


def forget(node: str, *others: str) -> None:
    """Removes this broker's replicas of queues that were deleted while it was off; what it lacks it makes anew.

    Declared again under its name, such a queue would take up the old replica too: from then on its replicas disagree
    on what was delivered, and messages are lost or come again (rabbitmq-server issue 12366). Nothing is removed unless
    a majority runs without this broker. Raises OSError, SubprocessError, ValueError."""
    folder = f"{STORES}/{node}/quorum/{node}"
    running = [other for other in others if os.path.exists(folder) and serves(other)]
    if 2 * len(running) <= 1 + len(others):
        return
    # Each replica writes when it is made, so what was made while this broker ran is not later than this.
    last_ms = 1000 * max(each.stat().st_mtime for each in os.scandir(folder) if each.name.endswith(".wal"))
    expression = REPLICAS.format(node=node, stores=STORES, others="', '".join(running))
    said = json.loads(evaluate(running[0], expression, 30))
    queues = {queue for view in said["others"] for queue in view["queues"]}
    for replica, queue in said["own"].items():
        if queue not in queues or all(view["made"].get(queue, 0) > last_ms for view in said["others"]):
            print(f"{queue} was deleted while this broker was off: its replica here is removed", flush=True)
            shutil.rmtree(f"{folder}/{replica}")


def serves(node: str) -> bool:
    with contextlib.suppress(OSError), socket.create_connection((node.partition("@")[2], PORT), timeout=1):
        return True
    return False


def membership(node: str) -> tuple[list[str], list[str]]:
    """(all members that it knows, those that run); none when it does not answer."""
    try:
        known, running = ask(node, "rabbit_nodes:list_members", "rabbit_nodes:list_running")
    except (OSError, subprocess.SubprocessError):
        return [], []
    return re.findall(r"rabbit@[\w.-]+", known), re.findall(r"rabbit@[\w.-]+", running)


if __name__ == "__main__":
    does = {"facts": facts, "queues": queues, "whole": whole, "enter": enter}
    sys.exit(does[sys.argv[1]](*sys.argv[2:]))
