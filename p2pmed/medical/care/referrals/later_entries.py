"""Finds the allergies, medicines and illnesses that an open referral's receiver does not have yet.

They are what ``send`` would take now, less what has gone. Implements ``spec/care.md``, section 3c.
"""

from __future__ import annotations

from collections.abc import Collection, Container
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS, DecodeError
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.referrals.chart_part import ChartPart
from p2pmed.medical.care.referrals.contents import current_entries
from p2pmed.medical.care.referrals.lent_keys import copy_of
from p2pmed.medical.patient.chart import Chart, NamedIllness, OpenedChart
from p2pmed.medical.record.access.addenda import NewVersion
from p2pmed.medical.record.access.ended_access import has_declined_at, is_stopped
from p2pmed.medical.record.access.lent_records import record_keys
from p2pmed.medical.record.access.lookups import category_of
from p2pmed.medical.record.access.quoted_copies import EntryCopy, fits_a_note, referral_copies
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.medical.record.records import all_record_versions
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.mesh.colleagues import is_at_facility

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals.context import ReferralsContext

UNACCEPTED_DAYS: Final = 30
"""A referral that nobody has accepted for so long gets no new entries: she may never go there."""
_NEVER_FOLLOW: Final = frozenset(
    {
        *("Observation", "DiagnosticReport", "Procedure", "Immunization"),
        *("ClinicalImpression", "DocumentReference", "Media", "QuestionnaireResponse"),
    }
)
"""The types of results, notes and files, which a sender may take to have gone as well."""


def followed_parts(node: ReferralsContext, letter: Entry) -> tuple[ChartPart, ...]:
    """The lists of the chart whose new entries follow a referral now."""
    patient, now_ms = letter.envelope.subject, node.desk.now_ms()
    row = REFERRAL_TABLE.get(node.state(), patient, letter.id)
    sent = node.opener.lent_records.sent(patient, letter.id)
    if row is None or sent is None or row.has_ended(now_ms):
        return ()
    is_stale = not row.accepted and now_ms - letter.envelope.wall > UNACCEPTED_DAYS * DAY_MS
    has_declined = has_declined_at(node.desk, patient, row.to, letter.envelope.hlc)
    if is_stale or has_declined or is_stopped(node.desk, patient, letter.id):
        return ()
    return tuple(each for each in ChartPart if each in sent.followed)


def unsent_entries(
    node: ReferralsContext,
    letter: Entry,
    opened: OpenedChart,
    chart: Chart,
    going: Collection[bytes] = (),
) -> dict[bytes, ChartPart]:
    """The chart's current entries that the receiver lacks, restricted ones too.

    Those that are ``going`` to it just now count as sent.
    """
    state = node.state()
    row = REFERRAL_TABLE.get(state, letter.envelope.subject, letter.id)
    theirs = {
        each.id
        for each in opened.items
        if row and is_at_facility(state, node.desk.describe(each.author).place, row.to)
    }
    held = {*_sent_so_far(node, letter), *going, *theirs}
    held |= _repeated_illnesses(chart, held)
    current = current_entries(opened, chart).items()
    return {
        record: part
        for record, part in current
        if held.isdisjoint(all_record_versions(state, record))
    }


def count_unsent_others(
    node: ReferralsContext, letter: Entry, opened: OpenedChart, shared: Container[Category | None]
) -> int:
    """Count this facility's results, notes and files since a letter, but for ``shared`` ones."""
    sent, current = _sent_so_far(node, letter), dict(opened.records)
    later = (
        each.id
        for each in opened.items
        if each.kind in _NEVER_FOLLOW and each.author in opened.own_devices and each.id in current
        if (entry := node.find(each.id)) and entry.envelope.hlc > letter.envelope.hlc
        if category_of(node, entry) not in shared
    )
    return sum(sent.isdisjoint(all_record_versions(node.state(), each)) for each in later)


def _sent_so_far(node: ReferralsContext, letter: Entry) -> set[bytes]:
    patient, lent = letter.envelope.subject, node.opener.lent_records
    key, sent = lent.case_key(patient, letter.id), lent.sent(patient, letter.id)
    row = REFERRAL_TABLE.get(node.state(), patient, letter.id)
    if key is None or sent is None or row is None:
        return set()
    fates = lent.quote_fates(patient, letter.id)
    quoted = (record for fate in fates for record in (fate.record, *fate.standing_for))
    return {*sent.told, *referral_copies(node, patient, key, row.place), *quoted}


def _repeated_illnesses(chart: Chart, held: Container[bytes]) -> set[bytes]:
    """A diagnosis that each visit writes again is news only once, unless it may pass with time."""
    lasting = {(e.name, e.state) for e in chart.problems.items if e.record in held}
    acute = {each.record for each in chart.illnesses if _is_acute(each)}
    return {e.record for e in chart.problems.items if (e.name, e.state) in lasting} - acute


def _is_acute(illness: NamedIllness) -> bool:
    return bool(illness.diagnosis.row and illness.diagnosis.row.days)


def due_entries(
    node: ReferralsContext,
    letter: Entry,
    opened: OpenedChart,
    chart: Chart,
    going: Collection[bytes],
) -> tuple[list[NewVersion], list[EntryCopy]]:
    """The new entries that are to follow: by its key where one has its own, else as a copy."""
    parts, items = followed_parts(node, letter), {each.id: each for each in opened.items}
    keys, copies = list[NewVersion](), list[EntryCopy]()
    for record, part in unsent_entries(node, letter, opened, chart, going).items():
        if part not in parts or items[record].is_restricted or not _may_pass(node, letter, record):
            continue
        if record not in opened.quoted and (key := _own_key(node, letter, record)):
            keys.append(key)
        elif fits_a_note(copy := copy_of(items[record], opened.said.members[record])):
            copies.append(copy)
    return keys, copies


def _may_pass(node: ReferralsContext, letter: Entry, record: bytes) -> bool:
    """A referral ends with the grants that it names, so no other grant's entry may join it."""
    category = category_of(node, node.find(record)) or Category.GENERAL
    grants = node.consent.sources(letter.envelope.subject, {category})
    return all(each.row.entry in letter.envelope.refs for each in grants)


def _own_key(node: ReferralsContext, letter: Entry, record: bytes) -> NewVersion | None:
    with suppress(*REQUEST_ERRORS, DecodeError):
        return NewVersion(record_keys(node, letter.envelope.subject, [record])[0], b"")
    return None
