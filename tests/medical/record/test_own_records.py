"""An application's record types on real nodes, through the calls that all records have."""

import asyncio
import html
import json
import logging
import re
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from datetime import date, timedelta
from typing import Literal

import pytest
from markers import in_files
from one_clinic import Laptops
from raw_copy import RawCopy, box_of
from served_pages import clinic as clinic

from p2pmed import Denied, Invalid, to_json
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import (
    Category,
    CaughtUp,
    ClinicVisit,
    PatientChanged,
    QuestionnaireResponse,
    ShredReason,
    StartOver,
    VisitDiagnosis,
    record_type,
)
from p2pmed.medical.record.typed import record_types
from p2pmed.testing import PASSPHRASE, local_clinic, until

WORDS = "six other words open this"


@record_type("test.risk", category=Category.GENERAL, title="Antenatal risk")
@dataclass(frozen=True)
class OldRisk:
    level: Literal["low", "high"]
    factors: tuple[str, ...] = ()


@record_type("test.risk", category=Category.GENERAL, title="Antenatal risk")
@dataclass(frozen=True)
class Risk:
    level: Literal["low", "high"]
    factors: tuple[str, ...] = ()
    smokes: bool = False
    due: date | None = field(default=None, metadata={"title": "Expected birth"})


@record_type("test.sample", category=Category.LABORATORY)
@dataclass
class Sample:
    patient: bytes
    tube: int


async def woman(node, *values, family="Devi"):
    patient, _ = await node.patients.register(family=family, another_person=True)
    for each in values:
        await node.patients.add(each, patient=patient)
    return patient


async def having(node, **where):
    return {each.patient for each in (await node.charts.find_newest(Risk, where)).patients}


async def caught_up(node, *types, cursor=None):
    """The events of the feed up to ``CaughtUp``."""
    events = []
    async with aclosing(node.patients.changes(*types, cursor=cursor)) as feed:
        while not (events and isinstance(events[-1], CaughtUp)):
            events.append(await anext(feed))
    return events


async def test_only_the_newest_record_that_stands_answers(opened_at):
    node = await opened_at("Mu")
    rising = await woman(node, Risk("low"))
    first = (await node.charts.newest(rising, Risk)).record
    second = await node.patients.add(Risk("high", ("Twins", "Anaemia")), patient=rising)
    falling, never = await woman(node, Risk("high"), Risk("low")), await woman(node)
    assert await having(node, level="high") == {rising}
    assert await having(node, level="high", factors="Anaemia") == {rising}
    assert await having(node, level="low", factors="Anaemia") == set()
    assert await having(node, factors=()) == {falling}
    assert await having(node) == {rising, falling}
    assert (await node.charts.newest(never, Risk)).state == "unknown"

    # Neither a correction nor a visit that is entered late makes an old record the newest.
    await node.patients.amend(first, Risk("low", ("Young",)), reason="typing-error")
    earlier = ClinicVisit(at=date.today() - timedelta(30))
    await node.visits.save(rising, earlier, records=Risk("low"))
    [match] = (await node.charts.find_newest(Risk, {"level": "high"})).patients
    assert (match.name, match.record, match.is_sure) == ("Devi", second.id, True)
    assert match.typed == Risk("high", ("Twins", "Anaemia"))

    await node.patients.retract(second.id, reason="wrong-patient")
    assert await having(node, factors="Young") == {rising}
    page = await node.charts.find_newest(Risk, {"level": "low"}, limit=1)
    rest = await node.charts.find_newest(Risk, {"level": "low"}, cursor=page.cursor)
    assert {each.patient for each in (*page.patients, *rest.patients)} == {rising, falling}
    assert (page.more, rest.more) == (True, False)
    assert (page.incomplete_because, rest.is_complete) == (("more",), True)
    assert to_json(page)["patients"][0]["typed"]["level"] == "low"

    await node.linking.link(rising, never, reason="same")
    await node.patients.add(Risk("high"), patient=never)
    assert await having(node, level="low") == {falling}


