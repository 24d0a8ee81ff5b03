from __future__ import annotations

import json
import shutil
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption, JsonOption, SetOption

if TYPE_CHECKING:
    from fournines.cli.clouds import Places
    from fournines.design.predict.prediction import Prediction
    from fournines.design.remedies.change import Remedies
    from fournines.model import Cloud

TASK = "Plan"


def predict(
    clouds: Annotated[
        list[str] | None,
        typer.Argument(
            help="Cloud file or name [default: $NINES_CLOUD or lab]; give two to compare.",
            show_default=False,
            autocompletion=completion.clouds,
        ),
    ] = None,
    cloud_option: CloudOption = None,
    changes: SetOption = None,
    service: Annotated[
        str | None,
        typer.Option("--service", "-s", help="Show only this service, with importance and sensitivity analysis."),
    ] = None,
    svg: Annotated[
        Path | None, typer.Option("--svg", help="Write the tornado chart of --service to this SVG file.")
    ] = None,
    years: Annotated[int, typer.Option("--years", min=1, max=10_000_000, help="Number of years to simulate.")] = 20_000,
    seed: Annotated[int, typer.Option("--seed", min=0, help="Random seed, for a reproducible simulation.")] = 0,
    rates: Annotated[bool, typer.Option("--rates", help="Show the failure rates used, with their sources.")] = False,
    export: Annotated[
        str | None,
        typer.Option("--export", metavar="SERVICE", help="Print the service's fault tree in Open-PSA format."),
    ] = None,
    open_psa: Annotated[
        list[Path] | None,
        typer.Option(
            "--open-psa",
            metavar="FILE",
            help="Solve an Open-PSA fault tree instead of a cloud; repeat for a model in several files.",
        ),
    ] = None,
    limit_order: Annotated[
        int | None, typer.Option("--limit-order", min=1, help="With --open-psa: the maximum order of cut sets.")
    ] = None,
    top: Annotated[
        str | None, typer.Option("--top", help="With --open-psa: the top gate, if there are several.")
    ] = None,
    as_json: JsonOption = False,
    fail_below_slo: Annotated[
        bool, typer.Option("--fail-below-slo", help="Exit 1 if a service's whole downtime misses the SLO.")
    ] = False,
    search: Annotated[
        bool | None,
        typer.Option(
            "--search/--no-search",
            help="Search for changes that meet a missed SLO [default: up to 200 hosts and 5 controllers].",
            show_default=False,
        ),
    ] = None,
) -> None:
    """Predict each service's availability and causes of downtime.

    Reads only the cloud file. The verdict is on the whole downtime, with site outages and operator errors; the cloud's
    own share has one too. For a missed SLO, finds the fewest changes that would meet it.
    With --set PATH=VALUE, or with two clouds, compares the two designs; the verdict is on the second.
    """
    from fournines.cli import gc_tuning

    gc_tuning.disable_gc()
    if fail_below_slo and (open_psa or rates or export is not None):
        raise typer.BadParameter("not with --open-psa, --rates or --export", param_hint="--fail-below-slo")
    if open_psa:
        _solve(open_psa, top, limit_order, as_json)
        return
    if top is not None or limit_order is not None:
        raise typer.BadParameter("only with --open-psa", param_hint="--top" if top is not None else "--limit-order")
    names = [*(clouds or []), *([cloud_option] if cloud_option else [])] or [None]
    if len(names) > 2 or (len(names) > 1 and changes):
        raise typer.BadParameter("give one cloud, or two to compare; --set works with only one", param_hint="CLOUDS")
    from fournines.cli.clouds import load_located
    from fournines.design.predict import report

    width = min(shutil.get_terminal_size().columns, 120)
    loaded = [load_located(name) for name in names]
    if changes:
        loaded.append(load_located(names[0], changes))
    _warn_about_slo(loaded)
    designs = [design for design, _ in loaded]
    cloud = designs[-1]
    if rates:
        from fournines.design.predict.rates import rates as known

        if as_json:
            typer.echo(json.dumps([asdict(rate) for rate in known(cloud).values()], indent=1))
            return
        typer.echo("\n".join(report.rates_table(known(cloud).values(), width)))
        return
    if export is not None:
        _export(cloud, export)
        return
    found = [_predictions(design, service, years, seed) for design in designs]
    if svg is not None:
        _write_svg(found[-1], service, svg)
    remedies = _remedies(found[-1], loaded[-1][1], changes or [], search)
    if as_json:
        typer.echo(json.dumps(_json(cloud, found, remedies, service), indent=1))
    else:
        typer.echo("\n".join(_text(designs, found, remedies, service, width)))
    if fail_below_slo and not all(each.sla_met for each in found[-1]):
        raise typer.Exit(1)


def _remedies(found: list[Prediction], places: Places, changes: list[str], search: bool | None) -> Remedies | None:
    from fournines.design.remedies.search import is_quick, remedies
    from fournines.model import load_with_places
    from fournines.services import catalogue

    if not (is_quick(found) if search is None else search):
        return None
    return remedies(found, places.document, lambda more: load_with_places(places.path, catalogue(), [*changes, *more]))


def _json(cloud: Cloud, found: list[list[Prediction]], remedies: Remedies | None, service: str | None) -> object:
    from fournines.design.predict.prediction import as_json
    from fournines.design.predict.sensitivity import sensitivities

    output = as_json(cloud, found[-1])
    output["remedies"] = remedies and remedies.as_json()
    if service is not None:
        output["services"][0]["sensitivities"] = [asdict(bar) for bar in sensitivities(found[-1][0])]
    if len(found) > 1:
        output["before"] = [each.as_json() for each in found[0]]
    return output


