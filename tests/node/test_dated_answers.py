"""An answer names its date, says what was not checked, and hides no later news."""

from __future__ import annotations

import pytest

from p2pmed.errors import NotFound
from p2pmed.functions.answers import schema
from p2pmed.medical.patient.linking import service as linking
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.record.cards import fallback_number
from p2pmed.medical.supply.drugs import formatters
from p2pmed.node import county_questions
from p2pmed.node.functions import all_functions
from p2pmed.replica.county_sync.copies.copy_client import CopyClient
from p2pmed.testing import until
from tests.node import test_own_part
from tests.node.test_county_model import ask
from tests.node.test_own_part import GTIN, allergy, enrolled, knows, treat
from tests.node.test_shown_things import by_drive, by_line, prescribed

county = test_own_part.county

CLAIMS = {"clear", "verified", "complete", "due"}
OTHER_MEANINGS = {
    "medicines.rules": "the name of a kind of rule",
    "visits.today": "a headline is not shortened",
    "arbitration.list": "it is this reader's turn",
    "arbitration.show": "it is this reader's turn",
    "payments.owed": "all postings open on this device",
    "quality.show": "all places have counted the period that it names",
    "gaps.show": "this clinic is to answer the question",
    "import.fhir": "all of the given files was read",
    "import.hl7": "all of the given files was read",
}


def undated_claims(shape, path=""):
    """The choices and flags of a JSON schema that make a claim, with no ``AsOf`` around them."""
    fields = shape.get("properties", {})
    if any({"source", "recent", "news"} <= e.get("properties", {}).keys() for e in fields.values()):
        return
    yield from (f"{path}={each}" for each in shape.get("enum", ()) if each in CLAIMS)
    for name, field in fields.items():
        if name == "is_complete" and "incomplete_because" in fields:
            continue  # false whenever the answer's notes have an old date
        is_flag = {"type": "boolean"} in (field, *field.get("anyOf", ()))
        if name.removeprefix("is_") in CLAIMS and (is_flag or field.get("type") == "boolean"):
            yield f"{path}.{name}"
        yield from undated_claims(field, f"{path}.{name}")
    for inner in (shape.get("items"), shape.get("additionalProperties"), *shape.get("anyOf", ())):
        yield from undated_claims(inner, path) if isinstance(inner, dict) else ()


def test_every_answer_that_can_say_clear_verified_complete_or_due_has_its_date():
    acts = (act for function in all_functions() for act in function.acts())
    found = {act.operation: list(undated_claims(schema(act.answer))) for act in acts}
    assert {name for name, claims in found.items() if claims} == {*OTHER_MEANINGS}


@by_drive
async def test_a_joined_visitors_answers_are_dated_and_old_news_is_not_closed(county, monkeypatch):
    monkeypatch.setattr(linking, "LOOK_S", 0.05)
    mu, tam = await county.villages("mu", "tam")
    made = await enrolled(tam)
    await ask(mu, "patient.treat", patient=fallback_number(made.card.card), card=made.card.text)
    await county.comes([tam, mu], [mu], lambda: mu.opener.grants(made.patient))
    await until(lambda: not visitor_records.awaited(mu), "the end of the wait")
    who = {"patient": made.patient.hex()}
    await ask(mu, "chart.show", **who)
    await county.comes([mu], [mu], lambda: True)
    monkeypatch.setattr(county_questions, "SHOWING_MS", 0)
    chart = await ask(mu, "chart.show", **who)
    assert (chart["awaited"], chart["closed"], chart["as_of"]["old"]) == (True, False, True)
    facts = ("must_not_have", "medicines", "problems", "weight", "death")
    assert {chart[name]["state"] for name in facts} == {"unknown"}
    for name in ("vaccines.show", "pathways.check", "monitoring.show"):
        assert (await ask(mu, name, **who))["as_of"] == chart["as_of"], name
    check = await mu.medicines.check(made.patient, "Zinc 20 mg", "1", times=1, days=5)
    assert check.as_of == mu.timelines.as_of(made.patient)
    assert check.as_of.old


@by_drive
async def test_each_reading_about_a_visitor_is_marked_every_time(county, monkeypatch):
    """Also one that decrypts nothing, because there is nothing yet or it was read before."""
    monkeypatch.setattr(linking, "LOOK_S", 0.05)
    mu, tam = await county.villages("mu", "tam")
    made, own = await enrolled(tam), await enrolled(mu)
    number = fallback_number(made.card.card)
    await ask(mu, "patient.treat", patient=number, card=made.card.text)
    for name in ("prescription.list", "visits.inbox", "attach.list", "outcomes.list") * 2:
        assert (await ask(mu, name, patient=number)).get("record_incomplete"), name
        assert "record_incomplete" not in await ask(mu, name, patient=own.patient.hex()), name


