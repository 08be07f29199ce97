"""What an import has done, so that doing it again, or going on after a power cut, adds nothing.

Rule: rows of ``Space.LOCAL`` that only this device can make sense of. A key is the keyed hash of
a question (this document? this person?), with a key derived from the device's signing seed; so a
copied disk tells nobody which documents were taken in, nor confirms a guess. A value holds
pseudonyms and transaction ids, which stand in clear in the logs anyway, and keyed hashes.

============================  ===============================================================
row                           means
============================  ===============================================================
``fhir.d`` hash               the document is complete; the value is its file record, and a byte
                              more if some of its lines were left out
``fhir.p`` hash number        the document was begun and is not complete
``fhir.w`` hash               a person whom a released version imported; the pseudonym
``fhir.r`` hash               the pseudonyms of those whom a name or a number means
``fhir.k`` pseudonym          the names and numbers of this patient are known, up to this version
``fhir.s`` pseudonym server   by which id that server knows the patient: a keyed hash
``fhir.i`` pseudonym name     the versions of a resource that are here (``Imported``)
``fhir.m`` pseudonym record   the drug or device that this record names, in the directory
``fhir.t`` hash patient       a record of this patient names a drug or device not here yet
``fhir.g`` hash               whose record has a resource that one server knows, by its address; or
                              who a Patient there is; zeros once they are erased
``fhir.b`` pseudonym hash     what was written about a referred patient (``way_back.py``)
``fhir.n`` pseudonym          the numbers by which this facility's systems know a referred patient
``fhir.u`` pseudonym hash     the records that FHIR filed by a number, sealed (``filed_records.py``)
``fhir.o``                    the pseudonym of this node's own directory
============================  ===============================================================

Each row is staged in the commit of the transactions it speaks of, or worked out from the ledger
again (``known_resources.py``).
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator
from hashlib import blake2b
from typing import Any, Final

import msgspec

from p2pmed.functions.hooks import Erased
from p2pmed.functions.local import LocalTable
from p2pmed.identity import sealing
from p2pmed.values import Value, replace
from p2pmed.world import Disk

ImportJournalRow = tuple[bytes, bytes | None]
"""Key and value in ``Space.LOCAL``; ``None`` deletes."""

JOURNAL: Final = LocalTable(b"fhir.", erased="hook")
PREFIX: Final = JOURNAL.prefix
ID_BYTES: Final = 32
PERSON_BYTES: Final = 16
SHORT: Final = 16
"""Bytes of a hash that need only differ within one patient's record."""
_INFO: Final = b"p2pmed/1 fhir journal"


ERASED: Final = bytes(PERSON_BYTES)


class Imported(Value, kw_only=True):
    """A version of a resource that is in the ledger."""

    record: bytes
    """Transaction id (32 bytes)."""
    content: bytes
    """Keyed hash of what it says (16 bytes)."""
    server: bytes
    """Keyed hash of the server that it is from (8 bytes); zeros if that is not known."""
    former: bool = False
    """It did not hold when it came in."""

    def pack(self) -> bytes:
        """57 bytes."""
        return self.record + self.content + self.server + bytes([self.former])


def journal_key(signing_seed: bytes) -> bytes:
    """The secret (32 bytes) of this device's journal."""
    return sealing.derive_hkdf(signing_seed, salt=b"", info=_INFO)[:32]


def forget_people(disk: Disk, patient: bytes) -> None:
    """Drop every row that leads to ``patient``: with the device's key a name could be tried. Of an
    address at a server stays that it was erased, or the next export would bring it back.
    """
    for name, value in JOURNAL.rows(disk, b"g"):
        if value == patient:
            JOURNAL.put(disk, b"g" + name, ERASED)
    for kind in (b"w", b"r", b"o"):
        for name, value in JOURNAL.rows(disk, kind):
            if patient in (people := people_in(value)):
                rest = b"".join(each for each in people if each != patient)
                JOURNAL.put(disk, kind + name, rest or None)
    for name, _ in JOURNAL.rows(disk, b"t"):
        if name[SHORT:].startswith(patient):
            JOURNAL.put(disk, b"t" + name, None)
    for kind in (b"k", b"s", b"i", b"m", b"b", b"n", b"u"):
        for name, _ in JOURNAL.rows(disk, kind + patient):
            JOURNAL.put(disk, kind + patient + name, None)


