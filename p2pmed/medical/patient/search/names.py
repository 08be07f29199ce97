"""The view of patients' names and birth dates: for first letters, whole names and namesakes.

A search scores people by their ``KnownNames`` or the copy of their details here, and shows that
copy without unwrapping a key. Details that are long, or have no ``source``, are opened instead.

======  ==========================================================================
key     is followed by
======  ==========================================================================
``^``   a word as ``names/name_prefixes.py`` spells it, or the end of a name in characters
``w``   a word as it is written
``j``   the whole name without spaces
``=``   the sound of a word, as the shared index has it
``~``   what two writings of one person probably share (``matching.blocks_of``)
======  ==========================================================================

The index has ``PARTS``, by pseudonym. A first build goes in that order, so it changes the pages of
one part at a time, and not a random page of the whole index for each key.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.functions.views import OpenedRecord, Row, View, Views
from p2pmed.medical.fhir.display.names import name_text
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.access.copies import Copy, copy_of
from p2pmed.medical.record.names.duplicates import BLOCK_MAX, Person, blocks_of
from p2pmed.medical.record.names.name_prefixes import begins
from p2pmed.medical.record.names.person_query import KnownNames, end_of
from p2pmed.medical.record.names.romanisation import is_han
from p2pmed.medical.record.names.search_terms import (
    birth_as_written,
    person_of_resource,
    word_terms,
)
from p2pmed.wire.text import nfc_text

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

PAGE: Final = 128
COUNTED_MAX: Final = 1_000
PARTS: Final = 16
_KEYS: Final = f"name_key WHERE part IN {tuple(range(PARTS))} AND"
LAST: Final = "\U0010ffff"
COPIED_BYTES_MAX: Final = 8_192
"""More than any details take without a photograph."""
_KNOWN: Final = msgspec.msgpack.Decoder(KnownNames)


def names_in(raw: bytes | None) -> Iterable[str]:
    """The names of a FHIR Patient, as people read them."""
    try:
        known = parse_json(raw or b"{}", "Patient")
    except InvalidTransaction:
        return
    names = known.get("name") if isinstance(known, dict) else None
    yield from map(name_text, names if isinstance(names, list) else ())


def words_of(name: str) -> frozenset[str]:
    """In any order: some write the family's name first."""
    return frozenset(nfc_text(name).casefold().split())


def joined(name: str) -> str:
    """Without spaces, which Chinese names have in no record and some keyboards type."""
    return "".join(nfc_text(name).casefold().split())


