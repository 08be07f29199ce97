"""The hook ``undeducted``, which a node asks each hour without loading ``node.reports``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.oversight.reports.facts import REPORT_FACTS_VIEW

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


async def undeducted(node: Records, first: int, last: int) -> tuple[list[tuple[int, str]], bool]:
    """See ``Hooks.undeducted``. A long backlog of records is read in the background."""
    unread, epoch = await node.views.refresh(REPORT_FACTS_VIEW, patience_s=0), DAY_ZERO.toordinal()
    sql = """SELECT day - ?1, medicine FROM report_undeducted
        WHERE day BETWEEN ?2 AND ?3 GROUP BY first"""
    rows = node.views.query(REPORT_FACTS_VIEW, sql, (epoch, first + epoch, last + epoch))
    return [(day, medicine) for day, medicine in rows], not unread
