#!/bin/bash
# OCF agent ocf:fournines:vip-permit: lets this controller announce an anycast VIP (`bgp/onhost/anycast.py`).
#
# As a clone it runs on every node with quorum that is not in standby. A dead node's route is BFD's business.

PERMIT=/run/fournines-vip-permit

case $1 in
start) touch $PERMIT ;;
stop)
    rm -f $PERMIT
    # Never fails, since that would get the host fenced.
    for _ in {1..50}; do
        [ -n "$(ip -oneline -4 address show dev anycast scope global 2>/dev/null)" ] || break
        sleep 0.1
    done
    ;;
monitor) [ -e $PERMIT ] || exit 7 ;;
validate-all) ;;
meta-data)
    cat <<'XML'
<?xml version="1.0"?>
<resource-agent name="vip-permit" version="1.0">
<version>1.1</version>
<longdesc lang="en">Lets this controller announce the anycast VIP by BGP.</longdesc>
<shortdesc lang="en">Permit to announce the VIP</shortdesc>
<parameters/>
<actions>
<action name="start" timeout="60s"/>
<action name="stop" timeout="60s"/>
<action name="monitor" timeout="60s" interval="30s"/>
<action name="validate-all" timeout="10s"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
XML
    ;;
*) exit 3 ;;
esac