@by_drive
async def test_a_pack_is_not_checked_until_answered_and_a_later_recall_counts_at_once(county):
    mu, tam = await county.villages("mu", "tam")
    made = await tam.drugs.commission(GTIN, "L1", "2090-03", ("A",))
    pack = {"gtin": GTIN, "lot": "L1", "expiry": "2090-03"}
    for serial in "AB":
        told = await ask(mu, "drugs.verify", serial=serial, **pack)
        assert (told["verified"], told["reason"]) == (False, "No_reason_provided")
        assert formatters.checked(told)[0].startswith("NOT CHECKED")
    await county.comes([tam], [], lambda: county.office.find(made.receipt.id))
    await county.comes([mu], [mu], lambda: True)
    assert (await ask(mu, "drugs.verify", serial="A", **pack))["verified"]
    assert (await ask(mu, "drugs.verify", serial="B", **pack))["reason"] == "No_match_GTIN_Serial"

    recall = await county.office.drugs.recall(GTIN, "L1", "mould")
    await county.comes([], [mu], lambda: mu.find(recall.receipt.id))
    told = await ask(mu, "drugs.verify", serial="A", **pack)
    assert (told["verified"], told["recalled"], told["status"]) == (False, True, "recalled")


@by_line
async def test_show_finds_an_entry_that_came_only_with_an_answer(county, monkeypatch):
    """And none of another patient of that place."""
    mu, tam = await county.villages("mu", "tam")
    made, other = await enrolled(tam), await enrolled(tam)
    written = await allergy(tam, made.patient)
    await county.comes([], [], lambda: county.office.find(written.id))
    # The county lists her record for the village that treats her, and then copies would show it.
    monkeypatch.setattr(CopyClient, "go_on", lambda *arguments, **named: None)
    await treat(county, mu, made)
    assert (await ask(mu, "general.show", id=written.id.hex()[:12]))["id"] == written.id.hex()
    assert not knows(mu, tam)
    with pytest.raises(NotFound, match="no such transaction"):
        await ask(mu, "general.show", id=other.receipt.id.hex()[:12])


@by_drive
async def test_a_suspension_that_comes_after_the_answer_counts_at_once(county):
    mu, tam = await county.villages("mu", "tam")
    office, doctor = county.office, {"role": "doctor", "scopes": ["any"]}
    held = await ask(office, "qual.issue", person=tam.key.hex(), **doctor)
    await county.comes([], [tam], lambda: tam.find(bytes.fromhex(held["id"])))
    sheet = await prescribed(tam, (await enrolled(tam)).patient)
    await county.comes([tam], [mu], lambda: "shan/tam" in mu.desk.places())
    with pytest.raises(NotFound, match="another facility may have it"):
        await mu.prescriptions.look_up(sheet.number)
    await mu.prescriptions.look_up(sheet.code)
    await county.comes([mu], [mu], lambda: True)
    before = await ask(mu, "prescription.show", prescription=sheet.code)
    assert (before["as_of"]["recent"], before["caution"]) == (True, "")
    stop = {"qualification": held["id"], "until": "2090-01-01", "reason": "inquiry"}
    stopped = await ask(office, "qual.suspend", wait_s=30, **stop)
    await county.comes([], [mu], lambda: mu.find(bytes.fromhex(stopped["id"])))
    assert "suspended" in mu.prescriptions.show(sheet.code).caution


@by_drive
async def test_a_question_stays_open_while_the_county_lacks_what_was_shown(county):
    mu, tam = await county.villages("mu", "tam")
    await county.comes([tam], [mu], lambda: "shan/tam" in mu.desk.places())
    sheet = await prescribed(tam, (await enrolled(tam)).patient)
    await mu.prescriptions.look_up(sheet.code)
    await county.comes([mu], [mu], lambda: True)  # the prescriber misses this round
    assert not mu.prescriptions.show(sheet.code).known
    await tam.prescriptions.cancel(sheet.number, "typing-error")
    await county.comes([tam, mu], [mu], lambda: True)
    assert mu.prescriptions.show(sheet.code).state == "cancelled"
