"""A case is published by consent, names nobody, and opens nowhere after the consent has ended."""

from __future__ import annotations

import json
from datetime import date, timedelta
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.ledger.drafts import Draft
from p2pmed.medical import Condition, Demographics, PatientName, ShredReason
from p2pmed.medical.care.consultations.rules import ConsultWithdraw
from p2pmed.medical.care.teaching import material
from p2pmed.medical.care.teaching.rules import case_stands
from p2pmed.medical.record.keys.case_keys import Attachment
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.names.anonymiser import surely_of
from p2pmed.values import replace
from tests.medical.care.teaching.samples import NAME, photograph, scan
from tests.medical.patient.erasure.test_erasure import answered

FILES = (
    Attachment(name=f"{NAME}.jpg", type="image/jpeg", content=photograph()),
    Attachment(name="ct", type="application/octet-stream", content=scan(burned_in=True)),
    Attachment(name="letter.pdf", type="application/pdf", content=b"%PDF " + NAME.encode()),
)


async def enrolled(node: Any, name: str) -> tuple[bytes, Any]:
    names = (PatientName(text=name),)
    who = Demographics(patient=node.patients.new_pseudonym(), names=names, birth_date="1990-05-17")
    made = await node.cards.enrol(who, cost=CHEAP)
    return made.patient, await node.cards.open(made.card.text)


@pytest.fixture
async def at(opened_at: Any, meet: Any) -> Any:
    """A clinic has asked a hospital; a second clinic will learn."""
    mu, hospital = await opened_at("Mu"), await opened_at("Hospital", "hospital", "shan/county")
    north = await opened_at("North", "clinic", "shan/north")
    patient, card = await enrolled(mu, f"Mei {NAME}")
    await meet(mu, hospital, north)
    words = f"{NAME} has a rash since 2026-11-18."
    asked = await mu.consultations.ask(patient, hospital.keys.box_public, words, attachments=FILES)
    await meet(mu, hospital, north)
    await hospital.consultations.reply(asked.id, "Mei must stop the drug.")
    await meet(mu, hospital, north)
    readers, nodes = (north.keys.box_public,), (mu, hospital, north)

    async def publish(**more: Any) -> bytes:
        more = {"readers": readers, "reviewed": True} | more
        made = await mu.teaching.publish(consult, f"The rash of {NAME}", **more)
        assert made.receipt.verdict.applied
        await meet(*nodes)
        return bytes(made.receipt.id)

    consult = asked.id
    return SimpleNamespace(**locals())


async def test_a_case_from_consent_to_its_end(at: Any, tmp_path: Path) -> None:
    """Each question is asked; the learner finds no name; with the card the keys are deleted."""
    teaching = at.mu.teaching
    with pytest.raises(Denied, match="does not consent"):
        await at.publish()
    await teaching.consent(at.consult, card=at.card, pictures=True)
    draft = await teaching.draft(at.consult)
    assert draft.text.endswith("[…] has a rash since […].\n\n[…] must stop the drug.")
    assert [(e.has_text, bool(e.left_out)) for e in draft.files] == [(0, 0), (1, 0), (0, 1)]
    for more, asked in (
        ({"reviewed": False}, "name or a face"),
        ({"pictures": (2,)}, "has text on it"),
        ({"pictures": (3,)}, "not a photograph"),
        ({"pictures": (4,)}, "no picture with that number"),
        ({"pictures": (1,), "covers": ("2:top",)}, "not among"),
        ({"pictures": (2,), "covers": ("2:50,0,40,10",)}, "which part"),
        ({"text": "She has HIV."}, "confidential"),
    ):
        with pytest.raises((Invalid, NotFound), match=asked):
            await at.publish(**more)
    case = await at.publish(pictures=(1, 2), covers=("2:top",))
    assert [each.title for each in at.north.teaching.cases().cases] == ["The rash of […]"]
    shown = await at.north.teaching.show(case, folder=tmp_path / "lesson")
    files = sorted((tmp_path / "lesson").iterdir())
    assert [each.suffix for each in files] == [".jpg", ".jpg", ".dcm"]
    told = b"".join((shown.text.encode(), *(e.name.encode() + e.read_bytes() for e in files)))
    assert NAME.lower().encode() not in told.lower()
    await at.meet(*at.nodes)
    assert [each.grants for each in at.mu.audit.of(at.patient)].count((case,)) == 1
    with pytest.raises(Denied):
        await at.hospital.teaching.show(case)
    with pytest.raises(Denied, match="does not know the patient's names"):
        await at.hospital.teaching.draft(at.consult)
    assert (await teaching.revoke(at.consult, card=at.card)).erased
    await at.meet(*at.nodes)
    await answered(at.north, at.patient)
    assert at.north.find(case).is_blank
    assert at.north.teaching.cases().cases == ()
    (consent,) = (e for e in await at.mu.timelines.of(at.patient) if e.kind == "Consent")
    assert b'"inactive"' in consent.resource
    assert NAME in (await at.mu.consultations.question(at.consult)).words


