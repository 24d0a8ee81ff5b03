"""Text output of `nines predict`: the table of services, their causes, comparisons and rates. Pure."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import count, product
from string import ascii_lowercase
from textwrap import wrap

from fournines.design.predict.causes import Cause
from fournines.design.predict.prediction import Prediction
from fournines.design.predict.rates import Rate, ranges_of
from fournines.design.predict.remarks import remarks
from fournines.design.predict.sensitivity import span
from fournines.design.predict.verdict import rounded_down, slo
from fournines.model.cloud import Cloud

CAUSES = 3
"""The cloud's own causes shown for each service."""
_OUTSIDE_FIX = "no design masks these: make them rarer or shorter (rates.site, rates.operator)"
_NO_BREAK = "\N{NO-BREAK SPACE}"


def nines(availability: float) -> float:
    """The number of nines: 4 for 0.9999."""
    return math.inf if availability >= 1 else 0.0 - math.log10(1 - availability)


def table(predictions: Sequence[Prediction], cloud: Cloud, width: int = 80) -> list[str]:
    """One row for each service, then the main causes, their fixes and the assumptions."""
    if not predictions:
        return [f"{cloud.name} has no user-visible services"]
    budget = (1 - cloud.sla) * 525_600
    alike = _identical_cells(predictions, cloud)
    predictions = [each for each in predictions if each.name in alike]
    lines = [
        f"{cloud.name}: SLO {slo(cloud)}, error budget {budget:.1f} minutes per year",
        "",
        # To fit 80 columns, `nines` and `P(SLO met)` each borrow one from a neighbouring heading.
        f"{'service':<13} {'nines':>5} {'availability':>12} {'min/year':>8} "
        f"{'SLO':>7} {'P(SLO met)':>10} {'p50':>5} {'p90':>6} {'p95':>6}",
    ]
    for each in predictions:
        years = each.downtime
        lines.append(
            f"{each.name:<14} {rounded_down(nines(each.availability), 1):>4} "
            f"{rounded_down(each.availability * 100, 4):>10} % "
            f"{each.downtime_s / 60:>8.1f} {'met' if each.sla_met else 'NOT met':>7} {years.p_met:>9.3f} "
            f"{_minutes(years.p50_s)} {_minutes(years.p90_s)} {_minutes(years.p95_s)}"
        )
        if cells := alike[each.name]:
            lines += wrap(f"the same for {', '.join(cells)}", width, initial_indent="  ", subsequent_indent="  ")
    lines += [
        "",
        "These figures count all downtime. A service's own share, below, leaves out site",
        "outages and operator errors.",
        "P(SLO met): share of simulated years within the budget, if the rates are right",
        "p50, p90, p95: percentiles of yearly downtime, in minutes",
        "",
    ]
    remedies = dict.fromkeys(cause.fix for each in predictions for cause in main_causes(each))
    letters = dict(zip(remedies, _letters(), strict=False))
    for each in predictions:
        whole = f"{each.name}: {each.analysis.visible.title}, {each.downtime_s / 60:.1f} min/year"
        own = f"own share {each.own.downtime_s / 60:.1f}, {'met' if each.own.sla_met else 'NOT met'}"
        lines += [f"{whole}; {own}"] if len(whole) + len(own) + 2 <= width else [f"{whole};", f"  {own}"]
        lines += breakdown(each, width, letters)
    lines += ["", "Fixes:"]
    for fix, letter in letters.items():
        lines += wrap(f"[{letter}] {fix}", width, initial_indent="  ", subsequent_indent="      ")
    lines += assumptions(predictions[0].analysis.rates.values(), width)
    return [*lines, *(line for summary in remarks(cloud) for line in wrap(summary, width, break_on_hyphens=False))]


def _identical_cells(predictions: Sequence[Prediction], cloud: Cloud) -> dict[str, list[str]]:
    """The name of each prediction to show -> the further cells with the same figures."""
    first: dict[object, str] = {}
    alike: dict[str, list[str]] = {}
    for each in predictions:
        cell = each.name.removeprefix("guests-")
        figures = each.sla_met, *sorted((round(cause.yearly_s, 3), cause.fix) for cause in each.causes)
        if cell != each.name and cell in cloud.cells and first.setdefault(figures, each.name) != each.name:
            alike[first[figures]].append(cell)
        else:
            alike[each.name] = []
    return alike


def _by_service(failovers: Iterable[Cause]) -> str:
    minutes: defaultdict[str, float] = defaultdict(float)
    for cause in failovers:
        minutes[cause.service] += cause.yearly_s / 60
    return ", ".join(f"{name}{_NO_BREAK}{minutes[name]:.2f}" for name in sorted(minutes, key=lambda it: -minutes[it]))


def main_causes(prediction: Prediction) -> list[Cause]:
    """Site outages and operator errors as one cause, then the largest of the cloud's own."""
    found = [cause for cause in prediction.causes if not cause.outside][:CAUSES]
    outside = [cause for cause in prediction.causes if cause.outside]
    if len(outside) > 1:
        seconds = math.fsum(cause.yearly_s for cause in outside)
        outside = [Cause("site outages and operator errors", seconds, _OUTSIDE_FIX, outside=True)]
    return [*outside, *found]


