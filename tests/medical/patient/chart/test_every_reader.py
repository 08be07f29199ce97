"""Each fact, in each shape, is put to every reader: all name it, or none does once it is gone."""

from __future__ import annotations

import html
import json
import re
from datetime import date, timedelta
from itertools import cycle

import pytest
import served_pages

from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.forms.measurements import known_values
from p2pmed.medical.care.forms.questionnaire import read_form
from p2pmed.medical.care.inbox.views import INBOX
from p2pmed.medical.care.pathways.residents import RESIDENTS, people_in, stored_rows
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.typed.fields import HL7_CODE_SYSTEMS
from p2pmed.medical.supply.medicines import MedicineResolver

clinic = served_pages.clinic
NAMES = cycle(
    (
        *("Amina", "Bwalya", "Chenxi", "Dorothy", "Efrem", "Fatuma", "Gulshan", "Htoo"),
        *("Ibrahim", "Joseph", "Kwame", "Lupita", "Oluwa"),
    )
)
"""So unlike each other that a search finds one."""
OPEN = tuple(each for each in Category if each not in RESTRICTED_CATEGORIES)
LETTER = {"to": "/paper", "name": "County hospital", "question": "Please review"}
DENIAL = {
    "coding": [{"system": "http://snomed.info/sct", "code": "716186003"}],
    "text": "No known allergy",
}
DENIES = re.compile(r"No allergy known|No known allergy \|")
LABORATORY = [{"coding": [{"code": "laboratory"}]}]
PERIOD = "http://hl7.org/fhir/uv/sdc/StructureDefinition/sdc-questionnaire-observationLinkPeriod"
EGFR, CREATININE = ("62238-1", "eGFR", "mL/min/{1.73_m2}"), ("14682-9", "Creatinine", "umol/L")


class Case:
    """One patient of a node, who has once said that she knows no allergy."""

    def __init__(self, node, years=60):
        self.node, self.name, self.years = node, next(NAMES), years

    async def register(self):
        born = str(clinic_today(self.node) - timedelta(366 * self.years))
        who = {"names": (PatientName(text=self.name),), "birth_date": born, "gender": "male"}
        pseudonym = self.node.patients.new_pseudonym()
        self.patient, _ = await self.node.patients.register(Demographics(patient=pseudonym, **who))
        await self.add(resource("AllergyIntolerance", code=DENIAL, recordedDate=born))
        return self

    def raw(self, members):
        text = json.dumps(members).replace("PATIENT", self.patient.hex())
        return text.replace("TODAY", str(clinic_today(self.node))).encode()

    async def add(self, members, node=None):
        return (await (node or self.node).patients.add(self.raw(members), patient=self.patient)).id

    async def check(self, medicine):
        return await self.node.medicines.check(self.patient, medicine, "1", times=2, days=5)

    async def summary(self):
        made = await self.node.summaries.assemble(self.patient)
        return {each.section.name: " | ".join(each.lines) for each in made.headings}

    async def withdraw_since(self, before):
        for each in await self.node.timelines.of(self.patient):
            if each.id not in before and each.kind != "Patient":
                await self.node.patients.take_back(self.patient, each.id, reason="typing-error")

    async def records(self):
        return {each.id for each in await self.node.timelines.of(self.patient)}


def resource(kind, **members):
    whose = "patient" if kind == "AllergyIntolerance" else "subject"
    return {"resourceType": kind, whose: {"reference": "Patient/PATIENT"}, **members}


def words(markup):
    return " ".join(html.unescape(re.sub(r"<[^>]+>", "", markup)).split())


async def letter(clinic, at):
    form = {**LETTER, "with": ["needed", "results"]}
    return (await clinic.post(f"/refer?for={at.rpartition('/')[2]}", **form))[2]


def report(*inside, **more):
    results = [each for each in inside if each["resourceType"] == "Observation"]
    return resource(
        "DiagnosticReport",
        status="final",
        code={"text": "Panel"},
        effectiveDateTime="TODAY",
        contained=list(inside),
        result=[{"reference": f"#{each['id']}"} for each in results],
        **more,
    )


# --- what must not be given -------------------------------------------------------------------