async def test_a_wrong_question_or_value_is_refused(opened_at):
    node = await opened_at("Mu")
    patient, other = await woman(node), await woman(node)

    @dataclass
    class Undeclared:
        level: str

    for wrong in (
        node.charts.find_newest(Risk, {"levle": "high"}),
        node.charts.find_newest(Risk, {"level": "hihg"}),
        node.charts.find_newest(Risk, {"smokes": None}),
        node.charts.find_newest(Risk, "high"),
        node.charts.find_newest(Undeclared),
        node.charts.newest(patient, Risk("low")),
        node.patients.add(Risk("low")),
        node.patients.add(Risk, patient=patient),
        node.patients.add(Undeclared("low"), patient=patient),
        node.patients.add(Sample(other, 1), patient=patient),
        node.visits.save(patient, ClinicVisit(note="Well"), records=[Risk("middling")]),
        node.visits.save(patient, ClinicVisit(note="Well"), records=[{"level": "low"}]),
    ):
        with pytest.raises(Invalid):
            await wrong
    assert [each.kind for each in await node.patients.timeline(patient)] == ["Patient"]


async def test_a_visit_saves_keeps_redates_moves_and_withdraws_its_records(opened_at):
    node = await opened_at("Mu")
    patient, right = await woman(node), await woman(node)
    values = [Risk("high"), Risk("low"), Sample(patient, 7)]
    saved = await node.visits.save(patient, ClinicVisit(note="Twins"), records=values)
    stored = await node.visits.read(saved.receipt.id)
    assert [each.typed for each in stored.records] == values
    assert to_json(stored)["records"][2]["fields"] == {"tube": 7}
    assert await having(node, level="high") == await having(node, level="low") == {patient}

    await node.patients.amend(stored.records[1].id, Risk("high"), reason="typing-error")
    day = date.today() - timedelta(3)
    amended = await node.visits.amend(stored.record, ClinicVisit(note="Well", at=day))
    newest = await node.charts.newest(patient, Risk)
    assert (newest.state, newest.typed, newest.day) == ("known", Risk("high"), str(day))

    await node.visits.move(amended.receipt.id, right)
    assert await having(node, level="high") == {right}
    assert (await node.charts.newest(right, Sample)).typed == Sample(right, 7)
    [moved] = [each for each in await node.patients.timeline(right) if each.kind == "Encounter"]
    await node.visits.withdraw(moved.id, reason="never-happened")
    assert await having(node) == set()


async def test_a_command_reads_and_corrects_a_visit_that_has_one(opened_at, ask):
    node = await opened_at("Mu")
    value = Risk("high", due=date(2090, 1, 2))
    saved = await node.visits.save(await woman(node), ClinicVisit(note="Well"), records=value)
    answer = await ask(node, "visits.read", record=saved.receipt.id.hex())
    [record] = json.loads(json.dumps(answer))["records"]
    assert record["typed"] == record["fields"] == to_json(value)
    changed = answer["visit"] | {"note": "Better"}
    await ask(node, "visits.amend", record=answer["record"], visit=changed)
    assert len(await having(node, level="high")) == 1


async def test_a_record_follows_its_visit_into_a_later_restriction(opened_at):
    node = await opened_at("Mu")
    patient = await woman(node)
    visit = ClinicVisit(diagnoses=(VisitDiagnosis("Gout"),))
    saved = await node.visits.save(patient, visit, records=Risk("high"))
    visit = ClinicVisit(diagnoses=(VisitDiagnosis("Depression"),))
    await node.visits.amend(saved.receipt.id, visit)
    newest = await node.charts.newest(patient, Risk)
    assert (newest.typed, newest.restricted) == (Risk("high"), True)
    assert node.patients._category_of(node.find(newest.record)) is Category.MENTAL_HEALTH


async def test_words_and_a_restricted_visit_restrict_a_record(opened_at):
    node = await opened_at("Mu")
    patient = await woman(node, Risk("low", ("Anaemia",)))
    newest = await node.charts.newest(patient, Risk)
    assert not newest.restricted
    await node.patients.amend(newest.record, Risk("low", ("HIV",)), reason="added-to")
    assert (await node.charts.newest(patient, Risk)).restricted
    for diagnosis, is_restricted in (("Gout", False), ("Depression", True)):
        visit = ClinicVisit(diagnoses=(VisitDiagnosis(diagnosis),))
        await node.visits.save(patient := await woman(node), visit, records=[Risk("high")])
        assert (await node.charts.newest(patient, Risk)).restricted is is_restricted


