"""``entry.take`` and ``entry.want``: how a village's ledger gets single entries of other places.

A ledger orders whole logs, so it cannot order a copy (``ledger/copies.py``). A device of the
village therefore writes ``entry.take``, which names copies by their ids, and the ledger executes
them where it orders that entry. These types stand in their author's *copy log*.

Rule: an entry is applied once, whether it comes as a copy, with its log, or both. A county's ledger
holds the logs themselves, so these types change nothing there. Implements ``spec/copies.md``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Annotated, Any, Final, Protocol

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.kinds.concerns import CONCERNS_LOCAL
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Registry
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import EffectOnReads, TransactionTrait
from p2pmed.ledger.author_log import is_accounts_log, is_copy_log
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.execution import is_vouched, vouch
from p2pmed.ledger.state import APPLIED, BlockContext, Layer, Readable, Verdict, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.extracts import Addressed
from p2pmed.mesh.membership import member
from p2pmed.mesh.outcomes import outcome_of
from p2pmed.mesh.renewals import forget_lapsed, is_lapsed
from p2pmed.values import Value, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, NonNegativeInt, OptionalId, Text, Wire

SINCE: Final = 12
TAKE: Final = "entry.take"
WANT: Final = "entry.want"
CITE: Final = "entry.cite"
TAKEN_MAX: Final = 64
WANTED_MAX: Final = 2_048
_TOO_EARLY: Final = (
    Rejection.REFERENCE_MISSING,
    Rejection.AUTHOR_UNKNOWN,
    Rejection.UNKNOWN_TYPE,
)
"""Refusals that a later copy, or newer rules, may overturn."""
_NOT_WAITING: Final = (APPLIED, Rejection.AUTHOR_EXPIRED)


class EntryTake(Wire):
    """``entry.take``: execute these entries of other places now, in this order."""

    entries: Annotated[tuple[Addressed, ...], msgspec.Meta(max_length=TAKEN_MAX)]


class EntryWant(Wire):
    """``entry.want``: the author's place asks its county for all entries about these subjects.

    Without subjects, it says whether its author holds whole logs.
    """

    subjects: Annotated[tuple[Bytes16, ...], msgspec.Meta(max_length=WANTED_MAX)]
    is_wanted: bool
    """``False``: it needs only their erasure from now on."""


class EntryCite(Wire):
    """``entry.cite``: whoever follows one of these topics needs these entries too."""

    topics: Annotated[tuple[Bytes16, ...], msgspec.Meta(max_length=WANTED_MAX)]
    entries: Annotated[tuple[EntryId, ...], msgspec.Meta(max_length=TAKEN_MAX)]


class CopyVerdict(Wire):
    """What a ledger made of a copy, and in which block."""

    code: Text
    other: OptionalId
    height: NonNegativeInt

    @property
    def verdict(self) -> Verdict:
        """Without the block."""
        return Verdict(code=self.code, other=self.other)


_VERDICTS: Final = Table("copy_verdict", CopyVerdict, b"Xc")
"""Key: transaction id (32)."""
_WAITING: Final = Table("waiting_copy", Addressed, b"Xw")
"""Key: transaction id (32) of a copy that came too early, and is to be taken again."""


def has_copies(rules: Registry | None) -> bool:
    """Whether a ledger under these rules can execute copies."""
    return rules is not None and rules.find(TAKE, 1) is not None


def entries_taken_by(entry: Entry) -> tuple[Addressed, ...]:
    """The entries that an ``entry.take`` names; none for any other entry."""
    if entry.kind != TAKE or not is_copy_log(entry.log_key):
        return ()
    try:
        return codec.convert(entry.envelope.body, EntryTake).entries
    except DecodeError:  # it will be refused
        return ()


def copy_verdict(state: Readable, entry_id: bytes) -> CopyVerdict | None:
    """The verdict of an entry that was taken as a copy; ``None`` if it was not."""
    return _VERDICTS.get(state, entry_id)


def waiting_copies(state: Readable) -> Iterator[Addressed]:
    """The copies that came before what they rest on."""
    return (row for _, row in _WAITING.scan(state))


def is_waiting(state: Readable, entry_id: bytes) -> bool:
    """Whether a copy could not be executed because an entry that it rests on has not come."""
    row = copy_verdict(state, entry_id)
    return row is not None and row.code in (Rejection.REFERENCE_MISSING, Rejection.AUTHOR_UNKNOWN)


def is_to_take(state: Readable, entry_id: bytes, *, is_ordered: bool) -> bool:
    """Whether an ``entry.take`` would execute an entry; ``is_ordered``: with its own log."""
    before = copy_verdict(state, entry_id)
    if before is None:
        return not is_ordered
    return before.code in (*_TOO_EARLY, Rejection.AUTHOR_REVOKED)


def _is_own(entry: Entry, context: BlockContext) -> bool:
    """Whether an entry was written for this very ledger: then it counts only with its log."""
    return bool(context.ledger) and entry.envelope.ledger == context.ledger


def note_unconnected(view: View, entry: Entry, context: BlockContext) -> None:
    """Let a take execute an entry that came with its log, but without what it refers to."""
    if not _is_own(entry, context) and copy_verdict(view, entry.id) is None:
        row = CopyVerdict(Rejection.REFERENCE_MISSING.value, b"", context.height)
        _VERDICTS.put(view, row, entry.id)


def applied_before(view: View, entry: Entry, context: BlockContext) -> bool:
    """Whether an entry that comes with its log was applied as a copy. Else it is judged afresh."""
    if _is_own(entry, context) or (row := copy_verdict(view, entry.id)) is None:
        return False
    # An accounts log is a chain, in which the copy has taken no place.
    if row.code == APPLIED and not is_accounts_log(entry.log_key):
        return True
    forget_copy(view, entry.id)
    forget_lapsed(view, entry.id)
    return False


def adopt_outcome(view: View, entry_id: bytes) -> None:
    """Make a copy's verdict the one that it got when it was executed late."""
    if (row := copy_verdict(view, entry_id)) and (later := outcome_of(view, entry_id)):
        _VERDICTS.put(view, CopyVerdict(later.code, later.other, row.height), entry_id)