SKIN_TEST = {"code": {"text": "Penicillin skin test"}, "valueString": "positive", "status": "final"}
BARRED = {
    "an entry": lambda e: e.add(resource("AllergyIntolerance", code={"text": "Penicillin"})),
    "a diagnosis": lambda e: e.node.visits.record(e.patient, diagnoses=("Penicillin allergy",)),
    "a reason": lambda e: e.node.visits.record(e.patient, reasons=("Penicillin allergy",)),
    "words": lambda e: e.node.visits.record(e.patient, diagnoses=("old penicillin allergy, rash",)),
    "other words": lambda e: e.node.visits.record(e.patient, reasons=("Benzylpenicillin过敏",)),
    "a shock": lambda e: e.node.visits.record(
        e.patient, diagnoses=("Anaphylaxis due to penicillin (T88.6)",)
    ),
    "a coded reaction": lambda e: e.node.visits.record(
        e.patient, diagnoses=("Blisters from penicillin (L51.1)",)
    ),
    "a skin test": lambda e: e.node.visits.record(e.patient, tests=("青霉素皮试：阳性",)),
    "a report": lambda e: e.add(report(resource("Observation", id="a", **SKIN_TEST))),
    "a reaction": lambda e: e.node.reactions.report(
        e.patient, "collapse", medicine="penicillin", serious="danger-to-life"
    ),
    "an order": lambda e: e.add(
        resource(
            "MedicationRequest",
            status="active",
            intent="order",
            doNotPerform=True,
            medicationCodeableConcept={"text": "Penicillin"},
        )
    ),
}


async def readers_of_allergies(clinic, case, at):
    """By reader, the place where it says what must not be given."""
    node, patient, summary = case.node, case.patient, await case.summary()

    def strip(page):
        return words(re.search(r'(?s)<div id="allergy">.*?</div>', page)[0])

    check, paper = await case.check("Benzylpenicillin"), await letter(clinic, at)
    against = [each for each in check.against if "was not compared with the limits" not in each]
    return {
        "gate": str((against, [each for each in check.notes if "llerg" in each])),
        "chart": str([e.text for e in (await node.charts.show(patient)).must_not_have.lines]),
        "before a visit": str((await node.visits.before(patient)).allergies),
        "card": str((await node.cards.from_chart(patient=patient)).allergies),
        "head": strip(await clinic.get(at)),
        "head of a form": strip(await clinic.get(f"{at}/allergy")),
        "letter": words(re.search(r"(?s)<article.*?<h3>", paper)[0]),
        "summary": f"{summary.get('not_to_be_given', '')} | {summary['allergies']} |",
    }


async def test_every_reader_names_what_must_not_be_given(clinic):
    await clinic.node.medicines.adopt()
    wrong = []
    for shape, write in BARRED.items():
        case = await Case(clinic.node).register()
        at, before = await clinic.find(case.name), await case.records()
        await write(case)
        for reader, said in (await readers_of_allergies(clinic, case, at)).items():
            if "penicillin" not in said.lower() or DENIES.search(said):
                wrong.append((shape, reader, said))
        await case.withdraw_since(before)
        for reader, said in (await readers_of_allergies(clinic, case, at)).items():
            is_silent = reader in ("head", "letter", "summary") and not DENIES.search(said)
            if "penicillin" in said.lower() or is_silent:
                wrong.append((f"{shape}, withdrawn", reader, said))
    assert not wrong, "\n".join(map(str, wrong))


async def test_a_referral_by_a_program_carries_no_denial_alone(opened_at, meet):
    mu, county = await opened_at("mu"), await opened_at("county", "hospital", "shan")
    await meet(mu, county)
    case = await Case(mu).register()
    denial = await case.records()
    await BARRED["a skin test"](case)
    only = {"records": denial, "leave_out": "allergies"}
    sent = await mu.referrals.send(case.patient, "shan", reason="Cough", **only)
    await meet(mu, county)
    came = await county.referrals.show(sent.receipt.id)
    assert "No known" not in str(came.records)
    assert came.text.endswith("Penicillin skin test: positive")


async def test_a_visit_of_a_program_names_the_allergy_that_words_suggest(opened_at):
    case = await Case(await opened_at("mu")).register()
    await case.node.medicines.adopt()
    await case.node.visits.record(case.patient, diagnoses=("anaphylaxis after amoxicillin",))
    visit = await case.node.visits.record(case.patient, gives=("Amoxicillin 500 mg",))
    assert "This contains it" in str(visit.held_because)


