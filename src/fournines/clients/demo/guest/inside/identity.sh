#!/bin/sh
# Sourced. `told` is Nova's meta_data.json, on one line.

ask() { # sets `told` from the metadata service, with this timeout in seconds
    told=$(wget -q -T "$1" -O - http://169.254.169.254/openstack/latest/meta_data.json 2>/dev/null | tr -d '\n')
}

identify() { # takes `uuid` and the host name from `told`; fails if it has no uuid
    # Nova writes the uuid before, and the host name after, what users may have put there.
    uuid=$(printf %s "$told" | grep -o '"uuid": *"[0-9a-f-]*"' | head -n 1 | cut -d '"' -f 4)
    [ -n "$uuid" ] || return 1
    [ ! -e /run/uuid ] || return 0
    name=$(printf %s "$told" | grep -o '"hostname": *"[A-Za-z0-9.-]*"' | tail -n 1 | cut -d '"' -f 4)
    printf %s "$told" >/run/meta_data.json
    echo "$name" >/run/named
    # Without the domain: the kernel takes 64 characters, and Nova's first label alone may have 63.
    [ -z "$name" ] || hostname "${name%%.*}"
    echo "$uuid" >/run/uuid.$$
    mv /run/uuid.$$ /run/uuid
    read -r now _ </proc/uptime
    echo "nines guest: is $name $uuid $now s" >/dev/console
}
