"""Erased means: with every key of everybody and every byte of every store, nothing is told."""

from __future__ import annotations

import asyncio
import json
import sqlite3
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace
from raw_copy import PASSPHRASE, RawCopy, box_of

from p2pmed.app.backup.backup_file import copy_home, restore_home
from p2pmed.app.drives.bundle_export import export_bundle
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.errors import DecodeError, Denied, Invalid, InvalidTransaction
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.identity.persons import PersonKeys
from p2pmed.ledger.drafts import Draft
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.patient.erasure.formatters import listed
from p2pmed.medical.patient.erasure.service import Erasing
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.blind_index import (
    RECORD_TOKENS,
    Field,
    IndexEntry,
    IndexUse,
    drawn_tokens,
    query_tokens,
    scope_id,
    split_tokens,
)
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.names.duplicates import MatchEntry, open_encoding
from p2pmed.medical.record.names.search_terms import person_terms
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.node.node import Node, open_node
from p2pmed.testing.homes import until

Meet = Callable[..., Awaitable[None]]
FAMILY, DIAGNOSIS = "Quetzalwang", "B20"
GUESSES = ("Wang", "Li", "Quetzalwang", "Zhao"), ("E11.9", "B20", "I10")


def condition(code: str) -> bytes:
    coding = [{"system": "http://hl7.org/fhir/sid/icd-10", "code": code}]
    return json.dumps(
        {"resourceType": "Condition", "subject": {"display": "she"}, "code": {"coding": coding}}
    ).encode()


def person(node: Node, family: str) -> Demographics:
    return Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(family=family),))


def two(node: Node) -> list[PersonKeys]:
    return [PersonKeys.generate(node.inner.world.entropy) for _ in range(2)]


async def index_as_of_old(node: Node, patient: bytes, record: bytes, code: str) -> None:
    """Up to 0.9 a record's codes had tokens, which an erasure must still take away."""
    [(place, ring)] = node.search._keys.held(IndexUse.SEARCH)
    key = ring.current(read_resource(condition(code)).category)
    body = IndexEntry(
        scope=scope_id(IndexUse.SEARCH, place),
        epoch=ring.epoch,
        person=False,
        records=(record,),
        tokens=drawn_tokens(
            key, [(Field.CODE, code)], count=RECORD_TOKENS, entropy=node.desk.entropy
        ),
    )
    await node.submit_drafts([Draft(body=body, subject=patient, refs=lookups.refs(node, patient))])


def guessed(node: Node, patient: bytes) -> set[str]:
    """What a dictionary of names and diagnoses finds of ``patient`` in all transactions and in the
    tables of ``node``, with the index keys and the linkage key of that place.
    """
    families, codes = GUESSES
    terms = [
        (Category.DEMOGRAPHICS, term, name)
        for name in families
        for term in person_terms(person(node, name).to_fhir())
    ]
    terms += [(read_resource(condition(e)).category, (Field.CODE, e), e) for e in codes]
    tokens = {
        token: guess
        for _, ring in node.search._keys.held(IndexUse.SEARCH)
        for key in ring
        for category, (field, term), guess in terms
        if key.category is category
        for token in query_tokens(key, field, term)
    }
    found = set()
    for entry in node.patients._entries(patient):
        body = node.body(entry)
        if isinstance(body, IndexEntry):
            for _, some in split_tokens(body):
                found |= {tokens[token] for token in some if token in tokens}
        if isinstance(body, MatchEntry):
            for _, ring in node.search._keys.held(IndexUse.LINKAGE):
                # Only what says "does not open": any other error is a fault of this attack.
                with suppress(DecodeError, Denied):
                    open_encoding(ring.current(Category.DEMOGRAPHICS), body.sealed, patient)
                    found.add("encoding")
    for token, term in tokens.items():
        if any(who == patient for who, _ in node.search._table.named_by(token)):
            found.add(f"table {term}")
    return found


