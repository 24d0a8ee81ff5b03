#!/bin/bash
# OCF agent ocf:fournines:vip: an address that moves between hosts without cutting a connection.
#
# Every controller has the VIP on its loopback, and an HAProxy that serves it. The VIP's holder has it on its network
# too and so answers ARP for it. When it leaves a host (`stop`), connections stay where they are:
#
#   - until its neighbours have heard of the next holder, the old one takes new connections too, and serves them;
#   - it says in a node attribute that it has left, and the next holder passes on to it, for KEEP seconds, what
#     belongs to no connection of its own. Answers go straight to the client.
#
# Where several have left, one is asked after the other. A packet's TTL names those that are still to be asked; the last
# one resets what is not its own either, so that no client waits for a connection that nobody has. After a crash there is
# no such attribute, and the holder itself resets it.
#
# A holder knows its own connections by a mark: a socket inherits that of its SYN (tcp_fwmark_accept). What is no
# connection's is found to belong to the listener, which has none.

SEND_ARP=/usr/libexec/heartbeat/send_arp
DEPLOYED=/var/lib/fournines/haproxy-served
HEALTH=/dev/tcp/127.0.0.1/8404
ATTRIBUTE=vip-left
PATIENCE=${OCF_RESKEY_patience:-2}
KEEP=900
MARK=0x9999
# TTL of what has nobody left to ask. Higher ones have a bit for each host, of MOST: no packet from anywhere comes with
# these, for systems begin at 64, 128 or 255, and no way has 60 hops.
ASKED=130
MOST=6
NODES=/etc/corosync/corosync.conf

OCF_SUCCESS=0 OCF_ERR_GENERIC=1 OCF_ERR_UNIMPLEMENTED=3 OCF_NOT_RUNNING=7

meta_data() {
    cat <<'XML'
<?xml version="1.0"?>
<resource-agent name="vip" version="1.0">
<version>1.1</version>
<longdesc lang="en">An address that moves between hosts without cutting a connection, next to an HAProxy.</longdesc>
<shortdesc lang="en">Virtual address, moved gracefully</shortdesc>
<parameters>
<parameter name="ip" required="1" unique="1">
<longdesc lang="en">The IPv4 address.</longdesc><shortdesc lang="en">Address</shortdesc><content type="string"/>
</parameter>
<parameter name="cidr_netmask" required="1">
<longdesc lang="en">Length of its network's prefix.</longdesc><shortdesc lang="en">Prefix</shortdesc><content type="string"/>
</parameter>
<parameter name="patience">
<longdesc lang="en">Seconds that the HAProxy of this host is given to answer when it is monitored.</longdesc>
<shortdesc lang="en">Patience</shortdesc><content type="integer" default="2"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="30s"/>
<action name="stop" timeout="20s"/>
<action name="monitor" timeout="10s" interval="1s"/>
<action name="validate-all" timeout="10s"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
XML
}

# The controllers, in the same order on all of them.
controllers() {
    mapfile -t -n $MOST names < <(sed -n 's/^ *name: *//p' $NODES)
    mapfile -t -n $MOST addresses < <(sed -n 's/^ *ring0_addr: *//p' $NODES)
}

# Whether the HAProxy of this host answers within $1 seconds; also where none ever did: a cloud is being built.
serves() {
    local end=$((SECONDS + $1))
    [ -e $DEPLOYED ] || return 0
    until timeout "$PATIENCE" bash -c "exec 3<>$HEALTH && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && read -r _ <&3" 2>/dev/null; do
        [ $SECONDS -lt $end ] || return 1
        sleep 0.1
    done
}

# Bits of the other hosts that the VIP left within KEEP seconds.
left() {
    local now host value bits=0 number
    now=$(date +%s)
    while read -r host value; do
        for number in "${!names[@]}"; do
            if [ "${names[number]}" = "$host" ] && [ "$host" != "$(uname -n)" ] && [ $((now - value)) -lt $KEEP ]; then
                bits=$((bits | 1 << number))
            fi
        done
    done < <(timeout 2 attrd_updater --name $ATTRIBUTE --query --all 2>/dev/null |
        sed -n 's/.*host="\([^"]*\)" value="\([0-9]*\)".*/\1 \2/p')
    echo $bits
}

