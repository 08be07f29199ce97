"""Opens a patient's record for the safety checks."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from functools import partial
from typing import TYPE_CHECKING, Protocol

from p2pmed.aio.threads import in_thread_if_many
from p2pmed.errors import InvalidArgument
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.secrecy import is_medicine
from p2pmed.medical.patient.chart import EndReason, weighted_count
from p2pmed.medical.record.origins import is_dose_under_order, original_order_id, resource_origin
from p2pmed.medical.supply.medicines.checks import AN_ENTRY
from p2pmed.medical.supply.medicines.gate import is_kept_off_sheets
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.patient_facts import PatientFacts, known_of
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.chart import Charts, OpenedChart
    from p2pmed.medical.patient.timelines import Timelines

    class _KnowingContext(Records, Protocol):
        charts: Charts
        timelines: Timelines


async def open_for_checks(
    node: _KnowingContext, patient: bytes, opened: OpenedChart | None = None
) -> OpenedChart:
    """Decrypt the locally available part of a patient's record for the medication checks.

    If the caller passes ``opened``, that is returned instead.
    Beside a pack or a prescription, a reading that named the patient would tell whose it is.
    """
    with (
        node.reader.nameless(),
        skipping_unreachable(),
    ):  # the check then says what it could not check
        return opened or await node.charts._open(patient)


async def without_courses(
    node: _KnowingContext,
    patient: bytes,
    products: Sequence[ProductOrder],
    opened: OpenedChart | None,
) -> OpenedChart | None:
    """The record without the courses of which ``products`` are doses, lest they count twice.

    Raises ``InvalidArgument`` for a dose that no visit has put under its course.
    """
    if not (courses := {each.under for each in products if each.entered.is_dose}):
        return opened
    if b"" in courses:
        raise InvalidArgument.of("is_dose", say("a dose is saved with `visits save`"))
    opened = await open_for_checks(node, patient, opened)
    own = {
        record
        for record, members in opened.records
        if (
            resource_origin(members).order
            if is_dose_under_order(members)
            else original_order_id(record, members)
        )
        in courses
    }
    return replace(opened, items=tuple(each for each in opened.items if each.id not in own))


async def known_about(
    node: _KnowingContext,
    patient: bytes,
    day: date,
    extra: Sequence[bytes],
    opened: OpenedChart | None = None,
) -> tuple[PatientFacts, PatientFacts]:
    """By all that opens here, and by those records alone that tell no secret."""
    opened = await open_for_checks(node, patient, opened)
    key = day, tuple(extra), node.desk.reads_records()
    return await node.charts._derive(
        opened, "known", key, partial(_known, node, opened, day, extra)
    )


async def has_restricted(node: _KnowingContext, patient: bytes, opened: OpenedChart | None) -> bool:
    """Whether a patient has a confidential record that this computer can decrypt."""
    opened = await open_for_checks(node, patient, opened)
    return bool(await node.timelines.closed_among(opened.items))


def _reveals_secret(opened: OpenedChart, record: bytes) -> bool:
    """Only a medicine's words can, and wording a record is slow."""
    members, references = opened.said.members[record], opened.said.references
    return is_kept_off_sheets(
        references.title(references[record]) if is_medicine(members) else "", members
    )


async def _known(
    node: _KnowingContext, opened: OpenedChart, day: date, extra: Sequence[bytes]
) -> tuple[PatientFacts, PatientFacts]:
    closed = opened.has_closed or (opened.registration == b"{}" and not opened.erased)
    chart = await node.charts._build(opened, day=day, unwritten=extra)
    read = partial(known_of, closed=closed, erased=opened.erased)
    whole = await in_thread_if_many(weighted_count(opened.items), read, chart)
    if not node.desk.reads_records():  # a pharmacist learns that there is one, and not which
        illnesses = tuple(replace(each, words=AN_ENTRY) for each in whole.illnesses)
        uncoded = tuple((test, AN_ENTRY) for test, _ in whole.uncoded)
        whole = replace(whole, illnesses=illnesses, uncoded=uncoded, waiting=())
        proposed = tuple(replace(each, words=AN_ENTRY) for each in whole.proposed_illnesses)
        whole = replace(whole, proposed_illnesses=proposed)
    lists = chart.must_not_have, chart.medicines
    used = {item.record for each in lists for item in each.items}
    used |= {item.record for item in chart.medicines.past if item.ended is EndReason.ALLERGY}
    used |= {item.record for item in chart.given_today}
    used |= {*chart.pregnancy.records, *chart.weight.records, *whole.quoted}

    said = opened.said

    restricted = await node.timelines.closed_among(e for e in opened.items if e.id in used)

    def stays_off(record: bytes) -> bool:
        return record in restricted or _reveals_secret(opened, record)

    reported = [
        raw for raw in extra if not is_kept_off_sheets(raw.decode(), parse_json(raw, "record"))
    ]
    secrets = [each async for each in node.desk.paced(used - {b""}, 50) if stays_off(each)]
    if not secrets and len(reported) == len(extra):
        return whole, whole
    restricted |= await node.timelines.closed_among(e for e in opened.items if e.id not in used)
    public = [
        e async for e in node.desk.paced(opened.items, 100) if e.id in said and not stays_off(e.id)
    ]
    opened = replace(opened, items=tuple(public))
    chart = await node.charts._build(opened, day=day, unwritten=reported)
    shared = await in_thread_if_many(len(public), read, chart)
    if not node.desk.reads_records():  # a pharmacist learns what is barred, and not why
        bare = (e if e in shared.allergies else replace(e, reaction="") for e in whole.allergies)
        whole = replace(whole, allergies=tuple(bare))
    waiting = tuple(e if e in shared.waiting else AN_ENTRY for e in whole.waiting)
    return replace(whole, waiting=waiting), shared
