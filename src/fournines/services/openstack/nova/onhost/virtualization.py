"""Whether this host's KVM really runs guests, as options of nova-compute in /run/fournines-found/virtualization.conf.

A processor may have it, /dev/kvm may open, and guests still hang: so one is started, first without it, then with it. It
is a boot sector that switches the processor to 64 bit, writes to memory there, and says so by a port. Where it takes
several times as much of a core with KVM as without, KVM is of no use: a nested one took 2.1 to 2.5 s for it, emulation
0.1 s, and it hangs kernels. By the clock, with 2 s allowed in any case, it passed once, and the next guest on that host
never ran. Asked once a boot: what is in /run is gone with it.

virtualization.py            probes and writes the file; before libvirtd
                  require    the same, and exits 1 unless KVM works; before nova-compute, unless emulation is allowed
                  lacks HOST exits 0 and prints why if KVM is known not to work; changes nothing, needs no package
                  facts      prints {kvm: true, false or null before the probe, why}
"""

import contextlib
import json
import os
import resource
import struct
import subprocess
import sys
import tempfile

FOUND = "/run/fournines-found/virtualization.conf"
KVM = "/dev/kvm"
ROOT = "/"
"""Of /proc, /sys, /run and /lib."""
REMEDY = (
    "enable VT-x or AMD-V in the firmware (in a VM: nested virtualization) and reboot the host; or, to run guests by "
    "slow emulation, set services.nova-compute.allow_emulation: true"
)
_MODULES = {"vmx": "kvm_intel", "svm": "kvm_amd"}
_WHY = "# No KVM: "
_SAID = 0x2A
EXIT = (_SAID << 1) | 1
"""What qemu's isa-debug-exit makes of it."""
_PORT = 0xF4
_MORE = 5
"""So many times what emulation takes of a core, and KVM is of no use."""
_BOUND = 20.0
"""Seconds: with a KVM that hangs, the guest never ends."""


def boot_sector() -> bytes:
    """512 bytes: real mode, page tables at 0x1000 that map the first 2 MiB, long mode, `out`."""
    gdt_at = 0x7C00 + 0x100
    code16 = bytes.fromhex(
        "fa"  # cli
        "31c0"  # xor ax, ax
        "8ed8"  # mov ds, ax
        "8ec0"  # mov es, ax
        "bf0010"  # mov di, 0x1000
        "b90018"  # mov cx, 0x1800
        "fc"  # cld
        "f3ab"  # rep stosw: 12 KiB of zeros
        "c70600100320"  # mov word [0x1000], 0x2003: PML4 -> 0x2000
        "c70600200330"  # mov word [0x2000], 0x3003: PDPT -> 0x3000
        "c70600308300"  # mov word [0x3000], 0x0083: 2 MiB page at 0
    )
    code16 += b"\x0f\x01\x16" + struct.pack("<H", gdt_at + 0x18)  # lgdt [gdtr]
    code16 += bytes.fromhex(
        "0f20e0"  # mov eax, cr4
        "6683c820"  # or eax, 1 << 5: PAE
        "0f22e0"  # mov cr4, eax
        "66b800100000"  # mov eax, 0x1000
        "0f22d8"  # mov cr3, eax
        "66b9800000c0"  # mov ecx, EFER
        "0f32"  # rdmsr
        "660d00010000"  # or eax, 1 << 8: long mode
        "0f30"  # wrmsr
        "0f20c0"  # mov eax, cr0
        "660d01000080"  # or eax, paging and protection
        "0f22c0"  # mov cr0, eax
    )
    code64_at = 0x7C00 + len(code16) + 5
    code16 += b"\xea" + struct.pack("<HH", code64_at, 8)  # jmp 8:code64
    code64 = bytes.fromhex(
        "48b8efcdab8967452301"  # mov rax, 0x0123456789abcdef
        "48a30080000000000000"  # mov [0x8000], rax
        "4831db"  # xor rbx, rbx
        "488b1c2500800000"  # mov rbx, [0x8000]
        "4839d8"  # cmp rax, rbx
        "7504"  # jne over the next two
    )
    code64 += bytes([0xB0, _SAID, 0xE6, _PORT])  # mov al, 0x2a; out 0xf4, al
    code64 += bytes.fromhex("f4ebfd")  # hlt; jmp to it
    gdt = struct.pack("<QQQ", 0, 0x00209A0000000000, 0x0000920000000000) + struct.pack("<HI", 23, gdt_at)
    code = code16 + code64
    assert len(code) <= 0x100  # noqa: S101
    return (code.ljust(0x100, b"\0") + gdt).ljust(510, b"\0") + b"\x55\xaa"


