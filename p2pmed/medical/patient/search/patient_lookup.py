"""A patient as people name one: by the first digits, by the number on the card, or by name.

Rule of this file: one patient or a question. Whatever several fit is refused with their digits, and
nobody is chosen for being likelier. Part of a name opens the only record that it fits, and says
whose it is; it writes into none, for the person may not be registered yet. Names are looked up
among those whom this device may read, and told like any search (``audit.search``); no message holds
a name.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import DecodeError, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import DIGITS_MIN
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.patient.search.names import NAMES, joined, names_in, words_of
from p2pmed.medical.record.access.people import entries_of_histories
from p2pmed.medical.record.access.visitor_records import listed_as
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.request import changed_request, current_request
from p2pmed.sentences import say, say_count
from p2pmed.values import Redacted
from p2pmed.wire.typed_codes import read_digits, read_hex, read_number

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.cards import Cards
    from p2pmed.medical.patient.search.service import Search

    class _NamingContext(Records, Protocol):
        cards: Cards
        search: Search


HEX: Final = frozenset("0123456789abcdef")
SHOWN_MAX: Final = 5
LISTED_MAX: Final = 20
"""Of those who fit, by name: for the person who has to choose."""
LOOKED_THROUGH_MAX: Final = 5_000
"""Unread patients for whose names a command waits: the mesh's index may lack the newest. While
more are unread, that index proposes them, or says that there is none.
"""
INDEXED_MAX: Final = 100
WORD_CHARS_MAX: Final = 7
"""Letters alone are a name up to here, though Adel, Alice and Leila can be read as digits, too: in
a large place some patient's number begins so. Longer ones name nobody by luck.
"""
HINT: Final = "`p2pmed patient list` shows everybody here"


class _Named(Redacted, kw_only=True):
    raw: bytes
    whole: bool


@contextlib.contextmanager
def naming_patient() -> Iterator[list[dict[str, str]]]:
    """While the block runs, which only reads, part of a name is enough: whoever asks is told by the
    list whom it found.
    """
    found: list[dict[str, str]] = []
    with changed_request(found=found):
        yield found


def _digits_in(text: str) -> str:
    """Without the check letter, where a page has shown her number with one."""
    return read_number(text) or read_hex(text)


async def named_patient(node: _NamingContext, text: str) -> bytes:
    """The pseudonym of the patient whom ``text`` names. Raises ``Invalid`` or ``NotFound``."""
    digits = _digits_in(text)
    is_number = len(digits) > WORD_CHARS_MAX or any(map(str.isdecimal, text))
    numbered = dict.fromkeys(
        [*_by_digits(node.desk, digits), *_by_card(node, text)] if is_number else ()
    )
    named: dict[bytes, _Named] = {}
    if not numbered and any(char.isalpha() for char in text):
        named = await _by_name(node, text)
    found = list(numbered or sorted(named, key=lambda each: listed_as(node, each) != each))
    is_whole = all(each.whole for each in named.values())
    if len({frozenset(linked_pseudonyms(node.state(), patient)) for patient in found}) == 1:
        if is_whole:
            return found[0]
        if (reported := current_request().found) is not None:
            who = describe_person(named[found[0]].raw, clinic_today(node).isoformat())
            reported.append({"patient": found[0].hex(), **who})
            return found[0]
    if found:
        several = [patient.hex()[:12] for patient in found]
        more = ", ..." if len(several) > SHOWN_MAX else ""
        count, shown = say_count(len(found), "patient"), ", ".join(several[:SHOWN_MAX]) + more
        raise Invalid(
            say("that matches {0}: {1}", count, shown)
            if is_whole
            else say("that is part of the name of {0}: {1}", count, shown),
            hint=say("type the first digits of the right patient's number; {0}", say(HINT)),
            patients=found[:LISTED_MAX],
            code="ambiguous",
        )
    if len(digits) < DIGITS_MIN and set(digits) <= HEX:
        raise Invalid.of(
            "patient", "at least {0} digits of its number are needed", DIGITS_MIN, hint=HINT
        )
    raise _nobody(node, is_hex=is_number and set(digits) <= HEX)


def _nobody(node: Records, *, is_hex: bool) -> NotFound:
    if node.desk.asking.awaits_records:
        return NotFound(
            "this laptop replaces a lost one, whose records have not arrived yet",
            hint=(
                "she may already be registered: begin her visit with her card, using `p2pmed "
                "patient treat`"
            ),
            code="records-awaited",
        )
    return NotFound(
        say(
            "{0}no patient that this computer may read has that name",
            say("no number of a patient begins so, and ") if is_hex else "",
        ),
        hint=say(
            "type the first digits of the patient's number, the card number, or the full name; {0}",
            say(HINT),
        ),
        code="unknown-patient",
    )


def _by_digits(desk: Desk, digits: str) -> list[bytes]:
    if len(digits) < DIGITS_MIN or not set(digits) <= HEX or len(digits) > 32:
        return []
    start = bytes.fromhex(digits[: len(digits) // 2 * 2])
    known = (start + rest for rest, _ in PATIENT_TABLE.scan(desk.state(), start))
    return [patient for patient in known if patient.hex().startswith(digits)]


def _by_card(node: _NamingContext, text: str) -> list[bytes]:
    with contextlib.suppress(DecodeError):
        return [row.patient for _, row in node.cards.by_number(read_digits(text))]
    return []


async def _by_name(node: _NamingContext, text: str) -> dict[bytes, _Named]:
    """Patients whose name has all these words, in any order."""
    if await node.views.refresh(NAMES, patience_s=0) > LOOKED_THROUGH_MAX:
        # Indexing would write pseudonyms beside whatever the command then writes.
        searched = await node.search._patients(
            name=text, limit=INDEXED_MAX, beginnings=False, indexing=False
        )
        known, more = [each.patient for each in searched.patients], searched.more
        known += node.search._indexing.newcomers()
    else:
        known = await node.search._called(text)
        more = len(known) > INDEXED_MAX
    if more:
        raise Invalid("too many patients have that name", hint=HINT, code="ambiguous")
    return await _fitting(node, known, text)


@reads_to("list")
async def _fitting(node: Records, patients: Iterable[bytes], text: str) -> dict[bytes, _Named]:
    histories = node.people.lives(patients)
    found: dict[bytes, _Named] = {}
    async with node.reader.reading(entries_of_histories(histories)):
        for patient, history in histories.items():
            await yield_to_loop()  # votes must not wait for a name
            raw = await node.people.whole(history)
            names: list[str] = await node.desk.by_size(len(raw or b""), list, names_in(raw))
            for name in names:
                whole = _is_whole(name, text)
                if raw and has_words(name, text):
                    before = patient in found and found[patient].whole
                    found[patient] = _Named(raw=raw, whole=whole or before)
    return found


def has_words(name: str, text: str) -> bool:
    """Whether ``text`` is ``name`` or some of its words, as they are written."""
    return _is_whole(name, text) or words_of(text) <= words_of(name)


def begins_so(name: str, text: str) -> bool:
    """Whether each word of ``text`` begins one of ``name``, as they are written."""
    return all(any(word.startswith(each) for word in words_of(name)) for each in words_of(text))


def _is_whole(name: str, text: str) -> bool:
    return words_of(text) == words_of(name) or joined(text) == joined(name)
