"""Side effects, from a report to the county's count by medicine and lot."""

from __future__ import annotations

import asyncio
import json

import pytest
from served_pages import pages_of

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.answers import plain
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical import NotVaccinated, SeriousReaction
from p2pmed.medical.public_health.reactions import formatters, upkeep
from p2pmed.medical.public_health.reactions.records import Seriousness, lot_key, may_name_somebody
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.testing.homes import until
from tests.medical.public_health.trials.test_trials import later, person  # noqa: F401

OUTCOME = "http://terminology.hl7.org/CodeSystem/adverse-event-outcome"
GTIN = "09506000134352"


async def test_two_clinics_reports_meet_at_the_county(opened_at, meet):
    """Once for a person and day; the lot from the record; secrets and withdrawals stay out."""
    county = await opened_at("Office", "county", "shan")
    mu, north = await opened_at("Mu"), await opened_at("North", "clinic", "shan/north")
    await county.products.publish(f"gtin,name,unit,units\n{GTIN},Zinc 20 mg,tablet,100\n")
    await county.vaccines.publish(since=0)
    await meet(county, mu, north)
    await mu.drugs.commission(GTIN, "L1", "2090-03", count=1, prefix="A")
    mei, li, sai = await person(mu), await person(mu, "Li Na"), await person(north, "Sai")
    await mu.drugs.dispense(GTIN, "A0001", mei, because="needed")
    for _ in range(2):
        kept = await mu.reactions.report(
            mei, "swollen throat", medicine="zinc 20 mg", serious=Seriousness.DANGER
        )
    assert (kept.lot, kept.lacks) == ("L1", ())
    assert "zinc" in (await mu.charts.show(mei)).must_not_have.lines[0].text.lower()
    assert len((await mu.reactions.report(li, "dizzy")).lacks) == 3
    await mu.reactions.report(li, "psychosis", medicine="Mefloquine", lot="M2")
    wrong = await mu.reactions.report(li, "rash", medicine="Aspirin")
    await mu.patients.retract(wrong.receipt.id, reason="wrong-patient")
    dose = await mu.vaccines.give(li, "td", lot="V7", because="needed")
    await mu.vaccines.reaction(dose.receipt.id, "fever")
    await north.reactions.report(sai, "rash", medicine="Zinc 20 mg", lot="l1")
    assert "Mefloquine" in repr([each.medicine for each in (await mu.reactions.show()).counts])
    assert [(await mu.reactions.send()).is_sent for _ in range(2)] == [True, False]
    await meet(county, mu)
    assert (await county.reactions.show()).silent == ("shan/north",)
    await north.reactions.send()
    await meet(county, north)
    found = await county.reactions.show()
    assert [(e.lot, e.reports, e.serious, e.unjudged, len(e.places)) for e in found.counts] == [
        ("L1", 2, 1, 1, 2),
        ("", 1, 0, 1, 1),
        ("V7", 1, 0, 0, 1),
    ]
    assert formatters.counted(plain(found))[1].split()[3:7] == ["L1", "2", "1", "1"]
    assert (found.closed, found.silent) == (1, ())
    await north.reactions.report(sai, "psychosis", medicine="Mefloquine")
    assert (await north.reactions.send()).is_sent
    await meet(county, north)
    assert (await county.reactions.show()).closed == 2


async def test_a_clinic_sends_by_itself_once_it_knows_a_county(opened_at, meet, monkeypatch):
    county, mu = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await mu.reactions.report(await person(mu), "rash", medicine="Aspirin")
    monkeypatch.setattr(upkeep, "LOOK_S", 0.01)
    send, sent = type(mu.reactions).send, []

    async def noted(self):
        sent.append(await send(self))

    monkeypatch.setattr(type(mu.reactions), "send", noted)
    keeping = asyncio.create_task(upkeep.keep(mu))
    await meet(county, mu)
    await until(lambda: sent, "the counts on the disk", seconds=60)
    keeping.cancel()
    await meet(county, mu)
    assert [each.reports for each in (await county.reactions.show()).counts] == [1]