def forget_records(disk: Disk, patient: bytes, records: Container[bytes]) -> None:
    """Drop what is noted of some records: with the device's key their content could be tried. That
    a resource was erased stays, or the next export would bring it back.
    """
    for name, value in JOURNAL.rows(disk, b"i" + patient):
        held = _unpacked(value)
        if any(one.record in records for one in held):
            value = b"".join(
                (replace(one, **_GONE) if one.record in records else one).pack()
                for one in held
                if one.record not in records or any(one.content)  # nothing is left of a frame
            )
            JOURNAL.put(disk, b"i" + patient + name, value or None)
    for name, value in JOURNAL.rows(disk, b"b" + patient):
        if value[:ID_BYTES] in records:
            JOURNAL.put(disk, b"b" + patient + name, None)


_GONE: Final[dict[str, Any]] = {"record": bytes(32), "content": bytes(16), "former": True}
"""What is noted of a version that was erased."""


def people_in(value: bytes) -> tuple[bytes, ...]:
    """The pseudonyms in a row that leads to people."""
    return tuple(value[at : at + PERSON_BYTES] for at in range(0, len(value), PERSON_BYTES))


class ImportJournal:
    """Reads the rows, and spells new ones; writes nothing itself."""

    def __init__(self, disk: Disk, key: bytes) -> None:
        self._disk = disk
        self._key = key

    def __repr__(self) -> str:
        return "<Journal>"

    def _digest(self, kind: bytes, *parts: bytes) -> bytes:
        """The keyed hash of a question; parts are length-prefixed: none runs into another."""
        requested = blake2b(key=self._key, digest_size=ID_BYTES, person=kind)
        for part in parts:
            requested.update(len(part).to_bytes(8, "big"))
            requested.update(part)
        return requested.digest()

    def _get(self, row: bytes) -> bytes | None:
        return JOURNAL.get(self._disk, row[len(PREFIX) :])

    def _under(self, row: bytes) -> Iterator[tuple[bytes, bytes]]:
        return JOURNAL.rows(self._disk, row[len(PREFIX) :])

    def _hash(self, kind: bytes, *parts: bytes) -> bytes:
        return PREFIX + kind + self._digest(kind, *parts)

    # --- documents ------------------------------------------------------------------------

    def document(self, content: bytes) -> bytes:
        """What names a document in this journal: its contents, not its file name."""
        return self._hash(b"d", content)

    def is_complete(self, document: bytes) -> bool:
        """Whether all of the document is written."""
        return self._get(document) is not None

    def file_record(self, document: bytes) -> bytes:
        """The file record of a complete document."""
        return (self._get(document) or b"")[:ID_BYTES]

    def has_faults(self, document: bytes) -> bool:
        """Whether some lines of a complete document were left out: they are named again."""
        return len(self._get(document) or b"") > ID_BYTES

    def is_begun(self, document: bytes) -> bool:
        """Whether an import of the document was cut short."""
        return any(True for _ in self._under(self._part(document)))

    def begun(self, document: bytes) -> ImportJournalRow:
        """The first resources of the document are written."""
        return self._part(document) + bytes(2), b""

    def complete(
        self, document: bytes, file_record: bytes, *, faults: bool = False
    ) -> list[ImportJournalRow]:
        """The document is complete."""
        part = self._part(document)
        rows: list[ImportJournalRow] = [(document, file_record + b"\x01" * faults)]
        rows += [(part + name, None) for name, _ in self._under(part)]
        return rows

    @staticmethod
    def _part(document: bytes) -> bytes:
        return PREFIX + b"p" + document[len(PREFIX) + 1 :]

    # --- people ---------------------------------------------------------------------------

    def named(self, identity: Iterable[bytes]) -> bytes | None:
        """Whom a released version imported under this identity, or ``None``."""
        return self._get(self._hash(b"w", *identity))

    def referred(self, name: str) -> tuple[bytes, ...]:
        """The pseudonyms of those whom a name or a number means."""
        return people_in(self._get(self._hash(b"r", name.encode())) or b"")

    def leads(self, names: Iterable[str], patient: bytes) -> Iterator[tuple[bytes, bytes]]:
        """What is ``added`` so that ``patient`` is meant by ``names``, beside whom these mean."""
        for name in dict.fromkeys(names):
            yield self._hash(b"r", name.encode()), patient

    def added(self, additions: Iterable[tuple[bytes, bytes]]) -> dict[bytes, bytes]:
        """The rows that hold ``additions`` beside what they hold so far, each once."""
        wanted: dict[tuple[bytes, int], dict[bytes, None]] = {}
        for key, piece in additions:
            wanted.setdefault((key, len(piece)), {})[piece] = None
        rows: dict[bytes, bytes] = {}
        for (key, size), pieces in wanted.items():  # one pass over a row, however many it gains
            value = rows.get(key) or self._get(key) or b""
            held = pieces.keys() & (value[at : at + size] for at in range(0, len(value), size or 1))
            rows[key] = b"".join((value, *(each for each in pieces if each not in held)))
        return rows

    def no_longer_leads(self, names: Iterable[str], patient: bytes) -> Iterator[ImportJournalRow]:
        """Rows by which ``names`` no longer mean ``patient``: a wrong number was corrected."""
        for name in dict.fromkeys(names):
            known = self.referred(name)
            if patient in known:
                rest = b"".join(each for each in known if each != patient)
                yield self._hash(b"r", name.encode()), rest or None

    def leads_only_by(self, names: Iterable[str], patient: bytes) -> Iterator[ImportJournalRow]:
        """Yield the database changes that remove a patient's outdated lookup keys for imports.

        Only the keys in ``names`` are kept.
        It reads the journal.
        """
        kept = {row for row, _ in self.leads(names, patient)}
        for name, value in self._under(PREFIX + b"r"):
            if (
                patient in (people := people_in(value))
                and (row := PREFIX + b"r" + name) not in kept
            ):
                yield row, b"".join(each for each in people if each != patient) or None
        for name, _ in self._under(start := PREFIX + b"s" + patient):
            yield start + name, None

    def known_version(self, patient: bytes) -> bytes | None:
        """Up to which version of the patient's details the names are known."""
        return self._get(PREFIX + b"k" + patient)

    def is_known(self, patient: bytes, version: bytes) -> ImportJournalRow:
        """The patient's names are known up to ``version``, a transaction."""
        return PREFIX + b"k" + patient, version

    def id_at(self, patient: bytes, server: str) -> bytes | None:
        """By which id ``server`` knows the patient, as ``id_row`` spells it."""
        return self._get(self.id_row(patient, server, "")[0])

    def id_row(self, patient: bytes, server: str, id_: str) -> tuple[bytes, bytes]:
        """``server`` knows the patient by this id."""
        key = PREFIX + b"s" + patient + self._digest(b"s", server.encode())[:SHORT]
        return key, self._digest(b"s", server.encode(), id_.encode())[:SHORT]

    # --- resources ------------------------------------------------------------------------

    def content(self, raw: bytes) -> bytes:
        """What a resource says, whatever the spaces and line ends between."""
        return self._digest(b"c", msgspec.json.format(raw, indent=-1))[:SHORT]

    def server(self, server: str) -> bytes:
        """The server that a resource is from, for ``Imported``."""
        return self._digest(b"s", server.encode())[:8] if server else bytes(8)

    def resource(self, patient: bytes, name: str) -> bytes:
        """The row of a resource about ``patient``: ``name`` is ``Type/id``, or what it says."""
        return PREFIX + b"i" + patient + self._digest(b"i", name.encode())[:SHORT]

    def place(self, name: str) -> bytes:
        """The row that says whose record has a resource; ``name`` means one thing everywhere."""
        return self._hash(b"g", name.encode())[: len(PREFIX) + 1 + SHORT]

    def whose(self, place: bytes) -> bytes | None:
        """Whose record has the resource of this row, or ``None``."""
        return self._get(place)

    def was_erased(self, name: str, local: str = "") -> bool:
        """Whether what an address means was erased here: somebody, or a resource that is called
        ``local`` at its server.
        """
        owner = self.whose(self.place(name))
        if owner is None or owner == ERASED:
            return owner is not None
        versions = self.versions(self.resource(owner, local))
        return bool(versions) and not any(versions[-1].record)

    def versions(self, row: bytes) -> list[Imported]:
        """The versions of a resource that are here, in the order of their coming."""
        return _unpacked(self._get(row) or b"")

    def everywhere(self, name: str) -> Iterator[bytes]:
        """The rows of resources of this name about anybody: looks at all."""
        ending = self.resource(b"", name)[len(PREFIX) + 1 :]
        for row, _ in self._under(PREFIX + b"i"):
            if row.endswith(ending):
                yield PREFIX + b"i" + row

    def records(self, patient: bytes) -> Iterator[tuple[bytes, list[Imported]]]:
        """All resources about a patient that are known, by their rows."""
        prefix = PREFIX + b"i" + patient
        for name, value in self._under(prefix):
            yield prefix + name, _unpacked(value)

    def row_at(self, row: bytes, patient: bytes) -> bytes:
        """Return the database key of an imported resource after it moves to ``patient``."""
        return PREFIX + b"i" + patient + row[-SHORT:]

    def named_thing(self, patient: bytes, record: bytes) -> bytes | None:
        """The record in the directory that a record of ``patient`` names, or ``None``."""
        return self._get(PREFIX + b"m" + patient + record)

    def names_thing(self, patient: bytes, record: bytes, thing: bytes) -> ImportJournalRow:
        """A record of ``patient`` names ``thing``, a record in the directory."""
        return PREFIX + b"m" + patient + record, thing

    def is_missing_thing(self, patient: bytes, record: bytes, name: str) -> ImportJournalRow:
        """A record of ``patient`` names a thing that may still come."""
        return self._missing_key(name) + patient + record, b""

    def thing_came(self, name: str, thing: bytes) -> Iterator[ImportJournalRow]:
        """What lacked the thing of this name, which means one everywhere, now names it."""
        row = self._missing_key(name)
        for missing, _ in self._under(row):
            yield self.names_thing(missing[:PERSON_BYTES], missing[PERSON_BYTES:], thing)
            yield row + missing, None

    def _missing_key(self, name: str) -> bytes:
        return self._hash(b"t", name.encode())[: len(PREFIX) + 1 + SHORT]

    def sent_row(self, patient: bytes, *what: bytes) -> bytes:
        """The row of something that was written about a referred patient."""
        return PREFIX + b"b" + patient + self._digest(b"b", *what)[:SHORT]

    def sent(self, row: bytes) -> bytes:
        """What such a row holds, or nothing."""
        return self._get(row) or b""

    # --- this node's directory ----------------------------------------------------------------

    def directory(self) -> bytes | None:
        """The pseudonym under which what is about no patient is kept, or ``None``."""
        return self._get(PREFIX + b"o")

    def opened_directory(self, pseudonym: bytes) -> ImportJournalRow:
        """The directory is registered."""
        return PREFIX + b"o", pseudonym


def _unpacked(value: bytes) -> list[Imported]:
    found = []
    for at in range(0, len(value), 57):
        record, content = value[at : at + 32], value[at + 32 : at + 48]
        server, former = value[at + 48 : at + 56], value[at + 56] == 1
        found.append(Imported(record=record, content=content, server=server, former=former))
    return found


def erase(erased: Erased) -> None:
    """Delete what imports noted of erased records."""
    if erased.losing_keys:
        if erased.wholly:
            forget_people(erased.disk, erased.patient)
        forget_records(erased.disk, erased.patient, erased.records)