@pytest.mark.lengthy
async def test_every_end_of_a_consent_ends_its_cases(at: Any, monkeypatch: Any) -> None:
    """Its date, a call, the older withdrawal, erasure; neither replay nor renewal revives one."""
    teaching, cases = at.mu.teaching, []

    async def has_ended() -> None:
        await at.meet(*at.nodes)
        assert at.north.teaching.cases().cases == ()
        for case in cases:
            with pytest.raises(Denied, match="was withdrawn"):
                await at.north.teaching.show(case)

    async def again(**terms: Any) -> Any:
        receipt = await teaching.consent(at.consult, card=at.card, **terms)
        cases.append(await at.publish())
        assert [each.case for each in at.north.teaching.cases().cases] == cases[-1:]
        return receipt

    until = at.mu.desk.now_ms() + 86_400_000
    first = await again(until_ms=until)
    with pytest.raises(Conflict, match="not consented to pictures"):
        await at.publish(pictures=(1,))
    with monkeypatch.context() as later:
        later.setattr(at.north.desk, "now_ms", lambda: until)
        await has_ended()
    await teaching.revoke(at.consult)
    refs = first.entry.envelope.refs
    await at.mu.submit_drafts([Draft(body=at.mu.body(first.entry), subject=at.patient, refs=refs)])
    await has_ended()
    await again()
    await at.north.teaching.withdraw(cases[-1])
    await has_ended()
    cases.append(await at.publish())
    await at.mu.consultations.teach(at.consult, by=at.card, until_ms=1)
    await has_ended()
    await at.mu.consultations.teach(at.consult, by=at.card)
    await has_ended()
    await again()
    await at.mu.erasure.shred(at.patient, reason=ShredReason.PATIENT_WISH, by=at.card)
    await has_ended()


async def test_a_name_before_a_correction_goes_too(at: Any) -> None:
    """It stands in the question. So may the year in which somebody very old was born."""
    await at.mu.patients.put_right(at.patient, family="Other", given=("Su",), birth_date="1921")
    await at.mu.teaching.consent(at.consult, card=at.card)
    draft = await at.mu.teaching.draft(at.consult, text=f"{NAME}, now Su Other, born 1921")
    assert draft.text == "[…], now […], born […]"


async def test_a_guardian_consents_and_a_stranger_does_not(at: Any) -> None:
    """The rule looks at the signature itself."""
    _, mother = await enrolled(at.mu, "Li Na")
    with pytest.raises(Invalid, match="neither"):
        await at.mu.teaching.consent(at.consult, card=mother)
    forged = replace(mother, patient=at.patient, custody=b"")
    assert (await at.mu.teaching.consent(at.consult, card=forged)).verdict.code == "proof_invalid"
    until = at.mu.desk.now_ms() + 86_400_000
    await at.mu.consent.make_guardian(card=at.card, guardian_card=mother, until_ms=until)
    assert (await at.mu.teaching.consent(at.consult, card=mother)).verdict.applied
    case = await at.publish()
    stands = [
        case_stands(at.north.state(), at.patient, case, when) for when in (until - 9, until + 9)
    ]
    assert stands == [True, False]
    assert (await at.mu.teaching.revoke(at.consult, card=mother)).cases == 1