async def test_a_grant_opens_the_declared_category_and_an_older_value_is_not_sure(opened_at, meet):
    node, other = await opened_at("Mu"), await opened_at("North", place="shan/north")
    patient = await woman(node, Risk("low"), Risk("high", ("HIV",)))
    await node.submit(Sample(patient, 7))
    await meet(node, other)
    opened = (Category.DEMOGRAPHICS, Category.GENERAL)
    await node.consent.grant(patient, other.box_key, categories=opened)
    await meet(node, other)
    assert (await other.charts.newest(patient, Sample)).state == "closed"
    assert (await other.charts.newest(patient, Risk)).state == "maybe"
    found = await other.charts.find_newest(Risk)
    assert [(each.typed.level, each.is_sure) for each in found.patients] == [("low", False)]
    assert (found.is_complete, found.incomplete_because) == (False, ("no-access",))


async def test_the_question_needs_a_role_and_is_audited(opened_at):
    node = await opened_at("Mu")
    patient = await woman(node, Risk("high"))
    for name, role in (("Li", "nurse"), ("Bo", "reception")):
        await node.service("staff").add(name, words=WORDS, roles=[role])
    async with node.request(by=await node.sessions.sign_in(WORDS, "Bo")):
        for call in (
            node.charts.find_newest(Risk),
            node.charts.newest(patient, Risk),
            node.patients.add(Risk("low"), patient=patient),
        ):
            with pytest.raises(Denied):
                await call
    await having(node)  # the index is made in the device's name

    async def readers():
        return {each.name for each in node.audit.told(await node.audit.all_of(patient)).reads}

    assert "Li" not in await readers()
    async with node.request(by=await node.sessions.sign_in(WORDS, "Li")):
        assert await having(node, level="high") == {patient}
    assert "Li" in await readers()
    async with node.request(by=await node.sessions.sign_in(WORDS, "Li")):
        await node.visits.save(patient, ClinicVisit(), records=[Risk("low")])
        added = await node.patients.add(Risk("low"), patient=patient)
        await node.patients.amend(added.id, Risk("high"), reason="typing-error")
        with pytest.raises(Denied):  # FHIR could be a prescription
            await node.patients.add(
                b'{"resourceType":"Basic","code":{"text":"x"}}', patient=patient
            )


async def test_both_feeds_give_the_class_that_was_asked_for(opened_at):
    node = await opened_at("Mu")
    patient = await woman(node)
    await node.patients.add(Sample(patient, 7))
    await node.submit(Risk("high", smokes=True), patient=patient)
    for wanted, value in ((OldRisk, OldRisk("high")), (Risk, Risk("high", smokes=True))):
        async with aclosing(node.patients.follow(wanted)) as feed:
            assert (await anext(feed)).typed == value
        changed, end = await caught_up(node, wanted)
        assert [each.typed for each in changed.records] == [value]
    forms, _ = await caught_up(node, QuestionnaireResponse)
    assert [type(each.typed) for each in forms.records] == [QuestionnaireResponse] * 2
    everything, _ = await caught_up(node)
    assert [each.typed for each in everything.records][1:] == [Sample(patient, 7), value]
    assert not any(isinstance(e, StartOver) for e in await caught_up(node, Risk, cursor=end.cursor))
    for other in (OldRisk, Sample):
        kinds = [type(each) for each in await caught_up(node, other, cursor=end.cursor)]
        assert kinds == [StartOver, PatientChanged, CaughtUp]


