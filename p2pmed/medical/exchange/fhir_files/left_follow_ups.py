"""Draw the consequences of writes that a kill or a failure cut short (``follow_ups.py``).

It needs only the stored records. Each step adds only what is missing.
"""

from __future__ import annotations

from collections.abc import Container
from contextlib import suppress
from typing import TYPE_CHECKING, Protocol

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import INPUT_ERRORS, Denied
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.medical.fhir.resources import Resource, reread_resource
from p2pmed.medical.patient.importing import FollowUp, holding, left_behind
from p2pmed.medical.record.access.refiled_categories import current_category
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.closing.service import Closing
    from p2pmed.medical.patient.timelines import Timelines
    from p2pmed.medical.supply.medicines.service import Medicines

    class _FollowingContext(Records, Protocol):
        closing: Closing
        medicines: Medicines
        timelines: Timelines


async def finish_follow_ups(node: _FollowingContext, only: Container[bytes] | None = None) -> int:
    """Do what is left, for ``only`` these patients or all; count the medicines that got a warning.

    Raises ``Locked`` or ``StorageError``, and the rest waits.
    """
    warned = 0
    for key, each in left_behind(node.desk):
        if only is None or each.patient in only:
            # A patient who was never registered, or whose keys are gone, cannot be helped later.
            with holding(node.desk, [key]), suppress(*INPUT_ERRORS, Denied):
                warned += await _finish(node, each)
    return warned


async def _finish(node: _FollowingContext, left: FollowUp) -> int:
    with (
        node.sessions.unattended(),
        node.reader.nameless(),
        reads_to("select"),
        skipping_unreachable(),
    ):
        written = await _written(node, left)
        patient, resources = left.patient, [*written.values()]
        await node.closing.close_pregnancies(patient, resources, only_recent=left.is_file)
        if left.only_restricts:
            await node.closing.close_visits(patient, resources)
            return 0
        review = node.medicines.review_arrived if left.is_file else node.medicines.review_stored
        warned = await review(patient, resources, written)
        await node.hooks.follow_readings(left.gone)
    return warned


async def _written(node: _FollowingContext, left: FollowUp) -> dict[bytes, Resource]:
    """The records of that write which still stand, each in its category."""
    found, until_ms = dict[bytes, Resource](), left.until_ms or node.desk.now_ms()
    items = await node.timelines.held_items(left.patient)
    own = (e for e in items if e.author == node.key and left.since_ms <= e.recorded_ms <= until_ms)
    async for item in node.desk.paced(own, 50):
        if (raw := item.resource) and not (item.superseded or item.retracted):
            resource = await in_thread_if_large(len(raw), reread_resource, raw)
            category = current_category(node, item.id) or resource.category
            found[item.id] = replace(resource, category=category)
    return found
