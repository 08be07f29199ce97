"""Vaccinations in the record: given, not given, put right, and on a card."""

from __future__ import annotations

from datetime import date, timedelta
from pathlib import Path
from typing import Any

import msgspec
import pytest
from raw_copy import RawCopy, box_of

from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical import Demographics, Immunization, PatientName
from p2pmed.medical.care.certificates.answers import CertificateStatus
from p2pmed.medical.care.vaccines.answers import Stand
from p2pmed.medical.care.vaccines.doses import NotVaccinated, VaccineSite
from p2pmed.medical.care.vaccines.doubts import CheckFirst
from p2pmed.medical.care.vaccines.engine import Verdict
from p2pmed.medical.care.vaccines.events import SeriousReaction
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.record.keys.keyring import Category


async def born(clinic: Any, days_ago: int, name: str = "Mei", village: str = "Nam") -> bytes:
    """A child of that age."""
    who = Demographics(
        patient=clinic.patients.new_pseudonym(),
        names=(PatientName(family="Wang", given=(name,)),),
        birth_date=(clinic_today(clinic) - timedelta(days=days_ago)).isoformat(),
        gender="female",
        phone="0991 234",
        address=village,
    )
    patient, _ = await clinic.patients.register(who)
    return patient


def ago(clinic: Any, days: int) -> int:
    return clinic.desk.days.this_day() - days


async def test_a_child_from_birth_to_measles(opened_at: Any) -> None:
    """What is due is shown; a dose is recorded with its lot, number, site and giver; the record,
    its summary and a program that reads FHIR have it.
    """
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    child = await born(clinic, 50)
    card = await clinic.vaccines.show(child)
    stands = {each.vaccine: each.stand for each in card.lines}
    assert stands["penta"] is Stand.DUE
    assert stands["mr"] is Stand.AHEAD
    assert stands["hepb-birth"] is Stand.OVER
    assert "hpv" in stands
    gave = await clinic.vaccines.give(child, "Pentavalent", lot="L42", site=VaccineSite.LEFT_THIGH)
    assert (gave.dose, gave.verdict, gave.lot) == (1, Verdict.VALID, "L42")
    assert gave.following == (clinic_today(clinic) + timedelta(days=28)).isoformat()
    items = await clinic.timelines.of(child)
    [told] = [msgspec.json.decode(item.resource) for item in items if item.kind == "Immunization"]
    assert told["lotNumber"] == "L42"
    assert told["site"]["text"] == "left-thigh"
    assert told["protocolApplied"] == [{"series": "penta", "doseNumberPositiveInt": 1}]
    assert told["location"]["display"] == "clinic"
    summary = await clinic.summaries.make(child)
    [heading] = [each for each in summary.headings if each.title == "Immunizations"]
    assert "Pentavalent" in heading.lines[0]


