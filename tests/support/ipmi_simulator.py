"""OpenIPMI's simulator as the BMC of one machine, with the operator account `fence`."""

from pathlib import Path

_LAN = """name "bmc"
set_working_mc 0x20
startlan 1
addr {address} {port}
priv_limit operator
guid a123456789abcdefa123456789abcdef
endlan
chassis_control "{chassis}"
user 2 true "fence" "{password}" operator 10 md5
"""
_MACHINE = "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02\nmc_enable 0x20\n"


def configure(folder: Path, address: str, port: int, password: str, chassis: str) -> list[str]:
    """Write the configuration and return the arguments of `ipmi_sim`.

    `chassis`: a script that is run with `get power`, and prints `power:1` or `power:0`; or with `set power 1` or `0`.
    """
    (folder / "chassis").write_text(chassis)
    (folder / "chassis").chmod(0o755)
    (folder / "lan").write_text(_LAN.format(address=address, port=port, chassis=folder / "chassis", password=password))
    (folder / "machine").write_text(_MACHINE)
    return ["-c", str(folder / "lan"), "-f", str(folder / "machine"), "-s", str(folder), "-n"]
