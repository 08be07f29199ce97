"""Search on real nodes: who finds whom, who does not, and what a reader who was put out keeps."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from p2pmed.errors import Denied, Invalid
from p2pmed.functions.local import LocalTable
from p2pmed.medical import Coding, Demographics, Encounter, PatientName
from p2pmed.medical.patient.search import index_table, index_writer, service
from p2pmed.medical.record.blind_index import (
    Field,
    IndexEntry,
    IndexKey,
    IndexUse,
    query_tokens,
    scope_id,
)
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.names import search_terms
from p2pmed.medical.record.names.name_spelling import name_words
from p2pmed.medical.record.names.search_terms import name_terms
from p2pmed.node.node import Node
from p2pmed.node.operations import Arguments, operations
from p2pmed.testing.homes import local_network, until

PLACE = "county/village"


async def register(
    node: Node, family: str, given: str, birth: str, *readers: bytes, phone: str = ""
) -> bytes:
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(family=family, given=(given,) if given else ()),),
        birth_date=birth,
        phone=phone,
        gender="female",
    )
    pseudonym, _ = await node.patients.register(who, readers=readers)
    return pseudonym


async def found(node: Node, **asked: str | bool) -> list[bytes]:
    return [one.patient for one in (await node.search._patients(**asked)).patients]  # type: ignore[arg-type]


async def test_a_patient_is_found_in_any_script_by_date_and_by_number() -> None:
    """Ranked: who fits better comes first, and everybody found says why."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        wang = await register(node, "Wang", "Xiaoming", "1985-03-12", phone="+86 139 1234 5678")
        twin = await register(node, "王", "小明", "1985-12-03")
        maria = await register(node, "Ivanova", "Maria", "1990-01-31")
        await node.search._keys.begin(IndexUse.SEARCH)
        assert set(await found(node, name="王小明")) == {wang, twin}
        assert await found(node, name="WANG, XIAO MING", birth="1985-12-03") == [twin, wang]
        assert await found(node, name="Мария Иванова") == [maria]
        assert await found(node, phone="13912345678") == [wang]
        assert await found(node, birth="1985-03-12") == [wang, twin]
        assert set(await found(node, name="Wang")) == {wang, twin}
        assert await found(node, name="Smith") == []
        answer = await node.search._patients(name="王小明", birth="1985-12-03")
        assert answer.patients[0].reasons == ("name", "birth-date")
        assert answer.patients[1].reasons == ("name", "day-and-month-swapped")


async def test_an_estimated_age_hides_nobody() -> None:
    """Who was registered with a year is found by the date on the card, and the other way round."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        sukarno = await register(node, "Sukarno", "", "1951")
        other = await register(node, "Suharto", "", "1951-08-17")
        await node.search._keys.begin(IndexUse.SEARCH)
        (one,) = (await node.search._patients(name="Sukarno", birth="1951-08-17")).patients
        assert (one.patient, one.reasons) == (sukarno, ("name", "birth-year-fits"))
        assert one.score > 90
        assert await found(node, birth="1951-08-17") == [other, sukarno]
        assert set(await found(node, birth="1951")) == {other, sukarno}
        assert await found(node, birth="1951-08") == [other]
        assert await found(node, birth="1953") == []


async def test_a_patient_is_found_by_each_telephone_and_number() -> None:
    """Also where digits are typed in another script than they were written in."""
    patient = {
        "resourceType": "Patient",
        "name": [{"text": "Amina Yusuf"}],
        "telecom": [
            {"system": "phone", "value": value}
            for value in ("0911 000 111 ext. 12", "+251 922 333 444 (aunt's)", "٠٩٣٣٤٤٤٥٥٥")
        ],
        "identifier": [{"value": value} for value in ("A-1", "B-2", "C-3")],
    }
    async with local_network("clinic") as network:
        (node,) = network.nodes
        amina, _ = await node.patients.register(json.dumps(patient).encode())
        await node.search._keys.begin(IndexUse.SEARCH)
        with pytest.raises(Invalid, match="digits"):
            await found(node, name="Amina", phone="abc")
        for phone in ("0911000111", "0922333444", "0933444555", "۰۹۳۳۴۴۴۵۵۵"):
            assert await found(node, phone=phone) == [amina], phone
        for number in ("A-1", "b2", "C 3"):
            assert await found(node, identifier=number) == [amina], number


async def test_what_is_indexed_waits_no_more() -> None:
    """A patient gets one transaction and her records none, and no later search looks again."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        mei = await register(node, "Wang", "Mei", "1985-03-12")
        for day in ("2024-01-01", "2024-01-02", "2024-01-03"):
            await node.patients.add(Encounter(patient=mei, period_start=day))
        await node.search._keys.begin(IndexUse.SEARCH)
        assert await node.search._index() == 1
        kinds = [entry.kind for entry in node.patients._entries(mei)]
        assert kinds.count("index.entry") == 1
        assert node.search._table.unindexed(b"", 9) == []