async def test_an_export_is_imported_whole_by_a_program_without_the_class(
    opened_at, tmp_path, monkeypatch
):
    node, other = await opened_at("Mu"), await opened_at("North", place="shan/north")
    newest = Risk("high", ("Twins", "Syphilis"), True, date(2090, 1, 1))
    patient = await woman(node, Risk("low"))
    first = await node.charts.newest(patient, Risk)
    await asyncio.sleep(0.002)  # an import orders them by the millisecond
    await node.patients.add(newest, patient=patient)
    await node.patients.add(Sample(patient, 7))
    await node.patients.amend(first.record, Risk("low", ("Young",)), reason="added-to")
    await node.exports.fhir(tmp_path / "out", patient=patient, categories=[Category.HIV_STI])
    with monkeypatch.context() as patch:
        patch.setattr(record_types, "_classes", {})
        for _ in range(2):
            assert not (await other.imports.fhir(tmp_path / "out")).refused
    [match] = (await other.charts.find_newest(Risk)).patients
    assert (match.typed, match.restricted) == (newest, True)
    sample = await other.charts.newest(match.patient, Sample)
    assert other.patients._category_of(other.find(sample.record)) is Category.LABORATORY
    assert sum(bool(each.record_type) for each in await other.patients.timeline(match.patient)) == 3
    before = len(await node.patients.timeline(patient))
    await node.imports.fhir(tmp_path / "out")  # at home it adds nothing, also for the corrected one
    assert len(await node.patients.timeline(patient)) == before


async def test_her_page_shows_the_title_and_the_fields(clinic):
    patient = await woman(clinic.node, Risk("high", ("Twins", "<b>"), due=date(2090, 1, 2)))
    await clinic.node.visits.save(patient, ClinicVisit(note="Well"), records=Sample(patient, 7))
    page = await clinic.get(await clinic.find("Devi"))
    text = html.unescape(re.sub(r"<[^>]*>", "", page))
    for shown in ("Antenatal risk", "Level: high", "Twins, <b>", "Smokes: no", "Expected birth"):
        assert shown in text
    assert "Tube: 7" in text
    assert "<b>Antenatal risk</b>" in page
    for path in set(re.findall(r'href="(/p/[^"/]*/e/[^"/]*)"', page)):
        entry = await clinic.get(path)
        assert "urn:p2pmed" not in entry


async def test_laptops_with_different_classes_and_a_hospital_with_none(monkeypatch):
    async with local_clinic() as here:
        east, west, hospital = here.east, here.west, here.hospital
        before, after = await woman(west, OldRisk("low")), await woman(east, Risk("low", (), True))
        await here.settle()
        assert await having(east, smokes=False) == set()
        assert (await east.charts.newest(before, Risk)).typed.smokes is None
        seen = await west.charts.newest(after, OldRisk)
        fixed = await west.patients.amend(
            seen.record, replace(seen.typed, level="high"), reason="typing-error"
        )
        await here.settle()
        assert await having(east, level="high", smokes=True) == {after}

        sent = await east.referrals.send(
            after, "shan/hospital/main", reason="Review", records=[fixed.id]
        )
        await here.settle()
        await hospital.referrals.accept(sent.receipt.id)
        with monkeypatch.context() as patch:
            patch.setattr(record_types, "_classes", {})
            items = await hospital.patients.timeline(after)
            [item] = [each for each in items if each.record_type == "test.risk"]
            assert item.fields == {"level": "high", "factors": (), "smokes": True}
            assert isinstance(item.typed, QuestionnaireResponse)
        await hospital.referrals.return_result(sent.receipt.id, Risk("low", ("Reviewed",)))
        await here.settle()
        assert await having(east, factors="Reviewed") == {after}


async def test_both_questions_give_the_later_of_two_corrections(opened_at):
    node = await opened_at("Clinic")
    for family in ("Devi", "Rai", "Khin", "Wang", "Banda", "Moyo"):
        patient, _ = await node.patients.register(family=family)
        saved = await node.patients.add(Risk("low"), patient=patient)
        await node.patients.amend(saved.id, Risk("high"), reason="typing-error")
        later = await node.patients.amend(saved.id, Risk("low", ("Twins",)), reason="typing-error")
        newest = await node.charts.newest(patient, Risk)
        assert (newest.record, newest.state) == (later.id, "known")
        listed = (await node.charts.find_newest(Risk)).patients
        assert [(e.record, e.is_sure) for e in listed if e.patient == patient] == [(later.id, True)]
    assert not (await node.charts.find_newest(Risk, {"level": "high"})).patients