def forget_copy(view: View, entry_id: bytes) -> None:
    """Drop a copy's verdict, so that the entry is executed again."""
    _VERDICTS.delete(view, entry_id)
    _WAITING.delete(view, entry_id)


class Execute(Protocol):
    """Executes one transaction, as ``MedicalMachine.apply`` does."""

    def __call__(
        self, entry: Entry, view: View, context: BlockContext, *, before_revocation: bool = False
    ) -> Verdict:
        """Return its verdict."""


class Taker(Value, kw_only=True):
    """Executes the copies that an applied ``entry.take`` names."""

    rules: Registry
    execute: Execute
    find: Callable[[bytes], Entry | None]
    is_ordered: Callable[[bytes, Readable], bool]
    """Whether an entry is executed with its own log."""

    def take(self, by: Entry, view: View, context: BlockContext) -> None:
        """Execute each that is still to be, and store its verdict."""
        is_believed = _is_of_this_village(by, view, context)
        for named in entries_taken_by(by):
            is_ordered = self.is_ordered(named.id, view)
            if not is_to_take(view, named.id, is_ordered=is_ordered):
                continue
            entry = self.find(named.id)
            assert entry is not None  # a take is executed only when all that it names is here
            if _is_own(entry, context) or entry.is_tombstone:
                continue
            forget_lapsed(view, entry.id)
            # The county sends nothing that it refused for a revocation: it was written before.
            counts = is_believed and not is_ordered
            verdict = self._verdict(entry, named.note, view, context, before_revocation=counts)
            _VERDICTS.put(view, CopyVerdict(verdict.code, verdict.other, context.height), entry.id)
            if verdict.code in _TOO_EARLY:
                _WAITING.put(view, named, entry.id)
            else:
                _WAITING.delete(view, entry.id)
                vouch(view, entry.id)

    def is_due(self, entry: Entry, state: Readable) -> bool:
        """Whether all is here that an entry rests on: its type, its author and its references."""
        is_known = entry.seq == 0 or member(state, entry.author) is not None
        has_type = self.rules.find(entry.kind, entry.envelope.kind_version) is not None
        is_connected = self._is_connected(entry, state) and not _names_lapsed(state, entry)
        return is_known and has_type and is_connected

    def _is_connected(self, entry: Entry, state: Readable) -> bool:
        refs = entry.envelope.refs
        return all(is_vouched(state, ref) or self.is_ordered(ref, state) for ref in refs)

    def _verdict(
        self, entry: Entry, note: bytes, view: View, now: BlockContext, *, before_revocation: bool
    ) -> Verdict:
        """Execute it as of its own time: a later grant brings prescriptions of years ago."""
        context = replace(now, time_ms=min(entry.envelope.wall, now.time_ms))
        kind = self.rules.find(entry.kind, entry.envelope.kind_version)
        if kind is not None and kind.local:
            return Verdict(code=Rejection.CARRIED.value)
        if kind is not None and is_accounts_log(entry.log_key) and entry.seq:
            return self._apply_alone(kind, entry, note, view, context)
        if not self._is_connected(entry, view):
            return Verdict(code=Rejection.REFERENCE_MISSING.value)
        execute = partial(self.execute, entry, context=context, before_revocation=before_revocation)
        # One whose own author has expired is resumed after the same renewal.
        if _names_lapsed(view, entry) and execute(view=Layer(view)).code not in _NOT_WAITING:
            return Verdict(code=Rejection.REFERENCE_MISSING.value)
        return execute(view=view)

    def _apply_alone(
        self, kind: Kind[Any], entry: Entry, note: bytes, view: View, context: BlockContext
    ) -> Verdict:
        """Apply an insurer's decision or posting, which the county's ledger has checked."""
        body, author = self.rules.body(entry), member(view, entry.author)
        if body is None or kind.concerns.apply_alone is None:
            return Verdict(code=Rejection.MALFORMED.value)
        if author is None:
            return Verdict(code=Rejection.AUTHOR_UNKNOWN.value)
        if kind.roles.isdisjoint(author.roles):
            return Verdict(code=Rejection.ROLE_MISSING.value)
        act = Act(body=body, entry=entry, member=author, context=context)
        kind.concerns.apply_alone(act, view, note)
        return Verdict(code=APPLIED)


