"""What a village asks its county about, and what the county's lookup may use to answer.

A *topic* is a function that reads the county's state about one thing. The county runs it, and
returns every row and transaction that it read. The village then runs its own query on those rows,
and so gets the county's result without executing another place's transactions.
Byte-exact: ``spec/questions.md``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final, Protocol, TypeAlias

from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.state import Readable, Verdict, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.county_requests import ROWS_MAX, names_in
from p2pmed.wire import cbor
from p2pmed.wire.codec import Wire

ROWS: Final = "rows"
"""The topic of a ``Thing`` that names none."""
RESULT: Final = b"\x00?"
"""Begins the keys of what a topic worked out; no ledger has such a row."""


class QuestionState(Protocol):
    """The county's state for one question. All that is read through it goes into the answer."""

    state: Readable
    """These rows take the place of the village's."""
    general: Readable
    """For rows that a village also gets by the county's own log, such as recalls. They take the
    place of the village's only while the answer is recent."""
    unrecorded: Readable
    """For searching: what is read here is not sent."""

    def entry(self, entry_id: bytes) -> Entry | None:
        """Send a transaction, with its verdict and its author."""

    def find(self, entry_id: bytes) -> tuple[Entry | None, Wire | None]:
        """For searching: a transaction and its body. They are not sent."""

    def about(self, subject: bytes) -> list[Entry]:
        """Send all transactions of a subject."""

    def place_of(self, device: bytes) -> str:
        """Send a device's row; returns its place, or empty."""

    def place_with(self, key: bytes) -> str:
        """The place of the device or facility whose encryption key has this id; or empty."""

    def concerns(self, place: str, until_ms: int = 0) -> None:
        """Mark a facility as a data source, so the query result can say when it last synced.

        The facility is one that can write about the answer's subject.
        """

    @property
    def has_gaps(self) -> bool:
        """Whether any place has a gap; ``could_write`` is needless otherwise."""

    def could_write(self, place: str, subject: bytes, since_ms: int, until_ms: int = 0) -> None:
        """Note when a place could write about a patient: only its gaps of that time concern her."""

    def only_if_named(self, place: str, *papers: bytes) -> None:
        """Ignore a place's gaps that name patients, unless they mark one of these subjects."""

    def endings(self, subject: bytes) -> Iterator[tuple[Entry, Wire | None]]:
        """For searching: the transactions that end a right to a subject. They are not sent."""

    def knows(self, kind: str) -> bool:
        """Whether the answering ledger's rules have a transaction type."""

    def dealt_with(self, gaps: Iterable[tuple[str, int]]) -> None:
        """Only these gaps, each by its place and end, no longer date the answer.

        Without this call, a gap ends for the thing when somebody writes about it again.
        """

    def result(self, key: bytes, value: bytes) -> None:
        """Send something that is no row of the state; it is read under ``RESULT + key``."""

    def verdict(self, entry: Entry) -> Verdict:
        """The county's verdict on a transaction, which may be provisional."""

    def verdict_in(self, first: Entry, wanted: Entry, view: View) -> Verdict | None:
        """The verdict on ``wanted`` of the ledger that ``first`` was written for, once it has one.

        Both have one subject, and ``view`` is the state as ``first`` left it.
        """

    def written_at(self, place: str, kind: str) -> Iterator[Wire | None]:
        """For searching: the bodies of one type that a place has written. They are not sent."""

    def after_revocation(self, device: bytes, kind: str) -> Iterator[Entry]:
        """List a device's transactions of one type that arrived after it was revoked.

        They are only for searching, and are not sent with the answer.
        """

    def revoked_authors(self, subject: bytes) -> set[bytes]:
        """The revoked devices that wrote transactions about ``subject``, such as a patient."""

    def written_by(self, entry: Entry) -> Iterator[bytes]:
        """The keys of the rows that a transaction writes."""


Topic: TypeAlias = Callable[[QuestionState, Sequence[bytes]], None]


def question_of(thing: Thing) -> tuple[str, tuple[bytes, ...]]:
    """The topic and arguments that travel to the county."""
    if thing.topic:
        return thing.topic, thing.arguments
    return ROWS, (thing.subject, thing.signer, *thing.keys)


def look_up_rows(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """The rows under some keys, what they name, and the transactions of a subject."""
    subject, signer, *keys = arguments
    lookup.concerns(lookup.place_of(signer))
    for entry in lookup.about(subject) if subject else ():
        lookup.concerns(lookup.place_of(entry.author))
    for key in keys:
        for _, raw in islice(lookup.state.scan(key), ROWS_MAX):
            for name in names_in(cbor.decode(raw)):
                named = lookup.entry(name)
                lookup.concerns(lookup.place_of(named.author if named else name))