async def test_one_lot_is_one_line_however_it_is_typed(opened_at, meet):
    """Four single reports would hide a bad lot. No name goes to the county with them."""
    county, mu = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await meet(county, mu)
    await mu.medicines.adopt()
    typed = {
        "amoxicillin": "a17",
        "Amoxicillin 500 mg capsule": "A 17",
        "阿莫西林": "Ａ１７",
        "amoxicilline": "A-17",
    }
    for number, (medicine, lot) in enumerate(typed.items()):
        patient = await person(mu, f"Li Na{'n' * number}")
        await mu.reactions.report(patient, "rash", medicine=medicine, lot=lot)
    await mu.reactions.report(patient, "rash", medicine="阿莫西林")
    await mu.reactions.report(patient, "rash", medicine="tea of Li Nannn, Mrs Hla 0912345678")
    with pytest.raises(Invalid, match="birth"):
        await mu.reactions.report(patient, "rash", day=5)
    await mu.reactions.send()
    await meet(county, mu)
    found = [(each.medicine, each.reports) for each in (await county.reactions.show()).counts]
    assert found == [("; ".join(sorted(typed)), 4), ("tea of […], Mrs […]", 1)]


async def test_the_chart_names_the_medicine_of_an_imported_reaction(opened_at):
    """Must not have: bleeding would not tell a nurse what to avoid."""
    mu = await opened_at("Mu")
    mei = await person(mu)
    event = {
        "resourceType": "AdverseEvent",
        "actuality": "actual",
        "subject": {"display": "she"},
        "event": {"text": "bleeding"},
        "seriousness": {"text": "Serious"},
        "suspectEntity": [{"instance": {"display": "warfarin"}}],
    }
    await mu.patients.add(json.dumps(event).encode(), patient=mei)
    assert (await mu.charts.show(mei)).must_not_have.lines[0].text == "warfarin: bleeding"


async def test_each_lot_keeps_its_report_and_a_death_is_serious(opened_at):
    """The serious report must not move to the other lot."""
    mu = await opened_at("Mu")
    mei = await person(mu)
    await mu.reactions.report(mei, "shock", medicine="zinc", lot="L1", serious="hospital")
    await mu.reactions.report(mei, "rash", medicine="zinc", lot="L2", serious="not-serious")
    event = {
        "resourceType": "AdverseEvent",
        "actuality": "actual",
        "subject": {"display": "she"},
        "outcome": {"coding": [{"system": OUTCOME, "code": "fatal"}]},
        "suspectEntity": [{"instance": {"display": "warfarin"}}],
    }
    await mu.patients.add(json.dumps(event).encode(), patient=mei)
    found = {(e.medicine, e.lot): e.serious for e in (await mu.reactions.show()).counts}
    assert found == {("zinc", "L1"): 1, ("zinc", "L2"): 0, ("warfarin", ""): 1}


async def test_a_suspect_within_the_event_is_named(opened_at):
    """Other programs refer to a contained dose or product, and give no display."""
    mu = await opened_at("Mu")
    li = await person(mu)
    product = {"code": {"text": "heparin"}, "batch": {"lotNumber": "H1"}}
    dose = {"status": "completed", "medicationReference": {"reference": "#m"}}
    dose |= {"subject": {"display": "she"}, "effectiveDateTime": "2026-01-01"}
    event = {
        "resourceType": "AdverseEvent",
        "actuality": "actual",
        "subject": {"display": "she"},
        "outcome": {"coding": [{"system": OUTCOME, "code": "fatal"}]},
        "contained": [
            {"resourceType": "Medication", "id": "m", **product},
            {"resourceType": "MedicationAdministration", "id": "a", **dose},
        ],
        "suspectEntity": [{"instance": {"reference": "#a"}}],
    }
    await mu.patients.add(json.dumps(event).encode(), patient=li)
    [found] = (await mu.reactions.show()).counts
    assert (found.medicine, found.lot, found.serious) == ("heparin", "H1", 1)
    assert "heparin" in (await mu.charts.show(li)).must_not_have.lines[0].text


def test_a_telephone_is_no_lot_and_a_date_is():
    """Long numbers are common lots: leaving all out would hide a bad one from the county."""
    people = "0912345678|+95 9 123 456 78|tel0912345678|13812345678|٠٩١٢٣٤٥٦٧٨|Daw Hla|问王姐"
    assert all(map(may_name_somebody, people.split("|")))
    lots = "A17|20260312|202603012|24031501|2026-03-12|AB12345678|1234567|LOT A17|批号260301"
    assert not any(map(may_name_somebody, lots.split("|")))


