"""Conditions that no rule has found. Each argument is a field of the condition, or else of its problem."""

from __future__ import annotations

from msgspec import structs

from pathfleet.core.alerts.conditions import Condition, only_for_alert
from pathfleet.core.doctor.mutes import FOREVER, Mute


def made_up(name, kind, severity, title, effect, remedy, since=None, nodes=(), **fields):  # noqa: PLR0917
    problem = only_for_alert(name, severity, title, remedy, nodes=nodes)
    return replace(Condition(problem=problem, kind=kind, effect=effect, since=since), **fields)


def replace(value, **fields):
    """Return any struct with other fields. A condition passes on those of its problem."""
    if not isinstance(value, Condition):
        return structs.replace(value, **fields)
    if "muted" in fields:
        fields["mute"] = Mute(value.kind, FOREVER, "") if fields.pop("muted") else None
    own = {name: fields.pop(name) for name in Condition.__struct_fields__ if name in fields}
    return structs.replace(value, problem=structs.replace(value.problem, **fields), **own)
