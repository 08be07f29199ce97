"""This device's HL7 v2 sources, the queue of acknowledged messages, and those that wait.

A message is sealed to the device's key: it can be stored while the node is locked, and opens only
in a session.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, Literal

import msgspec

from p2pmed.functions.hooks import Erased
from p2pmed.functions.local import LocalTable
from p2pmed.medical.care.inbox import InboxUrgency
from p2pmed.medical.exchange.intake.rows import QUEUE, SOURCES
from p2pmed.medical.patient.importing import (
    JOURNAL,
    PREFIX,
    TIE,
    ImportAnswers,
    ImportJournal,
    by_details,
    journal_key,
    json_of,
    names_in,
    people_in,
)
from p2pmed.medical.patient.importing import erase as erase_journal
from p2pmed.medical.record.access.device_box import open_here, seal_here
from p2pmed.values import Redacted, Value, field, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals import Referral
    from p2pmed.medical.context import Records
    from p2pmed.world import Disk

ABOUT: Final = LocalTable(b"intake.a", erased="hook")
"""By its number in ``QUEUE``, whom a message is ``About``."""
EARLIER: Final = LocalTable(b"intake.e", erased="entry")
"""The sent reports in the format of 0.5.0, keyed as ``REPORTS``; it is only read."""
REPORTS: Final = LocalTable(b"intake.r", erased="entry")
"""Sent reports, sealed: a source, a number and its ``ReportRow``. Key: pseudonym, keyed hash."""
MOVES: Final = LocalTable(b"intake.m", erased="patient")
"""Each unfinished ``Move``, sealed. Key: a pseudonym and a random number."""
WAITING: Final = LocalTable(b"intake.w", erased="hook")
"""By its id, the ``Header`` of a message that waits for a person."""
HELD: Final = LocalTable(b"intake.h", erased="hook")
"""By the same id, the sealed ``Message``."""
MESSAGES_MAX: Final = 20_000
BYTES_MAX: Final = 512 * 1024 * 1024
"""Of queued and waiting messages together."""
REFUSED_MAX: Final = 1_000
"""The most broken messages that are kept; as many again are kept of unsupported types."""
HELD_BYTES_MAX: Final = 16 * 1024 * 1024
FHIR_DOOR: Final = "FHIR"
"""The source of what was sent to the FHIR server."""
CONTEXT: Final = b"intake"


class Source(Value, kw_only=True):
    """A system that sends HL7 v2."""

    name: str
    """The name that ``import source`` gave it."""
    port: int = 0
    """The port on which its MLLP messages are taken."""
    host: str = "127.0.0.1"
    """The address on which that port listens."""
    allow: tuple[str, ...] = ()
    """The addresses from which it may connect."""
    folder: str = ""
    """The folder that is watched for its files."""
    charset: str = ""
    """The character set of messages that name none."""
    zone: str = ""
    """The time zone of times that have none."""
    numbers: str = ""
    """The identifier system of its patients' numbers."""
    authority: str = ""
    """The assigning authority of those numbers."""
    codes: tuple[str, ...] = ()
    """What its local codes stand for."""
    analyser: bool = False
    """Whether it is an analyser, which never registers a patient."""
    own: bool = True
    """Whether it is this facility's own system."""
    both_acks: bool = False
    """Whether it waits for ``AA`` after ``CA``, if MSH-15 and MSH-16 ask for both."""


class Message(Redacted, kw_only=True):
    """What came, and what people have said about it."""

    format: Literal["hl7", "fhir", "file", "move"]
    source: str
    """The name of an HL7 source, or of a file."""
    raw: bytes
    """The message; for the format ``file``, a ``RefusedFile``; for ``move``, a ``Move``."""
    came_ms: int
    answers: ImportAnswers = field(default_factory=ImportAnswers)
    person: bytes = b""
    """The FHIR Patient in question."""
    why: str = ""
    lines: tuple[str, ...] = ()
    """What it says, the gravest first."""
    filed_for: bytes = b""
    """Of an item of ``strays.py``: the registration that has the reports. It keeps no ``raw``."""


class About(Value, kw_only=True):
    """Whom a sealed message is about, for an erasure on a locked node."""

    patients: tuple[bytes, ...] = ()
    leads: tuple[bytes, ...] = ()
    """The journal's rows for its numbers, which may lead to a patient later."""
    details: tuple[bytes, ...] | None = None
    """Its rows for these with its name and birth date; empty if it has neither."""
    is_doubted: bool = False
    """Whether a patient was erased who had its number, and is not known to have its details."""


