#!/bin/sh
# Puts the public VIPs on this host's loopback, so that its HAProxy can finish their connections after they have moved.
#
#   public_loopback.sh add ADDRESS...
#   public_loopback.sh remove           also removes the routes and rules that the resource agent (`vip.sh`) left

ADDED=/run/fournines-public-vip
TABLE=9999

add() {
    for address; do
        case $address in
        # Deprecated, so that the host never picks it as the source of its own connections.
        *:*) ip address replace "$address/128" dev lo nodad preferred_lft 0 && echo "$address/128" >>$ADDED ;;
        *) ip address replace "$address/32" dev lo scope host && echo "$address/32" >>$ADDED ;;
        esac || exit 1
    done
}

# Reads the addresses from a file, because the unit already has the new ones when it is restarted.
remove() {
    for address in $(cat $ADDED); do
        ip address delete "$address" dev lo
    done
    for family in -4 -6; do
        while ip $family rule delete priority $TABLE table $TABLE; do :; done
        ip $family route flush table $TABLE
    done
    nft delete table ip fournines_vip_public
    nft delete table ip6 fournines_vip_public6
    rm -f $ADDED
}

case $1 in
add) shift; add "$@" ;;
remove) remove 2>/dev/null ;;
*) exit 2 ;;
esac
