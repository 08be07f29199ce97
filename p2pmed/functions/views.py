"""Declares views: SQL tables that a node keeps up to date from records or from the ledger's state.

A view is a copy. It names its tables and a pure mapping; ``node.views`` feeds it, and deletes its
rows when their source is amended, withdrawn, closed to this device or erased. No rule of the ledger
reads a view.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, Protocol, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.kinds.tables import Table
from p2pmed.ledger.transaction import Entry
from p2pmed.values import Redacted, Value

Row: TypeAlias = tuple[Any, ...]
"""From a mapping: the table's name, then a value for each column. From a query: the values."""


class OpenedRecord(Redacted, kw_only=True):
    """A decrypted record that is current: neither withdrawn, nor replaced by an amendment."""

    id: bytes
    """The transaction's id."""
    first: bytes
    """The id of its first version. Two amendments that were made apart both stand, and share it."""
    patient: bytes
    """The patient's pseudonym."""
    type: str
    """The FHIR resource type. ``Patient`` is the registration with all its corrections."""
    raw: bytes
    """The FHIR JSON."""
    category: str
    """The privacy category under whose key it is sealed."""
    author: bytes
    """The key of the device that wrote it."""
    written_ms: int
    """When it was written, in milliseconds since 1970."""
    ours: bool
    """Whether it was written at this device's facility."""
    finished_ms: int = 0
    """Of an amended ``Encounter``: when its visit was saved, before any correction."""
    corrected_ms: int = 0
    """Of the ``Patient``: when it was last corrected, or else written."""
    taken_over: bool = False
    """Whether it was written at a place that has closed, and left its patient to this one."""
    earlier: tuple[tuple[int, bytes], ...] = ()
    """Of the ``Patient``: what it said before each of its last corrections, and since when."""
    death_ms: int = 0
    """Of the ``Patient``: when her death was first recorded."""
    is_death_ours: bool = False
    """Of the ``Patient``: whether that was at this facility, or at one that it has taken over."""
    source: bytes = b""
    """Internal, of the ``Patient``: what audits a later reading of it from the view."""
    original: bytes = b""
    """Internal: the version that first said this, before it was only refiled or coded."""
    writer: bytes = b""
    """Internal: the key of that version's device, followed by that of the person at it."""
    first_writer: bytes = b""
    """Internal: the same of its first version."""


class View(Value, kw_only=True, eq=False):
    """SQL tables that are derived from patients' records, or from what is public in the ledger.

    Give one mapping: ``record``, ``patient``, ``state`` or ``transaction``. It yields rows as
    ``("table", value, ...)``.
    Tables of records are encrypted and get the columns ``patient``, ``record`` and ``category``;
    the others are not encrypted, and get the column ``key``.
    """

    name: str
    """The name that identifies the view."""
    version: int = 1
    """Raise it when the mapping changes: the view is then built again, as for changed tables."""
    tables: Mapping[str, str]
    """Columns by table: ``{"diagnosis": "code TEXT, day INT"}``. All views share one name space."""
    indexes: tuple[str, ...] = ()
    """Such as ``"diagnosis (day, code)"``, or with a name, ``"by_day ON diagnosis (day)"``."""
    derived: tuple[tuple[str, str], ...] = ()
    """SQL views over its tables: a name, and a ``SELECT``."""
    record: Callable[[OpenedRecord], Iterable[Row]] | None = None
    """Maps one record. Only new and amended records are opened."""
    patient: Callable[[Sequence[OpenedRecord]], Iterable[Row]] | None = None
    """Maps all records of one registration, oldest first. All are opened again at each change."""
    summary: Callable[[Mapping[str, Sequence[Row]]], Iterable[Row]] | None = None
    """Beside ``record``: maps its rows of one registration, by table, to more rows."""
    categories: Collection[str] | None = None
    """Only records of these privacy categories are opened, and the ``Patient``; ``None``: all."""
    ours_only: bool = False
    """Leave out patients who were not registered, seen or taken over at this facility."""
    source: Table[Any] | None = None
    """The table of the ledger's state that ``state`` maps."""
    state: Callable[[Any, bytes, Any], Iterable[Row]] | None = None
    """Maps the ``Desk``, a row's key and the row. It is called again only when that row changes."""
    kinds: Collection[str] = ()
    """The names of the types that ``transaction`` maps."""
    transaction: Callable[[Any, Entry], Iterable[Row]] | None = None
    """Maps the ``Desk`` and a transaction, once, whatever its verdict; ``key`` is its id. The rows
    stay, so they must hold nothing that an erasure should delete. An empty row is a pause in long
    work: the event loop runs before the next row is asked for."""
    fill: Callable[..., Awaitable[int | None]] | None = None
    """For p2pmed's own indexes, whose rows depend on each other: see ``views/view_feeder.py``."""
    of_chart: bool = False
    """For them too: the rows follow from the person's chart, and so also from her linked
    registrations, the clinical tables and the date."""
    terms: tuple[tuple[str, str], ...] = ()
    """For it too: names and definitions of tables whose rows are deleted with the row of the first
    table that has the same ``n``."""
    kept_only: bool = False
    """Whether ``transaction`` goes without old entries that a county's validator has dropped, while
    they are out of reach. It never drops those of its own patients."""

    @property
    def is_public(self) -> bool:
        """Whether it is derived from what every member can read, and so is not encrypted."""
        return not (self.record or self.patient or self.fill)

    def __post_init__(self) -> None:
        forms = self.record, self.patient, self.state, self.transaction, self.fill
        is_paired = (self.source is None) == (self.state is None)
        is_paired &= bool(self.kinds) == bool(self.transaction)
        if sum(map(bool, forms)) != 1 or not is_paired or (self.summary and not self.record):
            raise Invalid(
                "a view needs exactly one mapping", hint="see `help(p2pmed.functions.View)`"
            )


class Views(Protocol):
    """The read model of a node: ``node.views`` and ``desk.views``."""

    async def refresh(
        self,
        *views: View,
        patients: Iterable[bytes] | None = None,
        patience_s: float | None = None,
    ) -> int:
        """Bring views up to date; returns how many patients are still unread, 0 when complete.

        With ``patients``, only these are read. With ``patience_s``, a long backlog is waited for
        that long, and then read in the background. Raises ``Locked`` for a view of records.
        """

    def query(self, view: View, sql: str, values: Sequence[Any] = ()) -> list[Row]:
        """Run a ``SELECT``. Rows that this device may no longer read are deleted first.

        A public view is always complete; one of records is after ``refresh``. Views of
        records can be joined with each other and with ``registration (patient, person, ours)``,
        where linked registrations have the same ``person``.
        """

    def closed(self, view: View, *, since_ms: int = 0, ours: bool = False) -> int:
        """Count the records that a view lacks because they do not open here, or could not be
        mapped: those first written from ``since_ms`` on, and with ``ours`` only at this facility.
        """
