"""What a function may ask of a node: the whole of it, so that a test can stand in.

Rule: a function's ``service.py`` sees a ``Desk`` and never a node. It reads the state, finds what
people name, and writes transactions; how these are kept, sent and ordered is not its business.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import TYPE_CHECKING, Any, ClassVar, Protocol, TypeVar

from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.engine import Entropy
    from p2pmed.functions.as_of import AsOf
    from p2pmed.functions.calendars import Calendar
    from p2pmed.functions.change_readers import ChangeNotifier, UnreadEntries
    from p2pmed.functions.receipts import Receipt
    from p2pmed.functions.views import Views
    from p2pmed.identity.persons import PersonKeys
    from p2pmed.identity.sealing import BoxSecret
    from p2pmed.kinds.listed_places import Listed
    from p2pmed.kinds.shown_things import Thing
    from p2pmed.kinds.tables import Table
    from p2pmed.ledger.state import Readable, VerdictStatus
    from p2pmed.ledger.transaction import Entry
    from p2pmed.wire.codec import Wire
    from p2pmed.world import Disk

__all__ = ["Clinical", "Days", "Desk", "Device", "Library", "OwnRecord", "Rows"]

T = TypeVar("T")
RowT = TypeVar("RowT", bound="Wire")


class Clinical(Protocol):
    """Anything that can be submitted as a record about a patient."""

    @property
    def patient(self) -> bytes:
        """The pseudonym, 16 bytes."""

    def to_fhir(self) -> bytes:
        """One FHIR R4 resource as JSON."""


class OwnRecord(Protocol):
    """A value of a dataclass that ``@record_type`` has declared."""

    __dataclass_fields__: ClassVar[dict[str, Any]]


class Device(Value):
    """A member's device, for people."""

    device: bytes
    name: str | None
    """The device's name."""
    place: str | None


class Adoptee(Value):
    """A facility of an adopted village; without a ``desk``, a village of which none is known."""

    desk: Desk | None = None
    """Of the county's home in that village's network."""
    place: str = ""
    """As that network names it."""
    device: bytes = b""
    treats: bool = True
    """Whether it is a clinic or hospital that is not revoked, so that its report is awaited."""


class Days(Protocol):
    """The clinic's days, counted from 1970: they begin at the village's midnight."""

    @property
    def calendar(self) -> Calendar:
        """In which its people write dates."""

    def this_day(self) -> int:
        """The day now."""

    def must_be_sure(self) -> None:
        """Raises ``ConfigError`` while today's date is in doubt."""

    def begins_ms(self, day: int) -> int:
        """When a day begins, in milliseconds since 1970 (UTC)."""

    def clock_ms(self, day: int, minute: int) -> int:
        """When the clocks there show ``minute`` of a day, in milliseconds since 1970."""

    def begun(self, moment_ms: int) -> int:
        """Which day begins at that moment: here, by UTC, or in a zone not far away."""


class Rows(Protocol):
    """A SQLite database, within one transaction."""

    def execute(self, statement: str, values: Sequence[Any] = (), /) -> Any:
        """The rows that a statement gives."""

    def executemany(self, statement: str, values: Iterable[Sequence[Any]], /) -> Any:
        """Carry out a statement for each of ``values``."""


class Library(Protocol):
    """Reference works that this device keeps for itself: public data, and no part of a ledger."""

    changes: int
    """How often it was written since the node started."""

    @property
    def is_there(self) -> bool:
        """Whether anything was ever loaded."""

    async def read(self, work: Callable[[Rows], T]) -> T:
        """What ``work`` returns; it runs in a thread."""

    async def write(self, work: Callable[[Rows], T]) -> T:
        """As ``read``, with all that ``work`` changes, or nothing of it."""

    def close(self) -> None:
        """Close its file."""