async def test_words_that_no_pattern_knows_clear_no_medicine_and_leave_no_denial(clinic):
    node, wrong = clinic.node, []
    await node.medicines.adopt()
    long_ago = node.desk.now_ms() - 400 * 86_400_000
    for told in (
        {"diagnoses": ("Hives from amoxicillin (L50.9)",)},
        {"reasons": ("Lips swelled on amoxicillin",), "at": long_ago},
        {"tests": ("Amoxicillin prick: wheal",), "at": long_ago},
        {"tests": ("Reacts to: amoxicillin",)},
        {"note": [{"text": "but a rash on amoxicillin"}], "recordedDate": "TODAY"},
    ):
        case = await Case(node).register()
        if "note" in told:
            await case.add(resource("AllergyIntolerance", code=DENIAL, **told))
        else:
            await node.visits.record(case.patient, **told)
        said = await readers_of_allergies(clinic, case, await clinic.find(case.name))
        wrong += [(told, *each) for each in said.items() if DENIES.search(each[1])]
        assert "ask the patient again" in said["head"]
        assert (await node.charts.show(case.patient)).must_not_have.state == "unknown"
        for medicine in ("Amoxicillin 500 mg", "Benzylpenicillin", "Paracetamol 500 mg"):
            checks = (await case.check(medicine)).checks
            [outcome] = [each.outcome for each in checks if each.name == "allergies"]
            doubt = (
                "found" if "tests" in told and "at" not in told else "unknown"
            )  # a recent result
            if outcome != (doubt if "cillin" in medicine else "clear"):
                wrong.append((told, medicine, outcome))
    assert not wrong


@pytest.mark.parametrize(
    ("denied", "given", "is_doubted"),
    [
        ("2026-03-09", None, True),
        ("2026-03-10", None, True),
        ("2026-03-11", None, False),
        ("2026-03-01", ("2026-03-09", 30), True),
        ("2026-03-01", ("2026-03-10", 1), True),
        ("2026-03-01", ("2026-03-10", 30), False),
        ("2026-03-01", ("2026-03-11", 1), False),
    ],
)
def test_a_denial_is_in_doubt_until_she_is_asked_or_given_the_medicine_again(
    denied, given, is_doubted
):
    visit = {"reasonCode": [{"text": "About her amlodipine"}], "period": {"start": "2026-03-10"}}
    records = [
        resource("AllergyIntolerance", code=DENIAL, recordedDate=denied),
        resource("Encounter", status="finished", **visit),
    ]
    if given:
        supply = {"whenHandedOver": given[0], "daysSupply": {"value": given[1]}}
        medicine = {"medicationCodeableConcept": {"text": "Amlodipine 5 mg"}}
        records.append(resource("MedicationDispense", status="completed", **medicine, **supply))
    sources = [
        (bytes([at]), parse_json(json.dumps(e).encode(), "")) for at, e in enumerate(records)
    ]
    barred = chart_of(
        {}, sources, date(2026, 4, 1), codes=MedicineResolver({}, shipped_catalogue())
    ).must_not_have
    assert (bool(barred.overruled), barred.state) == (is_doubted, ("none", "unknown")[is_doubted])


async def test_the_overdue_list_heeds_a_cure_and_the_countys_words(opened_at):
    node = await opened_at("county", "county", "shan")
    await node.medicines.adopt()
    at, day, cases = node.desk.now_ms() - 40 * 86_400_000, clinic_today(node), {}
    for words in ("Penicillin allergy", "Shwe yaw"):
        cases[words] = case = await Case(node).register()
        await node.medicines.give(
            case.patient, "Benzylpenicillin", "1", times=1, days=30, at=at, course=False
        )
        told = {"code": {"text": words}, "recordedDate": str(day - timedelta(2))}
        await case.add(resource("Condition", **told))

    async def barred():
        rows = {each.patient: each.text for each in (await node.visits.today()).missed}
        return [words for words, case in cases.items() if "must not" in rows[case.patient]]

    assert await barred() == ["Penicillin allergy"]
    status = {"system": HL7_CODE_SYSTEMS + "condition-clinical", "code": "resolved"}
    over = {"clinicalStatus": {"coding": [status]}, "abatementDateTime": "TODAY"}
    cure = resource("Condition", code={"text": "Penicillin allergy"}, **over)
    await cases["Penicillin allergy"].add(cure)
    await node.codes.publish(
        "id,kind,code,en,about,source\nshwe,illness,Z88.0,Shwe yaw,penicillin,us"
    )
    assert await barred() == ["Shwe yaw"]