@pytest.mark.promise("threats.md", "keys that were kept, or left out")
@pytest.mark.promise("threats.md", "one person, or one card")
@pytest.mark.promise("privacy.md", "Modified software could still")
@pytest.mark.holds_all("every disk has a copy to be erased")
async def test_erased_opens_to_nobody_with_every_key_and_every_byte(
    opened_at: Any, meet: Meet, tmp_path: Path
) -> None:
    """Before: clinic, county and card read, and a dictionary finds name and diagnosis. After: with
    the keys of all of them together, at every replica, nothing opens and nothing can be guessed,
    no loose key is in any file, each replica has signed for it, and others' records are whole.
    """
    clinic = await opened_at("clinic")
    county = await opened_at("county", "hospital", "shan")
    silent = await opened_at("silent", "pharmacy", "shan/li")
    nodes = (clinic, county, silent)
    await meet(*nodes)
    await clinic.search._keys.begin(IndexUse.SEARCH)
    await clinic.search._keys.begin(IndexUse.LINKAGE)
    enrolled = await clinic.cards.enrol(person(clinic, FAMILY), cost=CHEAP)
    patient, card = enrolled.patient, enrolled.card
    other, _ = await clinic.patients.register(person(clinic, "Li"))
    kept = await clinic.patients.add(condition("I10"), patient=other)
    await clinic.consent.grant(patient, county.keys.box_public)
    record = await clinic.patients.add(condition(DIAGNOSIS), patient=patient)
    async with clinic.cards.present(card.text) as hand:
        await clinic.disputes.dispute(record.id, "it is not so", by=hand)
    await clinic.search._index()
    await index_as_of_old(clinic, patient, record.id, DIAGNOSIS)
    await clinic.linking.encode()
    await meet(*nodes)
    assert len(await county.patients.timeline(patient)) == 2
    await meet(*nodes)

    folders = [tmp_path / name for name in ("clinic", "county", "silent")]
    boxes = [box_of(node) for node in (clinic, county)]
    loose = [entry.loose for entry in clinic.patients._entries(patient) if entry.loose]
    assert len(loose) == 6
    loot = RawCopy.of(folders[2], silent.network).plunder(boxes, cards=[(card.text, "")])
    assert loot.opens(record.id)
    before = guessed(clinic, patient)
    assert {FAMILY, DIAGNOSIS, f"table {FAMILY}", "encoding"} <= before

    staff = two(clinic)
    with pytest.raises(InvalidTransaction):
        await clinic.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=staff[:1])
    with pytest.raises(Denied):
        await clinic.erasure.shred(
            patient, reason=ShredReason.PATIENT_WISH, staff=[staff[0], staff[0]]
        )
    with pytest.raises(Denied):  # a reader is no manager of the patient's consent
        await county.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=staff)
    assert clinic.erasure.known(patient) == []
    await clinic.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=staff)
    await meet(clinic, county)
    await answered(county, patient)
    await meet(clinic, county)
    [erasing] = clinic.erasure.known(patient)
    assert [replica.name for replica in erasing.waiting] == ["silent"]
    await meet(*nodes)
    await answered(silent, patient)
    await meet(*nodes)
    [erasing] = clinic.erasure.known(patient)
    assert erasing.waiting == []
    assert told(erasing) == {"clinic": (len(loose), 0), "county": (len(loose), 0)} | {
        "silent": (len(loose), 0)
    }
    assert erasing.row.people == tuple(each.person for each in staff)

    for node, folder in zip(nodes, folders, strict=True):
        copy = RawCopy.of(folder, node.network).plunder(boxes, cards=[(card.text, "")])
        assert not copy.opens(record.id)
        assert not copy.opens(enrolled.receipt.id)
        assert copy.opens(kept.id)
        raw = b"".join(file.read_bytes() for file in folder.rglob("*") if file.is_file())
        assert not [key for key in loose if key in raw]
        assert not [who for who in node.patients.known() if guessed(node, who) and who == patient]
    assert guessed(clinic, patient) == set()
    with pytest.raises(Denied, match="erased"):
        await clinic.patients.add(condition("E11.9"), patient=patient)
    timeline = await county.patients.timeline(patient)
    assert [item.resource for item in timeline] == [None, None]
    assert clinic.patients._entries(patient)[-1].kind == "shred.receipt"


async def answered(node: Node, patient: bytes) -> None:
    """Wait until ``node`` has signed for the newest erasure."""

    def done() -> bool:
        waiting = {each.device for each in node.erasure.known(patient)[0].waiting}
        own = node.inner.replica.logs.author_log(node.inner.replica.local_log.key)
        return node.key not in waiting and own.durable_next == own.next_seq

    await until(done, "a receipt")


def told(erasing: Erasing) -> dict[str, tuple[int, int]]:
    """Keys destroyed and transactions left, by the name of the replica."""
    return {
        replica.name: (replica.receipt.erased, replica.receipt.left)
        for replica in erasing.replicas
        if replica.receipt is not None
    }


