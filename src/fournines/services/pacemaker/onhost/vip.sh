#!/bin/bash
# OCF agent ocf:fournines:vip: a VIP that moves between hosts without breaking established connections.
#
# Every controller has the VIP on its loopback, and an HAProxy that serves it. The holder also has it on its network
# interface, and so answers ARP for it. When the VIP leaves a host (`stop`), connections stay on that host:
#
#   - until the neighbours' ARP caches are updated, the old holder also accepts and serves new connections;
#   - the old holder records the time in a node attribute. For FORWARD_S seconds, the new holder forwards to it all
#     packets that match no local connection. Replies go directly to the client.
#
# With several former holders, a packet visits each in turn, and its TTL encodes those still to visit. The last one
# resets an unknown connection, so that the client does not hang. After a crash there is no attribute, and the new
# holder sends the reset itself.
#
# A host recognises its own connections by a mark, which a socket inherits from its SYN (tcp_fwmark_accept). A packet
# that matches no connection matches the listening socket, which has no mark.
#
# A public VIP has the parameter `subnet`, and may be an IPv6 address. Its replies leave through its own network,
# whatever the host's default route: they have a routing table of their own, which stays when the VIP leaves
# (`haproxy/onhost/public_loopback.sh` removes it). It also leaves a host that loses its link to that network.

SEND_ARP=/usr/libexec/heartbeat/send_arp
SEND_UA=/usr/libexec/heartbeat/send_ua
DEPLOYED=/var/lib/fournines/haproxy-served
HEALTH=/dev/tcp/127.0.0.1/8404
NAME=${OCF_RESOURCE_INSTANCE:-vip}
ATTRIBUTE=$NAME-left
TABLE=9999
CHECK_TIMEOUT_S=${OCF_RESKEY_patience:-2}
FORWARD_S=900
MARK=0x9999
# The TTL of a packet with no host left to visit; higher values add one bit for each of MAX_HOSTS hosts. Other packets
# never have these values: TTLs start at 64, 128 or 255, and no path has 60 hops.
TTL_BASE=130
MAX_HOSTS=6
NODES=/etc/corosync/corosync.conf

case $OCF_RESKEY_ip in
*:*) VERSION=6 FAMILY=ip6 TTL=hoplimit ;;
*) VERSION=4 FAMILY=ip TTL=ttl ;;
esac

OCF_SUCCESS=0 OCF_ERR_GENERIC=1 OCF_ERR_UNIMPLEMENTED=3 OCF_NOT_RUNNING=7

meta_data() {
    cat <<'XML'
<?xml version="1.0"?>
<resource-agent name="vip" version="1.0">
<version>1.2</version>
<longdesc lang="en">A virtual IP for HAProxy that moves between hosts without breaking connections.</longdesc>
<shortdesc lang="en">Virtual address, moved gracefully</shortdesc>
<parameters>
<parameter name="ip" required="1" unique="1">
<longdesc lang="en">The address.</longdesc><shortdesc lang="en">Address</shortdesc><content type="string"/>
</parameter>
<parameter name="cidr_netmask" required="1">
<longdesc lang="en">The prefix length of the network.</longdesc><shortdesc lang="en">Prefix</shortdesc><content type="string"/>
</parameter>
<parameter name="subnet">
<longdesc lang="en">For a public VIP: the IPv4 subnet of its network, which identifies the interface.</longdesc>
<shortdesc lang="en">Subnet</shortdesc><content type="string"/>
</parameter>
<parameter name="gateway">
<longdesc lang="en">For a public VIP: the router for its replies.</longdesc>
<shortdesc lang="en">Gateway</shortdesc><content type="string"/>
</parameter>
<parameter name="patience">
<longdesc lang="en">Seconds that the monitor waits for a response from this host's HAProxy.</longdesc>
<shortdesc lang="en">Health check timeout</shortdesc><content type="integer" default="2"/>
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
    mapfile -t -n $MAX_HOSTS names < <(sed -n 's/^ *name: *//p' $NODES)
    mapfile -t -n $MAX_HOSTS addresses < <(sed -n 's/^ *ring0_addr: *//p' $NODES)
}

# Succeeds if this host's HAProxy responds within $1 seconds, or has never run, as during the first deployment.
haproxy_responds() {
    local end=$((SECONDS + $1))
    [ -e $DEPLOYED ] || return 0
    until timeout "$CHECK_TIMEOUT_S" bash -c "exec 3<>$HEALTH && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && read -r _ <&3" 2>/dev/null; do
        [ $SECONDS -lt $end ] || return 1
        sleep 0.1
    done
}

