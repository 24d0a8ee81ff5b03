#!/bin/sh
# fence_ipmilan would put the password on ipmitool's command line. So it gets none, and runs an ipmitool that takes the
# password from the environment. The metadata is cached for the reason given in fence_bmc.sh.
cache=/var/lib/fournines/fence_ipmilan.xml
agent=/usr/sbin/fence_ipmilan
ipmitool=/usr/local/lib/fournines/ipmitool
if [ "$1" = remember ]; then
    # Pacemaker's controller reads it as hacluster.
    [ "$cache" -nt "$agent" ] || { "$agent" -o metadata >"$cache.new" && mv "$cache.new" "$cache"; }
    exec chmod 644 "$cache"
fi
[ $# -gt 0 ] && exec "$agent" "$@"
options=$(cat)
case "$options" in
*action=metadata*) [ -s "$cache" ] && exec cat "$cache" ;;
*action=monitor*) set -- nice -n 10 ;;
esac
script=$(printf '%s\n' "$options" | sed -n 's/^password_script=//p')
if [ -n "$script" ]; then
    IPMITOOL_PASSWORD=$("$script") || exit 1
    export IPMITOOL_PASSWORD
fi
printf '%s\n' "$options" "ipmitool_path=$ipmitool" | grep -v '^password_script=' | "$@" "$agent"