async def test_a_name_in_single_korean_letters_stops_no_search() -> None:
    """Sorted, its letters stand beside each other and would be one syllable, spelled otherwise."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        odd = await register(node, "ㅌ", "ㅓ", "1985-03-12")
        wang = await register(node, "Wang", "Mei", "1985-03-12")
        await node.search._keys.begin(IndexUse.SEARCH)
        await node.search._keys.begin(IndexUse.LINKAGE)
        assert await found(node, name="Wang Mei") == [wang]
        assert await found(node, name="ㅌ ㅓ") == [odd]
        assert await node.linking.encode() == 2


async def test_half_of_a_name_in_chinese_characters_finds_the_patient() -> None:
    """A family name of two characters, or a given name: the text alone does not say which it is."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        ouyang = await register(node, "欧阳", "小红", "1985-03-12")
        yamada = await register(node, "山田", "太郎", "1980-01-20")
        await node.search._keys.begin(IndexUse.SEARCH)
        for half in ("欧阳", "歐陽", "小红", "Ouyang", "欧阳小红"):
            assert await found(node, name=half) == [ouyang], half
        assert await found(node, name="山田") == await found(node, name="太郎") == [yamada]


async def test_half_of_a_joined_name_finds_the_patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """However half is written. Who was indexed by the first version is found so once indexed again,
    and by the whole name all the time.
    """
    async with local_network("clinic") as network:
        (node,) = network.nodes
        await node.search._keys.begin(IndexUse.SEARCH)
        with monkeypatch.context() as before:
            before.setattr(search_terms, "divided_words", lambda family, given: ())
            aoife = await register(node, "O'Brien-M'Bala", "Aoife", "1985-03-12")
            await node.search._index()
        jean = await register(node, "Dupont", "Jean-Pierre", "1980-01-20")
        assert await found(node, name="Jean") == [jean]
        assert await found(node, name="obrien", beginnings=False) == []
        assert await found(node, name="Aoife O’Brien M'Bala") == [aoife]
        assert await node.search._index(again=True) == 2
        for half in ("obrien", "O'Brien", "M'BALA", "Mbala, Aoife"):
            assert await found(node, name=half, beginnings=False) == [aoife]


async def test_what_nobody_looks_for_is_read_once(tmp_path: Path) -> None:
    """An imported file's frame has no tokens: it is not opened again, and told, at every search."""
    (tmp_path / "wang.json").write_text('{"resourceType": "Patient", "name": [{"text": "Wang"}]}')
    async with local_network("clinic") as network:
        (node,) = network.nodes
        await node.search._keys.begin(IndexUse.SEARCH)
        arguments = Arguments({"paths": [str(tmp_path)]})
        await operations()["import.fhir"](node, arguments, lambda told: None)
        assert await node.search._index() == 1
        assert await node.search._index() == 0


async def test_what_this_device_cannot_open_is_not_counted_as_indexed() -> None:
    """Nobody is told that 164 records were indexed, again and again, that are closed here."""
    async with local_network("clinic", "clinic") as network:
        one, other = network.nodes
        await network.in_sight()
        await one.search._keys.begin(IndexUse.SEARCH)
        await register(one, "Wang", "Mei", "1991-07-30")
        await arrived(one, other)
        assert await other.search._index() == 0
        assert await one.search._index() == 1


