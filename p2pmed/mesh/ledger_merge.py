"""Transactions by which one mesh takes in the ledger of another: to merge, or for a moving device.

Every ledger executes all records and all custody of packs, whoever wrote them. Only *spends*
(dispensing, claims, vials and the like) count in one ledger alone, so only those are imported:

1. mesh A writes ``mesh.admit``, which names mesh B;
2. for a merge, B writes ``mesh.close``. Its block is a seal whose next epoch nobody can vote in;
3. B's devices write ``mesh.import``: B's verdicts, which A checks against B's certified blocks.
   A executes in B's order what B applied. What A then refuses opens a discrepancy.

``spec/merging.md`` has the rules; ``late_machine.py`` executes imports.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import FieldFault
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import NotSealed, TransactionTrait
from p2pmed.ledger.state import APPLIED, Readable, Verdict, View
from p2pmed.limits import BLOCK_ENTRIES_MAX
from p2pmed.mesh.agreements import is_agreed
from p2pmed.mesh.county import BLOCKS_PER_ANCHOR_MAX, anchored_height, closing_epoch, is_closed
from p2pmed.mesh.seats import epoch_for, seal_with, speaks_for_others
from p2pmed.quorum.certificate import Epoch
from p2pmed.wire.codec import Bytes32, NonNegativeInt, OptionalId, Wire

ADMIT: Final = "mesh.admit"
IMPORT: Final = "mesh.import"
PREDECESSORS_MAX: Final = 16


class MergeRefusal(RefusalReason):
    """Why a step of a merge is refused."""

    NOT_ADMITTED = "not_admitted", "This mesh has not agreed to take that one in."
    MERGE_UNFINISHED = "merge_unfinished", "This mesh still waits for one that it takes in."
    IMPORT_EARLY = "import_early", "The earlier entries on which these build have not come yet."


class Predecessor(Wire):
    """A ledger that lost its quorum, and the last height that its successor inherited."""

    ledger: Bytes32
    height: NonNegativeInt


class MeshAdmit(Wire):
    """``mesh.admit``: the spends of another ledger may be imported into this one."""

    ledger: Bytes32
    closes: bool
    """The whole mesh is expected; else only single devices of it."""
    predecessors: Annotated[tuple[Predecessor, ...], msgspec.Meta(max_length=PREDECESSORS_MAX)]
    """The ledgers that it continues, the oldest first."""


class MeshClose(Wire):
    """``mesh.close``: this ledger ends, and its devices go on in another one."""

    into: Bytes32


class Conflict(Wire):
    """The transaction that an imported one contradicted in its own ledger."""

    index: Annotated[int, msgspec.Meta(ge=0, lt=BLOCK_ENTRIES_MAX)]
    other: EntryId


class MeshImport(Wire):
    """``mesh.import``: ledger ``into`` executes blocks ``start < h <= height`` of ``ledger``."""

    into: Bytes32
    ledger: Bytes32
    start: NonNegativeInt
    height: NonNegativeInt
    codes: Annotated[
        tuple[Annotated[str, msgspec.Meta(max_length=64)], ...], msgspec.Meta(max_length=255)
    ]
    """The reasons for which these blocks refused entries."""
    verdicts: Annotated[bytes, msgspec.Meta(max_length=BLOCK_ENTRIES_MAX)]
    """A byte for each entry, in their order: 0 if applied, else its code's place, from 1."""
    conflicts: Annotated[tuple[Conflict, ...], msgspec.Meta(max_length=BLOCK_ENTRIES_MAX)]

    def __post_init__(self) -> None:
        if not 0 < self.height - self.start <= BLOCKS_PER_ANCHOR_MAX:
            raise FieldFault.of("height", "no blocks, or too many")
        if max(self.verdicts, default=0) > len(self.codes):
            raise FieldFault.of("verdicts", "one has no code")

    @classmethod
    def of(
        cls, into: bytes, ledger: bytes, start: int, height: int, verdicts: Sequence[Verdict]
    ) -> MeshImport:
        """The import of blocks whose entries got ``verdicts``."""
        codes = [APPLIED, *sorted({each.code for each in verdicts} - {APPLIED})]
        return cls(
            into=into,
            ledger=ledger,
            start=start,
            height=height,
            codes=tuple(codes[1:]),
            verdicts=bytes(codes.index(each.code) for each in verdicts),
            conflicts=tuple(Conflict(n, v.other) for n, v in enumerate(verdicts) if v.other),
        )

    def stated(self) -> list[Verdict]:
        """The verdicts as its author states them."""
        codes, others = (APPLIED, *self.codes), {c.index: c.other for c in self.conflicts}
        return [
            Verdict(code=codes[b], other=others.get(n, b"")) for n, b in enumerate(self.verdicts)
        ]