async def test_what_speaks_against_a_dose_is_asked_and_then_recorded(opened_at: Any) -> None:
    """Nothing that has happened is refused, and the reason stays with it."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    child = await born(clinic, 80)
    await clinic.vaccines.elsewhere(child, "penta", ago(clinic, 10), place="North")
    with pytest.raises(CheckFirst, match=r"given on .* at North: too soon") as asked:
        await clinic.vaccines.give(child, "penta")
    assert len(asked.value.doubts) == 2  # and from when on it is possible
    gave = await clinic.vaccines.give(child, "penta", because="the mother leaves tomorrow")
    assert gave.verdict is Verdict.TOO_SOON
    assert (
        "the mother leaves tomorrow" in (await clinic.vaccines.show(child)).lines[4].doses[1].note
    )
    with pytest.raises(CheckFirst, match=r"was given on 2\d{3}-\d\d-\d\d at clinic already"):
        await clinic.vaccines.give(child, "penta")
    with pytest.raises(Invalid, match="in the future"):
        await clinic.vaccines.give(child, "penta", on=ago(clinic, -3))
    with pytest.raises(Invalid, match="before the birth"):
        await clinic.vaccines.elsewhere(child, "bcg", ago(clinic, 90))
    with pytest.raises(Invalid, match="not in the vaccination schedule"):
        await clinic.vaccines.give(child, "rubbish")


async def test_not_given_becomes_given(opened_at: Any) -> None:
    """A slip is put right in both directions, also of an older dose."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    child = await born(clinic, 120)
    skipped = await clinic.vaccines.skip(child, "opv", NotVaccinated.ILL, on=ago(clinic, 70))
    assert [each.not_given for each in (await clinic.vaccines.show(child)).lines[2].doses] == [
        "ill"
    ]
    given = await clinic.vaccines.correct(skipped.id, given=True, lot="P1")
    assert (given.dose, given.verdict, given.lot) == (1, Verdict.VALID, "P1")
    other = await clinic.vaccines.correct(given.receipt.id, lot="P2")
    assert (other.dose, other.lot) == (1, "P2")
    again = await clinic.vaccines.correct(other.receipt.id, not_given=NotVaccinated.ABSENT)
    assert again.verdict is None
    card = await clinic.vaccines.show(child)
    assert card.lines[2].dose == 1


async def test_who_is_due_opens_each_dose_once(opened_at: Any) -> None:
    """Not again in the next session, nor for another age."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    child, grown = await born(clinic, 100), await born(clinic, 12_000)
    await clinic.vaccines.elsewhere(child, "penta", ago(clinic, 40))
    await clinic.vaccines.elsewhere(grown, "penta", ago(clinic, 11_000))
    opened = []
    clinic.opener.watchers.append(lambda each: opened.append((each.patient, each.category)))
    assert [each.patient for each in (await clinic.vaccines.due()).people] == [child]
    assert (child, Category.IMMUNIZATION) in opened
    opened.clear()
    clinic.vaccines.book.forget()
    await clinic.vaccines.due(years=99)
    assert all(category is not Category.IMMUNIZATION for _, category in opened)


async def test_who_is_late_and_where(opened_at: Any) -> None:
    """The list names children who began and are late, most late doses first, then the youngest;
    who moved or died leaves it.
    """
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    one = await born(clinic, 260, "Lan")
    two = await born(clinic, 150, "Bo")
    three = await born(clinic, 310, "Li", village="Hill")
    await born(clinic, 200, "Never")  # has no dose: is due, and did not begin
    moved = await born(clinic, 260, "Gone")
    for child in (one, two, three, moved):
        await clinic.vaccines.elsewhere(child, "bcg", ago(clinic, 140))
    listed = await clinic.vaccines.due(late=True)
    names = [each.name.split()[0] for each in listed.people]
    assert names == ["Li", "Gone", "Lan", "Bo"]
    await clinic.vaccines.skip(moved, "penta", NotVaccinated.MOVED)
    listed = await clinic.vaccines.due(late=True, village="nam")
    assert [each.name.split()[0] for each in listed.people] == ["Lan", "Bo"]
    assert listed.people[0].phone == "0991 234"
    assert "Pentavalent" in {each.name for each in listed.people[0].vaccines}
    told = {each.village: (each.late, each.followed) for each in listed.villages}
    assert told == {"Nam": (2, 3)}
    everybody = await clinic.vaccines.due()
    assert "Never" in {each.name.split()[0] for each in everybody.people}


async def test_a_card_is_checked_by_anybody(opened_at: Any, meet: Any) -> None:
    """All vaccines with their days fit on one signed code."""
    clinic = await opened_at("clinic", "county")
    other = await opened_at("other", "clinic", "shan/north")
    await clinic.vaccines.publish(since=0)
    await meet(clinic, other)
    child = await born(clinic, 400)
    with pytest.raises(NotFound, match="no vaccination"):
        await clinic.vaccines.paper(child)
    for vaccine, days in [
        ("bcg", 400),
        ("penta", 350),
        ("penta", 322),
        ("penta", 294),
        ("mr", 100),
    ]:
        await clinic.vaccines.elsewhere(child, vaccine, ago(clinic, days))
    paper = await clinic.vaccines.paper(child)
    read = await other.certificates.check(paper.code)
    assert read.standing is CertificateStatus.GENUINE
    text = " ".join(read.lines)
    assert (DAY_ZERO + timedelta(days=ago(clinic, 322))).isoformat() in text
    assert "Measles-rubella" in text


async def test_other_peoples_records_count(opened_at: Any) -> None:
    """A dose that any program wrote as FHIR is judged as our own."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    child = await born(clinic, 60)
    day = (clinic_today(clinic) - timedelta(days=3)).isoformat()
    await clinic.submit(Immunization(patient=child, vaccine="198", occurred=day))
    card = await clinic.vaccines.show(child)
    line = next(each for each in card.lines if each.vaccine == "penta")
    assert line.doses[0].verdict is Verdict.VALID