async def test_a_case_is_as_closed_as_its_records_and_ends_with_them(at: Any) -> None:
    """A record that was closed by hand keeps it at the device; one that is withdrawn ends it."""
    mu, found = at.mu, Condition(patient=at.patient, code="Rash")
    record = await mu.patients.add(found, category=Category.MENTAL_HEALTH)
    to = at.hospital.keys.box_public
    asked = await mu.consultations.ask(at.patient, to, "Why?", records=[record.id])
    await mu.teaching.consent(asked.id, card=at.card)
    with pytest.raises(Invalid, match="confidential"):
        await mu.teaching.publish(asked.id, "A rash", readers=at.readers, reviewed=True)
    made = await mu.teaching.publish(asked.id, "A rash", reviewed=True)
    assert "Rash" in (await mu.teaching.show(made.receipt.id)).text
    await mu.patients.take_back(at.patient, record.id, reason="wrong-patient")
    assert mu.teaching.cases().cases == ()


async def test_a_case_that_names_a_diagnosis_restricted_by_hand_stays_at_the_device(at):
    await at.mu.teaching.consent(at.consult, card=at.card)
    await at.mu.visits.record(at.patient, diagnoses="Leprosy", close="Leprosy")
    with pytest.raises(Invalid, match="confidential"):
        await at.publish(text="It was leprosy.")


async def test_a_record_that_is_closed_later_ends_its_cases(at: Any) -> None:
    """The next case is read at the device alone, until the record is opened again."""
    mu, to = at.mu, at.hospital.keys.box_public
    record = await mu.patients.add(Condition(patient=at.patient, code="The slim disease"))
    asked = (await mu.consultations.ask(at.patient, to, "Why?", records=[record.id])).id
    await mu.teaching.consent(asked, card=at.card)
    made = await mu.teaching.publish(asked, "A rash", readers=at.readers, reviewed=True)
    closed = await mu.closing.close(at.patient, record.id)
    await at.meet(*at.nodes)
    with pytest.raises(Denied, match="was withdrawn"):
        await at.north.teaching.show(made.receipt.id)
    with pytest.raises(Invalid, match="confidential"):
        await mu.teaching.publish(asked, "A rash", readers=at.readers, reviewed=True)
    await mu.closing.open(at.patient, closed.receipt.id)
    again = await mu.teaching.publish(asked, "A rash", readers=at.readers, reviewed=True)
    await at.meet(*at.nodes)
    assert [each.case for each in at.north.teaching.cases().cases] == [again.receipt.id]


async def test_a_withdrawn_answer_is_marked_and_no_longer_taught(at: Any) -> None:
    """Only its own place withdraws it, also after the close; a new case has the correction."""
    await at.mu.teaching.consent(at.consult, card=at.card)
    [wrong], case = await at.mu.consultations.answers(at.consult), await at.publish()
    with pytest.raises(Denied, match="only the facility that gave an answer"):
        await at.mu.consultations.withdraw(wrong.id, "no")
    foreign = ConsultWithdraw(consult=at.consult, reply=wrong.id)
    refs = at.mu.consent.refs(at.patient, at.consult)
    await at.mu.submit_drafts([Draft(body=foreign, subject=at.patient, refs=refs)])
    assert "stop the drug" in (await at.mu.teaching.show(case)).text
    await at.mu.consultations.close(at.consult)
    await at.meet(*at.nodes)
    await at.hospital.consultations.withdraw(wrong.id, "Go on with it.")
    with pytest.raises(Conflict, match="already"):
        await at.hospital.consultations.withdraw(wrong.id, "Go on with it.")
    await at.meet(*at.nodes)
    assert [e.withdrawn for e in (await at.mu.consultations.show(at.consult)).answers] == [1, 0]
    notes = {each.id: each.resource for each in await at.mu.timelines.of(at.patient)}
    assert b"entered-in-error" in notes[wrong.id]
    with pytest.raises(Denied, match="answer was withdrawn"):
        await at.north.teaching.show(case)
    text = (await at.north.teaching.show(await at.publish())).text
    assert ("stop the drug" in text, "Go on" in text) == (False, True)