@pytest.mark.promise("privacy.md", "Modified software could still")
@pytest.mark.promise("threats.md", "keys that were kept, or left out")
async def test_one_record_goes_with_its_versions_and_all_that_repeats_it(
    opened_at: Any, meet: Meet, tmp_path: Path
) -> None:
    """The patient's own word erases a long record, its amendment and the patient's objection; the
    rest of the life stays, and is found again by its words.
    """
    clinic = await opened_at("clinic")
    await clinic.search._keys.begin(IndexUse.SEARCH)
    enrolled = await clinic.cards.enrol(person(clinic, FAMILY), cost=CHEAP)
    patient = enrolled.patient
    noise = clinic.inner.world.entropy.token(100_000).hex()
    long = json.dumps({"resourceType": "Binary", "contentType": "x/y", "data": noise}).encode()
    first = await clinic.patients.add(long, patient=patient)
    second = await clinic.patients.amend(first.id, condition("B20"), reason="mistake")
    stays = await clinic.patients.add(condition("E11.9"), patient=patient)
    await clinic.search._index()
    assert len((await clinic.search.find_records(code="E11.9")).records) == 1
    with pytest.raises(Invalid):
        await clinic.erasure.shred(
            patient, [bytes(32)], reason=ShredReason.UNLAWFUL, staff=two(clinic)
        )
    asked = await clinic.consultations.ask(
        patient, clinic.keys.box_public, "what is this?", records=[second.id]
    )
    answer = await clinic.consultations.reply(asked.id, "a mistake")
    async with clinic.cards.present(enrolled.card.text) as hand:
        await clinic.disputes.dispute(second.id, "it is not so", by=hand)
        receipt = await clinic.erasure.shred(
            patient, [first.id], reason=ShredReason.UNLAWFUL, by=hand
        )
    [erasing] = clinic.erasure.known()
    assert (erasing.shred, erasing.row.people) == (receipt.id, ())
    assert set(erasing.row.records) == {first.id, second.id}
    loot = RawCopy.of(tmp_path / "clinic", clinic.network).plunder([box_of(clinic)])
    assert {first.id, second.id}.isdisjoint(loot.records)
    assert loot.opens(stays.id)
    for name in (asked.id, answer.id):
        entry = clinic.find(name)
        assert entry is not None
        assert entry.is_blank
    items = {item.id: item.resource for item in await clinic.patients.timeline(patient)}
    assert (items[first.id], items[second.id]) == (None, None)
    marked = {
        item.id
        for item in await clinic.patients.timeline(patient)
        if TimelineMark.ERASED in item.marks
    }
    assert marked == {first.id, second.id, answer.id}  # a specialist's answer is a part of it
    assert items[stays.id] == condition("E11.9")
    assert [e.record for e in (await clinic.search.find_records(code="E11.9")).records] == [
        stays.id
    ]
    assert (await clinic.search.find_records(code="B20")).records == ()
    assert [each.words for each in await clinic.disputes.of(patient)] == [None]


async def test_the_words_of_who_asked_to_read_go_too(opened_at: Any) -> None:
    """Nothing that was ever written about the patient is left without a key to destroy."""
    clinic = await opened_at("clinic")
    patient, _ = await clinic.patients.register(person(clinic, FAMILY))
    words = "she is to be operated on"
    asked = await clinic.consent.requests.ask(patient, [Category.LABORATORY], words=words)
    assert [each.words for each in clinic.consent.requests.of(patient)] == [words]
    await clinic.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=two(clinic))
    entry = clinic.find(asked.id)
    assert entry is not None
    assert entry.is_blank
    [(_, left)] = told(clinic.erasure.known()[0]).values()
    assert left == 0


@pytest.mark.promise("privacy.md", "Modified software could still")
@pytest.mark.promise("threats.md", "keys that were kept, or left out")
@pytest.mark.holds_all("the erasure is there before the old copy comes")
async def test_a_backup_and_a_stick_from_before_erase_when_they_come_back(
    opened_at: Any, meet: Meet, tmp_path: Path
) -> None:
    """What lay in a drawer brings nothing back where it was erased; a node that takes it in first
    loses it at the next contact, and so does a home that was restored from it.
    """
    clinic, other = await opened_at("clinic"), await opened_at("other", "clinic", "shan/li")
    patient, registration = await clinic.patients.register(person(clinic, FAMILY))
    record = await clinic.patients.add(condition(DIAGNOSIS), patient=patient)
    await asyncio.to_thread(copy_home, tmp_path / "clinic", tmp_path / "old.backup")
    await export_bundle(clinic, tmp_path / "old.bundle")
    await clinic.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=two(clinic))
    await meet(clinic, other)

    def is_open(node: Node) -> bool:
        found = [node.find(name) for name in (record.id, registration.id)]
        assert all(found)
        return any(entry is not None and not entry.is_blank for entry in found)

    await import_bundle(other, tmp_path / "old.bundle")
    assert not is_open(other)
    late = await opened_at("late", "clinic", "shan/xi")
    await import_bundle(late, tmp_path / "old.bundle")
    assert is_open(late)  # nobody has told it
    await meet(other, late)
    await answered(late, patient)
    assert not is_open(late)

    await asyncio.to_thread(restore_home, tmp_path / "old.backup", tmp_path / "again")
    async with open_node(tmp_path / "again", passphrase=PASSPHRASE, network=False) as again:
        assert is_open(again)
        await meet(other, again)
        await until(lambda: not is_open(again), "the restored home erased it too")