async def test_the_overdue_list_and_the_summarys_entries_heed_each_shape(opened_at):
    node = await opened_at("mu")
    await node.medicines.adopt()
    at, shapes, entries = node.desk.now_ms() - 40 * 86_400_000, {}, {}
    for shape, write in (BARRED | {"another": BARRED["an entry"]}).items():
        case = await Case(node).register()
        medicine = "Amlodipine 5 mg" if shape == "another" else "Benzylpenicillin"
        await node.medicines.give(
            case.patient, medicine, "1", times=1, days=30, at=at, course=False
        )
        await write(case)
        shapes[case.patient] = shape
        bundle = json.loads((await node.summaries.assemble(case.patient)).document)["entry"]
        [section] = [e for e in bundle[0]["resource"]["section"] if "48765-2" in str(e["code"])]
        listed = [e["resource"] for e in bundle if {"reference": e["fullUrl"]} in section["entry"]]
        assert {e["resourceType"] for e in listed} == {"AllergyIntolerance"}
        assert {e["patient"]["reference"] for e in listed} == {bundle[1]["fullUrl"]}
        entries[shape] = "penicillin" in str(listed).lower()
    assert {shape for shape in entries if not entries[shape]} == {"a reaction", "an order"}
    rows = {shapes[each.patient]: each.text for each in (await node.visits.today()).missed}
    assert {shape: "must not be given" in text for shape, text in rows.items()} == {
        shape: shape != "another" for shape in shapes.values()
    }


async def test_a_medicine_that_a_line_only_mentions_is_asked_about(opened_at):
    case = await Case(node := await opened_at("mu")).register()
    await node.medicines.adopt()
    line, at = "Warfarin 5 mg as per INR, stop aspirin", node.desk.now_ms() - 2 * 86_400_000
    await node.visits.record(case.patient, takes=(line,), at=at)
    for medicine in ("Ibuprofen 400 mg", "Aspirin 300 mg"):
        against = (await case.check(medicine)).against
        sure = [each for each in against if "ask whether it is taken" not in each]
        assert len(against) > len(sure) > 0
        assert all("warfarin with" in each.lower() or "with warfarin" in each for each in sure)
    await case.add(resource("AllergyIntolerance", code={"text": "Aspirin"}, recordedDate="TODAY"))
    assert "The words of this line name it" in str((await case.check(line)).against)
    [line] = (await node.charts.show(case.patient)).medicines.lines
    assert (line.state, "Warfarin" in line.text) == ("conflict", True)
    other = await Case(node).register()
    await node.visits.record(other.patient, takes=("Aspirin stopped",), at=at)
    [line] = (await node.charts.show(other.patient)).medicines.lines
    assert "Aspirin stopped" in line.text, "words that are not understood drop no fact"
    assert (await other.check("Ibuprofen 400 mg")).against


# --- results ----------------------------------------------------------------------------------


def value(test, number):
    code, name, unit = test
    return {
        "code": {"coding": [{"system": "http://loinc.org", "code": code}], "text": name},
        "valueQuantity": {"value": number, "unit": unit, "code": unit},
    }


def observation(members, day="TODAY", **more):
    timed = {"effectiveDateTime": day} if day else {}
    return resource("Observation", status="final", category=LABORATORY, **members, **timed, **more)


def specimen(name):
    return {"resourceType": "Specimen", "id": "s", "type": {"text": name}}