class Header(Value, kw_only=True):
    """What is known of a waiting message without opening it."""

    came_ms: int
    size: int
    candidates: tuple[bytes, ...]
    about: About = field(default_factory=About)
    gravity: InboxUrgency = InboxUrgency.UNCOMPARED
    unlike: tuple[bytes, ...] = ()
    """Patients who have its number and other details."""
    is_refused: bool = False
    is_split: bool = False
    """Whether the message is about one person; 0.5.0 kept one about several whole."""
    is_open: bool = False
    """Whether likely patients are searched for it, beside the ``candidates``."""
    filed_for: bytes = b""
    is_move: bool = False
    """Whether it is an item of ``unsure.py``."""


def waiting_gravities(disk: Disk) -> list[str]:
    """How grave each waiting message is."""
    return [msgspec.msgpack.decode(raw, type=Header).gravity for _, raw in WAITING.rows(disk)]


def untied_referrals(node: Records, referrals: Iterable[Referral]) -> dict[bytes, bytes]:
    """Map each referred patient without a local medical record number to one active referral."""
    disk, lent = node.desk.disk, node.opener.lent_records
    missing = (each for each in referrals if not JOURNAL.get(disk, TIE + each.patient))
    return {each.patient: each.id for each in missing if each.id in lent.received(each.patient)}


def takes_hl7(disk: Disk) -> bool:
    """Whether this computer is configured to receive HL7 v2 messages, or has imported any."""
    return any(each.first(disk, 1) for each in (SOURCES, REPORTS, EARLIER))


def erase(erased: Erased) -> None:
    """Remove a patient from the incoming-message queue when her data is erased.

    Her messages are deleted, and she is dropped as a candidate match of others.
    """
    disk, patient = erased.disk, erased.patient
    if not erased.wholly:
        for name, raw in list(WAITING.rows(disk)):  # ``strays.py`` reads their lines again
            if msgspec.msgpack.decode(raw, type=Header).filed_for == patient:
                HELD.put(disk, name, None)
        return

    def others(patients: tuple[bytes, ...]) -> tuple[bytes, ...]:
        return tuple(each for each in patients if each != patient)

    def lead_to_her(leads: Iterable[bytes]) -> bool:
        rows = (JOURNAL.get(disk, each.removeprefix(PREFIX)) or b"" for each in leads)
        return any(patient in people_in(each) for each in rows)

    def is_meant(about: About) -> bool:
        return patient in about.patients or lead_to_her(about.leads)

    def fits(about: About) -> bool:
        """Whether a queued message's demographics are consistent with the patient being erased."""
        return about.details == () or lead_to_her(about.details or ())

    for name, raw in list(WAITING.rows(disk)):
        header = msgspec.msgpack.decode(raw, type=Header)
        is_unlike = not fits(header.about) if header.is_refused else patient in header.unlike
        if is_meant(header.about) and not is_unlike:
            WAITING.put(disk, name, None)
            HELD.put(disk, name, None)
        elif patient in (*header.candidates, *header.about.patients):
            about = replace(header.about, patients=others(header.about.patients))
            header = replace(header, candidates=others(header.candidates), about=about)
            WAITING.put(disk, name, msgspec.msgpack.encode(header))
    for number, raw in list(ABOUT.rows(disk)):
        if not is_meant(about := msgspec.msgpack.decode(raw, type=About)):
            continue
        if fits(about):
            ABOUT.put(disk, number, None)
            QUEUE.put(disk, number, None)
        else:
            about = replace(about, patients=others(about.patients), is_doubted=True)
            ABOUT.put(disk, number, msgspec.msgpack.encode(about))


def erase_imports(erased: Erased) -> None:
    """Erase messages before the import's journal, which tells whose they are."""
    erase(erased)
    erase_journal(erased)