def breakdown(prediction: Prediction, width: int = 80, letters: Mapping[str, str] | None = None) -> list[str]:
    """The main causes, then the others in two sums. The printed minutes add up to the service's downtime."""
    main = main_causes(prediction)
    rest = [cause for cause in prediction.causes if not cause.outside][CAUSES:]
    rows = [(cause.yearly_s, cause.what + (f" [{letters[cause.fix]}]" if letters else "")) for cause in main]
    failovers, outages = [it for it in rest if it.service], [it for it in rest if not it.service]
    for what, found in ((f"other failovers: {_by_service(failovers)}", failovers), ("other outages", outages)):
        if seconds := math.fsum(cause.yearly_s for cause in found):
            rows.append((seconds, what))
    minutes = [round(seconds / 60, 2) for seconds, _ in rows]
    if rest:
        # The larger sum absorbs the rounding.
        larger = max(range(len(main), len(rows)), key=minutes.__getitem__)
        minutes[larger] = max(0.0, minutes[larger] + round(prediction.downtime_s / 60, 2) - sum(minutes))
    return [
        line.replace(_NO_BREAK, " ")
        for figure, (_, what) in zip(minutes, rows, strict=True)
        for line in wrap(f"{figure:8.2f}  {what}", width, subsequent_indent=" " * 10, break_on_hyphens=False)
    ]


def _minutes(seconds: float) -> str:
    """Six characters wide for any value up to a whole year."""
    return f"{seconds / 60:>6.1f}" if seconds < 600_000 else f"{seconds / 60:>6.0f}"


def _letters() -> Iterator[str]:
    """a, b, ... z, aa, ab, ..."""
    for length in count(1):
        yield from map("".join, product(ascii_lowercase, repeat=length))


def importance(prediction: Prediction, width: int = 80) -> list[str]:
    """The table of importance measures. Failovers are omitted, since they are not in the fault tree."""
    lines = wrap(
        f"Importance for {prediction.name}. Birnbaum: the rise in P(down) when one such component is down. "
        "F-V (Fussell-Vesely): the share of cut-set probability that involves them.",
        width,
    )
    lines.append(f"{'Birnbaum':>10} {'F-V':>8}")
    for cause, (birnbaum, share) in prediction.importance.items():
        lines += wrap(
            cause.what, width, initial_indent=f"{birnbaum:>10.2e} {share:>8.2%}  ", subsequent_indent=" " * 21
        )
    return lines


def assumptions(rates: Iterable[Rate], width: int = 80) -> list[str]:
    """The closing paragraph: which rates are assumed, and which are not counted."""
    known = list(rates)
    assumed = [rate.kind for rate in known if rate.basis == "assumed" and rate.counted]
    left_out = [
        f"{rate.what} ({rate.per_year:g} per year)" if rate.per_year else rate.what
        for rate in known
        if not rate.counted
    ]
    summary = [
        f"Based on the rates in `nines predict --rates`. Assumed, with no published source: {', '.join(assumed)}."
        if assumed
        else "Based on the rates in `nines predict --rates`.",
        f"Not counted: {'; '.join(left_out)}." if left_out else "",
        "A prediction is not proof: drills test failovers, and only years of operation measure failure rates.",
    ]
    return ["", *(line for text in summary if text for line in wrap(text, width))]


def comparison(before: Sequence[Prediction], after: Sequence[Prediction]) -> list[str]:
    """The change from the first design to the second, for each service."""
    old = {each.name: each for each in before}
    lines = [f"{'service':<15} {'min/year':>9} {'after':>9} {'difference':>11} {'availability':>13} {'SLO':>17}"]
    for new in after:
        was = old.pop(new.name, None)
        minutes = new.downtime_s / 60
        if was is None:
            lines.append(f"{new.name:<15} {'-':>9} {minutes:>9.1f} {'new':>11}")
            continue
        more, gain = minutes - was.downtime_s / 60, (new.availability - was.availability) * 100
        verdict = {True: "met", False: "NOT met"}
        change = (
            f"{verdict[was.sla_met]} -> {verdict[new.sla_met]}" if was.sla_met != new.sla_met else verdict[new.sla_met]
        )
        lines.append(
            f"{new.name:<15} {was.downtime_s / 60:>9.1f} {minutes:>9.1f} {_change(more, 1):>11} "
            f"{_change(gain, 4):>11} % {change:>17}"
        )
    removed = (f"{name:<15} {each.downtime_s / 60:>9.1f} {'-':>9} {'removed':>11}" for name, each in old.items())
    return [*lines, *removed]


def _change(value: float, digits: int) -> str:
    """Format with a sign. Zero has none, and a nonzero value that rounds to zero gets a tilde."""
    if round(value, digits):
        return f"{value:+.{digits}f}"
    return f"{'~' if value else ''}{0:.{digits}f}"


def _ranges(rate: Rate) -> str:
    summary = [span(figure, *getattr(rate, name)) for figure, name in ranges_of(rate.kind).items()]
    return f"range {', '.join(each for each in summary if each) or 'none'}"


def rates_table(rates: Iterable[Rate], width: int = 80) -> list[str]:
    """Every rate with its uncertainty ranges and its source."""
    lines: list[str] = []
    for rate in rates:
        mttr = f"{rate.repair_hours:g} h" + (
            f" ({rate.coverage:.0%} restart in {rate.restart_seconds:g} s)" if rate.restart_seconds else ""
        )
        if rate.kind == "failover":
            summary = f"{rate.coverage:.1%} succeed; an operator responds in {rate.repair_hours:g} h"
        elif rate.kind == "bmc":
            summary = f"common cause (beta) {rate.beta:.0%}"
        else:
            summary = f"failure rate {rate.per_year:g} per year, MTTR {mttr}, common cause (beta) {rate.beta:.0%}"
        lines += [f"{rate.kind}: {rate.what}" + ("" if rate.counted else " (not counted)")]
        lines += wrap(f"{summary}; {_ranges(rate)}", width, initial_indent="    ", subsequent_indent="      ")
        source = f"{rate.basis}: {rate.source}, {rate.date}"
        lines += wrap(source, width, initial_indent="    ", subsequent_indent="      ")
    return lines