# A bit mask of the other hosts that released the VIP within FORWARD_S seconds.
former_holders() {
    local now host value bits=0 number
    now=$(date +%s)
    while read -r host value; do
        for number in "${!names[@]}"; do
            if [ "${names[number]}" = "$host" ] && [ "$host" != "$(uname -n)" ] && [ $((now - value)) -lt $FORWARD_S ]; then
                bits=$((bits | 1 << number))
            fi
        done
    done < <(timeout 2 attrd_updater --name $ATTRIBUTE --query --all 2>/dev/null |
        sed -n 's/.*host="\([^"]*\)" value="\([0-9]*\)".*/\1 \2/p')
    echo $bits
}

# The next hop to the controller of that number. Hosts need no IPv6 address of their own: a holder gives itself a
# link-local one, derived from its management address.
next_hop() {
    if [ $VERSION = 4 ]; then echo "${addresses[$1]}"; else echo "fe80::${addresses[$1]} device \"$at\""; fi
}

# The nftables action for a packet that has yet to visit the hosts in that bit mask.
forward_rule() {
    local number
    for number in "${!names[@]}"; do
        if [ $(($1 >> number & 1)) = 1 ]; then
            # Forwarding decrements the TTL.
            echo "$FAMILY $TTL set $((TTL_BASE + ($1 & ~(1 << number)) + 1)) counter dup to $(next_hop "$number") drop"
            return
        fi
    done
    echo "counter accept"
}

