"""Find the entries of a pregnancy that has a restricted end; they are restricted with it.

Whoever cannot read the end would take the pregnancy to go on.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.patient.chart import LONGEST_DAYS, TOLD_IN, Says, pregnancy_clues_in
from p2pmed.medical.patient.closing.copies import end_days, pregnancy_ended_by, without_pregnancy
from p2pmed.medical.record.access.medicine_names import open_category_keys
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.access.record_category import with_chosen_category
from p2pmed.medical.record.access.refiled_categories import current_category
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES

if TYPE_CHECKING:
    from p2pmed.medical.patient.closing.context import ClosingContext
    from p2pmed.medical.patient.timelines import TimelineItem
    from p2pmed.medical.record.arriving_resources import ArrivingResource

type Ending = tuple[bytes, Category]
"""The FHIR that ends a pregnancy, and its restricted category."""


async def ends_among(
    node: ClosingContext, resources: Iterable[Resource], *, only_recent: bool
) -> list[Ending]:
    """The restricted ends of pregnancies among ``resources``."""
    closed = (e for e in resources if e.category in RESTRICTED_CATEGORIES and e.type in TOLD_IN)
    return [
        (e.raw, e.category)
        for e in closed
        if await is_pregnancy_end(node, e.raw, only_recent=only_recent)
    ]


async def is_pregnancy_end(node: ClosingContext, raw: bytes, *, only_recent: bool) -> bool:
    """Whether a resource ends a pregnancy; ``only_recent``: one that time alone has not ended."""
    since = clinic_today(node).toordinal() - LONGEST_DAYS if only_recent else 0
    return await node.desk.by_size(len(raw), _end_day, raw) > since


def _end_day(raw: bytes) -> int:
    return max(end_days(parse_json(raw, "record")), default=0)


async def standing_members(node: ClosingContext, items: Sequence[TimelineItem]) -> dict[bytes, Any]:
    """The members of the records that stand and may tell of a pregnancy."""
    return {
        item.id: await parse_record(item.resource)
        async for item in node.desk.paced(items, 50)
        if item.resource and item.kind in TOLD_IN and not (item.superseded or item.retracted)
    }


async def new_versions(raw: bytes, members: Any, to: Category) -> list[tuple[bytes, Category]]:
    """The versions that restrict a stored entry; the rest of a visit stays open."""
    if (rest := without_pregnancy(members)) is None:
        return [(raw, to)]
    return [(raw, to), (await in_thread_if_large(len(raw), encode_json, rest), Category.GENERAL)]


async def with_ends(
    node: ClosingContext,
    patient: bytes,
    arriving: Sequence[ArrivingResource],
    *,
    is_new: bool,
    only_recent: bool,
) -> list[Resource]:
    """The ``arriving`` resources, each as restricted as the end of the pregnancy it speaks for.

    That end is among them, or stored. One that was written in the open and restricted afterwards
    would stay in the ledger under the open key. The patient ``is_new`` if she has no record yet.
    """
    resources = [each.resource for each in arriving]
    ends = await ends_among(node, resources, only_recent=only_recent)
    if not ends and (is_new or not node.restricted.has_any(patient)):
        return resources  # as for most patients
    reported = {
        each.name: await parse_record(each.resource.raw)
        async for each in node.desk.paced(arriving, 50)
        if each.resource.type in TOLD_IN
    }
    if not await node.desk.by_size(sum(len(e.raw) for e in resources), _any_pregnant, reported):
        return resources
    if not is_new:
        stored, earlier = await _stored(node, patient, arriving, only_recent)
        reported |= stored
        # Without the key an entry stays open rather than unwritten; its writer is told.
        ends = [e for e in (*ends, *earlier) if any(open_category_keys(node, patient, e[1]))]
    return await _restricted(node, arriving, reported, ends)


def _any_pregnant(reported: dict[bytes, Any]) -> bool:
    return any(
        e.says <= Says.PREGNANT for each in reported.values() for e in pregnancy_clues_in(b"", each)
    )


async def _stored(
    node: ClosingContext, patient: bytes, arriving: Sequence[ArrivingResource], only_recent: bool
) -> tuple[dict[bytes, Any], list[Ending]]:
    """What stays of the record beside ``arriving``, and the restricted ends in it."""
    replaced, ends = {each.supersedes for each in arriving}, list[Ending]()
    with reads_to("select"):
        items = [
            e for e in await node.timelines.held_items(patient, person=True) if e.id not in replaced
        ]
    reported = await standing_members(node, items)
    async for item in node.desk.paced(
        (e for e in items if e.id in reported and e.is_restricted), 50
    ):
        raw, category = item.resource or b"", current_category(node, item.id)
        if (
            category
            and category in RESTRICTED_CATEGORIES
            and await is_pregnancy_end(node, raw, only_recent=only_recent)
        ):
            ends.append((raw, category))
    return reported, ends


async def _restricted(
    node: ClosingContext,
    arriving: Sequence[ArrivingResource],
    reported: dict[bytes, Any],
    ends: list[Ending],
) -> list[Resource]:
    found, size = dict[bytes, Category](), sum(len(each.resource.raw) for each in arriving)
    for raw, category in ends:
        ended = await node.desk.by_size(size, pregnancy_ended_by, await parse_record(raw), reported)
        found = dict.fromkeys(ended, category) | found
    return [
        with_chosen_category(each.resource, found[each.name])
        if each.name in found and each.resource.category not in RESTRICTED_CATEGORIES
        else each.resource
        for each in arriving
    ]