async def test_somebody_falls_ill_after_a_dose(opened_at: Any, meet: Any) -> None:
    """The county learns at once what happened, a neighbour only that the lot is held there; nobody
    gives it at that clinic until it was investigated, and no clinic judges its own vaccine.
    """
    office = await opened_at("office", "county", "shan")
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    north = await opened_at("north", "clinic", "shan/north")
    await office.vaccines.publish(since=0)
    await meet(office, clinic, north)
    child = await born(clinic, 60)
    gave = await clinic.vaccines.give(child, "penta", lot="L42")
    named = len(clinic.patients._entries(child))
    told = await clinic.vaccines.reaction(
        gave.receipt.id, "seizure", serious=SeriousReaction.HOSPITAL, began="two hours later"
    )
    assert len(clinic.patients._entries(child)) == named
    assert b"seizure (after Pentavalent" in (await clinic.timelines.of(child))[-1].resource
    assert (told.held, told.county) == ("L42", "shan")
    await meet(office, clinic, north)
    [seen] = office.vaccines.events().events
    assert (seen.vaccine, seen.lot, seen.serious, seen.held) == (
        "Pentavalent",
        "L42",
        "hospital",
        True,
    )
    assert "symptoms: seizure" in seen.details
    assert not any("Mei" in each for each in seen.details)
    assert north.vaccines.events().events == ()
    other = await born(clinic, 60, "Lan")
    with pytest.raises(CheckFirst, match="Lot L42 is held here"):
        await clinic.vaccines.give(other, "penta", lot="L42")
    assert (await north.vaccines.give(await born(north, 60), "penta", lot="L42")).doubts == ()
    event = told.receipt.id
    refused = await office.vaccines.classify(event, "coincidental")
    assert refused.verdict.code == "vaccine_event_open"
    own = await clinic.vaccines.investigate(event, "all-well", usable=True)
    assert own.verdict.code == "role_missing"
    assert (await office.vaccines.investigate(event, "vial-good", usable=True)).verdict.applied
    assert (await office.vaccines.classify(event, "coincidental", usable=True)).verdict.applied
    await meet(office, clinic)
    assert (await clinic.vaccines.give(other, "penta", lot="L42")).doubts == ()
    kinds = [item.kind for item in await clinic.timelines.of(child)]
    assert "AdverseEvent" in kinds


