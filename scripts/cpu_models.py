"""Writes Nova's `cpu_models.toml` from libvirt's CPU map: `python scripts/cpu_models.py /usr/share/libvirt/cpu_map`.

Only instruction sets are listed. KVM emulates some other features, and /proc/cpuinfo omits most mitigations.
"""

import sys
from pathlib import Path
from xml.etree import ElementTree

TARGET = Path(__file__).parents[1] / "src/fournines/services/openstack/nova/cpu_models.toml"
SAME = (
    "abm adx aes avx avx2 avx512bw avx512cd avx512dq avx512er avx512f avx512ifma avx512pf avx512vbmi avx512vl bmi1 "
    "bmi2 clflushopt clwb clzero erms f16c fma fma4 fsgsbase fsrm gfni hle invpcid movdir64b movdiri pdpe1gb popcnt "
    "rdrand rdseed rtm serialize smap smep sse4a ssse3 tbm vaes vpclmulqdq xop xsavec "
    "amx-bf16 amx-int8 amx-tile avx-vnni avx512-bf16 avx512-fp16 avx512-vpopcntdq sha-ni sse4.1 sse4.2"
)
FLAGS = {name: name.replace("-", "_").replace(".", "_") for name in SAME.split()}
FLAGS |= {f"avx512{name}": f"avx512_{name}" for name in ("bitalg", "vbmi2", "vnni")}
"""libvirt's name -> the kernel's."""


def main(folder: Path) -> None:
    files = (ElementTree.parse(path) for path in folder.glob("x86_*.xml"))  # noqa: S314 - libvirt's own files
    models = {each.attrib["name"]: each for file in files for each in file.findall("model")}

    def flags(name: str) -> set[str]:
        own = {each.attrib["name"] for each in models[name].findall("feature") if not each.get("removed")}
        bases = (flags(each.attrib["name"]) for each in models[name].findall("model"))
        return {FLAGS[each] for each in own & FLAGS.keys()}.union(*bases)

    groups: dict[str, list[str]] = {}
    for name in sorted(models):
        groups.setdefault(" ".join(sorted(flags(name))), []).append(name)
    header = (
        "# CPU models = the flags of /proc/cpuinfo that they need. From libvirt's CPU map, by scripts/cpu_models.py.\n"
    )
    TARGET.write_text(header + "".join(f'"{" ".join(names)}" = "{needed}"\n' for needed, names in groups.items()))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
