"""Timelines on real nodes: causes first, and every record marked with what is odd about it."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from p2pmed.errors import InvalidTransaction
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import sign_entry
from p2pmed.medical import Demographics, Encounter, Observation, PatientName, Quantity
from p2pmed.medical.record.records import RecordAmend
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.mesh.held_logs import LogHeld
from p2pmed.node.desk import NodeDesk
from p2pmed.node.node import Node
from p2pmed.testing.homes import local_network


async def registered(node: Node) -> bytes:
    who = Demographics(
        patient=node.patients.new_pseudonym(), names=(PatientName(family="Wang", given=("Mei",)),)
    )
    return (await node.patients.register(who))[0]


def visit(patient: bytes, day: str = "2026-05-01") -> Encounter:
    return Encounter(patient=patient, period_start=f"{day}T08:00:00Z")


def pulse(patient: bytes, beats: int) -> Observation:
    return Observation(
        patient=patient,
        code="8867-4",
        value=Quantity(value=beats, unit="/min"),
        effective="2026-05-01T08:00:00Z",
    )


async def test_what_is_amended_retracted_or_recorded_late_says_so() -> None:
    """Every item says what became of it; nothing disappears, and finality takes a mark away."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        patient = await registered(node)
        first = await node.patients.add(pulse(patient, 80))
        wrong = await node.patients.add(visit(patient))
        second = await node.patients.amend(first.id, pulse(patient, 88), reason="typing-error")
        await node.patients.retract(wrong.id, reason="wrong-patient")
        with pytest.raises(InvalidTransaction, match="reason"):
            await node.patients.amend(second.id, pulse(patient, 90), reason="Two words!")
        items = {item.id: item for item in await node.timelines.of(patient)}
        assert items[first.id].marks == (
            TimelineMark.PROVISIONAL,
            TimelineMark.LATE,
            TimelineMark.SUPERSEDED,
        )
        assert items[wrong.id].marks == (
            TimelineMark.PROVISIONAL,
            TimelineMark.LATE,
            TimelineMark.RETRACTED,
        )
        assert items[second.id].supersedes == first.id
        assert TimelineMark.CONFLICT not in items[second.id].marks
        assert next(iter(items.values())).kind == "Patient"

        await node.found_mesh()
        await (await node.patients.add(visit(patient, "2020-01-01"))).final(timeout=10)
        final = await node.timelines.of(patient)
        assert not any(TimelineMark.PROVISIONAL in item.marks for item in final)
        await node.patients.retract(second.id, reason="typing-error")
        again = {item.id: item for item in await node.timelines.of(patient)}
        assert not again[first.id].superseded, "what took its place was taken back"


async def test_two_amendments_made_apart_are_both_shown_as_a_conflict(
    opened_at: Any, meet: Any
) -> None:
    """Neither wins by its clock; each names the other; retracting one settles it."""
    one, other = await opened_at("one"), await opened_at("other")
    await meet(one, other)
    patient = await registered(one)
    record = await one.patients.add(pulse(patient, 80))
    await one.patients._grant(patient, other.keys.box_public)
    await meet(one, other)
    here = await one.patients.amend(record.id, pulse(patient, 81), reason="typing-error")
    there = await other.patients.amend(record.id, pulse(patient, 82), reason="typing-error")
    await meet(one, other)
    for node in (one, other):
        items = {item.id: item for item in await node.timelines.of(patient)}
        assert TimelineMark.CONFLICT in items[here.id].marks
        assert items[here.id].rivals == (there.id,)
        assert items[there.id].rivals == (here.id,)
        assert [item.id for item in await node.timelines.of(patient)] == list(items)
    assert [item.id for item in await one.timelines.of(patient)] == [
        item.id for item in await other.timelines.of(patient)
    ], "both tell one story"
    await other.patients.retract(there.id, reason="typing-error")
    await meet(one, other)
    items = {item.id: item for item in await one.timelines.of(patient)}
    assert TimelineMark.CONFLICT not in items[here.id].marks
    assert items[here.id].rivals == ()