SHAPES = {
    "alone": lambda told, of: observation(told, specimen={"display": of}),
    "a component": lambda told, of: observation(
        {"code": {"text": "Panel"}, "component": [told]},
        specimen={"reference": "#s"},
        contained=[specimen(of)],
    ),
    "in a report": lambda told, of: report(
        observation(told, day="", id="a"), specimen(of), specimen=[{"reference": "#s"}]
    ),
}
QUESTION = {
    "linkId": "egfr",
    "type": "decimal",
    "code": [{"system": "http://loinc.org", "code": EGFR[0]}],
    "extension": [
        {"url": PERIOD, "valueDuration": {"value": 1, "code": "a"}},
        {
            "url": "http://hl7.org/fhir/StructureDefinition/questionnaire-unit",
            "valueCoding": {"system": "http://unitsofmeasure.org", "code": EGFR[2]},
        },
    ],
}
FORM = {"resourceType": "Questionnaire", "url": "urn:kidneys", "status": "active"}


async def readers_of_kidneys(case, *, form=True):
    """By reader, the eGFR that it goes by; the advice only tells weak kidneys from others."""
    node, patient = case.node, case.patient
    [fact] = [e.fact for e in (await case.check("Metformin 500 mg")).checks if e.name == "kidneys"]
    advice = str([each.text for each in (await node.monitoring.advice(patient)).lines])
    found = {
        "gate": re.search(r"(?:value|eGFR) (\d+)|$", fact)[1],
        "advice": "12" if "before you change what you eat" in advice else "85",
    }
    if form:
        filled = await node.forms.filled(
            await node.forms.form(FORM["url"]), {}, patient, measured=True
        )
        found["form"] = "".join(next(filled.every()).typed)
    return found


async def with_good_kidneys(node):
    case = await Case(node).register()
    await case.add(observation(value(EGFR, 85), str(clinic_today(node) - timedelta(60))))
    return case


async def test_every_reader_goes_by_the_latest_result_of_the_blood(clinic, tmp_path):
    node, wrong = clinic.node, []
    await node.medicines.adopt()
    (file := tmp_path / "form.json").write_text(json.dumps(FORM | {"item": [QUESTION]}))
    await node.forms.load(str(file))

    async def expect(case, number, what, **how):
        said = await readers_of_kidneys(case, **how)
        wrong.extend((what, *each) for each in said.items() if each[1] != number)

    unclear = cycle(("Tube 4", "Serum, urine to follow"))
    for shape, make in SHAPES.items():
        case = await with_good_kidneys(node)
        await case.add(make(value(EGFR, 9), "Urine"))
        await expect(case, "85", f"{shape}, of urine")
        record = await case.add(make(value(EGFR, 12), "Serum"))
        await expect(case, "12", shape)
        assert [e.record for e in await node.referrals._duplicates(case.patient, [EGFR[0]])], shape
        papers = words(await letter(clinic, await clinic.find(case.name)))
        summary = words((await case.summary())["results"])
        named = r"eGFR:? 12\b", r"eGFR:? 9\b.{0,30}Urine"
        wrong += [
            (shape, e[-300:]) for e in (papers, summary) for n in named if not re.search(n, e)
        ]
        right = case.raw(make(value(EGFR, 85), "Serum"))
        corrected = await node.patients.amend(record, right, reason="typing-error")
        await expect(case, "85", f"{shape}, corrected")
        await node.patients.take_back(case.patient, corrected.id, reason="typing-error")
        await case.add(make(value(EGFR, 12), next(unclear)))
        await expect(case, "12", f"{shape}, of an unclear specimen")
    case = await with_good_kidneys(node)
    before = await case.records()
    await node.visits.record(case.patient, tests=("eGFR: 12",))
    await expect(case, "12", "typed", form=False)
    await case.withdraw_since(before)
    await expect(case, "85", "withdrawn")
    assert not wrong, "\n".join(map(str, wrong))


@pytest.mark.parametrize(
    ("medicine", "name", "test", "good", "bad"),
    [
        ("Metformin 500 mg", "kidneys", EGFR, 85, 12),
        ("Spironolactone 25 mg", "test results", ("2823-3", "Potassium", "mmol/L"), 4, 7),
    ],
)
async def test_a_bad_result_that_may_be_newer_clears_nothing(
    opened_at, medicine, name, test, good, bad
):
    node = await opened_at("mu")
    await node.medicines.adopt()
    day = str(clinic_today(node) - timedelta(5))
    for number, dated, is_doubt in (
        (bad, "", True),
        (bad, day[:4], True),
        (bad, day[:7], True),
        (bad, "2019", False),
        (good, "", False),
    ):
        case = await Case(node).register()
        await case.add(observation(value(test, good), day))
        await case.add(observation(value(test, number), dated))
        answer = await case.check(medicine)
        assert ("without an exact date" in str(answer.unchecked)) is is_doubt
        [outcome] = [each.outcome for each in answer.checks if each.name == name]
        assert outcome == "unknown" or not is_doubt
        assert not answer.against
        advice = str([each.text for each in (await node.monitoring.advice(case.patient)).lines])
        assert ("before you change what you eat" in advice) is is_doubt


