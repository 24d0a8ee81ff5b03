"""Aodh's API, which answers 400 to an alarm that `aodh_evaluator.py` would never evaluate."""

from importlib import import_module
from typing import Any

from fournines.services.metering.onhost.alarm_rule import TYPES, scoped

application = import_module("aodh.api.app").build_wsgi_app(argv=[])
_alarms: Any = import_module("aodh.api.controllers.v2.alarms")
_check_rule = _alarms.Alarm.check_rule


def _check_composite(rule: Any) -> None:
    if parts := rule.get("and") or rule.get("or"):
        for part in parts:
            _check_composite(part)
    elif rule.get("type") == "prometheus":
        scoped(str(rule.get("query", "")), "any")
    else:
        raise ValueError("the rules of a composite alarm must have the type prometheus")


def _check(alarm: Any) -> None:
    _check_rule(alarm)
    if alarm.type not in TYPES:
        raise _alarms.base.ClientSideError(f"this cloud evaluates only alarms of the types {' and '.join(TYPES)}")
    try:
        if alarm.type == "composite":
            _check_composite(alarm.composite_rule)
        else:
            scoped(alarm.prometheus_rule.query or "", "any")
    except ValueError as error:
        raise _alarms.base.ClientSideError(str(error)) from None


_alarms.Alarm.check_rule = staticmethod(_check)