async def test_taking_back_one_of_two_versions_leaves_the_other(opened_at: Any) -> None:
    """What the answer to a conflict advises; all that led to the wrong one goes with it, at once,
    and the patient's objection to a later version is answered by it.
    """
    node = await opened_at("clinic")
    who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Mei"),))
    made = await node.cards.enrol(who, cost=CHEAP)
    patient, notes = made.patient, [pulse(made.patient, beats) for beats in (60, 61, 62, 63)]
    first = await node.patients.add(notes[0])
    wrong = await node.patients.amend(first.id, notes[1], reason="mistake")
    right = await node.patients.amend(first.id, notes[2], reason="mistake")
    newest = await node.patients.amend(wrong.id, notes[3], reason="mistake")
    async with node.cards.present(made.card.text) as hand:
        raised = await node.disputes.dispute(newest.id, "never", by=hand)
    length = node.inner.replica.logs.next_seq(node.inner.replica.local_log.key)
    await node.patients.take_back(patient, wrong.id, reason="mistake", dispute=raised.id)
    assert node.inner.replica.logs.next_seq(node.inner.replica.local_log.key) == length + 3
    items = {item.id: item for item in await node.timelines.of(patient)}
    assert [items[each.id].retracted for each in (first, wrong, newest, right)] == [
        *(True, True, True),
        False,
    ]
    assert not await node.disputes.waiting()


