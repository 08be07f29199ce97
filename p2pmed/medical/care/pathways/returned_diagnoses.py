"""Add to the programmes' lists the diagnoses that came back with referrals.

They are results and not records, so the view ``RESIDENTS`` is never shown them.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Final

from p2pmed.functions.views import View
from p2pmed.medical.care.pathways.residents import Stored
from p2pmed.medical.care.referrals import ANSWERS
from p2pmed.medical.record.consent import Purpose

if TYPE_CHECKING:
    from p2pmed.medical.care.pathways.context import PathwaysContext


async def _fill(
    node: PathwaysContext, patient: bytes, _: object, pause: Callable[[], Awaitable[None]]
) -> None:
    own = "SELECT key FROM referral_answer WHERE patient = ?"
    wanted = {key for (key,) in node.views.query(ANSWERS, own, (patient,))}
    items = (
        await node.timelines.held_items(patient, only=wanted, purpose=Purpose.UPKEEP)
        if wanted
        else ()
    )
    rows = [
        (patient, each.id, each.resource)
        for each in items
        if each.kind == "Condition" and each.resource
        if not (each.retracted or each.superseded or each.is_restricted)
    ]
    await pause()
    sql = node.views.connection(RETURNED_ILLNESSES)
    sql.execute("DELETE FROM returned_illness WHERE patient = ?", (patient,))
    sql.executemany("INSERT INTO returned_illness VALUES (?, ?, '', ?)", rows)


RETURNED_ILLNESSES: Final = View(
    name="returned illnesses",
    tables={"returned_illness": "resource BLOB"},
    categories=(),
    fill=_fill,
)


async def with_returned(node: PathwaysContext, stored: Stored) -> Stored:
    """Add the diagnoses that came back with referrals to the rows of ``stored_rows``."""
    await (views := node.views).refresh(ANSWERS)
    answered = views.query(ANSWERS, "SELECT DISTINCT patient FROM referral_answer")
    if not answered:
        return stored
    await views.refresh(RETURNED_ILLNESSES, patients=[patient for (patient,) in answered])
    sql = """SELECT person, record, resource FROM returned_illness JOIN registration USING (patient)
        ORDER BY patient, record"""
    return stored._replace(illnesses=(*stored.illnesses, *views.query(RETURNED_ILLNESSES, sql)))