async def test_a_record_that_was_corrected_apart_matches_both_values(opened_at, meet):
    node, other = await opened_at("East"), await opened_at("West")
    await Laptops("one place", opened_at, meet, None, None, None).admit(node, other)
    patient = await woman(node)
    added = await node.patients.add(Risk("low"), patient=patient)
    await meet(node, other)
    await node.patients.amend(added.id, Risk("high"), reason="typing-error")
    await other.patients.amend(added.id, Risk("low", ("Young",)), reason="typing-error")
    await meet(node, other)
    for level in ("low", "high"):
        [match] = (await node.charts.find_newest(Risk, {"level": level})).patients
        assert (match.typed.level, match.is_sure) == (level, False)


async def test_a_laptop_that_waits_for_its_admission_says_so(opened_at, meet):
    node, other = await opened_at("East"), await opened_at("West")
    await woman(node, Risk("high"))
    await meet(node, other)
    await other.facility.join("shan/mu")
    found = await other.charts.find_newest(Risk)
    assert not found.patients
    assert "keys-awaited" in found.incomplete_because


@record_type("zqmkname.type", category=Category.GENERAL, title="Zqmktitle")
@dataclass
class Marked:
    zqmkfield: str
    several: tuple[str, ...]
    choice: Literal["zqmkchoice"]
    number: int
    day: date


MARKERS = re.compile(r"(?i)zqmk\w+|735918264|2091-07-23|record-type")


async def test_no_marker_is_on_a_disk_drive_or_log_and_an_erasure_leaves_none(tmp_path, caplog):
    caplog.set_level(logging.DEBUG)
    value = Marked("zqmktext", ("zqmkitem",), "zqmkchoice", 735918264, date(2091, 7, 23))
    async with local_clinic() as here:
        east, nodes = here.east, here.network.nodes
        patient = await woman(east, value)
        await east.visits.save(patient, ClinicVisit(note="Well"), records=[value])
        await here.settle()
        [match] = (await here.west.charts.find_newest(Marked, {"number": 735918264})).patients
        await east.patients.amend(match.record, replace(value, number=1), reason="typing-error")
        await here.settle()

        async def in_the_clear():
            for number, node in enumerate(nodes):
                await node.views.saved()
                (tmp_path / f"{number}.bundle").unlink(missing_ok=True)
                await node.service("bundles").export(tmp_path / f"{number}.bundle")
            folders = (tmp_path, *(each.sessions.folder for each in nodes))
            texts = [text for folder in folders for text in in_files(folder).values()]
            return {found for text in (*texts, caplog.text) for found in MARKERS.findall(text)}

        def opened_by(reader):
            """What the reader's secret opens of any node's disk, without the program."""
            copies = (RawCopy.of(each.sessions.folder, east.network) for each in nodes)
            plain = [
                raw
                for e in copies
                for raw in e.plunder([box_of(reader, PASSPHRASE)]).records.values()
            ]
            return {found for raw in plain for found in MARKERS.findall(raw.decode("latin-1"))}

        assert await in_the_clear() == set()
        assert len(opened_by(east)) == 10
        assert opened_by(here.county) == opened_by(here.hospital) == set()

        staff = [PersonKeys.generate(east.desk.entropy) for _ in range(2)]
        await east.erasure.shred(patient, reason=ShredReason.UNLAWFUL, staff=staff)
        await here.settle()
        await until(lambda: not opened_by(east), "no disk has a key of hers")
        for node in nodes:
            assert not (await node.charts.find_newest(Marked)).patients
        assert await in_the_clear() == set()


@pytest.mark.parametrize("title", [" ", "HIV risk"])
def test_a_blank_title_or_a_restricted_one_without_its_category_is_refused(title):
    @dataclass
    class Rating:
        level: str

    with pytest.raises(Invalid) as raised:
        record_type("anc.rating", title=title, category=Category.GENERAL)(Rating)
    assert raised.value.field == "title"
