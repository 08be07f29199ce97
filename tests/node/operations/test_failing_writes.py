"""An answer says what is stored, whichever write of an operation fails."""

import re
from functools import partial
from pathlib import Path

import pytest
from failing_writes import WHOLE_RUN, FailingPlanter, failing
from homes import PASSPHRASE
from markers import acts
from published import DATA
from running_trial import running_trial
from served_pages import pages_of
from ways_in import http_way

import p2pmed
from p2pmed.errors import DiskFull
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.node.writing import submissions
from tests.medical.record import test_markers as county
from tests.medical.record.test_markers import only_here  # noqa: F401


async def mother_at(node):
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(text="Wang"),),
        birth_date="1995-01-01",
        gender="female",
    )
    return (await node.patients.register(who))[0]


async def failed_at_a_clinic(node, folder, functions):
    patient = (await mother_at(node)).hex()
    known = {"patient": patient, "mother": patient, "any device": ["Mu"]}
    planter = FailingPlanter(folder, known | {"certificate.died sure": True}, [])
    for function, act in acts(writing=True):
        if function.name in functions:
            await planter.drive(node, act.operation)
    return planter.verdicts


@pytest.mark.usefixtures("only_here")
async def test_each_write_of_a_clinic_fails_in_turn(opened_at, tmp_path):
    functions = ("visits", "episodes", "attach", "certificate")
    found = await failed_at_a_clinic(await opened_at("Mu"), tmp_path, functions)
    assert (found.untrue, found.unnamed) == ({}, set())
    assert found.failed["episodes.birth"] >= 2 <= found.failed["attach.add"]
    assert found.failed["visits.save"] == 1


async def test_it_finds_an_error_that_forgets_what_was_saved(opened_at, tmp_path, monkeypatch):
    monkeypatch.setattr(submissions, "note_saved", lambda receipts: None)
    found = await failed_at_a_clinic(await opened_at("Mu"), tmp_path, ("attach",))
    assert [*found.untrue] == ["attach.add"]


@pytest.mark.slow
@pytest.mark.skipif(not DATA.is_dir(), reason="no sample files; set P2PMED_DATA")
@pytest.mark.timeout(1_800)
@pytest.mark.usefixtures("only_here")
@pytest.mark.holds_all("it runs trials and sums")
async def test_each_write_of_a_county_fails_in_turn(opened_at, meet, ask, tmp_path, monkeypatch):
    monkeypatch.setattr(county, "Planter", partial(FailingPlanter, verdicts=WHOLE_RUN))
    nodes = {name: await opened_at(name, *where) for name, where in county.PLACES.items()}
    await running_trial(opened_at, meet, nodes["Mu clinic"])
    await meet(*nodes.values())
    await county.planted(nodes, ask, lambda: meet(*nodes.values()), tmp_path / "files")
    assert (WHOLE_RUN.untrue, WHOLE_RUN.unnamed) == ({}, set())
    assert len(+WHOLE_RUN.failed) > 200


async def test_a_program_is_told_both_sides_and_can_finish(opened):
    node = await opened()
    mother, day = await mother_at(node), node.desk.days.this_day()
    with failing(node, 1), pytest.raises(DiskFull, match=r"^the disk is full") as raised:
        await node.episodes.birth(mother, day)
    assert raised.value.written == ()
    with failing(node, 2), pytest.raises(DiskFull) as raised:
        await node.episodes.birth(mother, day)
    error = raised.value
    assert str(error).startswith("only part of this was saved (the child's registration)")
    assert error.hint == "still to do: record the birth again, and choose this child"
    child = node.find(error.written[0]).envelope.subject
    assert (await node.episodes.birth(mother, day, child=child)).child == child


async def test_http_and_the_pages_never_call_a_saved_part_not_done(opened):
    node = await opened()
    mother, day = (await mother_at(node)).hex(), str(clinic_today(node))
    async with http_way(node) as (_, client):
        with failing(node, 2) as writes:
            sent = {"mother": mother, "day": day, "name": "Ai"}
            async with client.post("/v1/episodes.birth", json=sent) as answer:
                told = await answer.json()
    assert told["code"] == "disk-full", told
    assert told["written"] == [each.hex() for each in writes[0]]
    async with pages_of(node, PASSPHRASE) as clinic:
        form = {"mother": mother, "day": day, "name": "Bo"}
        for number, is_saved in ((1, False), (2, True)):
            with failing(node, number):
                _, _, page = await clinic.post("/acts/episodes.birth", **form)
            assert "the disk is full" in page.casefold()
            assert ("Only part of this was saved" in page) == is_saved
            assert not (is_saved and "Not done" in page)


def test_a_template_says_that_nothing_happened_only_if_that_is_so():
    claims = re.compile(r'_\("(Not done|Nothing was changed\.)"\)')
    files = (e for e in Path(p2pmed.__file__).parent.rglob("*.html") if e.name != "first_run.html")
    lines = [(e.name, line) for e in files for line in e.read_text("utf-8").splitlines()]
    found = [(name, line) for name, line in lines if claims.search(line)]
    assert found
    assert [name for name, line in found if "nothing_saved()" not in line] == []
