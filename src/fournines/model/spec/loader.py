"""Loads a cloud file into a Spec, or raises one SpecError that lists every problem."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import cache
from pathlib import Path

from pydantic import ValidationError

from fournines.model.spec.checks import check
from fournines.model.spec.compose import compose
from fournines.model.spec.document import Mapping, plain
from fournines.model.spec.edits import Edit, applies_before_expansion, apply, parse
from fournines.model.spec.explain import explain
from fournines.model.spec.host_names import lower_references, split_domains, with_host_key
from fournines.model.spec.model import Spec, json_schema
from fournines.model.spec.placeholders import unfilled
from fournines.model.spec.prefixes import strip_prefixes
from fournines.model.spec.problems import Problem, Problems, spec_error
from fournines.model.spec.ranges import expand
from fournines.model.spec.shorthands import without_extensions, without_percent_sign
from fournines.model.spec.tokens import read, tokens

FurtherChecks = Callable[[Mapping], Iterable[Problem]]
"""Extra checks on the expanded document that need outside knowledge, such as the service catalogue."""


_schema = cache(json_schema)


def load_spec(path: Path, further: FurtherChecks | None = None, changes: Sequence[str] = ()) -> Spec:
    """Read a cloud file and apply the `--set` overrides in `changes` (see `edits`).

    For any invalid content, raises SpecError with one `file:line:column: text` line for each problem.
    """
    try:
        return _load(path, further, parse(changes))
    except Problems as problems:
        raise spec_error(path, problems.problems) from None


def _load(path: Path, further: FurtherChecks | None, changes: Sequence[Edit]) -> Spec:
    root, problems = compose(tokens(read(path)))
    return validate(root, further, changes, problems)


def validate(
    root: Mapping, further: FurtherChecks | None = None, changes: Sequence[Edit] = (), earlier: Sequence[Problem] = ()
) -> Spec:
    """The spec of a parsed document. Raises Problems, which include the `earlier` ones of its parsing."""
    root, problems = without_extensions(root), list(earlier)
    changes = [with_host_key(root, edit) for edit in changes]
    before_expansion = [edit for edit in changes if applies_before_expansion(root, edit)]
    try:
        root, range_problems = expand(apply(root, before_expansion))
        root, name_problems = split_domains(root)
        root = apply(root, [edit for edit in changes if edit not in before_expansion])
    except Problems as fatal:
        raise Problems([*problems, *fatal.problems]) from None
    root = lower_references(without_percent_sign(root))
    placeholders = list(unfilled(root))
    problems += range_problems + name_problems + placeholders
    root, prefix_problems = strip_prefixes(root)
    problems += prefix_problems
    spec, invalid = None, list[Problem]()
    try:
        spec = Spec.model_validate(plain(root))
    except ValidationError as error:
        invalid = list(explain(error, root, _schema()))
    further_problems = [*check(root), *(further(root) if further else ())]
    # Do not report the follow-on errors of a bad range or a placeholder.
    bad = {problem.mark for problem in (*range_problems, *placeholders)}
    problems += [problem for problem in (*invalid, *further_problems) if problem.mark not in bad]
    if problems or spec is None:
        raise Problems(problems)
    return spec