async def test_records_are_found_by_their_code_and_category() -> None:
    """A diagnosis is found by its code and by its ICD category; another code's is not."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        patient = await register(node, "Wang", "Mei", "1985-03-12")
        await node.search._keys.begin(IndexUse.SEARCH)
        visits = []
        for code in ("E11.9", "J06.9"):
            reason = Coding(system="http://hl7.org/fhir/sid/icd-10", code=code, display="x")
            visit = Encounter(patient=patient, period_start="2026-05-01T08:00:00Z", reason=reason)
            visits.append((await node.submit(visit)).id)
        for code in ("E11.9", "e11.9 ", "E11"):
            records = (await node.search.find_records(code=code)).records
            assert [(one.patient, one.record) for one in records] == [(patient, visits[0])]
        assert (await node.search.find_records(code="A00")).records == ()


async def test_who_may_not_open_a_patient_hears_only_that_there_is_one() -> None:
    """The index names the patient to a colleague; the name stays closed, and is counted."""
    async with local_network("clinic", "clinic") as network:
        one, other = network.nodes
        await network.in_sight()
        shown = await register(one, "Wang", "Mei", "1985-03-12", other.keys.box_public)
        await register(one, "Wang", "Mei", "1991-07-30")
        await one.search._keys.begin(IndexUse.SEARCH, readers=[other.keys.box_public])
        await one.search._index()
        await arrived(one, other)
        answer = await other.search._patients(name="王梅")
        assert [patient.patient for patient in answer.patients] == [shown]
        assert answer.closed == 1


async def test_a_reader_who_was_put_out_finds_nothing_new_and_loses_the_old() -> None:
    """After the new epoch her tokens name nobody: not the new patient, and, once the others
    have indexed again, not the old one either. In a copy that she kept, the old ones still do:
    that is stated, and shown here.
    """
    async with local_network("clinic", "clinic") as network:
        one, other = network.nodes
        await network.in_sight()
        await arrived(other, one)
        await one.consent.renew()
        old = await register(one, "Wang", "Mei", "1985-03-12", other.keys.box_public)
        await one.search._keys.begin(IndexUse.SEARCH)
        await one.search._index()
        await arrived(one, other)
        assert await found(other, name="Wang Mei") == [old]
        ring = other.search._keys.ring(IndexUse.SEARCH, PLACE)
        assert ring is not None
        kept = ring.current(Category.DEMOGRAPHICS)

        await one.search._keys.expel(IndexUse.SEARCH, PLACE, other.keys.box_public)
        new = await register(one, "Li", "Hua", "1970-01-20", other.keys.box_public)
        assert await found(one, name="Li Hua") == [new]  # indexes by the way
        await one.search._index()
        await arrived(one, other)
        assert await found(other, name="Li Hua") == []
        assert await found(other, name="Wang Mei") == []
        assert await found(one, name="Wang Mei") == [old]
        assert other.search._keys.current(IndexUse.SEARCH, PLACE) is None

        tokens = {
            token
            for name in ("Wang Mei", "Li Hua")
            for field, term in name_terms(name_words(name))
            for token in query_tokens(kept, field, term)
        }
        named = set()
        for log_key in other.inner.replica.logs:
            for entry in other.inner.replica.logs.entries(log_key.key, 0, log_key.next_seq):
                body = other.body(entry)
                if isinstance(body, IndexEntry):
                    row = body.tokens
                    if any(row[i : i + 5] in tokens for i in range(0, len(row), 5)):
                        named.add(entry.envelope.subject)
        assert named == {old}


async def test_new_keys_are_looked_for_once_in_a_large_index(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A few rows at a time, and never again: a search costs the same with a million of them."""
    walked: list[LocalTable] = []
    rows = LocalTable.rows
    monkeypatch.setattr(
        LocalTable, "rows", lambda table, *given: walked.append(table) or rows(table, *given)
    )
    monkeypatch.setattr(index_writer, "MOVED_AT_ONCE", 1)
    async with local_network("clinic", "clinic") as network:
        one, other = network.nodes
        await network.in_sight()
        who = [await register(one, "Wang", given, "1985-03-12") for given in ("Mei", "Fang", "Li")]
        await one.search._keys.begin(IndexUse.SEARCH)
        await arrived(one, other)
        await one.search._index()
        await one.search._keys.expel(IndexUse.SEARCH, PLACE, other.keys.box_public)
        table, scope = one.search._table, scope_id(IndexUse.SEARCH, PLACE)

        def epochs() -> set[int]:
            return {(table.indexed(scope, patient) or (0,))[0] for patient in who}

        before = epochs()
        for _ in range(5):
            assert set(await found(one, name="Wang")) == set(who)
        assert min(epochs()) > max(before)
        assert index_table.INDEXED in walked
        walked.clear()
        assert set(await found(one, name="Wang")) == set(who)
        assert index_table.INDEXED not in walked


@pytest.mark.promise("threats.md", "an index key handed out")
@pytest.mark.parametrize("place", ["county/other", f"{PLACE}/below"])
async def test_a_neighbour_s_index_key_is_not_used(place: str) -> None:
    """A key that somebody of another place wraps to this device would let him read its tokens."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        home = network.home("clinic", name="stranger", place=place)
        stranger = await network.open(home)
        ring_of = stranger.search._keys
        with pytest.raises(Denied):
            await ring_of.begin(IndexUse.SEARCH, PLACE)
        from p2pmed.medical.record.blind_index import index_ring
        from p2pmed.medical.record.keys.wraps import INDEX_PURPOSE

        bad = index_ring(IndexUse.SEARCH, PLACE, stranger.inner.world.entropy, epoch=5)
        wrap = bad.wrap(node.keys.box_public, network=node.network, purpose=INDEX_PURPOSE)
        await stranger.submit(IndexKey(use=IndexUse.SEARCH, place=PLACE, epoch=5, wraps=(wrap,)))
        await arrived(stranger, node)
        await node.search._table.refresh()
        assert node.search._table.key_entries(scope_id(IndexUse.SEARCH, PLACE))
        assert node.search._keys.ring(IndexUse.SEARCH, PLACE) is None


async def test_what_cannot_be_asked_is_refused_with_a_hint() -> None:
    """Nothing, too much, no date. A missing index is begun instead."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        assert (await node.search._patients(name="Wang")).patients == ()
        await node.search._keys.begin(IndexUse.SEARCH)  # as programs of earlier releases do
        for asked in ({}, {"name": "x" * 300}, {"birth": "yesterday"}, {"name": "..."}):
            with pytest.raises(Invalid):
                await node.search._patients(**asked)  # type: ignore[arg-type]
        with pytest.raises(Invalid):
            await node.search._patients(name="Wang", limit=0)
        with pytest.raises(Invalid):
            await node.search.find_records()


