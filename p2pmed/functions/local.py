"""Tables that one device keeps for itself, outside the ledger, and what erasure does to them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Literal

from p2pmed.values import Value
from p2pmed.world import ROWS_A_PAGE, Disk, Space, get_all, prefixes_in_use

if TYPE_CHECKING:
    from p2pmed.functions.hooks import Erased

Row = tuple[bytes, bytes]


class LocalTable(Value):
    """Rows of bytes in this device's database; ``Function.local`` declares it.

    ``erased`` says when the node deletes rows, in the commit of an erasure:

    * ``patient``: keys begin with a pseudonym, and go when that patient's whole record does;
    * ``entry``: such keys go as soon as any entry of that patient does;
    * ``all``: any row may tell of anybody, so every erasure empties the table;
    * ``hook``: the function's ``erase`` hook deletes or rewrites them, by what they hold;
    * ``never``: it holds nothing of a patient.
    """

    prefix: bytes
    """Begins the key of each row in the database, which all functions share: ``b"beds.diet."``."""
    erased: Literal["patient", "entry", "all", "hook", "never"]
    """Which rows the node deletes when a patient's data is erased."""
    spared: bytes = b""
    """With ``entry``: rows whose key has this after the pseudonym go only with the whole record."""

    def get(self, disk: Disk, key: bytes = b"") -> bytes | None:
        """One row, or ``None``."""
        return disk.get(Space.LOCAL, self.prefix + key)

    def get_all(self, disk: Disk, keys: Iterable[bytes]) -> list[bytes | None]:
        """``get`` of each of many keys of one length."""
        return get_all(disk, Space.LOCAL, [self.prefix + each for each in keys])

    def put(self, disk: Disk, key: bytes, value: bytes | None) -> None:
        """Set a row, or delete it with ``None``; it is durable with the node's next commit."""
        disk.stage(Space.LOCAL, self.prefix + key, value)

    def row(self, key: bytes, value: bytes | None) -> tuple[bytes, bytes | None]:
        """What ``submit_drafts(local=...)`` takes to set a row in the commit of a transaction."""
        return self.prefix + key, value

    def first(self, disk: Disk, count: int, start: bytes = b"", after: bytes = b"") -> list[Row]:
        """The first ``count`` of ``rows``, or of those beyond the key ``after``."""
        under = self.prefix + start
        found = disk.scan(
            Space.LOCAL, under + (after and after + b"\0"), under + b"\xff" * 129, limit=count
        )
        return [(key[len(under) :], value) for key, value in found]

    def in_use(self, disk: Disk, starts: Iterable[bytes]) -> list[bytes]:
        """Of many ``starts`` of one length, at least those with which a key begins."""
        found = prefixes_in_use(disk, Space.LOCAL, [self.prefix + each for each in starts])
        return [each[len(self.prefix) :] for each in found]

    def rows(self, disk: Disk, start: bytes = b"", after: bytes = b"") -> Iterator[Row]:
        """The rows whose keys begin with ``start``, in order; each key is given without it."""
        while True:
            yield from (page := self.first(disk, ROWS_A_PAGE, start, after))
            if len(page) < ROWS_A_PAGE:
                return
            after = page[-1][0]

    def erase(self, erased: Erased) -> None:
        """Delete the rows that go with an erasure."""
        some = bool(erased.losing_keys)  # none when an erasure is only told again
        due = {"patient": erased.wholly, "entry": erased.wholly or some, "all": some}
        if not due.get(self.erased):
            return
        start = b"" if self.erased == "all" else erased.patient
        for rest, _ in list(self.rows(erased.disk, start)):
            if erased.wholly or not self.spared or not rest.startswith(self.spared):
                self.put(erased.disk, start + rest, None)


def put_rows(disk: Disk, rows: Iterable[tuple[bytes, bytes | None]]) -> None:
    """Set rows that ``LocalTable.row`` made, where no transaction goes with them."""
    for key, value in rows:
        disk.stage(Space.LOCAL, key, value)