class CountyQueries(Protocol):
    """Whether a card, paper or pack from another place can be judged here
    (``node/county_questions.py``)."""

    async def ask(self, thing: Thing, *, force: bool = False) -> bool:
        """Ask the county about it, and wait some seconds for the answer; ``is_checked``."""

    def is_checked(self, thing: Thing) -> bool:
        """Whether this node knows all that the county knew of it when it was shown."""

    def holds_all(self, *topics: bytes) -> bool:
        """Whether all that other places wrote is here: under these topics, or under any."""

    async def fetch_all(self, *topics: bytes) -> None:
        """Have the county send all under these topics from now on; wait if it is on the line."""

    async def fetch_devices(self, place: str) -> None:
        """Have the county send a listed place's devices; wait if it is on the line."""

    def is_foreign(self, place: str | None) -> bool:
        """Whether a place, or an unknown one, writes into another ledger than this node's."""

    @property
    def has_own_gap(self) -> bool:
        """Whether entries of a lost or restored computer of this place may be missing."""

    def silent_since(self, place: str, moment_ms: int) -> tuple[str, ...]:
        """Name a facility's other computers whose entries up to a moment may not all be here."""

    def with_own_gaps(self, dated: AsOf, thing: Thing) -> AsOf:
        """Add the gaps of this place's lost or restored computers that concern ``thing``."""

    def losses_under(self, office: str, since_ms: int) -> AsOf:
        """Name the periods in which records may be missing because a laptop was lost or restored.

        It covers the facilities at or below the place ``office``, from ``since_ms`` on.
        """

    def as_of(self, thing: Thing) -> AsOf:
        """Whose word it is that this node knows about it, and of which date."""

    def reading(self, thing: Thing | None) -> AbstractContextManager[AsOf]:
        """A block in which ``desk.state()`` has the county's rows about it; write nothing in it."""

    def result(self, thing: Thing, key: bytes) -> bytes | None:
        """What the county's lookup worked out about it; ``None`` without an answer."""

    def writing(self, thing: Thing) -> AbstractAsyncContextManager[list[Receipt]]:
        """A block that writes about it; what it appends is judged on the county's rows."""


