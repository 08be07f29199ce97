"""The import's memory: the same question finds the same row, and nobody else can ask."""

from __future__ import annotations

import pytest

from p2pmed.medical.patient.importing.journal import (
    Imported,
    ImportJournal,
    ImportJournalRow,
    forget_people,
    forget_records,
    journal_key,
)
from p2pmed.storage.memory import MemoryDisk
from p2pmed.world import Space


@pytest.fixture
def disk() -> MemoryDisk:
    return MemoryDisk()


@pytest.fixture
def journal(disk: MemoryDisk) -> ImportJournal:
    return ImportJournal(disk, journal_key(b"s" * 32))


def _write(disk: MemoryDisk, *rows: ImportJournalRow) -> None:
    for key, value in rows:
        disk.stage(Space.LOCAL, key, value)


def test_a_document_is_begun_then_complete(disk: MemoryDisk, journal: ImportJournal) -> None:
    """What a released version noted of an unfinished one is gone with the rest."""
    document = journal.document(b"contents")
    assert not journal.is_begun(document)
    _write(disk, journal.begun(document))
    _write(disk, journal.begun(journal.document(b"other")))
    disk.stage(Space.LOCAL, journal.begun(document)[0][:-2] + b"\0\1", b"i" * 32)
    assert journal.is_begun(document)
    assert not journal.is_complete(document)
    _write(disk, *journal.complete(document, b"f" * 32))
    assert journal.is_complete(document)
    assert not journal.is_begun(document)
    assert not journal.has_faults(document)
    _write(disk, *journal.complete(document, b"f" * 32, faults=True))
    assert journal.has_faults(document)


def test_a_name_leads_to_all_who_have_it(disk: MemoryDisk, journal: ImportJournal) -> None:
    """A family's number; and it ceases to where it was wrong."""
    for patient in (b"a" * 16, b"a" * 16, b"b" * 16):
        _write(disk, *journal.added(journal.leads(["family", patient.hex()], patient)).items())
    assert journal.referred("nobody") == ()
    assert journal.referred("family") == (b"a" * 16, b"b" * 16)
    _write(disk, *journal.no_longer_leads(["family"], b"a" * 16))
    assert journal.referred("family") == (b"b" * 16,)


def test_what_is_added_at_once_stands_in_one_row(journal: ImportJournal) -> None:
    """Two people of one number in one commit."""
    added = [*journal.leads(["7"], b"a" * 16), *journal.leads(["7"], b"b" * 16)]
    assert list(journal.added(added).values()) == [b"a" * 16 + b"b" * 16]


def test_versions_of_a_resource_come_back(disk: MemoryDisk, journal: ImportJournal) -> None:
    """By the patient and the name, in the order of their coming; whatever the spaces between."""
    assert journal.content(b'{"a": 1,\r\n "b":2}') == journal.content(b'{"a":1,"b":2}')
    row = journal.resource(b"a" * 16, "Observation/1")
    found = [
        Imported(record=letter * 32, content=letter * 16, server=letter * 8, former=letter == b"y")
        for letter in (b"x", b"y")
    ]
    _write(disk, *journal.added([(row, one.pack()) for one in found]).items())
    assert journal.versions(row) == found
    assert list(journal.records(b"a" * 16)) == [(row, found)]
    assert list(journal.everywhere("Observation/1")) == [row]
    assert list(journal.everywhere("Observation/2")) == []
    forget_records(disk, b"a" * 16, {b"x" * 32})
    gone, held = journal.versions(row)
    assert (gone.record, gone.content, gone.former, held) == (bytes(32), bytes(16), True, found[1])
    _write(disk, (journal.place("https://a.example/Observation/1"), b"a" * 16))
    assert not journal.was_erased("https://a.example/Observation/1", "Observation/1")
    forget_records(disk, b"a" * 16, {b"y" * 32})
    assert journal.was_erased("https://a.example/Observation/1", "Observation/1")


def test_an_erased_patient_is_in_no_row(disk: MemoryDisk, journal: ImportJournal) -> None:
    """With the device's key a name could be tried; whoever shares a number keeps it."""
    one, other = b"a" * 16, b"b" * 16
    for patient in (one, other):
        _write(disk, *journal.added(journal.leads(["family", patient.hex()], patient)).items())
        _write(disk, journal.is_known(patient, b"v" * 32), journal.id_row(patient, "s", "1"))
        _write(disk, (journal.resource(patient, "Observation/1"), b"r" * 57))
    forget_people(disk, one)
    rows = disk.scan(Space.LOCAL, b"", b"\xff", limit=100)
    assert not any(one in key + value for key, value in rows)
    assert len(rows) == 5


def test_rows_tell_nothing_without_the_device(disk: MemoryDisk, journal: ImportJournal) -> None:
    """Another device's key names other rows, and no row holds what was asked."""
    other = ImportJournal(disk, journal_key(b"t" * 32))
    assert journal.document(b"contents") != other.document(b"contents")
    _write(disk, *journal.added(journal.leads(["Patient/Wang"], b"a" * 16)).items())
    assert other.referred("Patient/Wang") == ()
    ((key, value),) = disk.scan(Space.LOCAL, b"", b"\xff", limit=100)
    assert b"Wang" not in key + value
    assert "Wang" not in repr(journal)


def test_parts_of_an_identity_do_not_run_into_each_other(journal: ImportJournal) -> None:
    """["ab", "c"] is not ["a", "bc"]."""
    assert journal.id_row(b"a" * 16, "ab", "c")[1] != journal.id_row(b"a" * 16, "a", "bc")[1]


def test_the_directory_is_one(disk: MemoryDisk, journal: ImportJournal) -> None:
    """None, then the one."""
    assert journal.directory() is None
    _write(disk, journal.opened_directory(b"d" * 16))
    assert journal.directory() == b"d" * 16


def test_no_drug_is_missed_for_somebody_erased(disk: MemoryDisk, journal: ImportJournal) -> None:
    """With the device's key, names of drugs could be tried."""
    ours, other = b"a" * 16, b"b" * 16
    for patient in (ours, other):
        disk.stage(Space.LOCAL, *journal.is_missing_thing(patient, patient * 2, "urn:uuid:drug"))
    forget_people(disk, ours)
    came = [row for row in journal.thing_came("urn:uuid:drug", b"c" * 32) if row[1]]
    assert came == [journal.names_thing(other, other * 2, b"c" * 32)]
