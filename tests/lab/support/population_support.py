"""What the populated cloud's guests mean for an operation."""

from fournines.clients.populate import Guest

BLOCKING = ("RESCUE", "VERIFY_RESIZE")
"""Statuses in which a guest runs, and Nova cannot migrate it."""
IMMOVABLE = (*BLOCKING, "SUSPENDED", "ERROR")
EVACUATED_AS = {"VERIFY_RESIZE": "ACTIVE"} | dict.fromkeys(("PAUSED", "SUSPENDED", "RESCUE", "ERROR"), "SHUTOFF")
"""The statuses that an evacuation changes."""


def guests(population, host=None):
    """Name -> the current fields of each guest on that host, or on any."""
    found = {key.removeprefix("guest/"): each for key, each in population.read().items() if key.startswith("guest/")}
    assert "*" not in found, found["*"]
    return {name: each for name, each in found.items() if each["host"] and host in (None, each["host"])}


def activate(population, *names):
    """Their owners make these guests ACTIVE, which is recorded. `population.build()` undoes it."""
    manifest = population.manifest()
    with population.changes():
        for name in names:
            project = manifest[f"guest/{name}"]["project"]
            with population.customer(project) as owner:
                owner.guest(Guest(name, project))


def assert_only_immovable_guests_stay(population, host, left):
    """`left`: the lines of `nines maintain`, which must name each with a reason."""
    for name, guest in guests(population, host).items():
        assert guest["status"] in IMMOVABLE, (name, left)
        assert any(name in line and guest["id"] in line and line.partition(": ")[2] for line in left), (name, left)
