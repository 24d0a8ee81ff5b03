"""The removal of old kernels. The machine's real apt plans it, on a package database in a folder."""

import os
from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.ops.update.onhost import package_updates as updates

KERNEL = st.tuples(st.integers(7, 13), st.sampled_from(["amd64", "rt-amd64"]))


def kernel(patch, flavor="amd64"):
    return f"6.12.{patch}+deb13-{flavor}"


@settings(derandomize=True, max_examples=200, deadline=None)
@given(st.sets(KERNEL), KERNEL)
def test_the_running_the_newest_and_a_fallback_stay(installed, running):
    old = updates.old_kernels([kernel(*each) for each in installed], kernel(*running))
    assert kernel(*running) not in old
    for flavor in {flavor for _, flavor in installed}:
        same = [kernel(*each) for each in sorted(installed) if each[1] == flavor]
        assert same[-1] not in old
        assert len({*same} - {*old}) == (min(2, len(same)) if running in installed else len(same))


@pytest.mark.needs("apt-get")
def test_only_kernels_that_nobody_wants_are_purged(tmp_path, monkeypatch):
    images = [f"linux-image-{kernel(patch)}" for patch in range(6)]
    plain, held, manual, needed = images[:4]
    headers = f"linux-headers-{kernel(0)}"
    depends = {**dict.fromkeys(images, ""), headers: plain, "a-driver": needed}
    files = {
        "status": "".join(
            f"Package: {name}\nStatus: {'hold' if name == held else 'install'} ok installed\nVersion: 1\n"
            f"Architecture: all\nDepends: {on}\n\n"
            for name, on in depends.items()
        ),
        "auto": "".join(f"Package: {name}\nAuto-Installed: 1\n\n" for name in images if name != manual),
        "apt.conf": f'Dir "{tmp_path}"; Dir::Cache ""; Dir::Log "{tmp_path}"; Dir::State::status "{tmp_path}/status";'
        f'Dir::State::extended_states "{tmp_path}/auto";',
        **{f"boot/vmlinuz-{kernel(patch)}": "" for patch in range(6)},
    }
    (tmp_path / "boot").mkdir()
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    real, purged = updates.program, []

    def program(*argv):
        if "clean" in argv:
            raise SystemExit("locked")
        return purged.append(argv[-1]) if "-qy" in argv else real(*argv)

    monkeypatch.setenv("APT_CONFIG", f"{tmp_path}/apt.conf")
    monkeypatch.setattr(updates, "ROOT", str(tmp_path))
    monkeypatch.setattr(updates, "program", program)
    monkeypatch.setattr(os, "uname", lambda: SimpleNamespace(release=kernel(5)))
    with pytest.raises(SystemExit, match=r"^locked$"):
        updates.clean()
    assert purged == [plain]


def test_the_digits_of_a_flavor_do_not_order_kernels():
    names = ["6.1.0-9-amd64", "6.1.0-37-amd64", "6.12.115+deb13-amd64", "6.12.115+deb13.1-amd64"]
    assert sorted([names[at] for at in (3, 1, 2, 0)], key=updates.kernel_version) == names
