"""What a submitter holds: the levels *stored*, *replicated*, *final*, *anchored*, never early.

A receipt exists once the transaction is on this disk. Cancelling a wait for a level changes
nothing else. ``TimeoutError`` says only that it is not known yet.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol

from p2pmed.errors import Conflict, InvalidArgument, counted_noun
from p2pmed.functions.notes import RequestNotes, notes_on
from p2pmed.kinds.registry import TRANSACTION, UNTITLED
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.transaction import Entry
from p2pmed.sentences import say, say_as
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.kinds.registry import Kind

__all__ = ["FinalPlace", "Receipt"]


class FinalPlace(Value):
    """The ledger and block in which a transaction became final, with its verdict."""

    ledger: bytes
    """The ledger's id."""
    height: int
    """The height of the block that ordered the transaction."""
    verdict: Verdict
    """Whether the transaction was applied, refused, or left to another ledger."""


class ReceiptSource(Protocol):
    """What a receipt asks of its node."""

    def declared_kind(self, entry: Entry) -> Kind[Any] | None: ...
    def message_id(self, entry: Entry, place: int) -> bytes: ...
    def refusal_text(self, entry: Entry, code: str) -> str: ...
    def copies(self, entry: Entry) -> int: ...
    def has_ledger(self) -> bool: ...
    def final_place(self, entry: Entry) -> FinalPlace | None: ...
    def is_anchored(self, entry: Entry) -> bool: ...
    def provisional_verdict(self, entry: Entry) -> Verdict: ...
    def county_verdict(self, entry: Entry, own: Verdict) -> Verdict | None: ...
    async def fetch_county_verdict(self, entry: Entry) -> None: ...
    async def until(
        self, entry: Entry, answered: Callable[[], bool], seconds: float | None, *, copies: bool
    ) -> None: ...


class Receipt:
    """Tracks a transaction: stored here, replicated, final in the mesh, anchored by the county.

    Returned by ``Node.submit`` and ``Node.receipt``.
    """

    def __init__(self, source: ReceiptSource, entry: Entry, message: bytes | int = 0) -> None:
        self._source = source
        self._entry = entry
        self._message = message
        """A topic's message: its id, or its place in the transaction."""

    def __repr__(self) -> str:
        return f"<Receipt {self.id.hex()[:12]} {self.level}>"

    @property
    def request_notes(self) -> RequestNotes:
        """Warnings, such as "record incomplete", from the call that wrote this transaction."""
        return notes_on(self)

    @property
    def id(self) -> bytes:
        """The transaction's id, or that of a topic's message (32 bytes).

        Messages may share a transaction, whose id is ``entry.id``.
        """
        message = self._message
        return (
            message if isinstance(message, bytes) else self._source.message_id(self._entry, message)
        )

    @property
    def entry(self) -> Entry:
        """The transaction itself."""
        return self._entry

    @property
    def title(self) -> str:
        """The name of the transaction's type, which pages show in words."""
        kind = self._source.declared_kind(self._entry)
        title = kind.title if kind else ""
        return say("{0}", say_as(TRANSACTION, self._entry.kind, title or UNTITLED))

    @property
    def authors(self) -> frozenset[str]:
        """The roles that may write this transaction type; empty if any member may."""
        kind = self._source.declared_kind(self._entry)
        return kind.roles if kind else frozenset()

    @property
    def meaning(self) -> str:
        """Why the transaction was refused, as a sentence for people; empty if it was applied."""
        return self._source.refusal_text(self._entry, self.verdict.code)

    @property
    def level(self) -> str:
        """Progress as known here: ``stored``, ``replicated(k)``, ``final`` or ``anchored``."""
        if self._source.is_anchored(self._entry):
            return "anchored"
        if self.final_place is not None:
            return "final"
        copies = self.copies
        return f"replicated({copies})" if copies else "stored"

    @property
    def copies(self) -> int:
        """How many connected peers are known to have stored the transaction."""
        return self._source.copies(self._entry)

    @property
    def final_place(self) -> FinalPlace | None:
        """Ledger, height and verdict once it is final, else ``None``."""
        return self._source.final_place(self._entry)

    @property
    def verdict(self) -> Verdict:
        """Whether the transaction was applied or refused; provisional until it is final.

        Once the county has refused what this ledger applied, it is the county's verdict.
        """
        own = self.verdict_here
        return self._source.county_verdict(self._entry, own) or own

    @property
    def verdict_here(self) -> Verdict:
        """The verdict of this node's own ledger."""
        place = self.final_place
        return place.verdict if place else self._source.provisional_verdict(self._entry)

    async def replicated(self, copies: int, *, timeout: float | None = None) -> int:  # noqa: ASYNC109
        """Wait until ``copies`` other nodes have stored the transaction; return how many have.

        Raises ``TimeoutError`` after ``timeout`` seconds.
        """
        if not isinstance(copies, int):
            raise InvalidArgument.of("copies", say("a number is needed"), code="wrong-type")
        wanted = f"on {counted_noun(copies, 'other disk')}"
        await self._wait(lambda: self.copies >= copies, timeout, wanted, copies=True)
        return self.copies

    async def final(self, *, timeout: float | None = None) -> FinalPlace:  # noqa: ASYNC109
        """Wait until a quorum of validators has fixed the transaction's place in the ledger.

        Raises ``Conflict`` with the code ``refused`` if a rule has refused the transaction;
        ``verdict`` then names the rule. Raises ``TimeoutError`` after ``timeout`` seconds.

        Example::

            saved = await node.visits.save(patient, ClinicVisit(complaints=("Cough",)))
            await saved.receipt.final(timeout=60)
        """
        place = await self.decided(timeout=timeout)
        self._raise_if_refused()
        return place

    async def decided(self, *, timeout: float | None = None) -> FinalPlace:  # noqa: ASYNC109
        """Wait until the transaction is final, and return its place and verdict even if refused."""
        place = None

        def is_final() -> bool:
            nonlocal place
            place = self.final_place
            return place is not None

        await self._wait(is_final, timeout, "final")
        assert place is not None
        return place

    async def anchored(self, *, timeout: float | None = None) -> None:  # noqa: ASYNC109
        """Wait until the county's ledger has the transaction, which may take days or weeks.

        Raises the same errors as ``final``.
        """
        await self._wait(lambda: self._source.is_anchored(self._entry), timeout, "anchored")
        await self._source.fetch_county_verdict(self._entry)
        self._raise_if_refused()

    def _raise_if_refused(self) -> None:
        if (verdict := self.verdict).is_refused:
            raise Conflict(self.meaning or verdict.code, code="refused")

    async def _wait(
        self,
        answered: Callable[[], bool],
        seconds: float | None,
        wanted: str,
        *,
        copies: bool = False,
    ) -> None:
        if seconds is not None and not isinstance(seconds, int | float):
            raise InvalidArgument.of("timeout", say("a number is needed"), code="wrong-type")
        if answered():
            return
        try:
            await self._source.until(self._entry, answered, seconds, copies=copies)
        except TimeoutError:
            alone = wanted == "final" and not self._source.has_ledger()
            nowhere = ", and this node lives in no ledger yet" if alone else ""
            raise TimeoutError(
                f"not {wanted} within {seconds} s: it is {self.level}{nowhere}"
            ) from None
