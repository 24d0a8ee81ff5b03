"""Runs on a host: makes its only apt source a repository of installed packages, repacked with a higher version.

    repack.py PACKAGE...

All installed packages of the same source are repacked, because they depend on each other's exact version.
"""

import hashlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

REPOSITORY = Path("/var/cache/repacked")
SUFFIX = "+deb13u99"


def output(*argv):
    return subprocess.run(argv, check=True, stdout=subprocess.PIPE, text=True).stdout


def repack(name, version):
    """Returns the package's stanza for the index."""
    root = REPOSITORY / "build"
    (root / "DEBIAN").mkdir(parents=True)
    paths = [path for path in output("dpkg-query", "-L", name).splitlines() if path[0] == "/" and os.path.lexists(path)]
    copy = f"tar -c --no-recursion -C / -T - | tar -xp -C {root}"
    subprocess.run(copy, shell=True, input="\n".join(f".{path}" for path in paths), text=True, check=True)
    for path in map(Path, output("dpkg-query", "--control-path", name).split()):
        shutil.copy(path, root / "DEBIAN" / path.suffix[1:])
    conffiles = re.findall(r"^ (/\S+)", output("dpkg-query", "-Wf", "${Conffiles}", name), re.M)
    (root / "DEBIAN/conffiles").write_text(
        "".join(f"{path}\n" for path in conffiles if Path(f"{root}{path}").is_file())
    )
    control = re.sub(r"^(Status|Conffiles|Config-Version):.*\n( .*\n)*", "", output("dpkg", "-s", name), flags=re.M)
    for place in ("Version: {}\n", "(= {})"):
        control = control.replace(place.format(version), place.format(version + SUFFIX))
    (root / "DEBIAN/control").write_text(control)
    deb = REPOSITORY / f"{name.partition(':')[0]}.deb"
    output("dpkg-deb", "-Znone", "--build", root, deb)
    shutil.rmtree(root)
    digest = hashlib.sha256(deb.read_bytes()).hexdigest()
    return f"{control.rstrip()}\nFilename: ./{deb.name}\nSize: {deb.stat().st_size}\nSHA256: {digest}\n"


def main():
    shutil.rmtree(REPOSITORY, ignore_errors=True)
    REPOSITORY.mkdir()
    columns = "${source:Package} ${binary:Package} ${Version} ${db:Status-Status}\n"
    installed = [
        row for line in output("dpkg-query", "-Wf", columns).splitlines() if (row := line.split())[-1] == "installed"
    ]
    sources = {source for source, name, _, _ in installed if name.partition(":")[0] in sys.argv[1:]}
    index = "\n".join(repack(name, version) for source, name, version, _ in installed if source in sources).encode()
    (REPOSITORY / "Packages").write_bytes(index)
    date = output("date", "-Ru").strip()
    files = f"SHA256:\n {hashlib.sha256(index).hexdigest()} {len(index)} Packages\n"
    (REPOSITORY / "Release").write_text(f"Label: Debian-Security\nDate: {date}\n{files}")
    shutil.rmtree("/etc/apt/sources.list.d", ignore_errors=True)
    Path("/etc/apt/sources.list").write_text(f"deb [trusted=yes] file:{REPOSITORY} ./\n")


if __name__ == "__main__":
    main()
