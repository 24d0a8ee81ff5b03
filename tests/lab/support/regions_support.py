"""The two labs of clouds/regions.yaml. The fixture `built_lab` is the identity region."""

from contextlib import contextmanager

from running_lab import NUMBER, REPOSITORY, RunningLab, write_edited

from fournines.drills.faults import named


def regions_file(folder):
    for example, name in (("regions-two", "test-two"), ("regions", "test")):
        text = (REPOSITORY / f"clouds/{example}.yaml").read_text()
        write_edited(text, folder / f"{name}.yaml", (": regions", ": test"), ("10.86.", f"10.{NUMBER}."))
    return folder / "test.yaml"


def dependent(lab):
    return RunningLab(lab.file.with_name("test-two.yaml"))


@contextmanager
def dark(lab):
    """All hosts of the region lose power. Afterwards it must recover without an operator."""
    fault, hosts = named("power-loss"), list(lab.fleet.values())
    try:
        fault.inject(hosts)
        yield
    finally:
        fault.heal(hosts)
    lab.wait_healthy(600)
