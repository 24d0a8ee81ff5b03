"""Tests whether KVM works on this host, and writes nova-compute's options to /run/fournines-found/virtualization.conf.

Guests can hang even if the CPU has the extensions and /dev/kvm opens. So a test guest runs under emulation and then
under KVM: a boot sector that enters long mode, writes to memory and reports through an I/O port. KVM is rejected if it
takes several times the CPU time of emulation. A nested KVM that hangs guest kernels took 2.1 to 2.5 s, against 0.1 s.
Wall-clock time is too noisy for that test. The result lasts until the next boot.

virtualization.py            probe and write the file; runs before libvirtd
                  require    the same, and exit 1 unless KVM works; runs before nova-compute unless emulation is allowed
                  lacks HOST exit 0 and print the reason if KVM is known not to work; read-only, needs no package
                  facts      print {kvm: true, false, or null before the probe; why}
"""

import contextlib
import json
import os
import resource
import struct
import subprocess
import sys
import tempfile
import time

from fournines.atomic import write_atomic

DETECTED_CONF = "/run/fournines-found/virtualization.conf"
KVM = "/dev/kvm"
ROOT = "/"
"""The root of /proc, /sys, /run and /lib."""
REMEDY = (
    "enable VT-x or AMD-V in the firmware (in a VM: nested virtualization) and reboot the host; or, to run guests by "
    "slow emulation, set services.nova-compute.allow_emulation: true"
)
_MODULES = {"vmx": "kvm_intel", "svm": "kvm_amd"}
_WHY = "# No KVM: "
_SUCCESS = 0x2A
EXIT = (_SUCCESS << 1) | 1
"""The exit status that QEMU's isa-debug-exit device derives from that value."""
_PORT = 0xF4
_MAX_SLOWDOWN = 5
"""KVM is rejected if it takes more than this multiple of the CPU time of emulation."""
_KVM_TIMEOUT_S = 20.0
"""Under a broken KVM the guest never exits. The timeout grows if emulation was slow too, as on a busy host."""
_MAX_TIMEOUT_S = 120.0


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
    code64 += bytes([0xB0, _SUCCESS, 0xE6, _PORT])  # mov al, 0x2a; out 0xf4, al
    code64 += bytes.fromhex("f4ebfd")  # hlt; jmp to it
    gdt = struct.pack("<QQQ", 0, 0x00209A0000000000, 0x0000920000000000) + struct.pack("<HI", 23, gdt_at)
    code = code16 + code64
    assert len(code) <= 0x100  # noqa: S101
    return (code.ljust(0x100, b"\0") + gdt).ljust(510, b"\0") + b"\x55\xaa"


def _children_cpu_seconds() -> float:
    """CPU seconds used by this process's finished children."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def run_test_guest(accelerator: str, timeout: float) -> "float | None":
    """The CPU seconds that QEMU takes for the test guest, or None if the guest fails or times out."""
    before = _children_cpu_seconds()
    with tempfile.NamedTemporaryFile(suffix=".img") as disk:
        disk.write(boot_sector().ljust(1 << 20, b"\0"))
        disk.flush()
        argv = [
            # At boot it competes with every starting daemon.
            *("nice", "-n", "-10"),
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
            done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout, check=False)
        except (subprocess.TimeoutExpired, OSError):
            return None
        return _children_cpu_seconds() - before if done.returncode == EXIT else None


def _read(path: str) -> str:
    try:
        with open(os.path.join(ROOT, path), encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def cpu_flags() -> "list[str]":
    return next((line for line in _read("proc/cpuinfo").splitlines() if line.startswith("flags")), "").split()


def module() -> "str | None":
    """The KVM module for this CPU, or None if it has no virtualization extensions."""
    return next((name for flag, name in _MODULES.items() if flag in cpu_flags()), None)


def unusable() -> str:
    """Why /dev/kvm cannot be opened; empty if it can."""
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
    """Whether /dev/kvm may be missing only because an installed kernel module is not loaded."""
    name = module()
    if name is None or os.path.exists(KVM) or _read("run/systemd/container"):
        return False
    return f"/{name}.ko" in _read(f"lib/modules/{os.uname().release}/modules.dep").replace("-", "_")


def options(why: str) -> str:
    """nova-compute's options. `why` is the reason that KVM is unusable; empty if it works.

    Under emulation `cpu_models` is cleared, since Nova refuses to start with it unless the CPU mode is custom. QEMU's
    translation cache is limited to 256 MB, and is flushed when full. The demo's guest uses 70 MB: with 32 MB it flushed
    six times in 25 minutes, and then responded in 0.6 s instead of 0.06 s.
    """
    if not why:
        return "[libvirt]\nvirt_type = kvm\n"
    return f"{_WHY}{why}\n[libvirt]\nvirt_type = qemu\ncpu_mode = none\ncpu_models =\ntb_cache_size = 256\n"


def last_result() -> "str | None":
    """Why this boot's probe rejected KVM; empty if KVM works; None if there was no probe yet."""
    lines = _read(DETECTED_CONF).splitlines()
    if not lines:
        return None
    if "virt_type = kvm" in lines:
        return ""
    if lines[0].startswith(_WHY):
        return lines[0].removeprefix(_WHY)
    return unusable() or "KVM failed the test guest at boot"


def probe() -> str:
    """Runs the test guest and writes the file. Returns why KVM is unusable; empty if it works."""
    if loadable():
        # A failure shows below as a missing device.
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            subprocess.run(["modprobe", str(module())], stdin=subprocess.DEVNULL, timeout=20, check=False)
    began = time.monotonic()
    emulated = run_test_guest("tcg", _MAX_TIMEOUT_S)
    if emulated is None:
        sys.exit("QEMU cannot run a test guest on this host, not even by emulation")
    if not (why := unusable()):
        patience = min(_MAX_SLOWDOWN * (time.monotonic() - began), _MAX_TIMEOUT_S)
        with_kvm = run_test_guest("kvm", max(_KVM_TIMEOUT_S, patience))
        if with_kvm is None:
            why = "a test guest fails or hangs under KVM"
        elif with_kvm > _MAX_SLOWDOWN * emulated:
            why = f"a test guest takes {with_kvm:.1f} s of CPU under KVM and {emulated:.1f} s by emulation"
    os.makedirs(os.path.dirname(DETECTED_CONF), exist_ok=True)
    write_atomic(DETECTED_CONF, options(why), temporary=f"{DETECTED_CONF}.{os.getpid()}")
    print(f"no usable KVM: {why}" if why else "KVM works")
    return why


def known_problem() -> str:
    """Why KVM is known not to work, without running anything; empty if it works or may work."""
    why = last_result()
    if why is not None:
        return why
    return "" if loadable() else unusable()


def main(verb: str = "probe", host: str = "") -> int:
    if verb == "facts":
        why = last_result()
        print(json.dumps({"kvm": None if why is None else not why, "why": why or ""}))
    elif verb == "lacks":
        if not (why := known_problem()):
            return 1
        print(f"{host} has no usable KVM: {why}")
    elif verb == "require":
        # Probe again after a failure: the cause may have been fixed without a reboot.
        if last_result() != "" and (why := probe()):
            sys.exit(f"refusing to start nova-compute without KVM: {why}. Remedy: {REMEDY}")
    elif last_result() is None:
        probe()
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