async def test_linked_pseudonyms_are_told_as_one_life() -> None:
    """With ``person``, both; each item says under which pseudonym it was written."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        one, other = await registered(node), await registered(node)
        for patient in (one, other, one):
            await node.patients.add(visit(patient))
        await node.linking.link(one, other, reason="asked-the-patient")
        items = await node.timelines.of(other, person=True)
        assert [i.patient for i in items if i.kind == "Encounter"] == [one, other, one]
        assert {i.patient for i in await node.timelines.of(other)} == {other}


async def test_what_this_device_may_not_open_is_shown_closed(opened_at: Any, meet: Any) -> None:
    """A node without a grant sees that there is a record, and nothing of it."""
    one, other = await opened_at("one"), await opened_at("other", place="shan/bei")
    await meet(one, other)
    patient = await registered(one)
    await one.patients.add(visit(patient))
    await meet(one, other)
    items = await other.timelines.of(patient)
    assert [(item.kind, item.resource) for item in items] == [("", None), ("", None)]


@pytest.mark.parametrize("kits", [0, 1], ids=["alone", "revoked with its kit"])
async def test_what_a_thief_may_have_written_says_so(opened_at: Any, meet: Any, kits) -> None:
    """Whoever reported the laptop stolen did not have the second visit; others do."""
    stolen, near = await opened_at("stolen"), await opened_at("near")
    office = await opened_at("office", "county", "shan")
    patient = await registered(stolen)
    known = await stolen.patients.add(visit(patient))
    await meet(stolen, near, office)
    doubtful = await stolen.patients.add(visit(patient, "2026-05-02"))
    await meet(stolen, near)
    body = Revocation(stolen.key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, text="")
    kit = msgspec.structs.replace(body, subject=b"k" * 32)
    theft, *_ = await office.submit_drafts([Draft(body=each) for each in [body, *[kit] * kits]])
    await meet(near, office)
    await near.submit(LogHeld(stolen.key, theft.id), refs=(doubtful.id,))  # as it does on a LAN
    await meet(near, office)
    for node in (near, office):
        items = {item.id: item for item in await node.timelines.of(patient)}
        assert TimelineMark.CONTESTED not in items[known.id].marks
        assert TimelineMark.CONTESTED in items[doubtful.id].marks
        assert not items[doubtful.id].refusal, "it counts, for others held it"


async def test_a_record_in_a_lost_branch_is_marked_as_forked_and_not_as_refused(opened_at) -> None:
    """No block will ever judge it, so its provisional refusal no longer says anything."""
    faulty, reader = await opened_at("faulty"), await opened_at("reader", place="shan/bei")
    patient = await registered(faulty)
    await faulty.patients._grant(patient, reader.keys.box_public)
    first = (await faulty.patients.add(visit(patient))).entry
    body = RecordAmend(supersedes=b"n" * 32, reason="typo", sealed=faulty.body(first).sealed)
    [refused] = await faulty.submit_drafts([Draft(body=body, subject=patient)])
    one = refused.entry
    other = sign_entry(
        msgspec.structs.replace(one.envelope, hlc=one.envelope.hlc + 1),
        seed=faulty.keys.signing_seed,
        author=faulty.key,
        network=faulty.network,
        loose=one.loose,
    )

    async def standing() -> tuple[set[TimelineMark], str]:
        [item] = [each for each in await reader.timelines.of(patient) if each.id == one.id]
        return {TimelineMark.REFUSED, TimelineMark.FORKED}.intersection(item.marks), item.refusal

    await reader.import_entries(faulty.desk.logs.read(one.log_key, 0, one.seq + 1, bytes_max=2**30))
    assert await standing() == ({TimelineMark.REFUSED}, refused.verdict.code)
    await reader.import_entries([other.raw])
    assert await standing() == ({TimelineMark.FORKED}, "")


async def test_of_a_log_with_two_stories_the_ordered_one_is_told(
    opened_at: Any, monkeypatch: Any
) -> None:
    """A device signs twice at one place: nothing ordered, it is marked; the branch that a block
    orders is told plainly, also where the other one was stored first, which is marked then.
    """
    liar, reader = await opened_at("liar"), await opened_at("reader", place="shan/bei")
    patient = await registered(liar)
    await liar.patients._grant(patient, reader.keys.box_public)
    one = (await liar.patients.add(visit(patient))).entry
    other = sign_entry(
        msgspec.structs.replace(one.envelope, hlc=one.envelope.hlc + 1),
        seed=liar.keys.signing_seed,
        author=liar.key,
        network=liar.network,
        loose=one.loose,
    )
    story = liar.inner.replica.logs.read(one.log_key, 0, one.seq + 1, bytes_max=2**30)
    await reader.import_entries(story)
    await reader.import_entries([other.raw])
    (log_key,) = [log_key for log_key in reader.inner.replica.logs if log_key.frozen]

    async def told() -> dict[bytes, Any]:
        return {item.id: item for item in await reader.timelines.of(patient)}

    items = await told()
    assert (items[one.id].marks, items[one.id].refusal) == (
        (TimelineMark.LATE, TimelineMark.FORKED),
        "",
    )
    assert other.id not in items
    assert sum(TimelineMark.FORKED in item.marks for item in items.values()) == 1

    def ordering(chosen: bytes) -> None:
        """As if a block had ordered the branch that ends with ``chosen``."""
        chain = SimpleNamespace(ordered_tip=lambda key: (one.seq, chosen))
        replica = SimpleNamespace(home=SimpleNamespace(chain=chain), logs=reader.inner.replica.logs)
        elsewhere: Any = SimpleNamespace(inner=SimpleNamespace(core=replica))
        monkeypatch.setattr(reader.desk, "ordered_since", NodeDesk(elsewhere).ordered_since)

    ordering(one.id)
    assert TimelineMark.FORKED not in (await told())[one.id].marks
    ordering(other.id)
    items = await told()
    assert TimelineMark.FORKED in items[one.id].marks
    assert TimelineMark.FORKED not in items[other.id].marks
    assert items[other.id].kind == "Encounter"
    assert log_key.forked_at == one.seq


async def test_what_has_happened_and_is_dated_ahead_says_so() -> None:
    """A slip of the year that came in with a file, or from a member; an appointment is none."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        patient = await registered(node)
        slip = await node.submit(visit(patient, "2199-05-01"))
        plan = b'{"resourceType":"Appointment","status":"booked","start":"2199-05-01T08:00:00Z",'
        plan += b'"participant":[{"status":"accepted"}]}'
        booked = await node.patients.add(plan, patient=patient)
        marks = {item.id: item.marks for item in await node.timelines.of(patient)}
        assert marks[slip.id] == (TimelineMark.PROVISIONAL, TimelineMark.AHEAD)
        assert marks[booked.id] == (TimelineMark.PROVISIONAL,)
