"""The agent reads and changes one host. It is piped to the host's python3 (>= 3.9) and uses only the standard library.

nines never runs the agent in its own process: `transport.py` sends it. The agent reads one JSON request from standard
input, writes JSON lines to standard output, and exits. It leaves no process behind, and only the files listed below.

    look     {resources, checks, limit}    -> {changes, checks, ...}  differences and check results; read-only
    write    {resources}                   -> {did, left}             apply all changes except unit starts and stops
    upgrade  {}                            -> {}                      install all package updates; restart nothing
    units    {units, timeout}              -> {did, failed}           start, restart, reload, stop
    wait     {check, bound}                -> {ok, seen, seconds}     poll one check until it passes
    run      {name, command, done, bound}  -> {skipped, exit, ...}    run a step unless it is done, then wait for `done`
    diagnose {watched}                     -> {units}                 failing units, with journal excerpts

Output: `{"progress": {"text", "seconds"}}` about every 2 s, then `{"result": ...}` or `{"error", "remedy", "code"}`.
Paths are relative to the request's `root`, else to $NINES_ROOT, else to the real root.

    /var/lib/fournines/stamps.json     UNIT -> digest of its input files at its last start; `UNIT reload` -> digest of
                                       the files that it rereads on reload
    /var/lib/fournines/daemon-reload   exists while a `systemctl daemon-reload` is pending
    /var/lib/fournines/oslo.json       cached option schema of the installed OpenStack packages
    /var/log/fournines-apt.log         output of the last package installation
    /run/fournines/*.lock              held during changes, since the agent of a killed run may still be working

A change is {index, kind, subject, action, diff}, plus `code` when the action is `refuse`. `index` points into the
request's resources, and is null for the agent's own housekeeping.
"""
