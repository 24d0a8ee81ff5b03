#!/bin/sh
# fence_redfish, run through fence_checked.py, with its metadata cached in a file. Pacemaker's fencer blocks while it
# waits for metadata: on a booting host Python may answer so late that the fencer is killed and the host is fenced.
known=/var/lib/fournines/fence_redfish.xml
agent=/usr/sbin/fence_redfish
checked=/usr/local/lib/fournines/fence_checked.py
if [ "$1" = remember ]; then
    [ "$known" -nt "$agent" ] && exit
    "$agent" -o metadata >"$known.new" && mv "$known.new" "$known"
    exit
fi
[ $# -gt 0 ] && exec "$agent" "$@"
asked=$(cat)
case "$asked" in
*action=metadata*) [ -s "$known" ] && exec cat "$known" ;;
# Pacemaker asks for this when a host was lost, and with it who watched a device: the others have to serve first.
*action=monitor*) set -- nice -n 10 ;;
esac
printf '%s\n' "$asked" | "$@" python3 "$checked" "$agent"