@pytest.mark.promise("threats.md", "one person, or one card, that erases")
async def test_one_person_who_signs_twice_erases_nothing(opened_at: Any) -> None:
    """The ledger's rule refuses it, without the checks that commands make first."""
    node = await opened_at("clinic")
    patient, _ = await node.patients.register(person(node, "Wang"))
    record = await node.patients.add(condition(DIAGNOSIS), patient=patient)
    nurse = PersonKeys.generate(node.desk.entropy)
    with pytest.raises(Denied, match="signer_repeated"):
        await node.erasure.shred(patient, reason=ShredReason.UNLAWFUL, staff=[nurse, nurse])
    assert record.id in await node.reader.read([node.find(record.id)])


@pytest.mark.promise("threats.md", "one person, or one card")
async def test_a_guardian_has_a_child_s_record_erased(opened_at: Any) -> None:
    """A guardian's card alone says it, while the delegation stands; a neighbour's does not."""
    node = await opened_at("clinic")
    child, mother, neighbour = [
        await node.cards.enrol(person(node, name)) for name in ("Child", "Mother", "Neighbour")
    ]
    records = [await node.patients.add(condition(DIAGNOSIS), patient=child.patient) for _ in "ab"]
    hands = [await node.cards.open(each.card.text) for each in (mother, neighbour)]
    async with node.cards.present(child.card.text) as hand:
        given = await node.consent.delegate(
            child.patient, hands[0].secrets.patient_key, hands[0].secrets.sign_key, by=hand
        )

    async def erase(at: int, who: int) -> None:
        by = hands[who].as_substitute(child.patient, given.id)
        named = [records[at].id]
        await node.erasure.shred(child.patient, named, reason=ShredReason.PATIENT_WISH, by=by)

    with pytest.raises(Denied, match="proof_invalid"):
        await erase(0, 1)
    await erase(0, 0)
    marks = {item.id: item.marks for item in await node.timelines.of(child.patient)}
    assert [TimelineMark.ERASED in marks[record.id] for record in records] == [True, False]
    await node.consent.revoke(child.patient, given.id)
    with pytest.raises(Denied, match="proof_invalid"):
        await erase(1, 0)


@pytest.mark.promise("privacy.md", "Modified software could still")
async def test_erasure_reaches_what_other_places_hold_under_other_names(
    opened_at: Any, meet: Meet
) -> None:
    """A pharmacy that filled a prescription, and one that handed out a pack, read neither again;
    nor does what comes later say more.
    """
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    north = await opened_at("north", "pharmacy", "shan/north")
    await meet(clinic, north)
    patient, _ = await clinic.patients.register(person(clinic, FAMILY))
    issued = await clinic.prescriptions.issue(
        patient, "Amoxicillin 250 mg", "1", times=3, days=7, pharmacy="shan/north"
    )
    await clinic.drugs.commission("09506000134352", "L1", "2090-03", count=1, prefix="A")
    pack = await clinic.drugs.dispense("09506000134352", "A0001", patient)
    await meet(clinic, north)
    gave = await north.prescriptions.give(issued.number, 7)
    assert north.prescriptions.show(issued.number).medicine == "Amoxicillin 250 mg"
    await clinic.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=two(clinic))
    late = await north.prescriptions.give(issued.number, 7)
    await meet(clinic, north)
    for node in (clinic, north):
        own = [pack.receipt] if node is clinic else []
        for receipt in (issued.receipt, *own, gave.receipt, late.receipt):
            entry = node.find(receipt.id)
            assert entry is not None
            assert entry.is_blank
        seen = node.prescriptions.show(issued.number)
        assert "Amoxicillin" not in seen.medicine
        assert seen.patient == ""
    assert len(clinic.erasure.known()) == 1