def _text(
    designs: list[Cloud], found: list[list[Prediction]], remedies: Remedies | None, service: str | None, width: int
) -> list[str]:
    from textwrap import wrap

    from fournines.design.predict import report
    from fournines.design.predict.remarks import growth_remarks
    from fournines.design.predict.verdict import own_verdict, shortfall, verdict
    from fournines.design.remedies.text import text

    if len(found) > 1:
        lines = report.comparison(*found)
        lines += [line for remark in growth_remarks(*designs) for line in ("", *wrap(remark, width))]
    else:
        lines = report.table(found[0], designs[0], width)
        if service is not None:
            lines += ["", *report.importance(found[0][0], width), "", *_sensitivity(found[0][0], width)]
    if found[-1] and (missing := shortfall(found[-1])):
        lines += ["", *wrap(missing, width)]
    if remedies:
        lines += ["", *text(remedies, width)]
    elif not all(each.sla_met for each in found[-1]):
        lines += ["", "--search finds the fewest changes that would meet the SLO."]
    if not found[-1]:
        return lines
    return [*lines, "", *wrap(own_verdict(found[-1]), width), *wrap(verdict(found[-1]), width)]


def _warn_about_slo(loaded: list[tuple[Cloud, Places]]) -> None:
    from fournines.design.checks import Design
    from fournines.design.checks.slo import too_low

    warnings = (
        f"{places.of(found.loc)}: warning {found.code}: {found.why} {found.fix}"
        for cloud, places in loaded
        for found in too_low(Design(cloud))
        if found.code not in cloud.accept
    )
    for warning in dict.fromkeys(warnings):
        typer.echo(warning, err=True)


def _predictions(cloud: Cloud, service: str | None, years: int, seed: int) -> list[Prediction]:
    from fournines.design.predict.prediction import predict as predict_cloud

    found = list(predict_cloud(cloud, years=years, seed=seed))
    if service is None:
        return found
    _require_service(service, [each.name for each in found], cloud)
    return [each for each in found if each.name == service]


def _require_service(service: str, names: list[str], cloud: Cloud) -> None:
    from fournines.errors import NinesError
    from fournines.model.spec.problems import suggest

    if service not in names:
        raise NinesError(
            f"{cloud.name} has no user-visible service {service[:60]!r}{suggest(service, names)}",
            code="PREDICT-SERVICE-UNKNOWN",
        )


def _sensitivity(prediction: Prediction, width: int) -> list[str]:
    from fournines.design.predict import tornado
    from fournines.design.predict.sensitivity import sensitivities

    bars = sensitivities(prediction)
    head = f"Sensitivity of {prediction.name}: min/year over each parameter's range (| is now)"
    return [head, *tornado.text(bars, prediction.downtime_s / 60, width)]


def _write_svg(found: list[Prediction], service: str | None, file: Path) -> None:
    from fournines.design.predict import tornado
    from fournines.design.predict.sensitivity import sensitivities
    from fournines.errors import NinesError

    if service is None:
        raise typer.BadParameter("requires --service", param_hint="--svg")
    (prediction,) = found
    title = f"{prediction.analysis.visible.title} ({prediction.name})"
    picture = tornado.svg(sensitivities(prediction), prediction.downtime_s / 60, title)
    try:
        file.write_text(picture, encoding="utf-8")
    except (OSError, ValueError) as error:
        raise NinesError(
            f"cannot write {file}: {getattr(error, 'strerror', None) or error}", code="PREDICT-WRITE-FAILED"
        ) from None


def _export(cloud: Cloud, service: str) -> None:
    from fournines.design.faulttree import openpsa
    from fournines.design.predict.analysis import analyse

    found = {each.visible.name: each for each in analyse(cloud)}
    _require_service(service, list(found), cloud)
    typer.echo(openpsa.write(found[service].tree, name=f"{cloud.name}-{service}"), nl=False)


def _solve(files: list[Path], top: str | None, limit_order: int | None, as_json: bool) -> None:
    from fournines.design.faulttree import openpsa
    from fournines.design.faulttree.bdd import Bdd
    from fournines.design.faulttree.cut_sets import minimal
    from fournines.design.faulttree.nodes import TooManyNodesError
    from fournines.errors import NinesError

    tree = openpsa.read(files[0], *files[1:], top=top, on_omission=lambda line: typer.echo(line, err=True))
    try:
        bdd = Bdd.of(tree)
        sets = minimal(bdd, limit_order)
    except TooManyNodesError as error:
        raise NinesError(f"{files[0]}: too large to solve exactly: {error}", code="PREDICT-TREE-TOO-LARGE") from None
    by_order = {str(order): number for order, number in sorted(sets.by_order.items())}
    output = {"probability": bdd.probability(), "cut_sets": {"count": sets.count, "by_order": by_order}}
    if as_json:
        typer.echo(json.dumps(output))
        return
    typer.echo(f"{tree.top}: exact probability {output['probability']:.6g}; {len(tree.events)} basic events")
    typer.echo(
        f"{sets.count} minimal cut sets; by order: " + ", ".join(f"{order}: {n}" for order, n in by_order.items())
    )
    for found in sets.likeliest(10):
        typer.echo(f"  {found.probability:.4g}  {', '.join(found.events)}")