class Desk(Protocol):
    """What a function's service may use of its node: the state, look-ups, and ``submit``."""

    @property
    def key(self) -> bytes:
        """This device's key."""

    @property
    def days(self) -> Days:
        """Date conversions in the clinic's calendar and time zone."""

    @property
    def disk(self) -> Disk:
        """This device's database, which the methods of a ``LocalTable`` take."""

    def state(self) -> Readable:
        """The ledger's current state, including transactions that are not final yet."""

    def find_held_back(self, entry_id: bytes) -> Entry | None:
        """A transaction that ``state`` reflects, and that still waits on this device."""

    def refuse_unknown(self, patient: bytes) -> None:
        """Internal: raise ``NotFound`` if nobody has this pseudonym, as far as is known here."""

    def refuse_erased(self, patient: bytes) -> None:
        """Raises ``Denied`` if all of this patient was erased."""

    async def prepare_preview(self, patient: bytes) -> None:
        """Internal: preload what a form needs to warn that typed text will be confidential.

        The preview itself is synchronous.
        """

    async def catch_up(self) -> None:
        """Bring the provisional state up to date in small steps, without blocking other tasks."""

    def now_ms(self) -> int:
        """The current time against which expiry is judged, in milliseconds since 1970."""

    @property
    def asking(self) -> CountyQueries:
        """At a village that holds its own part: asks the county about what is shown here."""

    def listed_places(self) -> Mapping[str, Listed]:
        """At a village that holds its own part: the other places that its county lists."""

    def places(self) -> set[str]:
        """Every place of a member that is known here, or that the county lists."""

    def news_ms(self) -> int | None:
        """The time of the newest block, in milliseconds since 1970; ``None`` without a ledger."""

    def unconfirmed_since_ms(self) -> int | None:
        """The last trusted time, if the clock has jumped weeks ahead and nobody has confirmed the
        date.
        """

    def neighbours_ms(self) -> int | None:
        """Most peers' time, if this machine's clock differs from it by more than a day."""

    @property
    def has_peers(self) -> bool:
        """Whether any device is connected."""

    @property
    def decides_alone(self) -> bool:
        """Whether this device's ledger makes entries final without any other device."""

    async def is_up_to_date(self, *, anyway: bool = False) -> bool:
        """Whether this device was not restored, or has caught up since; ``anyway`` says it has."""

    @property
    def is_restoring(self) -> bool:
        """Whether this seat was restored, and has yet to take in what its database has."""

    @property
    def lacks_keys(self) -> bool:
        """Whether ``lacks_key`` may be true of any transaction."""

    def lacks_key(self, entry: Entry) -> bool:
        """Whether a transaction is here without its key, though nobody erased it."""

    def own_accounts(self, *, backwards: bool = False) -> Sequence[Iterable[Entry]]:
        """The entries of this device's accounts logs, the oldest log first."""

    def is_judged_elsewhere(self, device: bytes) -> bool:
        """Whether a device belongs to another mesh, whose ledger decides its transactions."""

    def find(self, entry_id: bytes) -> Entry | None:
        """A transaction by its id, or ``None`` if it is not here."""

    def is_in_logs(self, entry_id: bytes) -> bool:
        """Whether a transaction came with its log, and not only as the county's answer."""

    def body(self, entry: Entry) -> Wire | None:
        """The typed body of a transaction."""

    def receipt(self, entry_id: bytes) -> Receipt:
        """The ``Receipt`` that tracks a transaction stored on this node."""

    def verdict_status(self, entry: Entry) -> VerdictStatus:
        """Return whether this ledger applied a transaction, rejected it, or does not judge it."""

    @property
    def network(self) -> bytes:
        """The network's id."""

    def must_know(self, bodies: Iterable[Wire]) -> None:
        """Raise ``ConfigError`` if the ledger's current rules lack the type of one of them."""

    def knows(self, kind: str, version: int) -> bool:
        """Whether the ledger's current rules know a transaction type.

        A mesh that was not updated may not, and would refuse it permanently.
        """

    def ring(self, patient: bytes) -> Any:
        """The patient's ``KeyRing`` that this device may use now. Raises ``Denied`` without one."""

    def secrets(self) -> Mapping[bytes, BoxSecret]:
        """The X25519 secret keys of this device and its facility, by key id; usable but not
        readable.
        """

    async def submit(
        self, body: Wire, *, patient: bytes = b"", refs: Iterable[bytes] = ()
    ) -> Receipt:
        """Write a transaction; durable on return. Raises ``InvalidTransaction``."""

    async def submit_all(self, bodies: Sequence[Wire]) -> Sequence[Receipt]:
        """Write transactions that name no patient and follow nothing, many to a commit."""

    async def patient(self, text: str) -> bytes:
        """Resolve typed text to one patient's pseudonym.

        Raises ``ConfigError`` unless exactly one fits.
        """

    @property
    def entropy(self) -> Entropy:
        """The source of randomness for keys and encryption."""

    def readers_at(self, place: str) -> list[bytes]:
        """The X25519 public keys of a facility, or of its devices; empty if none is known here."""

    def reader(self, text: str) -> bytes:
        """Resolve a device's name, or a facility (``place:shan/mu``), to its encryption key."""

    def facility(self, text: str) -> str:
        """Resolve a facility's path (``shan/mu``), or a device's name, to the facility's path."""

    def record(self, text: str, patient: bytes = b"") -> bytes:
        """Resolve the first digits of an id to a transaction; of ``patient``, if given."""

    async def hand(self, card: str, pin: str) -> Any:
        """Unlock a patient's own keys by card and PIN. Raises ``Locked``, ``ConfigError``."""

    async def fetch_ward(self, card: Any, text: str) -> None:
        """Internal: ask the county for a patient, by first digits, whom the card speaks for."""

    async def person(self, file: str, passphrase: str) -> PersonKeys:
        """A person's keys from a file on the node's machine. Raises ``Locked``, ``ConfigError``."""

    def discrepancies(self) -> Iterable[Mapping[str, Any]]:
        """Unresolved conflicts between transactions: in this ledger, or reported by a county."""

    def told_by_county(self) -> Iterable[tuple[bytes, bytes, str]]:
        """Discrepancies that a county has reported: both transactions' ids, and the reason."""

    def meaning(self, verdict: str) -> str:
        """Explain a refusal code in a sentence for people."""

    def titled(self, kind: str) -> str:
        """A transaction type's name, which pages replace by its ``Kind.title``."""

    def about(self, patient: bytes) -> Iterator[Entry]:
        """A patient's transactions, log by log, without the parts of long records."""

    @property
    def changes(self) -> ChangeNotifier:
        """The notifier that wakes tasks when the node's state changes, such as on unlocking."""

    async def until(self, holds: Callable[[], object], seconds: float = ...) -> bool:
        """Wait until ``holds()`` is true, or ``seconds`` have passed; return whether it is.

        Raises the node's failure if it fails meanwhile, or ``Closed`` if it is closed.
        """

    def unread(self, cursor: bytes | None) -> AbstractContextManager[UnreadEntries]:
        """Open a reader of the transactions that are stored after ``cursor``, or from now on."""

    async def find_parts(self, patient: bytes, *, load: bool = False) -> None:
        """Prepare ``about`` in small steps, so that a long record does not make it block.

        With ``load``, its transactions are decoded too.
        """

    def rows_of(self, table: Table[RowT], entries: Iterable[Entry]) -> list[RowT | None]:
        """Each transaction's current row in a table that is keyed by their ids; quick for many."""

    async def by_size(self, size: int, work: Callable[..., T], *arguments: Any) -> T:
        """Run the pure function ``work``: inline if ``size`` bytes are few, else in a thread."""

    def one_at_a_time(self) -> AbstractAsyncContextManager[object]:
        """A new lock, for acts that check and then write: a second press waits for the first."""

    async def give_way(self) -> None:
        """Let other tasks run. The state may be another one afterwards."""

    def rows(self, table: Table[RowT], *parts: bytes) -> AsyncIterator[tuple[bytes, RowT]]:
        """As ``table.scan``, giving way meanwhile; a hash must follow ``parts`` in each key."""

    def paced(self, items: Iterable[T], at_once: int = 500) -> AsyncIterator[T]:
        """The items, giving way after every ``at_once`` of them."""

    async def reading(self, table: object, read: Callable[[Desk], T]) -> T:
        """Run ``read``, which only looks at the desk it gets: in a thread if ``table`` is long."""

    def require(self, operation: str) -> None:
        """Raise ``Denied`` unless the current user's staff role may do this act."""

    def administers(self) -> bool:
        """Whether the current user is an administrator."""

    def handles_medicines(self) -> bool:
        """Whether the current user's staff role may see who got a medicine."""

    def reads_records(self) -> bool:
        """Whether the current user's staff role may see diagnoses and results."""

    def is_invited(self, device: bytes) -> bool:
        """Whether a device enrolled itself by an invitation, so that its place proves nothing."""

    def staff(self) -> Mapping[bytes, str]:
        """Names of this device's staff, by the person's key."""

    def device(self, text: str) -> bytes:
        """Resolve typed text to one device's key.

        Raises ``ConfigError`` unless exactly one fits.
        """

    def adopted(self) -> Mapping[str, Adoptee]:
        """The facilities of this county's adopted villages, by places like ``shan/adopted/mu``."""

    def clinic_name(self, device: bytes = b"") -> str:
        """The name that heads the papers of a device's facility, or of this one's."""

    def last_written_ms(self, device: bytes) -> int:
        """When a device wrote the last of its transactions that are here; 0 if none is."""

    def describe(self, device: bytes) -> Device:
        """The name and place of the device with this key."""

    @property
    def views(self) -> Views:
        """SQL tables that the node derives from records and from the state."""

    @property
    def library(self) -> Library:
        """The node's store of code systems, value sets, concept maps and forms."""

    async def file(self, path: str, limit: int) -> bytes:
        """Read a file on the node's machine, of at most ``limit`` bytes. Raises ``ConfigError``."""
