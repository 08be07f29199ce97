"""Illnesses, medicines and pregnancies end: in Python, as acts, and on the page."""

from __future__ import annotations

import json
from datetime import timedelta
from unittest import mock

import pytest

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.answers import plain
from p2pmed.medical import Demographics, Loss, PatientName
from p2pmed.medical.care.episodes.formatters import ended
from p2pmed.medical.care.visits.day_lists.lists import last_plan
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.record.keys.category_keys import Category


async def woman(node, name="Mei", gender="female"):
    born = f"{clinic_today(node).year - 28}-01-01"
    names, new = (PatientName(text=name),), node.patients.new_pseudonym()
    who = Demographics(patient=new, names=names, birth_date=born, gender=gender)
    return (await node.patients.register(who))[0]


def ago(node, days):
    return node.desk.days.begins_ms(node.desk.days.this_day() - days)


async def names(node, patient, listed):
    return sorted(each.name for each in getattr(await node.charts.read(patient), listed).items)


async def test_a_cure_ends_an_illness_and_is_as_secret_as_it(opened_at, ask):
    """The summary follows; withdrawing the cure undoes it; unclear words end nothing."""
    node = await opened_at("clinic")
    patient = await woman(node)
    illnesses = ("Back pain", "Knee pain", "Syphilis")
    await node.visits.record(patient, diagnoses=illnesses, at=ago(node, 9))
    for words, at in (("pain", None), ("gout", None), ("", None), ("knee", ago(node, 20))):
        with pytest.raises((Conflict, Invalid, NotFound)):
            await node.episodes.cure(patient, words, at=at)
    await ask(node, "episodes.cure", patient=patient.hex(), illness="knee")
    cure = await node.episodes.cure(patient, "syphilis")
    assert node.patients._category_of(cure.receipt.entry) is Category.HIV_STI
    assert await names(node, patient, "problems") == ["Back pain"]
    summary = {e.section.name: e.lines for e in (await node.summaries.assemble(patient)).headings}
    assert len(summary["problems"]) == 1
    await node.patients.retract(cure.receipt.id, reason="typing-error")
    assert await names(node, patient, "problems") == ["Back pain", "Syphilis"]


async def test_a_stop_ends_a_medicine_and_its_prescription(opened_at):
    """No list offers it again, and the summary does not have it."""
    node = await opened_at("clinic")
    patient = await woman(node, gender="male")
    await node.visits.record(patient, takes=("Amlodipine 5 mg", "Metformin"), at=ago(node, 9))
    await node.prescriptions.issue(patient, "Amlodipine 5 mg", "1", days=30, because="a refill")
    ended = await node.episodes.stop(patient, "amlo", why="swollen ankles")
    assert (len(ended.cancelled), ended.still_open) == (1, ())
    assert (await node.visits.before(patient)).medicines == ("Metformin",)
    summary = {e.section.name: e.lines for e in (await node.summaries.assemble(patient)).headings}
    assert [line for line in summary["medications"] if "Metformin" not in line] == []


async def test_a_change_is_checked_before_anything_is_stopped(clinic):
    """The page says first what the gate says; a medicine that it stops changes nothing."""
    node = clinic.node
    _, path, _ = await clinic.post("/register", name="Khin Oo", sex="male", years="70")
    [patient], five, ten = node.patients.known(), "Amlodipine 5 mg", "Amlodipine 10 mg, 1 a day"
    await node.medicines.adopt()
    await node.visits.record(patient, takes=(five,), at=ago(node, 9))
    await clinic.post(f"{path}/allergy", to="penicillin", reaction="swollen face")
    with pytest.raises(Conflict, match="penicillin"):
        await node.episodes.change(patient, "amlodipine", "Amoxicillin 250 mg", because="so")
    _, _, page = await clinic.post(f"{path}/end", change=five, to=ten)
    assert ('name="shown"' in page, await names(node, patient, "medicines")) == (True, [five])
    await clinic.post(f"{path}/end", change=five, to=ten, shown=ten)
    assert await names(node, patient, "medicines") == [ten]


async def test_a_birth_ends_the_pregnancy_and_links_mother_and_twins(opened_at):
    """The same birth is not recorded twice, and the danger limits hold for six weeks."""
    node = await opened_at("clinic")
    mother, day = await woman(node), node.desk.days.this_day()
    await node.visits.record(mother, last_period=day - 290, at=ago(node, 30))
    born = await node.episodes.birth(mother, day - 15, sex="female", weight="3100 g")
    twin = await node.episodes.birth(mother, day - 15, name="Bo")
    known = len(node.patients.known())
    for wrong in ({}, {"child": twin.child}, {"child": mother}, {"name": "A", "weight": "31"}):
        with pytest.raises((Conflict, Invalid)):
            await node.episodes.birth(mother, day - 15, **wrong)
    assert len(node.patients.known()) == known
    hers, childs = await node.charts.show(mother), await node.charts.show(born.child)
    assert (hers.pregnancy.state, hers.weeks_after) == ("none", 2)
    assert {each.patient for each in hers.relatives} == {born.child, twin.child}
    assert [(each.role, each.patient) for each in childs.relatives] == [("mother", mother)]
    assert (childs.name, childs.age, childs.grams) == ("Baby of Mei", (15, "days"), 3_100)
    assert (await node.visits.record(mother, upper="170", lower="115")).danger.level == "first"


