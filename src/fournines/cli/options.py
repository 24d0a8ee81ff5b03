"""Arguments and options shared by several verbs."""

from __future__ import annotations

from typing import Annotated, Any, Literal

import typer

from fournines.cli import completion

_HELP = "Cloud file, or the name of one in clouds/ or of an example [default: $NINES_CLOUD or lab]."


def lower_case(names: str | list[str] | None) -> str | list[str] | None:
    """The callback of a parameter that takes host names, which a cloud has in lower case."""
    if names is None:
        return None
    return names.lower() if isinstance(names, str) else [name.lower() for name in names]


CloudArgument = Annotated[str | None, typer.Argument(help=_HELP, show_default=False, autocompletion=completion.clouds)]
CloudOption = Annotated[
    str | None, typer.Option("--cloud", "-c", metavar="CLOUD", help=_HELP, autocompletion=completion.clouds)
]
WithoutOption = Annotated[
    list[str] | None,
    typer.Option(
        "--without",
        metavar="HOST",
        autocompletion=completion.hosts,
        callback=lower_case,
        help="Skip this dead host; a later apply updates it. Repeatable.",
        show_default=False,
    ),
]
TolerateOption = Annotated[
    int, typer.Option("--tolerate", metavar="N", min=0, help="Failed probe requests to tolerate in each step.")
]
AcceptProblemOption = Annotated[
    list[str] | None,
    typer.Option("--accept", metavar="CODE[:SUBJECT]", help="Go on despite this new problem. Repeatable."),
]
YesOption = Annotated[
    bool, typer.Option("--yes", help="Do not ask for confirmation. Needed if there is no terminal to ask on.")
]
JsonOption = Annotated[bool, typer.Option("--json", help="Print one JSON document; progress goes to standard error.")]

ConnectionsOption = Annotated[
    Literal["fresh", "kept"] | None,
    typer.Option(
        "--connections",
        help="API probes open a new connection for each request (fresh) or use keep-alive (kept) [default: fresh].",
    ),
]


def either(argument: str | None, option: str | None) -> str | None:
    """The cloud given as the positional argument or as `--cloud`. Raises BadParameter if they differ."""
    if argument and option and argument != option:
        raise typer.BadParameter(f"conflicting clouds: {argument} and {option}", param_hint="--cloud")
    return argument or option


WipeOption = Annotated[
    list[str] | None,
    typer.Option(
        "--wipe",
        metavar="SERIAL",
        help="Allow erasing the disk with this serial number (in a lab: HOST-DISK). Use HOST:DEVICE for block.db, or "
        "if the cloud file has no serial number. Repeatable.",
    ),
]

LimitOption = Annotated[
    list[str] | None,
    typer.Option(
        "--limit",
        metavar="HOSTS",
        autocompletion=completion.hosts,
        help="Only these hosts, separated by commas: names, patterns such as 'cmp1*', or role=, rack=, zone= or cell= "
        "with a name. Repeatable.",
    ),
]

SetOption = Annotated[
    list[str] | None,
    typer.Option(
        "--set",
        metavar="PATH=VALUE",
        help="Override a key of the cloud file, as in hosts.c3.rack=r2. An empty value removes the key. Repeatable.",
    ),
]

ProbeOption = Annotated[
    list[str] | None,
    typer.Option("--probe", metavar="NAME", help="Also run this optional probe, such as create-to-answer. Repeatable."),
]
WorkloadOption = Annotated[
    bool,
    typer.Option("--workload", help="Run customers' operations during the fault, and audit that they end cleanly."),
]
FocusOption = Annotated[
    str | None,
    typer.Option(
        "--focus",
        metavar="SERVICE",
        help="Probe this service, such as nova, often and the others seldom. Also takes a probe's name.",
    ),
]
FailOverBudgetOption = Annotated[
    bool, typer.Option("--fail-over-budget", help="Exit 1 if a budget is missed. An inconclusive one does not count.")
]


def speed_option(show_default: str | Literal[True] = True) -> Any:
    """`--speed`. A string in `show_default` replaces the parameter's default in the help."""
    text = "Multiplier for the probes' request rates."
    return typer.Option("--speed", metavar="FACTOR", min=0.01, max=10, help=text, show_default=show_default)


AcceptOption = Annotated[
    list[str] | None,
    typer.Option("--accept", metavar="CODE", help="Build despite this finding or new problem. Repeatable."),
]
