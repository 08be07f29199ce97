"""Work out ``TimelineItem.restriction`` where the record's keys do not tell it all.

This facility's own records are as restricted as they were sealed. Another facility may lack the
key or not know the illness, so here its entries are also restricted by their origin, by the
patient's restricted words, or by hand. That holds for this facility's pages and papers only.
Implements ``spec/clinical.md``, "Restriction by origin".
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.purposes import reads_to
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.labels import is_left_open
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.fhir.secrecy import (
    STAY_OPEN,
    RestrictedWords,
    restricted_category_in,
    with_restriction_choices,
)
from p2pmed.medical.patient import chart
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.lent_records import LATE_DAYS, ended_ms
from p2pmed.medical.record.access.opener import REFILED
from p2pmed.medical.record.access.record_category import carried_category
from p2pmed.medical.record.access.restricted_diagnoses import words_of
from p2pmed.medical.record.access.role_limit import role_limit
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.origins import resource_origin
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import all_record_versions, first_record_version
from p2pmed.medical.record.referrals import REFERRAL_TABLE, ResultReturn
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.catalogue.medicines import MedicineCodes
    from p2pmed.medical.patient.chart import Heir, OrderHistory
    from p2pmed.medical.patient.timelines.answers import TimelineItem
    from p2pmed.medical.patient.timelines.context import TimelinesContext

AT_ONCE: Final = 64
ENTRY_BYTES: Final = 512
"""About as much work as one entry is."""


async def of_own_key(node: TimelinesContext, entry: Entry, item: TimelineItem) -> Category | None:
    """The restriction of an entry that was opened by another key than its category's."""
    raw = item.resource or b""
    if entry.kind in node.timelines.apart.kinds:
        return await node.timelines.apart.category_of(entry, raw)
    # A referral's receiver is not told the category of each record, but that of the letter.
    referrals = node.opener.lent_records.came_with(entry)
    if not referrals or item.kind in (*STAY_OPEN, "Patient"):
        return None
    own = await node.desk.by_size(len(raw), carried_category, raw)
    reported = (node.hooks.referral_restriction(item.patient, each) for each in referrals)
    return own or next(filter(None, reported), None)


async def as_restricted_here(
    node: RecordAccess, patient: bytes, items: list[TimelineItem]
) -> list[TimelineItem]:
    """A person's ``items``, with the restrictions that other facilities' entries have here."""
    if not (others := _of_others(node, items)):
        return items
    words, chosen = await node.restricted.words(patient), node.restricted.own_view(patient)
    referrals = _RestrictedReferrals(node, dict.fromkeys(each.patient for each in others))
    if not (words.words or chosen or referrals or any(map(_is_source, items))):
        return items  # as for most patients
    by_hand = _by_hand(node, others, chosen)
    items = _with_versions(items, {record: to for record, to in by_hand.items() if to})
    unsettled = {e.id for e in others if e.reason != REFILED} - by_hand.keys()
    entries = await heirs_of(node, items, unsettled, referrals)
    found = await node.desk.by_size(_size(items), _found, entries, words, _codes(node, entries))
    return _with_versions(items, found)


def _of_others(node: RecordAccess, items: Iterable[TimelineItem]) -> list[TimelineItem]:
    is_ours = cache(clinic_of(node.desk).shares_place)
    return [each for each in items if _is_clinical(each) and not is_ours(each.author)]


def _by_hand(
    node: RecordAccess, items: Iterable[TimelineItem], chosen: Mapping[bytes, Category | None]
) -> dict[bytes, Category | None]:
    """What this facility has ``chosen`` for an entry holds for all its versions."""
    first = ((each.id, first_record_version(node.state(), each.id)) for each in items if chosen)
    return {record: chosen[name] for record, name in first if name in chosen}


def for_this_role(items: list[TimelineItem]) -> list[TimelineItem]:
    """Under a role's limit, close the restricted entries that other keys than a category's open."""
    if role_limit() is None:
        return items
    return [
        replace(each, kind="", resource=None, occurred_ms=None) if _is_source(each) else each
        for each in items
    ]