@pytest.mark.parametrize("how", Loss)
async def test_a_loss_ends_the_pregnancy(opened_at, how):
    """Not on a day to come, and not of a man."""
    node = await opened_at("clinic")
    mother, day = await woman(node), node.desk.days.this_day()
    await node.visits.record(mother, diagnoses=("Pregnancy check",), last_period=day - 70)
    for patient, when in ((mother, day + 1), (await woman(node, "Bo", "male"), day)):
        with pytest.raises(Invalid):
            await node.episodes.loss(patient, when, how)
    await node.episodes.loss(mother, day, how)
    chart = await node.charts.read(mother)
    assert (chart.pregnancy.state, chart.problems.items) == ("none", ())


async def test_the_page_ends_each_of_them(clinic):
    """The patient's page follows, and leads from the mother to the child and back."""
    node = clinic.node
    _, path, _ = await clinic.post("/register", name="Khin Oo", sex="female", years="27")
    [mother], day = node.patients.known(), node.desk.days.this_day()
    await node.visits.record(
        mother, diagnoses=("Gout",), takes=("Iron",), last_period=day - 270, at=ago(node, 9)
    )
    assert "week 38" in await clinic.get(path)
    born = (clinic_today(node) - timedelta(days=8)).isoformat()
    status, _, page = await clinic.post(
        f"{path}/end", how="birth", day=born, weight="31", name="Su"
    )
    assert (status, 'value="Su"' in page) == (400, True)
    await clinic.post(f"{path}/end", cure="Gout")
    await clinic.post(f"{path}/end", stop="Iron")
    _, _, page = await clinic.post(f"{path}/end", how="birth", day=born, weight="3.1", name="Su")
    assert ('id="problems"' in page, 'id="medicines"' in page) == (False, False)
    assert "A pregnancy ended on" in page
    assert "completed weeks since the pregnancy ended: " in page
    child = page.partition('Child: <a href="')[2].partition('"')[0]
    assert f'Mother: <a href="{path}"' in await clinic.get(child)
    twin = (await node.patients.receive(family="Bo", birth_date=born)).patient
    await clinic.post(f"{path}/end", how="birth", day=born, child=twin.hex()[:12])
    assert [each.patient for each in (await node.charts.read(twin)).relatives] == [mother]


@pytest.mark.parametrize(("ago_days", "illnesses"), [(0, ()), (3, ()), (3, ("Diabetes",))])
async def test_a_birth_ends_only_the_antenatal_appointment(clinic, ago_days, illnesses):
    """On her page, on the day's lists and in the chart; withdrawing the birth undoes it."""
    node = clinic.node
    _, path, _ = await clinic.post("/register", name="Khin Oo", sex="female", years="27")
    [mother], day = node.patients.known(), node.desk.days.this_day()
    await node.visits.record(
        mother,
        reasons=("Pregnancy check",),
        diagnoses=illnesses,
        last_period=day - 260,
        next_visit=day + 10,
        at=ago(node, ago_days),
    )

    async def is_expected():
        opened = await node.charts._open(mother)
        [plan] = (record for record, e in opened.records if e["resourceType"] == "Appointment")
        return {
            (await node.charts._record_statuses(opened))[plan].status != "cancelled",
            last_plan(await node.visits._agenda.of(mother)) is not None,
            'id="next"' in (page := await clinic.get(path)),
            ">cancelled<" not in page,
        }

    assert await is_expected() == {True}
    born = await node.episodes.birth(mother, day)
    assert await is_expected() == {bool(illnesses)}
    assert "completed weeks since" not in await clinic.get(path)
    await node.patients.retract(born.receipt.id, reason="typing-error")
    assert await is_expected() == {True}


async def test_no_end_is_dated_before_the_last_period(opened_at):
    """It would be called ended while the chart goes on counting her weeks."""
    node = await opened_at("clinic")
    mother, day = await woman(node), node.desk.days.this_day()
    await node.visits.record(mother, last_period=day - 238)
    with pytest.raises(Conflict, match="end date is before"):
        await node.episodes.birth(mother, day - 365)
    with pytest.raises(Conflict, match="end date is before"):
        await node.episodes.loss(mother, day - 365, Loss.MISCARRIAGE)
    assert len(node.patients.known()) == 1


