#!/bin/sh
# Serves one SSH connection, which is standard input and output. The first one prepares the guest for logins.
if [ ! -e /run/ssh/host_key ]; then
    until mkdir /run/login.lock 2>/dev/null; do sleep 0.2; done
    [ -e /run/ssh/host_key ] || wrong=$(/lib/guest/login.sh </dev/null 2>&1)
    rmdir /run/login.lock
    if [ ! -e /run/ssh/host_key ]; then
        # RFC 4253 allows lines of text before the server's version; ssh -v shows them.
        printf 'nines guest: no login yet: %s\r\n' "$wrong" | tee /dev/console
        exit 1
    fi
fi
# No passwords, no root. The keys are in memory, so a snapshot does not admit the owner of its source.
exec /usr/bin/dropbear -i -s -w -m -D /run/ssh -r /run/ssh/host_key