def _found(
    entries: Sequence[Heir], words: RestrictedWords, codes: MedicineCodes | None
) -> dict[bytes, Category]:
    """Restrict entries by origin, then by words, and then what follows from those."""
    with with_restriction_choices():  # no reader's choice changes it
        found = chart.inherited(entries, codes)
        entries = chart.with_restriction(entries, found)
        words = RestrictedWords.joined((words, _diagnoses(entries)))
        with words.in_force():
            named = _named(entries) if words.words else {}
        again = chart.inherited(chart.with_restriction(entries, named), codes) if named else {}
    return found | named | again


def _named(entries: Iterable[Heir]) -> dict[bytes, Category]:
    heirs = (e for e in entries if not (e.restriction or e.is_settled or is_left_open(e.members)))
    return {
        each.names[0]: secret for each in heirs if (secret := restricted_category_in(each.members))
    }


def _with_versions(items: list[TimelineItem], found: dict[bytes, Category]) -> list[TimelineItem]:
    """An earlier version is as restricted as the one that replaced it."""
    for each in (each for each in reversed(items) if each.id in found and each.replaces):
        found.setdefault(each.replaces, found[each.id])
    return [replace(e, restriction=found[e.id]) if e.id in found else e for e in items]


def _diagnoses(entries: Sequence[Heir]) -> RestrictedWords:
    """The restricted diagnoses of other facilities, unless the record names them openly too."""
    ill = [each for each in entries if each.members.get("resourceType") == "Condition"]
    known = {words_of(e.members).words for e in ill if not e.restriction and e.is_settled}
    named = (words_of(each.members) for each in ill if _is_unlisted_answer(each))
    return RestrictedWords.joined(each for each in named if each.words not in known)


def _is_unlisted_answer(diagnosis: Heir) -> bool:
    """Whether it is restricted, came from elsewhere, and has a name that no list restricts."""
    is_answer = diagnosis.referral or diagnosis.is_foreign
    return bool(diagnosis.restriction and is_answer) and not restricted_category_in(
        diagnosis.members
    )


async def inherited_among(
    node: RecordAccess, entries: Sequence[Heir], size: int = 0
) -> dict[bytes, Category]:
    """``inherited``, in a thread if there are many ``entries`` or they have a large ``size``."""
    size += ENTRY_BYTES * len(entries)
    return await node.desk.by_size(size, chart.inherited, entries, _codes(node, entries))


def _codes(node: RecordAccess, entries: Iterable[Heir]) -> MedicineCodes | None:
    return node.hooks.resolver() if chart.has_medicines(entries) else None


async def heirs_of(
    node: RecordAccess,
    items: Iterable[TimelineItem],
    unsettled: Container[bytes],
    referrals: _RestrictedReferrals | None = None,
) -> list[Heir]:
    """The readable ``items`` as ``inherited`` takes them; only those ``unsettled`` may inherit."""
    found, is_ours = [], cache(clinic_of(node.desk).shares_place)
    async for item in node.desk.paced(items, AT_ONCE):
        if _is_clinical(item) and not item.superseded:
            raw = item.resource or b""
            members = await node.desk.by_size(len(raw), json_members_of, raw)
            earlier = all_record_versions(node.state(), item.id) if item.replaces else ()
            found.append(
                chart.Heir(
                    names=(item.id, *earlier),
                    members=members,
                    restriction=item.restriction,
                    referral=referrals.answered_by(item, members) if referrals else None,
                    is_settled=item.id not in unsettled,
                    is_withdrawn=item.retracted,
                    is_foreign=not is_ours(item.author),
                )
            )
    return found


class _RestrictedReferrals:
    """The referrals of a person's registrations; it is false if none of them is restricted."""

    def __init__(self, node: RecordAccess, patients: Iterable[bytes]) -> None:
        self._node = node
        self._rows = {
            name: (row, node.hooks.referral_restriction(patient, name))
            for patient in patients
            for name, row in REFERRAL_TABLE.scan(node.state(), patient)
        }

    def __bool__(self) -> bool:
        return any(category for _, category in self._rows.values())

    def answered_by(self, item: TimelineItem, members: Mapping[str, Any]) -> Category | None:
        """The restriction of the referral that an entry answers."""
        entry = self._node.find(item.id)
        body = self._node.body(entry) if entry and entry.kind == "result.return" else None
        name = (
            body.referral if isinstance(body, ResultReturn) else resource_origin(members).referral
        )
        row = self._rows.get(name or self._way_back(item))
        return row[1] if row else None

    def _way_back(self, item: TimelineItem) -> bytes:
        """An entry under the record's keys may name no referral: the last one to its facility."""
        node, place = self._node, self._node.desk.describe(item.author).place
        sent = [
            (entry.envelope.hlc, name)
            for name, (row, _) in self._rows.items()
            if row.to == place and (entry := node.find(name))
            if entry.envelope.hlc >> 16 <= item.recorded_ms
            if item.recorded_ms < (ended_ms(node, row) or item.recorded_ms) + LATE_DAYS * DAY_MS
        ]
        return max(sent)[1] if sent else b""


