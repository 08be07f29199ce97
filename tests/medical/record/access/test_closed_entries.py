"""Entries that were closed or opened after they were written, and details that name a secret."""

from __future__ import annotations

import json

import pytest

from p2pmed.errors import Denied, Invalid
from p2pmed.medical.record.access import open_details, refiled_categories
from p2pmed.medical.record.access.open_details import open_secrets, without_secrets
from p2pmed.medical.record.keys.keyring import Category
from tests.medical.record.access.patients import add, observation, opens

SECRET = Category.HIV_STI


async def test_closing_a_record_closes_its_first_version_and_makes_it_no_newer(shared, meet):
    clinic, hospital, patient, _ = shared
    first, other = await add(clinic, patient), await add(clinic, patient)
    copy, after = await add(clinic, patient), await add(clinic, patient)
    for each in (first, after):
        await clinic.closing.close(patient, each.id, category=SECRET)
    await meet(clinic, hospital)
    [closing] = refiled_categories.refilings(clinic, [first.id, other.id])
    assert await opens(hospital, first, other) == [False, True]
    shown = {each.id for each in await hospital.timelines.of(patient) if each.resource}
    assert shown & {first.id, other.id} == {other.id}
    with pytest.raises(
        Denied, match="this computer has no access to that part of the patient's record"
    ):
        hospital.opener.read(first)
    assert [refiled_categories.is_closed_now(hospital, e, [patient]) for e in (first, other)] == [
        True,
        False,
    ]
    assert refiled_categories.as_refiled(clinic, first.id) == closing.id
    assert refiled_categories.as_refiled(hospital, first.id) == first.id
    assert refiled_categories.current_category(clinic, first.id) == SECRET
    assert (
        refiled_categories.current_category(hospital, first.id)
        == refiled_categories.NARROWEST_CATEGORY
    )
    assert refiled_categories.written_ms(clinic, closing.id) == first.envelope.hlc >> 16
    assert refiled_categories.closed_since(clinic, patient, copy, 0) == [True]
    assert refiled_categories.closed_since(hospital, patient, copy, 0) == [False]
    assert refiled_categories.closed_since(clinic, patient, await add(clinic, patient), 0) == []


async def test_a_correction_that_names_a_secret_closes_the_record_but_is_no_refiling(shared, meet):
    clinic, hospital, patient, _ = shared
    first = await add(clinic, patient)
    second = await clinic.patients.amend(first.id, observation("HIV test"), reason="mistake")
    await meet(clinic, hospital)
    assert await opens(hospital, first) == [False]
    assert refiled_categories.refilings(clinic, [first.id]) == []
    assert refiled_categories.written_ms(clinic, second.id) == second.entry.envelope.hlc >> 16


async def test_a_closed_prescription_is_shut_to_other_places_with_what_was_given(shared, meet):
    clinic, hospital, patient, _ = shared
    issued = await clinic.prescriptions.issue(patient, "Iron 60 mg", "1", days=3)
    other = await clinic.prescriptions.issue(patient, "Zinc 20 mg", "1", days=3)
    given = await clinic.prescriptions.give(issued.code, 1, box_empty=True)
    entries = [each.receipt.entry for each in (issued, given, other)]
    name = entries[0].envelope.subject
    assert refiled_categories.key_of_name(clinic, patient, name)[0] == Category.MEDICATION
    assert refiled_categories.key_of_name(clinic, patient, b"n" * 16) is None
    assert refiled_categories.first_of(clinic, entries[1]).id == entries[0].id

    async def shut_at(node):
        await meet(clinic, hospital)
        return [refiled_categories.is_closed_now(node, each, [patient]) for each in entries]

    await clinic.closing.close(patient, entries[0].id, category=SECRET)
    assert (await shut_at(hospital), await shut_at(clinic)) == ([True, True, False], [False] * 3)
    await clinic.closing.open(patient, entries[0].id)
    assert await shut_at(hospital) == [False] * 3


def patient_with(**members):
    return json.dumps({"resourceType": "Patient", "gender": "female"} | members).encode()


async def test_details_that_name_a_secret_move_into_notes_and_telephone_numbers_stay():
    phone = {"system": "phone", "value": "+95 9555 0112 HIV clinic"}
    bare = {"system": "phone", "value": "+95 9555 0112"}
    raw = patient_with(
        telecom=[phone, {"value": "HIV clinic"}],
        contact=[{"name": {"text": "Hla"}, "telecom": [phone]}],
        text={"status": "generated", "div": "<div>Has HIV</div>"},
    )
    assert {*(await open_secrets(raw)).values()} == {SECRET}
    kept, notes = without_secrets(raw, b"p" * 16, "2026-01-01")
    contact = {"name": {"text": "Hla"}, "telecom": [bare]}
    assert json.loads(kept) == json.loads(patient_with(telecom=[bare], contact=[contact]))
    moved = [json.loads(each)["valueString"].partition(":")[0] for each in notes]
    assert moved == ["telecom", "telecom", "contact", "text"]
    assert without_secrets(kept, b"p" * 16, "2026-01-01") == (kept, [])


def test_too_many_secret_details_are_refused():
    phones = [{"value": "HIV clinic"}] * open_details.NOTES_MAX
    assert len(without_secrets(patient_with(telecom=phones), b"p" * 16, "2026")[1]) == len(phones)
    with pytest.raises(Invalid, match="too many"):
        without_secrets(patient_with(telecom=[*phones, phones[0]]), b"p" * 16, "2026")