def _rows(records: Sequence[OpenedRecord]) -> Iterator[Row]:
    raw, source = records[0].raw, records[0].source
    person, names = person_of_resource(raw), list(names_in(raw))
    known = KnownNames.of(person, raw)
    words = (word for name in (*person.names, *person.divided.values()) for word in name)
    keys = [
        *(f"^{word[at:]}" for word in known.written.split() for at in _starts(word)),
        *(f"w{word}" for name in names for word in sorted(words_of(name))),
        *(f"j{joined(name)}" for name in names),
        *(f"={sound}" for _, sound in word_terms(tuple(words))),
        *map(_phone_key, sorted(person.phones)),
        *(f"~{block}" for block in blocks_of(person)),
    ]
    copy = (raw, source) if source and len(raw) <= COPIED_BYTES_MAX else (None, None)
    compared = msgspec.msgpack.encode(known, order="deterministic")
    short = compared if len(compared) <= COPIED_BYTES_MAX else None
    yield "name_written", known.written, birth_as_written(raw), short, *copy
    yield from (
        ("name_key", records[0].patient[0] * PARTS // 256, key) for key in dict.fromkeys(keys)
    )


def _phone_key(phone: str) -> str:
    return f"t{end_of(phone)}"


def _starts(word: str) -> range:
    """A Chinese character is found wherever it stands in a name."""
    return range(len(word) if is_han(word[0]) else 1)


NAMES: Final = View(
    name="names",
    version=8,
    tables={
        "name_written": "written TEXT, birth TEXT, names BLOB, details BLOB, source BLOB",
        "name_key": "part INT, key TEXT",
    },
    indexes=("name_key (part, key, patient)",),
    patient=_rows,
    categories=(),
)


def beginning_so(views: Views, requested: tuple[str, ...]) -> Iterator[bytes]:
    """Patients of whom a name has all the beginnings of ``asked_beginnings``, each once."""
    count = f"""SELECT count(*) FROM (SELECT 1 FROM {_KEYS} key BETWEEN ? AND ?
        LIMIT {COUNTED_MAX})"""
    starts = [f"^{each.strip()}" for each in requested]
    if starts[1:]:
        starts.sort(key=lambda key: views.query(NAMES, count, (key, key + LAST)))
    rarest = starts[0] if starts else ""
    page = f"""SELECT key, patient, written FROM (SELECT key, patient
        FROM {_KEYS} (key, patient) > (?, ?) AND key < ? ORDER BY key, patient LIMIT {PAGE})
        CROSS JOIN name_written USING (patient) ORDER BY key, patient"""
    after, seen = (rarest, b""), set[bytes]()
    while rarest and (rows := views.query(NAMES, page, (*after, rarest + LAST))):
        for _, patient, written in rows:
            if patient not in seen and begins(requested, written):
                seen.add(patient)
                yield patient
        after = rows[-1][:2]


def called(views: Views, text: str) -> list[bytes]:
    """Patients whose names have all words of ``text``, or all of it however it is spaced."""
    text = text.encode(errors="replace").decode()  # a terminal may pass on broken characters
    keys = [f"w{word}" for word in sorted(words_of(text))][:PAGE]
    one = f"SELECT patient FROM {_KEYS} key = ?"
    sql = " INTERSECT ".join([one] * len(keys)) + f" UNION {one}"
    rows = views.query(NAMES, sql, (*keys, f"j{joined(text)}")) if keys else []
    return [patient for (patient,) in rows]


def sounding_so(views: Views, sound: str) -> list[bytes]:
    """Patients in whose names a word has this sound."""
    sql = f"SELECT patient FROM {_KEYS} key = ?"
    return [patient for (patient,) in views.query(NAMES, sql, (f"={sound}",))]


def ending_so(views: Views, digits: str) -> list[bytes]:
    """Patients with a telephone number that ends in these digits."""
    sql = f"SELECT patient FROM {_KEYS} key = ? LIMIT ?"
    return [patient for (patient,) in views.query(NAMES, sql, (_phone_key(digits), COUNTED_MAX))]


def names_of(views: Views, patients: Sequence[bytes]) -> dict[bytes, KnownNames]:
    """The names of those of some hundred patients who have been read, unless they are long."""
    rows = _of_each(views, "names", patients)
    return {patient: _KNOWN.decode(raw) for patient, raw in rows if raw}


def copies_of(node: RecordAccess, patients: Sequence[bytes]) -> dict[bytes, Copy]:
    """The details of those of some hundred patients of whom the view has a copy."""
    rows = _of_each(node.views, "details, source", patients)
    return {patient: copy_of(node, patient, raw, source) for patient, raw, source in rows if raw}


def _of_each(views: Views, columns: str, patients: Sequence[bytes]) -> list[Row]:
    marks = ", ".join("?" * len(patients))
    sql = f"SELECT patient, {columns} FROM name_written WHERE patient IN ({marks})"
    return views.query(NAMES, sql, patients) if patients else []


def born_since(views: Views, day: str) -> list[bytes]:
    """Patients who can be born on a day (``YYYY-MM-DD``) or later."""
    sql = """SELECT patient FROM name_written
        WHERE birth != '' AND birth >= substr(?, 1, length(birth))"""
    return [patient for (patient,) in views.query(NAMES, sql, (day,))]


def sharing_most(views: Views, person: Person) -> list[bytes]:
    """Patients who may be ``person``, by how much they share with it."""
    votes: Counter[bytes] = Counter()
    sql = f"SELECT patient FROM {_KEYS} key = ? LIMIT ?"
    for block in blocks_of(person):
        people = views.query(NAMES, sql, (f"~{block}", BLOCK_MAX + 1))
        votes.update(patient for (patient,) in people if len(people) <= BLOCK_MAX)
    return sorted(votes, key=lambda patient: (-votes[patient], patient))