@pytest.mark.parametrize(("years", "is_grave"), [(4, True), (40, False)])
async def test_a_result_is_grave_by_age_whoever_sent_it(opened_at, meet, years, is_grave):
    mu, county = await opened_at("mu"), await opened_at("county", "hospital", "shan")
    await mu.medicines.adopt()
    await meet(mu, county)
    case = await Case(mu, years).register()
    await mu.referrals.send(case.patient, "shan", reason="Kidneys")
    await meet(mu, county)
    sent = {
        await case.add(make(value(CREATININE, number), of), county): (shape, of)
        for shape, make in SHAPES.items()
        for number, of in ((400, "Serum"), (8800, "Urine"))
    }
    await meet(mu, county)
    items = (await mu.inbox.of(case.patient)).items
    assert {sent[e.record]: e.gravity == "critical" for e in items if e.record in sent} == {
        (shape, of): is_grave and of == "Serum" for shape, of in sent.values()
    }
    against = str((await case.check("Metformin 500 mg")).against)
    assert ("400" in against, "8800" in against) == (True, False)
    fast = await case.add(observation(value(("8867-4", "Pulse", "/min"), 200)), county)
    await meet(mu, county)
    assert [e.gravity for e in (await mu.inbox.of(case.patient)).items if e.record == fast] == [
        "critical"
    ]
    typed = await mu.visits.record(case.patient, tests=("Creatinine: 400 umol/L",))
    assert (typed.danger.level == "first") is is_grave


async def test_a_grave_result_comes_first_among_more_patients_than_are_shown(opened_at, meet):
    """The view knows no limits, and must not keep a patient from being opened."""
    mu, county = await opened_at("mu"), await opened_at("county", "hospital", "shan")
    await meet(mu, county)
    cases = [await Case(mu, years).register() for years in (40, 40, 4)]
    for case in cases:
        await mu.referrals.send(case.patient, "shan", reason="Kidneys", categories=OPEN)
    await meet(mu, county)
    for case, number in zip(cases, (80, 400, 400), strict=True):
        await case.add(observation(value(CREATININE, number)), county)
    await meet(mu, county)
    await mu.views.refresh(INBOX)
    [first], waiting = await mu.inbox.unseen((), 1)
    assert (first.patient, first.headlines[0].gravity, waiting) == (cases[2].patient, "critical", 3)


async def test_the_countys_words_and_a_weight_from_home_reach_their_readers(opened_at):
    """Alarms, programmes and forms; words that were typed before they had a code count too."""
    node = await opened_at("county", "county", "shan")
    case, day = await Case(node).register(), clinic_today(node)
    await case.add(
        resource("Condition", code={"text": "Shwe lone"}, recordedDate=str(day - timedelta(9)))
    )
    for ago, kilograms in ((3, "70"), (2, "71"), (1, "71.5"), (0, "72")):
        at_ms = node.desk.now_ms() - ago * 86_400_000
        await node.monitoring.record(case.patient, weight=kilograms, at=at_ms)

    async def readers():
        await node.views.refresh(RESIDENTS)
        people = await people_in(node, stored_rows(node, ("I50",)), day)
        return bool((await node.monitoring.alarms()).alarms), bool(people[case.patient].codes)

    assert await readers() == (False, False)
    await node.codes.publish("id,kind,code,en,source\nshwe,illness,I50.9,Shwe lone,us")
    assert await readers() == (True, True)
    weight = json.dumps({**FORM, "item": [QUESTION]}).replace(EGFR[0], "29463-7")
    form = read_form(weight.replace(EGFR[2], "kg").encode(), "form")
    chart = await node.charts._build(await node.charts._open(case.patient))
    [known] = known_values(form.every(), chart).values()
    assert (known.value, known.is_from_home) == (72, True)