async def test_the_county_counts_a_dose_once_and_gets_no_telephone(opened_at, meet):
    """Under the product's name and its corrected lot; a long lot goes if the record has it."""
    county, mu = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await county.products.publish(f"gtin,name,unit,units\n{GTIN},Zinc 20 mg,tablet,100\n")
    await county.vaccines.publish(since=0)
    await meet(county, mu)
    mei = await person(mu)
    await mu.drugs.commission(GTIN, "987654321", "2090-03", count=1, prefix="A")
    await mu.drugs.dispense(GTIN, "A0001", mei, because="needed")
    await mu.reactions.report(mei, "rash", medicine="zinc 20 mg")
    kept = await mu.reactions.report(mei, "rash", medicine="tea", lot="0955 123 456")
    assert "telephone" in kept.lacks[0]
    dose = await mu.vaccines.give(mei, "td", lot="T1", because="needed")
    wrong = await mu.vaccines.reaction(dose.receipt.id, "fever")
    dose = await mu.vaccines.correct(dose.receipt.id, lot="T2")
    await mu.vaccines.reaction(dose.receipt.id, "fever")
    with pytest.raises(Conflict, match="reported already"):
        await mu.reactions.report(mei, "fever", medicine="td")
    await mu.reactions.send()
    await meet(county, mu)
    await county.vaccines.classify(wrong.receipt.id, "entered-in-error")
    found = {(e.medicine.lower(), e.lot, e.reports) for e in (await county.reactions.show()).counts}
    assert found == {("td", "T2", 1), ("tea", "[…]", 1), ("zinc 20 mg", "987654321", 1)}
    graver = await mu.reactions.report(mei, "shock", medicine="td", serious="hospital")
    assert graver.lot == "T2"
    assert any(each.held for each in mu.vaccines.events().events)
    await mu.reactions.send()
    await meet(county, mu)
    assert ("T2", 1, 1) in await lines(county)


async def lines(node, by="lot"):
    return {(getattr(e, by), e.reports, e.serious) for e in (await node.reactions.show()).counts}


async def test_a_reaction_to_a_dose_counts_once_and_follows_its_correction(opened_at, meet):
    """Typed first as a side effect, sent twice, graver; nothing stands beside the correction."""
    county, mu = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await county.vaccines.publish(since=0)
    await meet(county, mu)
    mei, li = await person(mu), await person(mu, "Li Na")
    dose, other = [await mu.vaccines.give(e, "td", lot="T1", because="needed") for e in (mei, li)]
    await mu.reactions.report(mei, "fever", medicine="td")
    for serious in (None, None, SeriousReaction.HOSPITAL, None):
        await mu.vaccines.reaction(dose.receipt.id, "fever", serious=serious)
    await mu.vaccines.reaction(other.receipt.id, "fever")
    assert await lines(mu) == {("T1", 2, 1)}
    for lot in ("T2", "T3"):
        dose = await mu.vaccines.correct(dose.receipt.id, lot=lot)
    assert "Report it again" in dose.doubts[-1]
    assert await lines(mu) == {("T1", 1, 0), ("T3", 1, 1)}
    assert {e.lot for e in mu.vaccines.events().events if e.held} == {"T1", "T3"}
    await meet(county, mu)
    assert await lines(county) == {("T1", 2, 1)}
    assert await mu.desk.held_back.release() == 1
    await mu.reactions.send()
    await meet(county, mu)
    assert await lines(county) == {("T1", 1, 0), ("T3", 1, 1)}
    assert len((await mu.reactions.serious([mei]))[mei]) == 1


async def imported(node, patient, medicine, **more):
    event = {"resourceType": "AdverseEvent", "actuality": "actual", "subject": {"display": "she"}}
    event |= {"suspectEntity": [{"instance": {"display": medicine}}], **more}
    await node.patients.add(json.dumps(event).encode(), patient=patient)


async def test_an_imported_event_says_no_more_than_it_knows(opened_at, meet):
    """Unknown is not serious, an old event is not this year's, and no name goes to the county."""
    county, mu = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await meet(county, mu)
    mei = await person(mu, "Li Na")
    await imported(mu, mei, "tea of LI NA", seriousness={"text": "unknown"})
    await imported(mu, mei, "zinc", seriousness={"text": "非严重"})
    await imported(mu, mei, "aspirin", recordedDate="2001-01-01")
    await mu.reactions.send()
    await meet(county, mu)
    found = {(e.medicine, e.serious, e.unjudged) for e in (await county.reactions.show()).counts}
    assert found == {("tea of […]", 0, 1), ("zinc", 0, 0)}


