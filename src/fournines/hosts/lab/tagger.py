"""A switch's access port: copies frames between two taps, with an 802.1Q tag on one of them.

    tagger.py VLAN UNTAGGED_TAP TAGGED_TAP

Minimal kernels have neither VLAN devices nor VLAN filtering on bridges. A tap has no offloads, so frames arrive here
segmented and with their checksums. The program ends when a tap is deleted.
"""

import contextlib
import fcntl
import os
import select
import struct
import sys

_TUNSETIFF, _TAP_WITHOUT_HEADER = 0x400454CA, 0x1002
_MACS = 12


def _open(name: str) -> int:
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, _TUNSETIFF, struct.pack("16sH22x", name.encode(), _TAP_WITHOUT_HEADER))
    return tap


def main(vlan: int, untagged: int, tagged: int) -> None:
    tag = struct.pack("!HH", 0x8100, vlan)
    while True:
        for tap in select.select([untagged, tagged], [], [])[0]:
            frame = os.read(tap, 1 << 16)
            macs, rest = frame[:_MACS], frame[_MACS:]
            # A tap that is down drops the frame.
            with contextlib.suppress(OSError):
                if tap == untagged:
                    os.write(tagged, macs + tag + rest)
                elif rest[:2] == tag[:2] and int.from_bytes(rest[2:4]) & 0xFFF == vlan:
                    os.write(untagged, macs + rest[4:])


if __name__ == "__main__":
    main(int(sys.argv[1]), _open(sys.argv[2]), _open(sys.argv[3]))
