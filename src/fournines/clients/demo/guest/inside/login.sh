#!/bin/sh
# Prepares the guest for logins. /run/ssh/host_key comes last; without it, the next connection runs this again.
. /lib/guest/identity.sh

fail() {
    echo "$1"
    exit 1
}

# Only the mounted disk has lost+found.
[ -d /data/lost+found ] || fail "the data partition is not mounted"
if [ ! -d /usr/bin ]; then
    read -r device </run/device
    mount -t ext4 -o ro "${device}3" /usr || fail "cannot mount /usr"
    busybox --install -s /bin
    mkdir -p /dev/pts /run/ssh /run/drive
    mount -t devpts devpts /dev/pts
    ln -s /proc/self/fd /dev/fd
    # Dropbear refuses keys below a folder that others may write to.
    chmod 755 /
    # Controllers first, then the drives that they found.
    modprobe -qa $(cat /sys/bus/pci/devices/*/modalias /sys/bus/virtio/devices/*/modalias)
    modprobe -qa $(cat /sys/bus/scsi/devices/*/modalias 2>/dev/null) 2>/dev/null
fi

told=
if drive=$(/usr/bin/blkid -L config-2) && mount -t iso9660,vfat -o ro "$drive" /run/drive; then
    told=$(tr -d '\n' </run/drive/openstack/latest/meta_data.json)
    umount /run/drive
fi
[ -n "$told" ] || told=$(cat /run/meta_data.json 2>/dev/null)
# Clients wait 15 s for the server's version.
[ -n "$told" ] || ask 10
identify || fail "no config drive, and no answer from the metadata service"

# Only the key pair counts, not a key in a property. Properties are strings, so none can look like this object.
string='"([^"\\]|\\.)*"'
printf %s "$told" | grep -oE "\"public_keys\": *\{ *$string: *$string" |
    grep -oE '(ssh-rsa|ssh-ed25519|ecdsa-sha2-nistp[0-9]+) AAAA[A-Za-z0-9+/=]+' >/run/ssh/authorized_keys

# /tmp and /home lead here, so their files survive a reboot and are part of a snapshot.
mkdir -p /data/tmp /data/home/nines /data/ssh && chmod 1777 /data/tmp && chown nines:nines /data/home/nines ||
    fail "cannot write to the data partition"
# Named by the server's id: a reboot keeps the host key, and a guest made from a snapshot gets its own.
key=/data/ssh/$uuid
if [ ! -s "$key" ]; then
    rm -f /data/ssh/*
    /usr/bin/dropbearkey -t ed25519 -f "$key" >/dev/null || fail "cannot make a host key"
fi
ln -s "$key" /run/ssh/host_key
echo "nines guest: ssh is ready, authorized keys: $(wc -l </run/ssh/authorized_keys)" >/dev/console