async def test_the_table_comes_back_from_the_logs() -> None:
    """A node that opens again knows what it knew, and reads nothing twice."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        patient = await register(node, "Wang", "Mei", "1985-03-12")
        await node.search._keys.begin(IndexUse.SEARCH)
        assert await found(node, name="Wang Mei") == [patient]
        assert await node.search._table.refresh() == 0
        assert await node.search._index() == 0


async def arrived(source: Node, target: Node) -> None:
    """All that ``source`` wrote is at ``target``."""
    if not target.inner.replica.links:
        target.dial(f"127.0.0.1:{source.port}")
    log_key = source.inner.replica.local_log.key
    await until(
        lambda: (
            target.inner.replica.logs.next_seq(log_key)
            >= source.inner.replica.logs.next_seq(log_key)
        ),
        "one log at the other node",
    )
    await until(
        lambda: all(one.durable_next == one.next_seq for one in target.inner.replica.logs),
        "flushed",
    )


async def test_an_entry_that_was_closed_later_is_found_once() -> None:
    """As its newest version."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        patient = await register(node, "Wang", "Mei", "1985-03-12")
        await node.search._keys.begin(IndexUse.SEARCH)
        coded = Coding("A30.9", "http://hl7.org/fhir/sid/icd-10")
        await node.submit(
            Encounter(patient=patient, period_start="2026-05-01T08:00:00Z", reason=coded)
        )
        (first,) = (await node.search.find_records(code="A30.9")).records
        closed = await node.closing.close(patient, first.record)
        [found] = (await node.search.find_records(code="A30.9")).records
        assert (found.record, found.restricted) == (closed.receipt.id, True)


async def test_single_words_are_found_in_the_view_as_by_their_tokens(monkeypatch) -> None:
    """Also by sound, and half of a joined name; tokens are asked once a patient is closed."""
    async with local_network("clinic", "clinic") as network:
        one, other = network.nodes
        await network.in_sight()
        for name in (("Zhang", "Wei"), ("Zang", "Min"), ("Li", "Wei"), ("Smith-Jones", "Maria")):
            await register(one, *name, "1985-03-12")
        await one.search._keys.begin(IndexUse.SEARCH, readers=[other.keys.box_public])
        asked = ("Zhang", "Wei Chen", "Smyth", "Jones", "Chen")
        fields, real = [], service.query_tokens
        monkeypatch.setattr(service, "query_tokens", lambda *e: fields.append(e[1]) or real(*e))
        by_view = [await one.search._patients(name=each) for each in asked]
        assert [len(each.patients) for each in by_view[2:]] == [1, 1, 0]
        assert len(by_view[0].patients) == 2
        assert Field.WORD not in fields

        await arrived(other, one)
        await arrived(one, other)
        await register(other, "Chen", "Bo", "1991-07-30")
        await other.search._index()
        await arrived(other, one)
        by_tokens = [await one.search._patients(name=each) for each in asked]
        assert [each.patients for each in by_tokens] == [each.patients for each in by_view]
        assert [each.closed for each in by_tokens] == [0, 1, 0, 0, 1]


async def test_the_index_flushes_only_after_many_entries(monkeypatch):
    """A search follows the audit entry of the last one, and must not wait for the disk for that."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        table, flushes = node.search._table, []

        async def flush():
            flushes.append(None)

        await table.refresh()
        monkeypatch.setattr(table, "_flush", flush)
        await register(node, "Wang", "Xiaoming", "1985-03-12")
        assert (await table.refresh() > 0, len(flushes)) == (True, 0)
        monkeypatch.setattr(index_table, "FLUSH_EVERY", 1)
        await register(node, "Ivanova", "Maria", "1990-01-31")
        assert (await table.refresh() > 0, len(flushes) > 0) == (True, True)
