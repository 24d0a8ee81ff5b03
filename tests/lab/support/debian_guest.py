"""A guest image like Debian's `genericcloud`, from the same packages, because a lab may reach only a package mirror.

cloud-init keeps Debian's configuration, but for one host key instead of three. The rest shortens an emulated boot.
"""

import vm_image

USER, SIZE = "debian", 448 << 20
_PACKAGES = (
    *("linux-image-cloud-amd64", "grub-pc-bin", "grub2-common", "initramfs-tools", "zstd", "e2fsprogs"),
    *("systemd-sysv", "systemd-resolved", "udev", "dbus", "netplan.io", "dhcpcd-base", "iproute2", "iputils-ping"),
    *("cloud-init", "cloud-guest-utils", "openssh-server", "sudo"),
)
_OPTIONS = (
    *(f"--dpkgopt=path-exclude=/usr/share/{each}/*" for each in ("doc", "man", "info", "locale")),
    '--essential-hook=mkdir -p "$1/etc/initramfs-tools/conf.d";'
    ' printf "virtio_pci\\nvirtio_blk\\nvirtio_scsi\\nsd_mod\\next4\\n" >"$1/etc/initramfs-tools/modules";'
    ' echo MODULES=list >"$1/etc/initramfs-tools/conf.d/small"',
)
_SETUP = """
rm /etc/ssh/ssh_host_*
: >/etc/machine-id
echo LANG=C.UTF-8 >/etc/locale.conf
ln -sf ../locale.conf /etc/default/locale
systemctl enable systemd-networkd
systemctl disable apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service
echo localhost >/etc/hostname
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
echo '/dev/vda1 / ext4 defaults 0 1' >/etc/fstab
echo 'ssh_genkeytypes: [ed25519]' >/etc/cloud/cloud.cfg.d/90_host_key.cfg
mkdir -p /boot/grub
cp -r /usr/lib/grub/i386-pc /boot/grub
grub-mkimage -O i386-pc -p '(hd0,msdos1)/boot/grub' -o /boot/grub/i386-pc/core.img biosdisk part_msdos ext2
cat >/boot/grub/grub.cfg <<END
linux /vmlinuz root=/dev/vda1 ro console=ttyS0 quiet mitigations=off norandmaps no_timer_check cryptomgr.notests
initrd /initrd.img
boot
END
"""


def ensure():
    """The raw image. Needs the fixture `lab_state`."""
    return vm_image.build(sorted(_PACKAGES), _SETUP, SIZE, _OPTIONS) / "disk.img"