async def test_a_child_who_was_registered_twice(opened_at: Any) -> None:
    """Once somebody has joined the two, doses of both count, and lists name the child once."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    one, other = await born(clinic, 100), await born(clinic, 100)
    await clinic.vaccines.elsewhere(one, "penta", ago(clinic, 50))
    await clinic.vaccines.elsewhere(other, "penta", ago(clinic, 20))
    assert len((await clinic.vaccines.due()).people) == 2
    await clinic.linking.link(one, other, reason="same-card")
    for child in (one, other):
        card = await clinic.vaccines.show(child)
        [line] = [each for each in card.lines if each.vaccine == "penta"]
        assert (line.dose, len(line.doses)) == (3, 2)
    assert len((await clinic.vaccines.due()).people) == 1


async def test_a_neighbours_disk_says_nothing_of_who_got_what(
    opened_at: Any, meet: Any, tmp_path: Path
) -> None:
    """Vials, stock and an adverse event name no patient, and a neighbour's keys open no dose."""
    clinic = await opened_at("clinic")
    north = await opened_at("north", place="shan/north", holds_all=True)
    office = await opened_at("office", "county", "shan")
    await office.vaccines.publish(since=0)
    await meet(office, clinic, north)
    await clinic.stock.item("penta", "Pentavalent", unit="dose", packs=("vial=10",))
    await clinic.stock.receive("penta", "1 vial", lot="L42")
    child = await born(clinic, 60, name="Meilin")
    await clinic.vaccines.open_vial("penta")
    gave = await clinic.vaccines.give(child, "penta")
    assert gave.left == 9
    told = await clinic.vaccines.reaction(
        gave.receipt.id, "fever", serious=SeriousReaction.HOSPITAL
    )
    await clinic.vaccines.evening()
    await meet(office, clinic, north)
    raw = RawCopy.of(tmp_path / "north", clinic.network)
    loot = raw.plunder([box_of(north)])
    assert gave.receipt.id in raw.entries
    assert not loot.opens(gave.receipt.id)
    about = [e for e in raw.entries.values() if e.kind.startswith(("vaccine.", "stock."))]
    assert {told.receipt.id} < {each.id for each in about}
    assert not any(child in each.raw or b"Meilin" in each.raw for each in about)
    assert raw.plunder([box_of(clinic)]).opens(gave.receipt.id)


async def test_a_session_opens_the_records_of_the_vaccinated_only(opened_at: Any) -> None:
    """Other visitors and patients with imported doses are not opened, even after a lock."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    child, ill, old = [await born(clinic, days) for days in (50, 9_000, 9_001)]
    await clinic.visits.record(ill, reasons=("Cough",))
    await clinic.vaccines.elsewhere(old, "mr", ago(clinic, 8_000))
    await clinic.vaccines.give(child, "penta", lot="L42")
    begun = clinic.desk.days.begins_ms(ago(clinic, 0))
    for _ in range(2):
        assert [each.patient for each in await clinic.vaccines.book.vaccinated_since(begun)] == [
            child
        ]
        assert await clinic.vaccines.lots_today() == {"penta": "L42"}
        clinic.visits._forget()
        clinic.vaccines.book.forget()
    long_ago = (await clinic.vaccines.day(on=ago(clinic, 8_000))).protected
    assert long_ago == {"Measles-rubella": 1}


async def test_the_record_names_the_vaccine_that_was_given(opened_at: Any) -> None:
    """Also after a correction and on paper; the three-dose rotavirus vaccine needs three."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    woman = await born(clinic, 9_000)
    gave = await clinic.vaccines.give(woman, "td", lot="T1")
    assert (gave.name, gave.dose_verdict) == ("Td", Verdict.VALID)
    assert (await clinic.vaccines.correct(gave.receipt.id, lot="T2")).name == "Td"
    assert any(line.startswith("Td: ") for line in (await clinic.vaccines.paper(woman)).lines)
    child = await born(clinic, 140)
    for days in (90, 60):
        await clinic.vaccines.elsewhere(child, "116", ago(clinic, days))
    await clinic.vaccines.give(child, "146", lot="H1")
    lines = {each.vaccine: each for each in (await clinic.vaccines.show(child)).lines}
    assert [lines[code].dose for code in ("rota", "penta", "ipv")] == [3, 2, 2]
    assert await clinic.vaccines.singles() == {("penta", "T2"): 1, ("penta", "H1"): 1}


