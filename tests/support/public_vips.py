"""The lab cloud with a public VIP."""

from __future__ import annotations

from pathlib import Path

from fournines.model import Cloud, load
from fournines.services import catalogue

LAB = Path(__file__).parents[2] / "clouds/lab.yaml"
VIP, VIP6 = "10.71.5.10", "fd71:5::10"
ON_PUBLIC = (
    (
        "\nnetworks:\n",
        f'\nnetworks:\n  public: {{cidr: 10.71.5.0/24, vip: {VIP}, cidr6: "fd71:5::/64", vip6: "{VIP6}"}}\n',
    ),
    ("      external: 10.71.3.[11-13]\n", "      external: 10.71.3.[11-13]\n      public: 10.71.5.[11-13]\n"),
)
ON_EXTERNAL = (("external: {cidr: 10.71.3.0/24", "external: {cidr: 10.71.3.0/24, vip: 10.71.3.10"),)
ON_MANAGEMENT = (("vip: 10.71.0.10", "vip: 10.71.0.10, public_vip: 10.71.0.9"),)


def lab_file(folder: Path, *changes: tuple[str, str], more: str = "") -> Path:
    """clouds/lab.yaml with these (old, new) replacements, and `more` appended."""
    text = LAB.read_text()
    for old, new in changes:
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    (folder / "lab.yaml").write_text(text + more)
    return folder / "lab.yaml"


def lab_with(folder: Path, *changes: tuple[str, str], more: str = "") -> Cloud:
    return load(lab_file(folder, *changes, more=more), catalogue())