# Marks new connections to the VIP, and applies the action $1 to client packets that match no local connection.
rules() {
    local ip=$OCF_RESKEY_ip table="$FAMILY fournines_${NAME//-/_}" bits passed=
    for ((bits = 0; bits < 1 << ${#names[@]}; bits++)); do
        passed+="$FAMILY $TTL $((TTL_BASE + bits)) $(forward_rule $bits)"$'\n        '
    done
    nft -f - <<NFT
table $table
delete table $table
table $table {
    set now { type ipv${VERSION}_addr; flags timeout; elements = { $ip timeout ${FORWARD_S}s } }
    chain prerouting {
        type filter hook prerouting priority mangle;
        # Local connections, where both ends have the VIP as their address.
        iif lo accept
        $FAMILY daddr $ip tcp flags & (syn|ack) == syn meta mark set $MARK
        $FAMILY daddr @now tcp flags & syn == 0 socket mark 0 jump strangers
    }
    chain strangers {
        $passed$1
    }
}
NFT
}

# The network interface that has the VIP; empty if this host is not the holder.
holding_interface() {
    local name
    while read -r _ name _; do
        [ "$name" = lo ] || { echo "$name"; return; }
    done <<<"$(ip -oneline -$VERSION address show to "$OCF_RESKEY_ip")"
}

# The interface of the most specific network that contains the VIP.
interface() {
    ip -oneline -4 route show match "${OCF_RESKEY_subnet:-$OCF_RESKEY_ip}" scope link | sort -t / -k 2nr |
        sed -n 's/.* dev \([^ ]*\).*/\1/p;q'
}

is_public() {
    [ -n "$OCF_RESKEY_subnet" ]
}

# Succeeds if $at has carrier. An Open vSwitch bridge has it regardless, so ask its port too, which has the same MAC.
has_link() {
    ip -oneline link show | awk -v at="$at" '
        { name = $2; sub(/[@:].*/, "", name); up[name] = /LOWER_UP/ }
        match($0, /link.ether [^ ]*/) { mac[name] = substr($0, RSTART, RLENGTH) }
        END {
            if (at ~ /^br-/) for (name in mac) if (name != at && mac[name] == mac[at]) { ports++; live += up[name] }
            exit !(up[at] && (live || !ports))
        }'
}

has_rule() {
    [ -n "$(ip -$VERSION rule show from "$OCF_RESKEY_ip" table $TABLE)" ]
}

has_routes() {
    has_rule && [ -n "$(ip -$VERSION route show table $TABLE dev "$at" 2>/dev/null)" ]
}

add_routes() {
    local on_link=$OCF_RESKEY_subnet number
    if [ $VERSION = 6 ]; then
        on_link=$OCF_RESKEY_ip/$OCF_RESKEY_cidr_netmask
        for number in "${!names[@]}"; do
            [ "${names[number]}" = "$(uname -n)" ] || continue
            ip address replace "fe80::${addresses[number]}/64" dev "$at" nodad
        done
    fi
    ip -$VERSION route replace "$on_link" dev "$at" table $TABLE || return
    if [ -n "$OCF_RESKEY_gateway" ]; then
        ip -$VERSION route replace default via "$OCF_RESKEY_gateway" dev "$at" table $TABLE || return
    fi
    has_rule || ip -$VERSION rule add from "$OCF_RESKEY_ip" table $TABLE priority $TABLE
}

# Adds the VIP to $at and announces it three times, 0.2 s apart: a neighbour that misses that keeps sending to the old,
# possibly dead, holder.
claim() {
    local ip=$OCF_RESKEY_ip prefix=$OCF_RESKEY_cidr_netmask
    if [ $VERSION = 4 ]; then
        ip address replace "$ip/$prefix" brd + dev "$at" || return
    else
        # Duplicate address detection would add a second, and fail while an isolated holder still has the address.
        ip address replace "$ip/$prefix" dev "$at" nodad preferred_lft 0 || return
    fi
    if is_public; then add_routes || return; fi
    announce 3
}

# Sends $1 gratuitous ARP requests or neighbour advertisements, in the background.
announce() {
    local ip=$OCF_RESKEY_ip
    if [ $VERSION = 4 ]; then
        $SEND_ARP -i 200 -r "$1" -p "/run/fournines-$NAME-arp$1" "$at" "$ip" auto not_used not_used >/dev/null 2>&1 &
    else
        $SEND_UA -i 200 -c "$1" "$ip" "$OCF_RESKEY_cidr_netmask" "$at" >/dev/null 2>&1 &
    fi
}

# Does not use ocf:heartbeat:IPaddr2, which adds 0.2 s to every failover.
start() {
    local at
    haproxy_responds 10 || { echo "this host's HAProxy does not respond" >&2; return $OCF_ERR_GENERIC; }
    at=$(interface)
    [ -n "$at" ] || { echo "no interface is in the network of $OCF_RESKEY_ip" >&2; return $OCF_ERR_GENERIC; }
    if is_public && ! has_link; then echo "$at has no carrier" >&2; return $OCF_ERR_GENERIC; fi
    controllers
    rules "$(forward_rule "$(former_holders)")" || return $OCF_ERR_GENERIC
    claim || return $OCF_ERR_GENERIC
}

stop() {
    local at
    at=$(holding_interface)
    [ -n "$at" ] || return $OCF_SUCCESS
    # The attribute is private, so that it does not trigger the scheduler. A host that is isolated on this network does
    # not set it: forwarded packets would be lost, and clients would hang instead of getting a reset.
    timeout 2 attrd_updater --name unfit --query 2>/dev/null | grep -q 'value="alone"' ||
        { is_public && ! has_link; } ||
        timeout 5 attrd_updater --private --name $ATTRIBUTE --update "$(date +%s)"
    controllers
    # Drop unknown packets: clients with a stale ARP entry reach the new holder when they retransmit.
    rules drop
    ip address delete "$OCF_RESKEY_ip/$OCF_RESKEY_cidr_netmask" dev "$at" || return $OCF_ERR_GENERIC
}

monitor() {
    local at
    at=$(holding_interface)
    [ -n "$at" ] || return $OCF_NOT_RUNNING
    if is_public; then
        # The internal VIP is on this host too, and its monitor checks HAProxy.
        has_link || { echo "$at has no carrier" >&2; return $OCF_ERR_GENERIC; }
        # The routes vanish when the address moves to a bridge, or a network manager restarts.
        has_routes || { controllers && claim; } || return $OCF_ERR_GENERIC
    else
        haproxy_responds "$CHECK_TIMEOUT_S" || return $OCF_ERR_GENERIC
    fi
    # Both sides of a split pair have quorum. The loser claims the VIP before it is fenced, and neighbours would keep
    # sending to it until their ARP entries expire.
    if [[ -e $NODES && $(<$NODES) = *two_node* ]]; then announce 1; fi
}

case $1 in
start | stop)
    # Agents run at normal priority. On a CPU-starved host a stop then took 11 s, and after 20 s the host is fenced.
    renice --priority -15 --pid $$ >/dev/null 2>&1
    $1
    ;;
monitor) monitor ;;
meta-data) meta_data ;;
validate-all) [ -n "$(interface)" ] ;;
*) exit $OCF_ERR_UNIMPLEMENTED ;;
esac
exit $?
