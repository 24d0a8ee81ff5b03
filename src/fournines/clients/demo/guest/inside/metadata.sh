#!/bin/sh
# Asks who this guest is for up to five minutes from its first lease on; without an answer it stays who DHCP says.
. /lib/guest/identity.sh
until [ -e /run/ready ]; do sleep 0.2; done
tries=0
while [ $tries -lt 100 ]; do
    tries=$((tries + 1))
    # A login may have read the config drive.
    [ ! -e /run/uuid ] || exit
    ask 2
    identify && exit
    sleep 1
done
echo "nines guest: no metadata after $tries requests"