async def test_each_of_two_suspects_is_counted_on_a_possible_day(opened_at):
    """A line of both would hide the report from each. No later lot is blamed."""
    mu = await opened_at("Mu")
    mei, li, today = await person(mu), await person(mu, "Li Na"), mu.desk.days.this_day()
    both = "amoxicillin and ibuprofen"
    kept = await mu.reactions.report(mei, "swelling", medicine=both, serious="hospital")
    assert "several" in kept.lacks[-1]
    await mu.reactions.report(mei, "swelling", medicine="ibuprofen", lot="I1")
    await mu.reactions.report(li, "rash", medicine="amoxicillin")
    assert await lines(mu, "medicine") == {("amoxicillin", 2, 1), ("ibuprofen", 1, 1)}
    await mu.drugs.commission(GTIN, "L1", "2090-03", count=1, prefix="A")
    await mu.drugs.dispense(GTIN, "A0001", li, because="needed")
    [(name, _)] = (await mu.reactions.suspects(li)).given
    assert not (await mu.reactions.report(li, "rash", medicine=name, day=today - 9)).lot
    await mu.patients.put_right(mei, died=day_text(today - 40))
    with pytest.raises(Conflict, match="had died"):
        await mu.reactions.report(mei, "shock", day=today)
    await mu.reactions.report(mei, "shock", serious="death")
    assert (day_text(today - 40), 3) in (await mu.reactions.serious([mei]))[mei]


async def test_a_report_about_a_dose_can_be_withdrawn(opened_at, meet):
    """With its dose or alone: it leaves counts and chart, and its lot stays held."""
    county, mu = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await county.vaccines.publish(since=0)
    await meet(county, mu)
    mei, li = await person(mu), await person(mu, "Li Na")
    dose, other = [await mu.vaccines.give(e, "td", lot="T1", because="needed") for e in (mei, li)]
    for each in (dose, other):
        sent = await mu.vaccines.reaction(each.receipt.id, "fit", serious=SeriousReaction.HOSPITAL)
    dose = await mu.vaccines.correct(dose.receipt.id, lot="T2")
    await mu.vaccines.correct(dose.receipt.id, not_given=NotVaccinated.ILL)
    assert await lines(mu) == {("T1", 1, 1)}
    assert not (await mu.charts.show(mei)).must_not_have.lines
    await meet(county, mu)
    assert await lines(county) == {("T1", 2, 2)}
    with pytest.raises(NotFound, match="no such report"):
        await county.vaccines.retract(sent.receipt.id)
    await mu.vaccines.retract(sent.receipt.id)
    assert await mu.desk.held_back.release() == 1
    await meet(county, mu)
    assert await lines(county) == set()
    assert await mu.reactions.serious([mei, li]) == {}
    assert [(e.withdrawn, e.held) for e in county.vaccines.events().events] == [(True, True)] * 2
    kept = await mu.reactions.report(li, "shock", medicine="td", serious="death")
    assert (kept.lot, kept.lacks) == ("T1", (formatters.WITH_DOSE, formatters.DEATH))


async def test_what_may_be_a_slip_is_asked_about(opened_at):
    """A misspelled medicine, and the same event on another day."""
    mu = await opened_at("Mu")
    mei, today = await person(mu), mu.desk.days.this_day()
    said = {"lot": "A1", "serious": "not-serious"}
    report = mu.reactions.report
    assert (await report(mei, "rash", medicine="amxcilin", **said)).lacks == (
        formatters.NOT_LISTED,
    )
    assert not (await report(mei, "rash", medicine="ibuprofen", day=today - 1, **said)).lacks
    [asked] = (await report(mei, "rash", medicine="ibuprofen", **said)).lacks
    assert day_text(today - 1) in asked


