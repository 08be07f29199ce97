"""A view of trials' steps, so that safety reports are found without reading every form."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.medical.public_health.trials.rules import STEPS, Step, What


def _step(desk: Desk, key: bytes, step: Step) -> Iterator[Row]:
    if step.what not in (What.FORM, What.MISSING):
        yield "trial_outline", key[:32], step.name, step.what.value


OUTLINE: Final = View(
    name="trial_outline",
    tables={"trial_outline": "trial BLOB, name BLOB, what TEXT"},
    indexes=("trial_outline (trial, name)", "trial_outline (trial, what)"),
    source=STEPS,
    state=_step,
)


def outline(desk: Desk, trial: bytes) -> Iterator[Step]:
    """The steps that name no participant, and those of participants with a safety report.

    Forms, and declarations that one is missing, are left out.
    """
    sql = """SELECT key FROM trial_outline WHERE trial = ?1 AND name IN (
             SELECT x'' UNION SELECT name FROM trial_outline WHERE trial = ?1 AND what = ?2)"""
    keys = desk.views.query(OUTLINE, sql, (trial, What.SAFETY.value))
    return filter(None, (STEPS.get(desk.state(), key) for (key,) in keys))
