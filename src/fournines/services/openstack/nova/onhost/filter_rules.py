"""The decisions of `nova_filters.py`.

A guest that exists may predate these filters, or have outlived what its hints name. Neither must block its evacuation.
"""

from collections.abc import Callable, Collection, Mapping, Sequence

SCOPE = "aggregate_instance_extra_specs:"
HINTS = ("same_host", "different_host")
UNSUPPORTED_HINTS = ("build_near_host_ip", "query")
"""Nova's API accepts them, but their filters would let customers probe the hosts' addresses and free resources."""


def aggregate_specs(
    extra_specs: Mapping[str, str], in_an_aggregate: Callable[[str], bool], is_new: Callable[[], bool]
) -> dict[str, str]:
    """The flavor's extra specs that a host's aggregates must match.

    A key that some aggregate has always counts. Any other counts only with `SCOPE` and for a new guest, which is then
    refused. Upstream's filter also demands unscoped keys with another purpose, such as `group_policy`.
    """
    return {
        key: value
        for key, value in extra_specs.items()
        if (key.startswith(SCOPE) or ":" not in key)
        and (in_an_aggregate(key.removeprefix(SCOPE)) or (key.startswith(SCOPE) and is_new()))
    }


def ignored_property(image: Mapping[str, object], flavor: Mapping[str, str], *, can_pin: bool) -> str:
    """Why Nova would start the guest without something that its image demands; empty if it would not.

    `can_pin`: a candidate host has dedicated CPUs. Without any, Nova pins the guest to CPUs that all others use too.
    """
    if image.get("os_secure_boot") == "required" and image.get("hw_firmware_type") != "uefi":
        return "The image property os_secure_boot=required needs hw_firmware_type=uefi and hw_machine_type=q35."
    if image.get("hw_cpu_policy") == "dedicated" and "hw:cpu_policy" not in flavor and not can_pin:
        return "The image has the property hw_cpu_policy=dedicated, and no host has dedicated CPUs."
    return ""


def hinted(hints: Mapping[str, Sequence[str]], guests: Sequence[Collection[str]], *, new: bool) -> list[bool]:
    """Whether each host passes, given the IDs of its guests.

    A new guest gets a host that meets all hints, or none. An existing one gets such a host if there is one, else any.
    """
    if new and any(hints.get(name) for name in UNSUPPORTED_HINTS):
        return [False] * len(guests)
    same, different = (set(hints.get(name) or ()) for name in HINTS)
    meets = [(not same or not same.isdisjoint(each)) and different.isdisjoint(each) for each in guests]
    return meets if new or any(meets) else [True] * len(guests)