class Admission(Wire):
    """A ledger whose blocks may be imported."""

    closes: bool
    end: NonNegativeInt
    """The last height that counts, of a ledger that has a successor; else 0."""
    after: OptionalId
    """Its predecessor, which is imported first."""


_ADMISSIONS: Final = Table("admission", Admission, b"ad")
"""Key: ledger (32)."""
_transaction: Final = Family(local=True, since=6, traits=(TransactionTrait.AUTOMATIC,))


def admitted_ledgers(state: Readable) -> dict[bytes, Admission]:
    """The ledgers that this one takes in."""
    return dict(_ADMISSIONS.scan(state))


def awaited_merges(state: Readable) -> list[bytes]:
    """The meshes that this one agreed to merge with, and has not imported to their end."""
    return [
        name for name, row in _ADMISSIONS.scan(state) if row.closes and not is_closed(state, name)
    ]


def _epoch(act: Act[Any], view: View, named: Sequence[bytes]) -> Epoch | Rejection:
    """The epoch in force, if the author may speak for this mesh about the ``named`` others."""
    epoch = epoch_for(act, view)
    if isinstance(epoch, Rejection):
        return epoch
    if not speaks_for_others(act, epoch):
        return Rejection.ROLE_MISSING
    if epoch.ledger in named or len(set(named)) < len(named):
        return Rejection.MALFORMED
    return epoch_for(act, view, epoch.number)


def _check_admit(act: Act[MeshAdmit], view: View) -> Checked:
    epoch = _epoch(act, view, [act.body.ledger, *(each.ledger for each in act.body.predecessors)])
    return epoch if isinstance(epoch, Rejection) else None


@_transaction(ADMIT, MeshAdmit, _check_admit)
def _admit(act: Act[MeshAdmit], view: View) -> None:
    """By a seat or a supervisor, else `role_missing`. Takes effect when one seat more than may be
    faulty has asked for the same, or a supervisor.
    """
    epoch, after = epoch_for(act, view), b""
    assert isinstance(epoch, Epoch)  # checked just now
    if not is_agreed(act, view, epoch):
        return
    for each in act.body.predecessors:
        if each.height:
            _ADMISSIONS.put(view, Admission(False, each.height, after), each.ledger)
            after = each.ledger
    _ADMISSIONS.put(view, Admission(act.body.closes, 0, after), act.body.ledger)


def _check_close(act: Act[MeshClose], view: View) -> Checked:
    epoch = _epoch(act, view, [act.body.into])
    if isinstance(epoch, Rejection):
        return epoch
    return MergeRefusal.MERGE_UNFINISHED if awaited_merges(view) else None


@_transaction("mesh.close", MeshClose, _check_close, refusals=MergeRefusal)
def _close(act: Act[MeshClose], view: View) -> None:
    """Agreed like an admission; then no block follows. Refused `merge_unfinished` while a mesh that
    this one admitted for a merge is not imported to its end.
    """
    epoch = epoch_for(act, view)
    assert isinstance(epoch, Epoch)  # checked just now
    if is_agreed(act, view, epoch):
        seal_with(view, epoch, closing_epoch(epoch, act.body.into))


def _check_import(act: Act[MeshImport], view: View) -> Checked:
    body = act.body
    if body.into != act.context.ledger:
        return Rejection.CARRIED
    admitted = _ADMISSIONS.get(view, body.ledger)
    if admitted is None or 0 < admitted.end < body.height:
        return MergeRefusal.NOT_ADMITTED
    done = anchored_height(view, body.ledger)
    if done >= body.height:
        return Rejection.ANCHOR_STALE
    predecessor = _ADMISSIONS.get(view, admitted.after) if admitted.after else None
    waits = predecessor is not None and anchored_height(view, admitted.after) < predecessor.end
    return MergeRefusal.IMPORT_EARLY if waits or done < body.start else None


KINDS: Final[tuple[Kind[Any], ...]] = (
    _admit,
    _close,
    Kind(
        name=IMPORT,
        body=MeshImport,
        check=_check_import,
        apply=lambda action, view: None,
        refusals=MergeRefusal,
        everywhere=True,
        since=6,
        rules="Refused `not_admitted`, `anchor_stale` if all these blocks were imported, "
        "`import_early` if earlier ones were not, `anchor_mismatch` if the blocks certify other "
        "verdicts. Other ledgers only carry it.",
        traits=(TransactionTrait.AUTOMATIC, NotSealed.PUBLIC),
    ),
)