async def test_a_newborn_under_two_kilograms_is_seen_first(opened_at):
    """By its birth or by a visit; a heavier twin and a birth of last year do not wait."""
    node = await opened_at("clinic")
    mother, day = await woman(node), node.desk.days.this_day()
    await node.episodes.birth(mother, day - 400, name="Old", weight="1400 g")
    heavy = await node.episodes.birth(mother, day - 1, name="Bo", weight="2100 g")
    small = await node.episodes.birth(mother, day - 1, name="Mo", weight="1400 g")
    assert (heavy.danger, small.danger) == ((), ("Weight 1.4 kg",))
    assert [each.patient for each in (await node.visits.today()).waiting] == [small.child]
    assert (await node.visits.record(heavy.child, weight="1.9", sure=True)).danger.level == "first"


@pytest.mark.parametrize("by_day", [False, True])
async def test_what_begins_again_at_the_moment_of_its_end_is_on_the_chart(opened_at, by_day):
    """Within the second of a stop or a cure, or on the day of one that has no hour."""
    node = await opened_at("clinic")
    patient, now = await woman(node, gender="male"), node.desk.now_ms()
    again = {"takes": ("Warfarin 5 mg",), "diagnoses": ("Gout",)}
    await node.visits.record(patient, **again, at=ago(node, 9))
    for _ in range(2):
        at = ago(node, 0) if by_day else now
        await node.episodes.stop(patient, "warfarin", at=at)
        await node.episodes.cure(patient, "gout", at=at)
        assert [await names(node, patient, e) for e in ("medicines", "problems")] == [[], []]
        await node.visits.record(patient, **again, at=now)
        assert await names(node, patient, "medicines") == ["Warfarin 5 mg"]
        assert await names(node, patient, "problems") == ["Gout"]


async def test_a_loss_of_last_week_ends_what_today_s_visit_called_a_pregnancy(opened_at):
    """The day of the end stays that of the loss."""
    node = await opened_at("clinic")
    patient, day = await woman(node), node.desk.days.this_day()
    await node.visits.record(patient, reasons=("Pregnancy check",))
    await node.episodes.loss(patient, day - 5, Loss.MISCARRIAGE)
    pregnancy = (await node.charts.read(patient)).pregnancy
    assert (pregnancy.is_likely, pregnancy.ended) == (False, clinic_today(node) - timedelta(days=5))


@pytest.mark.parametrize("prescribed", [False, True])
async def test_a_secret_reason_does_not_hide_the_stop(opened_at, meet, prescribed):
    """Else a device without that key goes on showing the medicine as taken."""
    node, other = await opened_at("clinic"), await opened_at("other")
    await meet(node, other)
    patient = await woman(node, gender="male")
    opened = (Category.DEMOGRAPHICS, Category.GENERAL, Category.MEDICATION)
    await node.consent.grant(patient, other.keys.box_public, categories=opened)
    await node.visits.record(patient, takes=("Amlodipine 5 mg",), at=ago(node, 9))
    if prescribed:
        await node.prescriptions.issue(patient, "Amlodipine 5 mg", "1", days=30, because="refill")
    await meet(node, other)
    assert await names(other, patient, "medicines")
    await node.episodes.stop(patient, "amlodipine", why="begins HIV treatment")
    await meet(node, other)
    assert await names(other, patient, "medicines") == []
    for reader, reads in ((node, True), (other, False)):
        items = await reader.patients.timeline(patient)
        assert any(b"HIV" in (each.resource or b"") for each in items) is reads


def miscarriage(node):
    code = {"coding": [{"system": "http://hl7.org/fhir/sid/icd-10", "code": "O03.9"}]}
    members = {"resourceType": "Condition", "subject": {"display": "x"}, "code": code}
    return members | {"onsetDateTime": str(clinic_today(node))}


def as_bundle(members):
    return {"resourceType": "Bundle", "type": "collection", "entry": [{"resource": members}]}


async def imported(node, patient):
    path = node.sessions.folder.parent / "end.json"
    end = miscarriage(node) | {"subject": {"reference": "Patient/m"}}
    path.write_text(json.dumps(as_bundle(end)))
    told = await node.imports.fhir((path,), patient=patient)
    assert (told.refused, told.left_out, told.patients, told.about_nobody) == ((), (), 0, 0)


async def imported_again(node, patient):
    """The first import fails after it has written the end."""
    failing = mock.patch.object(type(node.closing), "close_pregnancies", side_effect=TimeoutError)
    with failing, pytest.raises(TimeoutError):
        await imported(node, patient)
    await imported(node, patient)