# What becomes of a packet that the hosts of these bits are still to be asked about.
ask() {
    local number
    for number in "${!names[@]}"; do
        if [ $(($1 >> number & 1)) = 1 ]; then
            # Passing it on takes one off.
            echo "ip ttl set $((ASKED + ($1 & ~(1 << number)) + 1)) counter dup to ${addresses[number]} drop"
            return
        fi
    done
    echo "counter accept"
}

# The packets to the VIP: new connections are marked; what a client sends that belongs to none has the rule given.
rules() {
    local ip=$OCF_RESKEY_ip bits passed=
    for ((bits = 0; bits < 1 << ${#names[@]}; bits++)); do
        passed+="ip ttl $((ASKED + bits)) $(ask $bits)"$'\n        '
    done
    nft -f - <<NFT
table ip fournines_vip
delete table ip fournines_vip
table ip fournines_vip {
    set now { type ipv4_addr; flags timeout; elements = { $ip timeout ${KEEP}s } }
    chain prerouting {
        type filter hook prerouting priority mangle;
        # This host's own: both ends have the VIP as their address.
        iif lo accept
        ip daddr $ip tcp flags & (syn|ack) == syn meta mark set $MARK
        ip daddr @now tcp flags & syn == 0 socket mark 0 jump strangers
    }
    chain strangers {
        $passed$1
    }
}
NFT
}

# The interface that has the VIP for the network to find; none: another host has it.
carrier() {
    ip -oneline -4 address show to "$OCF_RESKEY_ip" | awk '$2 != "lo" { print $2; exit }'
}

# The interface of the narrowest network that it belongs to.
interface() {
    ip -oneline -4 route show match "$OCF_RESKEY_ip" scope link | sort -t / -k 2nr | sed -n 's/.* dev \([^ ]*\).*/\1/p;q'
}

# By hand, not by ocf:heartbeat:IPaddr2, which takes 0.2 s more of every failover.
start() {
    local at
    serves 10 || { echo "the HAProxy of this host does not answer" >&2; return $OCF_ERR_GENERIC; }
    at=$(interface)
    [ -n "$at" ] || { echo "no interface is in the network of $OCF_RESKEY_ip" >&2; return $OCF_ERR_GENERIC; }
    controllers
    rules "$(ask "$(left)")" || return $OCF_ERR_GENERIC
    ip address replace "$OCF_RESKEY_ip/$OCF_RESKEY_cidr_netmask" brd + dev "$at" || return $OCF_ERR_GENERIC
    # Three times, 0.2 s between: neighbours that miss one ask the host that had it, and that one may be gone.
    $SEND_ARP -i 200 -r 3 -p /run/fournines-vip-arp "$at" "$OCF_RESKEY_ip" auto not_used not_used >/dev/null 2>&1 &
}

stop() {
    local at
    at=$(carrier)
    [ -n "$at" ] || return $OCF_SUCCESS
    # Private: it is no business of the scheduler's. Who hears nobody on this network is not asked on it either: clients
    # would wait for an answer to what the next holder may reset.
    timeout 2 attrd_updater --name unfit --query 2>/dev/null | grep -q 'value="alone"' ||
        timeout 5 attrd_updater --private --name $ATTRIBUTE --update "$(date +%s)"
    controllers
    # Clients that have not heard of the next holder ask it when they try again.
    rules drop
    ip address delete "$OCF_RESKEY_ip/$OCF_RESKEY_cidr_netmask" dev "$at" || return $OCF_ERR_GENERIC
}

monitor() {
    [ -n "$(carrier)" ] || return $OCF_NOT_RUNNING
    serves "$PATIENCE" || return $OCF_ERR_GENERIC
}

case $1 in
start | stop)
    # Pacemaker gives agents an ordinary priority. On a starved host a stop then took 11 s; after 20 the host is fenced.
    renice --priority -15 --pid $$ >/dev/null 2>&1
    $1
    ;;
monitor) monitor ;;
meta-data) meta_data ;;
validate-all) [ -n "$(interface)" ] ;;
*) exit $OCF_ERR_UNIMPLEMENTED ;;
esac
exit $?