@pytest.mark.promise("threats.md", "keys that were kept, or left out")
async def test_no_receipt_comes_while_a_backup_keeps_the_keys_in_the_log(opened_at, monkeypatch):
    """SQLite cannot empty its log under a reader. Other work goes on meanwhile."""
    monkeypatch.setattr("p2pmed.medical.patient.erasure.service.WAIT_S", 2)
    clinic = await opened_at("clinic")
    patient, _ = await clinic.patients.register(person(clinic, FAMILY))
    key = (await clinic.patients.add(condition("B20"), patient=patient)).entry.loose
    folder = clinic.sessions.folder
    with closing(sqlite3.connect(folder / "node.db")) as backup:
        backup.execute("BEGIN").execute("SELECT count(*) FROM bulk").fetchall()
        await clinic.erasure.shred(patient, reason=ShredReason.UNLAWFUL, staff=two(clinic))
        for family in ("Li", "Zhao", "Wang"):
            await clinic.patients.register(person(clinic, family))
        assert key in (folder / "node.db-wal").read_bytes()
        assert not told(clinic.erasure.known(patient)[0])
    await answered(clinic, patient)
    assert not any(key in (folder / name).read_bytes() for name in ("node.db", "node.db-wal"))


@pytest.mark.promise("threats.md", "one person, or one card")
async def test_shred_needs_two_true_signatures_and_logs_unenrolled_keys(opened_at: Any) -> None:
    """Commands refuse keys that nobody enrolled; this method takes them."""
    node = await opened_at("clinic")
    patient, _ = await node.patients.register(person(node, "Wang"))
    nurse, doctor = staff = two(node)
    await node.erasure.shred(patient, reason=ShredReason.UNLAWFUL, staff=staff)
    logged = [
        each.about for each in node.sessions._device_staff.log.recent if each.event == "key_unknown"
    ]
    assert logged == [each.person.hex()[:12] for each in staff]

    other, _ = await node.patients.register(person(node, "Li"))
    in_the_doctor_s_name = SimpleNamespace(
        countersign=lambda *what: replace(nurse.countersign(*what), signer=doctor.person)
    )
    with pytest.raises(Denied, match="signature_wrong"):
        await node.erasure.shred(
            other, reason=ShredReason.UNLAWFUL, staff=[nurse, in_the_doctor_s_name]
        )


@pytest.mark.promise("threats.md", "one person, or one card")
async def test_neither_a_replaced_card_nor_signatures_for_another_patient_erase(
    opened_at: Any,
) -> None:
    node, reason = await opened_at("clinic"), ShredReason.PATIENT_WISH
    made = await node.cards.enrol(person(node, "Wang"), cost=CHEAP)
    old = await node.cards.open(made.card.text)
    await node.cards.renew(await node.cards.open(made.card.text), cost=CHEAP)
    with pytest.raises(Denied, match="proof_invalid"):
        await node.erasure.shred(made.patient, reason=reason, by=old)

    other, _ = await node.patients.register(person(node, "Li"))
    signed = node.body((await node.erasure.shred(other, reason=reason, staff=two(node))).entry)
    again = [SimpleNamespace(countersign=lambda *_, word=word: word) for word in signed.words]
    with pytest.raises(Denied, match="signature_wrong"):
        await node.erasure.shred(made.patient, reason=reason, staff=again)


async def test_a_village_does_not_say_done_of_devices_that_it_does_not_know(opened_at, meet, ask):
    clinic = await opened_at("clinic")
    van = await opened_at("van", "pharmacy", "shan/li", holds_all=True)
    patient, _ = await clinic.patients.register(person(clinic, FAMILY))
    await meet(clinic, van)
    await clinic.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=two(clinic))
    await answered(clinic, patient)
    [row] = (await ask(clinic, "erase.list"))["erasures"]
    assert "known here" in "".join(listed({"erasures": [row | {"waiting": []}]}))


async def test_an_erasure_names_the_linked_registration_that_remains(opened_at: Any) -> None:
    node, names = await opened_at("Mu"), (PatientName(text="Gus"),)
    one, other = [
        await node.cards.enrol(Demographics(patient=node.patients.new_pseudonym(), names=names))
        for _ in range(2)
    ]
    await node.linking.link(one.patient, other.patient, reason="same-person")
    for made, left in ((one, (other.patient,)), (other, ())):
        async with node.cards.present(made.card.text) as card:
            wish = {"reason": ShredReason.PATIENT_WISH, "for_good": True, "by": card}
            assert (await node.erasure.erase_patient(made.patient, **wish)).linked == left