ENDS = {
    "import": imported,
    "import, cut short": imported_again,
    "loss": lambda n, p: n.episodes.loss(p, n.desk.days.this_day(), Loss.TERMINATION),
    "diagnosis": lambda n, p: n.visits.record(p, diagnoses=("Miscarriage",)),
    "other words": lambda n, p: n.visits.record(p, diagnoses=("Induced abortion",)),
    "reason": lambda n, p: n.visits.arrive(p, reasons=("自然流产",)),
    "resource": lambda n, p: n.patients.add(json.dumps(miscarriage(n)).encode(), patient=p),
    "bundle": lambda n, p: n.patients.add(
        json.dumps(as_bundle(miscarriage(n))).encode(), patient=p
    ),
}


async def test_a_threatened_abortion_closes_no_pregnancy(opened_at):
    """It is a secret, and no end."""
    node = await opened_at("clinic")
    patient = await woman(node)
    await node.visits.record(patient, last_period=node.desk.days.this_day() - 60)
    await node.visits.record(patient, diagnoses=("Threatened abortion",))
    pregnancy = (await node.charts.read(patient)).pregnancy
    assert pregnancy.weeks == 8
    assert sorted(map(node.closing.is_closed, pregnancy.records)) == [False, True]


@pytest.mark.parametrize("way", ENDS)
async def test_a_closed_end_leaves_no_pregnancy_at_other_devices(opened_at, meet, way):
    """They keep the visit with its other reason, and an earlier pregnancy."""
    node, other = await opened_at("clinic"), await opened_at("other")
    await meet(node, other)
    patient, day = await woman(node), node.desk.days.this_day()
    opened = (Category.DEMOGRAPHICS, Category.GENERAL)
    await node.consent.grant(patient, other.keys.box_public, categories=opened)
    await node.visits.record(patient, diagnoses=("Antenatal care",), at=ago(node, 700))
    reasons = ("Pregnancy check", "Cough")
    await node.visits.record(patient, reasons=reasons, pregnant=True, last_period=day - 60)
    await meet(node, other)
    assert (await other.charts.read(patient)).pregnancy.weeks == 8
    await ENDS[way](node, patient)
    await meet(node, other)
    here, there = [(await each.charts.read(patient)).pregnancy for each in (node, other)]
    assert (here.state, here.after, there.state, there.weeks) == ("none", True, "closed", None)
    read = b"".join(each.resource or b"" for each in await other.patients.timeline(patient))
    assert [each in read for each in (b"Cough", b"Antenatal", b"regnan")] == [True, True, False]


async def test_the_writer_of_a_closed_end_is_told_what_stays_open(opened_at, meet):
    """Only the place that wrote an entry can close it. Later care does not tell of the end."""
    node, north = await opened_at("clinic"), await opened_at("north", place="shan/north")
    await meet(node, north)
    patient, day = await woman(node), node.desk.days.this_day()
    opened = (Category.DEMOGRAPHICS, Category.GENERAL, Category.MEDICATION)
    await node.consent.grant(patient, north.keys.box_public, categories=opened)
    await meet(node, north)
    await north.visits.record(patient, last_period=day - 60)
    await meet(node, north)
    [theirs] = (await north.charts.read(patient)).pregnancy.records
    answers = [
        await node.episodes.loss(patient, day, Loss.MISCARRIAGE),
        await node.visits.record(
            patient, diagnoses=("Miscarriage",), signs=("Bleeds",), next_visit=day + 7
        ),
        await node.patients.write(patient, json.dumps(miscarriage(node)).encode()),
    ]
    for answer in answers:
        assert [(e.record, e.place, e.remedy) for e in answer.still_read] == [
            (theirs, "shan/north", "ask")
        ]
    assert "can change that: ask shan/north" in ended(plain(answers[0]))[-1]
    path = node.sessions.folder.parent / "end.json"
    end = miscarriage(node) | {"subject": {"reference": "Patient/m"}}
    path.write_text(json.dumps(as_bundle(end)))
    assert (await node.imports.fhir((path,), patient=patient)).still_pregnant == 1
    [found] = (await node.closing.exposed(close=True)).entries
    assert (found.record, found.closed, "only the place" in found.why_not) == (theirs, False, True)
    await node.visits.record(patient, upper="165", lower="112", sure=True, next_visit=day + 9)
    await node.prescriptions.issue(patient, "Ibuprofen 200 mg", "1", days=3, because="pain")
    await meet(node, north)
    read = b"".join(each.resource or b"" for each in await north.patients.timeline(patient))
    assert [e for e in (b"iscarr", b"O03", b"regnan", b"ended") if e in read] == []
    there = (await north.charts.read(patient)).pregnancy
    assert (there.weeks, there.after, there.ended) == (8, False, None)