def _spent() -> float:
    """Seconds of a core that programs took which this one started and which have ended."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def runs(accelerator: str, bound: float) -> "float | None":
    """Seconds of a core that qemu takes to run that guest with that accelerator; None: it did not within the bound."""
    before = _spent()
    with tempfile.NamedTemporaryFile(suffix=".img") as disk:
        disk.write(boot_sector().ljust(1 << 20, b"\0"))
        disk.flush()
        argv = [
            *("qemu-system-x86_64", "-accel", accelerator, "-machine", "pc", "-m", "32", "-display", "none"),
            *(
                "-nodefaults",
                "-no-user-config",
                "-no-reboot",
                "-drive",
                f"file={disk.name},format=raw,if=ide,snapshot=on",
            ),
            *("-device", f"isa-debug-exit,iobase={_PORT:#x},iosize=4"),
        ]
        try:
            done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, timeout=bound, check=False)
        except (subprocess.TimeoutExpired, OSError):
            return None
        return _spent() - before if done.returncode == EXIT else None


def _read(path: str) -> str:
    try:
        with open(os.path.join(ROOT, path), encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def module() -> "str | None":
    """The kernel module for this CPU; None: it has no virtualization extensions."""
    flags = next((line for line in _read("proc/cpuinfo").splitlines() if line.startswith("flags")), "").split()
    return next((name for flag, name in _MODULES.items() if flag in flags), None)


def unusable() -> str:
    """Why /dev/kvm cannot be opened; empty: it can."""
    try:
        os.close(os.open(KVM, os.O_RDWR | os.O_CLOEXEC))
    except FileNotFoundError:
        if module() is None:
            return "the CPU has neither the vmx nor the svm flag: virtualization is unsupported or off in the firmware"
        if _read("run/systemd/container"):
            return f"the host is a container without {KVM}"
        return f"there is no {KVM}: the module {module()} is not loaded (see dmesg)"
    except OSError as error:
        return f"{KVM} cannot be opened: {error.strerror}"
    return ""


def loadable() -> bool:
    """Whether all that is missing may be the kernel module, which is there to be loaded."""
    name = module()
    if name is None or os.path.exists(KVM) or _read("run/systemd/container"):
        return False
    return f"/{name}.ko" in _read(f"lib/modules/{os.uname().release}/modules.dep").replace("-", "_")


def options(why: str) -> str:
    """`why` KVM is of no use; empty: it works. Without it, a guest's translated code takes 256 MB at most, and its
    processor is what qemu can do: Nova refuses to start with `cpu_models` left over from the cloud file.

    When that is full, qemu translates all anew. The demo's guest fills 70 MB; with 32 it did so six times in 25
    minutes, and then answered after 0.6 s on fast cores, not 0.06.
    """
    if not why:
        return "[libvirt]\nvirt_type = kvm\n"
    return f"{_WHY}{why}\n[libvirt]\nvirt_type = qemu\ncpu_mode = none\ncpu_models =\ntb_cache_size = 256\n"


def found() -> "str | None":
    """Why the probe of this boot found KVM of no use; empty: it works; None: there was no probe yet."""
    lines = _read(FOUND).splitlines()
    if not lines:
        return None
    if "virt_type = kvm" in lines:
        return ""
    if lines[0].startswith(_WHY):
        return lines[0].removeprefix(_WHY)
    return unusable() or "KVM failed the test guest at boot"


def probe() -> str:
    """Runs the guest and writes the file. Returns why KVM is of no use; empty: it works."""
    if loadable():
        # A failure shows below, as a device that is still missing.
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            subprocess.run(["modprobe", str(module())], stdin=subprocess.DEVNULL, timeout=20, check=False)
    emulated = runs("tcg", 60)
    if emulated is None:
        sys.exit("qemu runs no guest on this host, not even by its own emulation")
    if not (why := unusable()):
        real = runs("kvm", _BOUND)
        if real is None:
            why = "a test guest fails or hangs under KVM"
        elif real > _MORE * emulated:
            why = f"a test guest takes {real:.1f} s of CPU under KVM and {emulated:.1f} s by emulation"
    os.makedirs(os.path.dirname(FOUND), exist_ok=True)
    with open(f"{FOUND}.{os.getpid()}", "w") as file:
        file.write(options(why))
    os.rename(file.name, FOUND)
    print(f"no usable KVM: {why}" if why else "KVM works")
    return why


def lacks() -> str:
    """Why KVM is known not to work, without running anything; empty: it works, or may."""
    why = found()
    if why is not None:
        return why
    return "" if loadable() else unusable()


def main(what: str = "probe", host: str = "") -> int:
    if what == "facts":
        why = found()
        print(json.dumps({"kvm": None if why is None else not why, "why": why or ""}))
    elif what == "lacks":
        if not (why := lacks()):
            return 1
        print(f"{host} has no usable KVM: {why}")
    elif what == "require":
        # Probed again after a failure: the cause may be gone without a reboot.
        if found() != "" and (why := probe()):
            sys.exit(f"nova-compute is not started without KVM: {why}. Remedy: {REMEDY}")
    elif found() is None:
        probe()
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
