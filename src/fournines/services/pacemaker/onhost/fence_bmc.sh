#!/bin/sh
# fence_redfish, run through fence_checked.py, with its metadata cached in a file. Pacemaker's fencer blocks while it
# waits for metadata: on a booting host Python may answer so late that the fencer is killed and the host is fenced.
cache=/var/lib/fournines/fence_redfish.xml
agent=/usr/sbin/fence_redfish
checked=/usr/local/lib/fournines/fence_checked.py
if [ "$1" = remember ]; then
    [ "$cache" -nt "$agent" ] && exit
    "$agent" -o metadata >"$cache.new" && mv "$cache.new" "$cache"
    exit
fi
[ $# -gt 0 ] && exec "$agent" "$@"
options=$(cat)
case "$options" in
*action=metadata*) [ -s "$cache" ] && exec cat "$cache" ;;
# When a host fails, Pacemaker moves and monitors its fence devices. The failover of services must get the CPU first.
*action=monitor*) set -- nice -n 10 ;;
esac
printf '%s\n' "$options" | "$@" python3 "$checked" "$agent"