async def test_a_certificate_counts_the_doses_that_were_entered_later(opened_at: Any) -> None:
    """The card with the first dose is shown after the second was given."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    child = await born(clinic, 160)
    gave = await clinic.vaccines.give(child, "penta")
    await clinic.vaccines.elsewhere(child, "penta", ago(clinic, 100))
    assert "Dose: 2" in (await clinic.certificates.vaccinated(gave.receipt.id)).lines


async def test_oral_polio_at_birth_needs_no_reason(opened_at: Any) -> None:
    """It is dose 0, and the first of three is due at six weeks."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    child = await born(clinic, 1)
    gave = await clinic.vaccines.give(child, "opv")
    assert (gave.dose, gave.following) == (
        0,
        (clinic_today(clinic) + timedelta(days=41)).isoformat(),
    )
    [line] = [each for each in (await clinic.vaccines.show(child)).lines if each.vaccine == "opv"]
    assert line.dose == 1


async def test_an_expired_lot_is_not_the_one_to_use_first(opened_at: Any) -> None:
    """Of two lots, the question names the one that may be used."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    await clinic.stock.item("mr", "Measles-rubella", unit="dose", packs=("vial=10",))
    await clinic.stock.receive("mr", "20", lot="K1", expiry="2020-01-31", sure=True)
    await clinic.stock.receive("mr", "20", lot="K2", expiry="2099-01-31")
    with pytest.raises(Invalid, match="which one") as asked:
        await clinic.vaccines.open_vial("mr")
    assert asked.value.hint == "use K2 first"


async def test_a_child_without_a_day_of_birth_is_advised_and_listed(opened_at: Any) -> None:
    """Doses are due by the middle of its month or year; one that may be too early is asked."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    day = clinic_today(clinic)

    async def registered(birth_date: str) -> bytes:
        names = (PatientName(text=f"Born {birth_date}"),)
        who = Demographics(
            patient=clinic.patients.new_pseudonym(), names=names, birth_date=birth_date
        )
        return (await clinic.patients.register(who))[0]

    month, year = (day - timedelta(days=240)).isoformat()[:7], str(day.year - 3)
    baby, child = await registered(month), await registered(year)
    listed = {each.patient: each.birth_date for each in (await clinic.vaccines.due()).people}
    assert listed == {baby: month, child: year}
    card = await clinic.vaccines.show(baby)
    assert (card.missing, card.birth_date) == ("", month)
    assert (await clinic.vaccines.give(baby, "penta", lot="L42")).verdict is Verdict.VALID
    await clinic.vaccines.elsewhere(child, "bcg", (date(day.year - 3, 1, 2) - DAY_ZERO).days)
    years_end = (date(day.year - 1, 12, 31) - DAY_ZERO).days
    with pytest.raises(CheckFirst, match="No exact birth date"):
        await clinic.vaccines.give(
            await registered(str(day.year - 1)), "penta", lot="L42", on=years_end
        )


async def test_a_live_vaccine_is_asked_about_in_pregnancy(opened_at: Any) -> None:
    """Measles and BCG, by a pregnancy that a visit recorded; Td and other women are not."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    ana, bea = await born(clinic, 25 * 365, "Ana"), await born(clinic, 30 * 365, "Bea")
    await clinic.visits.record(ana, diagnoses=("Normal pregnancy (Z34.9)",))
    for live in ("mr", "mmr", "bcg"):
        with pytest.raises(CheckFirst, match=r"live vaccine.*pregnant"):
            await clinic.vaccines.give(ana, live)
    assert not (await clinic.vaccines.give(ana, "td")).doubts
    assert not (await clinic.vaccines.give(bea, "mr")).doubts


async def test_td_is_asked_about_for_a_small_child(opened_at: Any) -> None:
    """It stands on the line of pentavalent, and is no substitute for it."""
    clinic = await opened_at("clinic", "county")
    await clinic.vaccines.publish(since=0)
    with pytest.raises(CheckFirst, match="whooping cough"):
        await clinic.vaccines.give(await born(clinic, 46), "td")
    assert not (await clinic.vaccines.give(await born(clinic, 6 * 365, "Lan"), "td")).doubts