class Store:
    """Reads and stages the rows; they are durable after ``desk.flush``."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._queued = {int.from_bytes(key): len(raw) for key, raw in QUEUE.rows(node.desk.disk)}
        self._next = max(self._queued, default=0) + 1
        self._queued_bytes = sum(self._queued.values())
        self._waiting: tuple[int, int] | None = None
        self._refused: Counter[bool] | None = None

    def sources(self) -> dict[str, Source]:
        """By name."""
        rows = SOURCES.rows(self._node.desk.disk)
        return {name.decode(): msgspec.msgpack.decode(raw, type=Source) for name, raw in rows}

    def set_source(self, name: str, source: Source | None) -> None:
        """Add, replace or remove one."""
        raw = msgspec.msgpack.encode(source) if source else None
        SOURCES.put(self._node.desk.disk, name.encode(), raw)

    def has_space(self, size: int) -> bool:
        """Whether another message of this size fits."""
        if self._waiting is None:
            sizes = [each.size for _, each in self.waiting()]
            self._waiting = len(sizes), sum(sizes)
        count, held = self._waiting
        return count + self.queued < MESSAGES_MAX and held + self._queued_bytes + size <= BYTES_MAX

    def has_space_for_refused(self, size: int, *, is_other: bool) -> bool:
        """Whether the review queue has space for one more rejected message of this size.

        ``is_other`` marks a message of an unsupported type, which has a quota of its own.
        """
        if self._refused is None:
            headers = (each for _, each in self.waiting() if each.is_refused)
            self._refused = Counter(each.gravity is InboxUrgency.OTHER for each in headers)
        return self._refused[is_other] < REFUSED_MAX and self.has_space(size)

    def recount(self) -> None:
        """Forget the cached counts of waiting messages, after rows were deleted."""
        self._waiting = self._refused = None

    # --- the queue ----------------------------------------------------------------------------

    @property
    def queued(self) -> int:
        """How many messages are not imported yet."""
        return len(self._queued)

    def about(self, person: bytes) -> About:
        """Whom a FHIR Patient means by its numbers, or else by name and birth date."""
        journal = ImportJournal(self._node.desk.disk, journal_key(self._node.keys.signing_seed))
        names = names_in(members := json_of(person or b"{}"))
        names = [e for e in names if "identifier=" in e or "identifier" not in members]
        patients = tuple(each for name in names for each in journal.referred(name))
        leads, details = (
            tuple(row for row, _ in journal.leads(e, b"")) for e in (names, by_details(members))
        )
        return About(patients=patients, leads=leads, details=details)

    def push(self, sealed: bytes, person: bytes) -> None:
        """Queue a sealed message about a FHIR Patient."""
        about = msgspec.msgpack.encode(self.about(person))
        ABOUT.put(self._node.desk.disk, self._next.to_bytes(8), about)
        QUEUE.put(self._node.desk.disk, self._next.to_bytes(8), sealed)
        self._queued[self._next], self._next = len(sealed), self._next + 1
        self._queued_bytes += len(sealed)

    def oldest(self) -> tuple[int, bytes]:
        """The number and the sealed message at the head of the queue, which is empty if erased."""
        number = next(iter(self._queued))
        return number, QUEUE.get(self._node.desk.disk, number.to_bytes(8)) or b""

    def is_doubted(self, number: int) -> bool:
        """Whether it is uncertain if a queued message is about a patient whose data was erased.

        It has her number, and may be another person's.
        """
        raw = ABOUT.get(self._node.desk.disk, number.to_bytes(8))
        return bool(raw and msgspec.msgpack.decode(raw, type=About).is_doubted)

    def pop(self, number: int) -> None:
        """It is imported, or waits."""
        QUEUE.put(self._node.desk.disk, number.to_bytes(8), None)
        ABOUT.put(self._node.desk.disk, number.to_bytes(8), None)
        self._queued_bytes -= self._queued.pop(number)

    # --- what waits ---------------------------------------------------------------------------

    def id_of(self, message: Message) -> bytes:
        """The same for the same bytes from the same source."""
        key, source = journal_key(self._node.keys.signing_seed), message.source.encode()
        named = source + b"\0" if message.format == "hl7" else b""
        return blake2b(message.filed_for or named + message.raw, key=key, digest_size=16).digest()

    def waiting(self) -> Iterator[tuple[bytes, Header]]:
        """Ids and headers, the gravest first, and of these the oldest."""
        rows = WAITING.rows(self._node.desk.disk)
        found = [(name, msgspec.msgpack.decode(raw, type=Header)) for name, raw in rows]
        return iter(sorted(found, key=lambda each: (each[1].gravity.rank, each[1].came_ms)))

    def held(self, name: bytes) -> bytes | None:
        """The sealed message of this id, if it waits."""
        return HELD.get(self._node.desk.disk, name)

    def hold(self, name: bytes, header: Header, sealed: bytes) -> None:
        """Let a message wait."""
        disk = self._node.desk.disk
        is_new = not WAITING.get(disk, name)
        if self._waiting and is_new:
            self._waiting = self._waiting[0] + 1, self._waiting[1] + header.size
        if self._refused is not None and is_new and header.is_refused:
            self._refused[header.gravity is InboxUrgency.OTHER] += 1
        WAITING.put(disk, name, msgspec.msgpack.encode(header))
        HELD.put(disk, name, sealed)

    def release(self, name: bytes) -> None:
        """A message waits no longer, if it did."""
        if WAITING.get(disk := self._node.desk.disk, name):
            WAITING.put(disk, name, None)
            HELD.put(disk, name, None)
            self.recount()

    # --- sealing ------------------------------------------------------------------------------

    def sealed(self, message: Message) -> bytes:
        """A message that only a session on this device opens."""
        return seal_here(self._node, msgspec.msgpack.encode(message), CONTEXT)

    def opened(self, sealed: bytes) -> Message | None:
        """``None`` if its key is gone, or it is damaged. Raises ``Locked``."""
        raw = open_here(self._node, sealed, CONTEXT)
        return msgspec.msgpack.decode(raw, type=Message) if raw else None