async def test_a_word_for_not_knowing_is_no_lot_and_no_medicine(opened_at):
    """Else a report that is completed with its lot counts twice."""
    mu = await opened_at("Mu")
    patient = await person(mu)
    for lot in ("unknown", "?", "N/A", "不详", "--"):
        kept = await mu.reactions.report(patient, "rash", medicine="zinc", lot=lot)
        assert (kept.lot, kept.lacks[0]) == ("", "Find out its lot.")
    await mu.reactions.report(patient, "rash", medicine="zinc", lot="NA1")
    kept = await mu.reactions.report(await person(mu, "Li Na"), "fits", medicine="Unknown")
    assert kept.lacks[0] == "Find out which medicine it was."
    found = [(e.medicine, e.lot, e.reports) for e in (await mu.reactions.show()).counts]
    assert found == [("", "", 1), ("zinc", "NA1", 1)]


async def test_a_second_laptop_keeps_the_counts_of_the_first(opened_at, meet):
    """Neither reads the other's patient; a shared one counts once, and a withdrawal arrives."""
    county = await opened_at("Office", "county", "shan")
    mu, other = await opened_at("Mu"), await opened_at("Mu 2", "clinic", "shan/mu")
    mei, li, sai = await person(mu), await person(mu, "Li Na"), await person(other, "Sai")
    await mu.consent.grant(mei, other.keys.box_public)
    await meet(county, mu, other)
    for node, who, lot in ((mu, mei, "A1"), (other, mei, "A1"), (other, sai, "B1"), (mu, li, "B1")):
        last = await node.reactions.report(who, "rash", medicine="zinc", lot=lot)

    async def counted():
        for node in (mu, other):
            await meet(county, mu, other)
            await node.reactions.send()
        await meet(county, other)
        return {each.lot: each.reports for each in (await county.reactions.show()).counts}

    assert await counted() == {"A1": 1, "B1": 2}
    await mu.patients.retract(last.receipt.id, reason="wrong-patient")
    assert await counted() == {"A1": 1, "B1": 1}


async def test_a_facility_that_falls_silent_is_named(opened_at, meet, later):  # noqa: F811
    """Its old counts must not read as "none since", so unchanged ones are sent again."""
    county, mu = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await meet(county, mu)
    await mu.reactions.send()
    await meet(county, mu)
    later(20)
    assert ((await county.reactions.show()).stale, (await mu.reactions.send()).is_sent) == (
        (),
        False,
    )
    later(50)
    assert "shan/mu for two months" in formatters.remarks(plain(await county.reactions.show()))[0]
    assert (await mu.reactions.send()).is_sent


def test_the_word_printed_before_a_lot_is_no_part_of_it() -> None:
    """It neither splits a lot's count nor hides the lot from the county as a name."""
    labels = "LOT |Lot: |lot no. |Lote |Lot N° |Batch number |B.No. |B/N |批号|生产批号：|#"
    for lot in ("A17", "ABC123", "20260315"):
        for label in labels.split("|"):
            assert lot_key(label + lot) == lot
            assert not may_name_somebody(label + lot)
    assert [lot_key(each) for each in ("LOTUS1", "LOT NOV26", "LOT")] == ["LOTUS1", "NOV26", "LOT"]
    assert all(map(may_name_somebody, ("Lot 13800138000", "Lot Mei Zorbu 1", "Lot Zorbu")))


@pytest.mark.parametrize("medicine", ["Mefloquine", "Nevirapine"])
async def test_one_press_warns_other_places_of_a_restricted_reaction(opened_at, meet, medicine):
    mu, north = await opened_at("Mu"), await opened_at("North", "clinic", "shan/north")
    li = await person(mu, "Li Na")
    await mu.visits.record(li, diagnoses=("HIV infection",))
    await mu.patients._grant(
        li,
        north.keys.box_public,
        categories=[e for e in Category if e not in RESTRICTED_CATEGORIES],
    )
    await mu.reactions.report(li, "bleeding", medicine="Aspirin", serious=Seriousness.HOSPITAL)
    await mu.reactions.report(li, "psychosis", medicine=medicine, serious=Seriousness.HOSPITAL)

    async def barred():
        await meet(mu, north)
        return {each.name for each in (await north.charts.read(li)).must_not_have.items}

    assert await barred() == {"Aspirin"}
    async with pages_of(mu) as pages:
        path = await pages.find("Li Na")
        assert (await pages.get(f"{path}/reaction")).count("Warn other facilities") == 1
        typed = {"for": path[3:], "barred": medicine, "act": "add"}
        assert "Warn other facilities" not in (await pages.post(f"{path}/reaction", **typed))[2]
    assert await barred() == {"Aspirin", medicine}
