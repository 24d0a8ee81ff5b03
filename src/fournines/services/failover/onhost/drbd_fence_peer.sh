#!/bin/bash
# DRBD's fence-peer handler: crm-fence-peer.sh, with node states in the format that it understands.
#
# Since Pacemaker 2.1.7 they are timestamps, or 0. drbd-utils 9.22 expects true/false and online/offline. It would
# recognise neither a live peer nor a fenced one, and suspend all writes until its timeout of 90 s.

cibadmin() (
    set -o pipefail
    command cibadmin "$@" | sed -E '/<node_state / {
        s/ in_ccm="0"/ in_ccm="false"/; s/ in_ccm="[0-9]+"/ in_ccm="true"/
        s/ crmd="0"/ crmd="offline"/; s/ crmd="[0-9]+"/ crmd="online"/
    }'
)
export -f cibadmin
exec "${NINES_FENCE_PEER:-/usr/lib/drbd/crm-fence-peer.sh}" "$@"
