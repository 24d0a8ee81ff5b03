#!/bin/sh
# Runs once, before anything of inittab. The modules' names are in the order in which they can be loaded.
/bin/busybox mount -t proc proc /proc
# From here on the shell finds BusyBox's programs by /proc/self/exe.
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
load() {
    while read -r module; do
        insmod "/lib/modules/$module" || echo "nines guest: cannot load $module"
    done <"/lib/modules/$1"
}
load order
if [ -e /dev/vda3 ]; then
    echo /dev/vda >/run/device
else
    load order-scsi
    echo /dev/sda >/run/device
fi
ip link set lo up
hostname guest
