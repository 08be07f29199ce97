"""Tables of the state whose rows can be taken back, such as prices and doses.

A withdrawal changes no row. It stands beside the row and says what counts in its place, so ledgers
agree in whatever order publications and withdrawals reach them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Final, cast

from p2pmed.errors import Conflict
from p2pmed.kinds.registry import Act, Member
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.kinds.tables import NewestWinsRow, RowT, Table
from p2pmed.ledger.state import Readable, View
from p2pmed.wire import codec


class WithdrawnRow(NewestWinsRow):
    """The encoded row that counts again; empty if there was none."""

    before: bytes


WITHDRAWN: Final = Table("withdrawn_row", WithdrawnRow, b"IW")
"""Key: the row's whole key + the id of the transaction that published it (32)."""
BY_PREFIX: Final[dict[bytes, PublishedTable[Any]]] = {}
OFFERS_BY_PREFIX: Final[dict[bytes, Offers[Any]]] = {}


def oversees(member: Member, key: bytes = b"") -> bool:
    """Whether a device publishes for all places."""
    return not OVERSEER_ROLES.isdisjoint(member.roles)


class PublishedTable(Table[RowT]):
    """A table of ``NewestWinsRow`` rows, read without those that were taken back.

    ``may`` says whether a device could publish under a key, and so may withdraw there.
    ``changed`` is applied with each withdrawal. ``since`` is the first edition that has the table.
    """

    def __init__(
        self,
        name: str,
        row: type[RowT],
        prefix: bytes,
        may: Callable[[Member, bytes], bool] = oversees,
        changed: Callable[[Act[Any], View], None] = lambda action, view: None,
        since: int = 0,
    ) -> None:
        super().__init__(name, row, prefix)
        self.may, self.changed, self.since = may, changed, since
        self.written = Table(name, row)
        """The same rows, whether they were taken back or not."""
        BY_PREFIX[prefix] = self

    def get(self, view: Readable, *parts: bytes) -> RowT | None:
        """The row that counts under a key."""
        row = super().get(view, *parts)
        return None if row is None else self._current_row(view, b"".join(parts), row)

    def scan(self, view: Readable, *parts: bytes) -> Iterator[tuple[bytes, RowT]]:
        """The rows that count."""
        rows, start = super().scan(view, *parts), b"".join(parts)
        if not any(view.scan(WITHDRAWN.key(self.prefix, start))):
            return rows
        found = ((key, self._current_row(view, start + key, row)) for key, row in rows)
        return ((key, row) for key, row in found if row is not None)

    def parts_of(self, key: bytes, row: RowT) -> dict[bytes, NewestWinsRow]:
        """What is withdrawn separately, by key; a subclass's rows may have several authors."""
        return {key: cast("NewestWinsRow", row)}

    def joined(self, parts: list[Any]) -> RowT:
        """The inverse of ``parts_of``."""
        return cast("RowT", parts[0])

    def read_part(self, key: bytes, raw: bytes) -> NewestWinsRow:
        """Raises ``DecodeError``."""
        return cast("NewestWinsRow", codec.decode(raw, self.row))

    def _current_row(self, view: Readable, key: bytes, row: RowT) -> RowT | None:
        found = (self._instead(view, *each) for each in self.parts_of(key, row).items())
        parts = [each for each in found if each is not None]
        return self.joined(parts) if parts else None

    def _instead(self, view: Readable, key: bytes, part: NewestWinsRow) -> NewestWinsRow | None:
        seen = set[bytes]()
        while (gone := WITHDRAWN.get(view, self.prefix, key, part.id)) is not None:
            if not gone.before or part.id in seen:
                return None
            seen.add(part.id)
            part = self.read_part(key, gone.before)
        return part


class Offers(Table[RowT]):
    """Rows that others sign or answer, by transaction id. The author of one may withdraw it.

    A place that was cut off may have signed meanwhile. That holds, so ``get`` finds every row.
    """

    def __init__(
        self,
        name: str,
        row: type[RowT],
        prefix: bytes,
        author: Callable[[RowT], bytes],
        is_answered: Callable[[Readable, bytes], bool],
        acting_for: Callable[[Readable, bytes], list[bytes]] = lambda view, author: [author],
    ) -> None:
        """``acting_for`` gives the devices that may withdraw in an author's name."""
        super().__init__(name, row, prefix)
        self._author, self.is_answered, self._acting_for = author, is_answered, acting_for
        OFFERS_BY_PREFIX[prefix] = self

    def is_withdrawn(self, view: Readable, offer: bytes) -> bool:
        """Whether its author took it back, in time or not."""
        row = self.get(view, offer) if any(view.scan(WITHDRAWN.key(self.prefix))) else None
        devices = self._acting_for(view, self._author(row)) if row else ()
        return any(WITHDRAWN.get(view, self.prefix, each, offer) for each in devices)

    def is_listed(self, view: Readable, offer: bytes) -> bool:
        """Whether it is still offered, or somebody relies on it."""
        return not self.is_withdrawn(view, offer) or self.is_answered(view, offer)

    def scan(self, view: Readable, *parts: bytes) -> Iterator[tuple[bytes, RowT]]:
        """The rows that are listed."""
        rows, start = super().scan(view, *parts), b"".join(parts)
        return ((key, row) for key, row in rows if self.is_listed(view, start + key))

    def must_be_open(self, view: Readable, offer: bytes) -> None:
        """Raises ``Conflict`` instead of signing or answering what was withdrawn."""
        if self.is_withdrawn(view, offer):
            raise Conflict("its author has taken this back")