async def test_a_linked_registration_ends_a_case_too(at: Any) -> None:
    """By its card, and by its erasure."""
    other, card = await enrolled(at.mu, "May")
    await at.mu.linking.link(at.patient, other, reason="same")
    for end in (
        lambda: at.mu.teaching.revoke(at.consult, card=card),
        lambda: at.mu.erasure.shred(other, reason=ShredReason.PATIENT_WISH, by=card),
    ):
        await at.mu.teaching.consent(at.consult, card=at.card)
        case = await at.publish()
        await end()
        await at.meet(*at.nodes)
        with pytest.raises(Denied):
            await at.north.teaching.show(case)
    with pytest.raises(Conflict, match="erased"):
        await at.mu.teaching.consent(at.consult, card=at.card)


async def test_a_specialist_is_told_that_a_copy_is_out_of_date(at: Any) -> None:
    """Else the advice rests on another patient's potassium."""
    found = {"resourceType": "Observation", "status": "final", "code": {"text": "potassium"}}
    raw = json.dumps(found | {"subject": {"display": "she"}}).encode()
    one, two = [(await at.mu.patients.add(raw, patient=at.patient)).id for _ in range(2)]
    to, asks = at.hospital.keys.box_public, at.mu.consultations
    asked = (await asks.ask(at.patient, to, "Why?", records=(one, two))).id
    await asks.teach(asked, by=at.card)
    assert asks.warnings(asked) == ()
    await at.mu.patients.retract(one, reason="wrong-patient")
    await at.mu.patients.amend(two, raw.replace(b"potassium", b"sodium"), reason="typing-error")
    await at.meet(*at.nodes)
    assert (await at.hospital.consultations.show(asked)).warnings == (
        "Attached records that were withdrawn since: 1",
        "Attached records that were corrected since: 1",
    )
    with pytest.raises(Denied, match="withdrawn"):
        await asks.teaching_copy(asked)


async def test_a_case_has_the_age_of_its_question(opened_at: Any, monkeypatch: Any) -> None:
    """Jaundice at three days is another lesson than at eight months."""
    mu = await opened_at("Mu")
    born, names = day_text(mu.desk.days.this_day() - 3), (PatientName(text=NAME),)
    who = Demographics(patient=mu.patients.new_pseudonym(), names=names, birth_date=born)
    made = await mu.cards.enrol(who, cost=CHEAP)
    ask = partial(mu.consultations.ask, made.patient, mu.keys.box_public, "Jaundice")
    with pytest.raises(Invalid, match="Attachment"):
        await ask(attachments=[("a.jpg", "image/jpeg", b"")])
    asked = await ask()
    await mu.teaching.consent(asked.id, card=await mu.cards.open(made.card.text))
    monkeypatch.setattr(
        material, "clinic_today", lambda _: date.fromisoformat(born) + timedelta(240)
    )
    assert (await mu.teaching.draft(asked.id)).text.startswith("3 days")


async def test_a_guardians_name_names_the_patient(at: Any) -> None:
    """It leaves a case and what a trial or the county gets; a guardian from elsewhere is no bar."""
    _, mother = await enrolled(at.mu, "Chipo Mwansa")
    _, uncle = await enrolled(at.north, "Sai Kham")
    await at.meet(*at.nodes)
    for each in (mother, uncle):
        await at.mu.consent.make_guardian(card=at.card, guardian_card=each)
    await at.mu.teaching.consent(at.consult, card=mother)
    draft = await at.mu.teaching.draft(at.consult, text="Chipo brought her, and Sai paid.")
    assert draft.text == "[…] brought her, and Sai paid."
    names = await at.mu.people.sure_names(at.patient)
    assert names.without("Chipo Mwansa came") == "[…] came"
    contact = {"name": {"text": "Ruth Tembo"}, "telecom": [{"value": "0977123456"}]}
    assert {"Ruth Tembo", "0977123456"} <= {*surely_of({"contact": [contact]})}
