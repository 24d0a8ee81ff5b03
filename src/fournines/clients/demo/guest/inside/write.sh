#!/bin/sh
# GET /cgi-bin/write: writes to the disk, waits until the disk has it, and says how long both took.
. /lib/guest/since.sh
start=$EPOCHREALTIME
# Only the mounted disk has lost+found.
wrong='no disk'
if [ -d /data/lost+found ] && wrong=$(dd if=/proc/uptime of=/data/asked conv=fsync status=none 2>&1); then
    since "$start"
    printf 'Content-Type: application/json\r\n\r\n{"microseconds": %d}\n' "$took"
else
    printf 'Status: 503 Service Unavailable\r\nContent-Type: text/plain\r\n\r\n%s\n' "not written: $wrong"
fi