async def inherited_by(
    node: TimelinesContext, patient: bytes, new: Sequence[Resource], referral: bytes
) -> list[Category | None]:
    """See ``Hooks.inherited_by``."""
    names = [at.to_bytes(4) for at in range(len(new))]
    entries = await heirs_of(node, await _selected(node, patient, new), ())
    reported = cache(partial(node.hooks.referral_restriction, patient))
    for name, each in zip(names, new, strict=True):
        members = await node.desk.by_size(len(each.raw), json_members_of, each.raw)
        answers = resource_origin(members).referral
        entries.append(
            chart.Heir(
                names=(name,),
                members=members,
                restriction=each.category if each.category in RESTRICTED_CATEGORIES else None,
                referral=reported(answers) or reported(referral),
            )
        )
    found = await inherited_among(node, entries, sum(len(each.raw) for each in new))
    found = chart.with_warnings(entries[-len(new) :], found)
    return [found.get(name) for name in names]


async def order_history(node: RecordAccess, items: Iterable[TimelineItem]) -> OrderHistory:
    """Read a record's medicines, to find the order that a new one refills."""
    orders = await heirs_of(node, (each for each in items if each.kind in chart.ORDERS), ())
    size, codes = ENTRY_BYTES * len(orders), node.hooks.resolver()
    return await node.desk.by_size(size, chart.OrderHistory, orders, codes)


async def _selected(
    node: TimelinesContext, patient: bytes, new: Sequence[Resource]
) -> list[TimelineItem]:
    """The record, if an entry of it can decide the restriction of a ``new`` one."""
    has_open_order = any(
        e.type in chart.ORDERS and e.category not in RESTRICTED_CATEGORIES for e in new
    )
    if has_open_order and any(each.category in RESTRICTED_CATEGORIES for each in new):
        return await _record(node, patient)  # it may be a refill, at her first restricted visit
    names_order = any(b'"order"' in each.raw for each in new)  # it may be a prescription
    if names_order or node.restricted.has_any(patient) or _RestrictedReferrals(node, [patient]):
        return await _record(node, patient)
    return []


async def _record(node: TimelinesContext, patient: bytes) -> list[TimelineItem]:
    with (
        reads_to("select"),
        skipping_unreachable(),
    ):  # a county's seat goes on writing without its old records
        return await node.timelines.held_items(patient, person=True, purpose=Purpose.UPKEEP)


async def diagnosed_elsewhere(node: TimelinesContext, patient: bytes) -> RestrictedWords:
    """See ``Hooks.diagnosed_elsewhere``."""
    referrals = _RestrictedReferrals(node, [patient])
    if not (referrals or node.restricted.own_view(patient)):
        return RestrictedWords()
    ill = [each for each in await _record(node, patient) if each.kind == "Condition"]
    entries = await heirs_of(node, ill, (), referrals)
    with with_restriction_choices():
        return _diagnoses(entries)


async def restriction_among(
    node: TimelinesContext, patient: bytes, records: Iterable[bytes]
) -> Category | None:
    """See ``Hooks.restriction_among``."""
    wanted = set(records)
    items = await _record(node, patient) if wanted else []
    return next((e.restriction for e in items if e.id in wanted and e.restriction), None)


def _is_clinical(item: TimelineItem) -> bool:
    return item.resource is not None and item.kind != "Patient" and "/" not in item.kind


def _is_source(item: TimelineItem) -> bool:
    return item.is_restricted and _is_clinical(item)


def _size(items: Iterable[TimelineItem]) -> int:
    return sum(len(each.resource or b"") for each in items)