def _names_lapsed(state: Readable, entry: Entry) -> bool:
    """Whether an entry refers to one that waits for its author's renewal."""
    return any(is_lapsed(state, ref) for ref in entry.envelope.refs)


def _is_of_this_village(take: Entry, state: Readable, context: BlockContext) -> bool:
    """Whether a take's author is at a validator's place. A neighbour's overrules no revocation."""
    if (epoch := epoch_of(state)) is None or (author := member(state, take.author)) is None:
        return take.envelope.ledger == context.ledger
    validators = (member(state, each.node) for each in epoch.validators)
    return any(
        validator is not None and validator.place == author.place for validator in validators
    )


def check_in_copy_log(act: Act[Any], view: View) -> Checked:
    """Refuse a transaction that stands in another log, or has a subject."""
    is_in_place = is_copy_log(act.entry.log_key) and not act.entry.envelope.subject
    return None if is_in_place else Rejection.MALFORMED


_transaction: Final = Family(
    ordered=False, concerns=CONCERNS_LOCAL, since=SINCE, traits=(TransactionTrait.UPKEEP,)
)


@_transaction(TAKE, EntryTake, check_in_copy_log)
def _take(act: Act[EntryTake], view: View) -> None:
    """A village's node writes it, to execute entries of other places without their logs. Refused
    `malformed` outside a copy log, or with a subject.
    """


@_transaction(WANT, EntryWant, check_in_copy_log)
def _want(act: Act[EntryWant], view: View) -> None:
    """A village's node writes it, to be sent its patients' prescriptions, packs and bookings.
    Refused `malformed` outside a copy log, or with a subject.
    """


@_transaction(
    CITE, EntryCite, check_in_copy_log, traits=(TransactionTrait.UPKEEP, EffectOnReads.NONE)
)
def _cite(act: Act[EntryCite], view: View) -> None:
    """A node writes it beside a dispute's evidence, a shipment, or a search that has opened another
    place's patient. Refused `malformed` outside a copy log, or with a subject.
    """


KINDS: Final[tuple[Kind[Any], ...]] = (_take, _want, _cite)
