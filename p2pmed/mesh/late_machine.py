"""The state machine of a home ledger: the medical one, plus entries that take effect later.

``entry.resume`` executes entries that this ledger ordered and could not execute then:

- their type was unknown, and the rules have learnt it since;
- they rested on such an entry, the admission of a laptop (``late_joins.py``);
- they were written for a ledger that closed before it ordered them;
- they were given up as lost, and have turned up (``ledger/tombstones.py``);
- they are a revoked laptop's, or rest on such, and a witness has come (``lost_work.py``);
- they reached a county before their predecessors (``postponed_steps.py``), or they are joint
  steps that reached a village before theirs.

``mesh.import`` executes the spends of another mesh (``ledger_merge.py``).

Both read more than the state: entries, first verdicts, other ledgers' blocks. All of that is final
before it matters, and ``lacking`` says whether it is here, so every node answers alike.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, Protocol

from p2pmed.identity.revocation import Revocation
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Kind
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.block import verdict_leaf
from p2pmed.ledger.merkle import merkle_root
from p2pmed.ledger.state import APPLIED, BlockContext, Layer, Readable, Verdict, View
from p2pmed.ledger.tombstones import was_lost
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh import copies, lost_work, nested_imports, outcomes, postponed_steps
from p2pmed.mesh.county import (
    ANCHOR_TYPE,
    Anchor,
    CountyMachine,
    VillageBlock,
    Villages,
    anchored_height,
    continued_in,
    is_closed,
    is_ordered_here,
    is_witnessed,
    note_executed,
)
from p2pmed.mesh.discrepancies import record_discrepancy
from p2pmed.mesh.late_joins import AS_A_STRANGER, follows_late_join
from p2pmed.mesh.ledger_merge import IMPORT, MergeRefusal, MeshImport, awaited_merges
from p2pmed.mesh.machine import MedicalMachine
from p2pmed.mesh.membership import is_revoked
from p2pmed.mesh.outcomes import RESUME_TYPE
from p2pmed.mesh.reclaims import RECLAIM_TYPE, execute_reclaimed
from p2pmed.mesh.renewals import execute_lapsed, is_lapsed
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

ROWS_COMPARED_SINCE: Final = 9
_REVOKE: Final = "credential.revoke"

_Judged = tuple[VillageBlock, list[Verdict]]


class EntryResume(Wire):
    """``entry.resume``: the entries in ``refs`` are executed now, as far as they are due."""


RESUME_KIND: Final = Kind(
    name=RESUME_TYPE,
    body=EntryResume,
    check=lambda action, view: None,
    apply=lambda action, view: None,
    local=True,
    since=postponed_steps.JOINT_SINCE,
    rules="Written by a seat for entries that wait. One that does not wait is left alone.",
    traits=(TransactionTrait.UPKEEP,),
)
KINDS: Final[tuple[Kind[Any], ...]] = (RESUME_KIND,)


class History(Villages, Protocol):
    """What a node holds of entries and of other ledgers."""

    def height(self, ledger: bytes) -> int:
        """The height of the last block of ``ledger`` that is here."""

    def is_ordered(self, entry_id: bytes, state: Readable) -> bool:
        """Whether the home ledger, in this state, has ordered an entry with its log."""


def _missing_something(state: Readable, entry: Entry, kind: Kind[Any], first: str | None) -> bool:
    """Whether an entry got its first verdict without its type, its bytes, or a laptop's join."""
    if outcomes.missing_type(entry, first) or was_lost(state, entry):
        return True
    return first in AS_A_STRANGER and not kind.ordered and follows_late_join(state, entry)


class LateMachine:
    """Executes a home ledger's entries; that of a ``county`` executes anchors too."""

    def __init__(self, medical: MedicalMachine, history: History, *, county: bool) -> None:
        self._medical = medical
        self._registry = medical.registry
        self._history = history
        self._county = county
        self._inner = CountyMachine(medical, history) if county else medical
        self._is_late = outcomes.keeps_outcomes(medical.registry)
        self._postpones = county and postponed_steps.postpones(medical.registry)
        self._awaits_joint = not county and postponed_steps.postpones_joint(medical.registry)
        self._takes = not county and copies.has_copies(medical.registry)
        reviving = lost_work.WITNESS if county else lost_work.ACCEPT
        self._revives = medical.registry.find(reviving, 1) is not None

    @property
    def is_countys(self) -> bool:
        """Whether it executes a county's ledger."""
        return self._county

    @property
    def rules_hash(self) -> bytes:
        """The hash of the rules that it judges by."""
        return self._medical.rules_hash

    @property
    def edition(self) -> int:
        """The edition of p2pmed's own rules that it judges by."""
        return self._medical.edition

    @property
    def rules_known(self) -> tuple[bytes, ...]:
        """The hashes of all rules that this program knows, newest first."""
        return self._medical.rules_known

    def under(self, rules: bytes) -> LateMachine | None:
        """The same machine under other rules; ``None`` if they are unknown here."""
        if rules == self.rules_hash:
            return self
        medical = self._medical.under(rules)
        return LateMachine(medical, self._history, county=self._county) if medical else None

    def apply(self, entry: Entry, view: View, context: BlockContext) -> Verdict:
        """Execute ``entry``, and the earlier entries that it names."""
        if not self._is_late:
            return self._inner.apply(entry, view, context)
        if self._postpones or (self._awaits_joint and entry.kind not in self._registry.skippable):
            outcomes.forget_awaited(view, entry)  # it was absent
        if self._takes and copies.applied_before(view, entry, context):
            return Verdict(code=APPLIED)
        if entry.kind == _REVOKE:
            return self._revoke(entry, view, context)
        in_turn = self._apply_in_order if self._may_wait(entry) else self._apply_in_order_6
        verdict = in_turn(entry, view, context)
        if not verdict.applied:
            self._note_refused(entry, verdict, view, context)
        elif entry.kind == RESUME_TYPE:
            self._resume(entry, view, context)
        elif entry.kind == RECLAIM_TYPE:
            self._reclaim(entry, view, context)
        elif entry.kind == IMPORT:
            return self._import(entry, view, context)
        else:
            self._take(entry, view, context)
        return verdict

    def _take(self, entry: Entry, view: View, context: BlockContext) -> None:
        """Execute the copies that an applied entry names, if it is an ``entry.take``."""
        if self._takes and entry.kind == copies.TAKE:
            find, is_ordered = self._history.find, self._history.is_ordered
            taker = copies.Taker(
                rules=self._registry, execute=self._execute_copy, find=find, is_ordered=is_ordered
            )
            taker.take(entry, view, context)

    def _execute_copy(
        self, entry: Entry, view: View, context: BlockContext, *, before_revocation: bool = False
    ) -> Verdict:
        outcomes.forget_awaited(view, entry)
        if entry.kind == _REVOKE:
            return self._revoke(entry, view, context, before_revocation=before_revocation)
        return self._medical.apply(entry, view, context, before_revocation=before_revocation)

    # --- steps that come before their predecessors ------------------------------------------

    def note_absent(
        self, entry: Entry, absent: Sequence[bytes], view: View, context: BlockContext
    ) -> None:
        """Let an entry wait for those of its ``refs`` that are not ordered yet, if it may."""
        if self._postpones or self._awaits_joint:
            outcomes.forget_awaited(view, entry)
        if not self._may_wait(entry) or (kind := self._foreign_step(entry, context)) is None:
            if self._takes:
                copies.note_unconnected(view, entry, context)
            return
        for ref in absent:
            outcomes.note_awaited(view, ref)
        if outcomes.is_spend(kind) and entry.envelope.ledger:
            outcomes.note_awaited(view, entry.id)
        elif not is_revoked(view, entry.author):
            postponed_steps.postpone(view, entry, outcomes.awaited_by(view, entry), context)

    def _may_wait(self, entry: Entry) -> bool:
        """At a county any step may. A village's logs name much that never comes, so few do."""
        return self._postpones or (self._awaits_joint and entry.kind in self._registry.joint)

    def _apply_in_order(self, entry: Entry, view: View, context: BlockContext) -> Verdict:
        """Execute an entry, unless it has to wait for a step that it names."""
        kind = self._foreign_step(entry, context)
        if kind and outcomes.is_spend(kind) and entry.envelope.ledger:
            outcomes.note_awaited(view, entry.id)
        elif (
            kind
            and (after := outcomes.awaited_by(view, entry))
            and not is_revoked(view, entry.author)
            and self._needs_ordering(kind, entry, view, context)
        ):
            postponed_steps.postpone(view, entry, after, context)
            return Verdict(code=Rejection.CARRIED.value)
        return self._inner.apply(entry, view, context)

    def _needs_ordering(
        self, kind: Kind[Any], entry: Entry, view: View, context: BlockContext
    ) -> bool:
        """Records of care and urgent entries wait only if they would be refused now."""
        if kind.ordered and not self._registry.is_urgent(entry):
            return True
        return not self._medical.apply(entry, Layer(view), context).applied

    def _foreign_step(self, entry: Entry, context: BlockContext) -> Kind[Any] | None:
        """The type of an entry that can wait: one not written on this ledger's own state."""
        if entry.envelope.ledger == context.ledger or entry.kind in (ANCHOR_TYPE, IMPORT, _REVOKE):
            return None
        kind = self._kind(entry)
        return None if kind is None or kind.local else kind

    def _apply_in_order_6(self, entry: Entry, view: View, context: BlockContext) -> Verdict:
        """Edition 6: only the steps of packs wait, and only until their own block is anchored."""
        is_foreign = self._county and entry.envelope.ledger not in (b"", context.ledger)
        kind = self._kind(entry) if is_foreign else None
        if kind is None or not kind.in_turn:
            return self._inner.apply(entry, view, context)
        if kind.everywhere and outcomes.awaited_by(view, entry):
            outcomes.put_off(view, entry)
            return Verdict(code=Rejection.CARRIED.value)
        verdict = self._inner.apply(entry, view, context)
        if verdict.code == Rejection.CARRIED:
            outcomes.note_awaited(view, entry.id)
        return verdict

    # --- the ends of revoked logs -----------------------------------------------------------

    def _revoke(
        self, entry: Entry, view: View, context: BlockContext, *, before_revocation: bool = False
    ) -> Verdict:
        body = self._registry.body(entry)
        device = body.subject if isinstance(body, Revocation) else b""
        before = is_revoked(view, device)
        verdict = self._medical.apply(entry, view, context, before_revocation=before_revocation)
        if not before and is_revoked(view, device):
            outcomes.end_logs(view, device)
        return verdict

    def _note_refused(
        self, entry: Entry, verdict: Verdict, view: View, context: BlockContext
    ) -> None:
        if outcomes.is_before_end(view, entry.log_key, entry.seq) and is_revoked(
            view, entry.author
        ):
            outcomes.end_before(view, entry)
        if self._may_wait(entry) and postponed_steps.is_postponed(view, entry.id):
            return
        if verdict.code == Rejection.AUTHOR_REVOKED and is_lapsed(view, entry.id):
            return  # it waits for its author's admission, and must not be executed twice
        kind = self._kind(entry)
        foreign = entry.envelope.ledger not in (b"", context.ledger)
        if foreign and kind and kind.ordered and kind.everywhere and entry.kind != IMPORT:
            outcomes.note_cut_off(view, entry, verdict)

    # --- entries that waited ----------------------------------------------------------------

    def is_due(self, entry: Entry, state: Readable, home: bytes) -> bool:
        """Whether ``entry.resume`` would execute an entry that ledger ``home`` has ordered."""
        kind, ledger = self._kind(entry), entry.envelope.ledger
        if kind is None or kind.local or entry.kind in (ANCHOR_TYPE, IMPORT):
            return False
        if outcomes.outcome_of(state, entry.id) is not None:
            return False
        if postponed_steps.is_postponed(state, entry.id):
            return postponed_steps.is_step_due(state, entry.id)
        first = self._history.first_verdict(home, entry.id)
        unknown = _missing_something(state, entry, kind, first)
        was_put_off = kind.in_turn and first == Rejection.CARRIED
        if not (outcomes.is_spend(kind) or was_put_off) or ledger in (b"", home):
            return unknown
        height = self._history.height_of(ledger, entry)
        if height is None:
            return is_closed(state, ledger) and not self._may_be_imported(entry, state, home)
        return unknown and height <= anchored_height(state, ledger)

    def _is_call(self, entry: Entry) -> bool:
        """Whether an entry holds a machine's calls, and this edition compares their rows."""
        return self.edition >= ROWS_COMPARED_SINCE and entry.kind in self._registry.skippable

    def _may_be_imported(self, entry: Entry, state: Readable, home: bytes) -> bool:
        """Whether a ledger that is still being imported may have answered a late call."""
        if not (self._is_call(entry) and awaited_merges(state)):
            return False
        return continued_in(state, entry.envelope.ledger) not in self._history.line(home)

    def _import_resumed(self, resume: Entry, view: View, context: BlockContext) -> None:
        """Run the late calls that an imported ledger answered, at their place in its order."""
        named = filter(None, map(self._history.find, resume.envelope.refs))
        for entry in sorted(filter(self._is_call, named), key=lambda e: (e.envelope.hlc, e.id)):
            ledger = entry.envelope.ledger
            is_late = is_closed(view, ledger) and self._history.height_of(ledger, entry) is None
            if is_late and outcomes.outcome_of(view, entry.id) is None:
                then = replace(context, ledger=ledger)
                verdict = outcomes.execute_spend(self._medical, entry, view, then, witnessed=False)
                outcomes.keep_outcome(view, entry, verdict)

    def _resume(self, resume: Entry, view: View, context: BlockContext) -> None:
        entries = filter(None, map(self._history.find, resume.envelope.refs))
        for entry in sorted(entries, key=lambda each: (each.envelope.hlc, each.id)):
            if self._revives and self._revive(entry, resume.id, view, context):
                continue
            if is_lapsed(view, entry.id):
                execute_lapsed(self._medical, entry, view, context)
                copies.adopt_outcome(view, entry.id)
                continue
            if not self.is_due(entry, view, context.ledger):
                continue
            if postponed_steps.is_postponed(view, entry.id):
                postponed_steps.release(self._medical, entry, view, context)
            elif (verdict := self._execute_waiting(entry, view, context)) is not None:
                outcomes.keep_outcome(view, entry, verdict)

    def _revive(self, entry: Entry, by: bytes, view: View, context: BlockContext) -> bool:
        """Judge a refused entry again if a witness speaks for it; whether that was so."""
        lost_work.extend_end(view, entry)
        kind, first = self._kind(entry), self._history.first_verdict(context.ledger, entry.id)
        if kind is None or kind.local or entry.kind in (ANCHOR_TYPE, IMPORT, _REVOKE):
            return False
        refusal = lost_work.refusal_of(view, entry, first)
        if refusal is None or not lost_work.is_revivable(view, entry, refusal):
            return False
        outcomes.forget_refusal(view, entry, by=by)
        verdict = None
        if not outcomes.is_spend(kind) and (after := outcomes.awaited_by(view, entry)):
            postponed_steps.postpone(view, entry, after, context)
        elif (verdict := self._execute_waiting(entry, view, context)) is not None:
            outcomes.keep_outcome(view, entry, verdict)
        if verdict is None or lost_work.is_brought_back(view, entry, verdict):
            lost_work.note_revived(view, entry, refusal, context.time_ms)
        return True

    def _execute_waiting(self, entry: Entry, view: View, context: BlockContext) -> Verdict | None:
        """Execute it as of its own time: a pack may have expired while the entry waited."""
        ledger, written = entry.envelope.ledger, min(entry.envelope.wall, context.time_ms)
        if not outcomes.is_spend(self._kind(entry)) or ledger in (b"", context.ledger):
            then = replace(context, time_ms=written)
            return outcomes.execute_late(self._medical, entry, view, then)
        height = self._history.height_of(ledger, entry)
        # Only a ledger that ordered it has confirmed its time.
        then = replace(context, ledger=ledger, time_ms=written if height else context.time_ms)
        then = self._importing(ledger, then) if height and not self._county else then
        witnessed = bool(height) and is_witnessed(entry, height or 0, view, self._history)
        if self._postpones and (after := outcomes.awaited_by(view, entry)):
            postponed_steps.postpone(view, entry, after, then, witnessed=witnessed)
            return None
        verdict = outcomes.execute_spend(self._medical, entry, view, then, witnessed=witnessed)
        if verdict.other == entry.id:  # an anchor under an earlier edition has executed it
            return Verdict(code=APPLIED)
        return verdict

    def _reclaim(self, entry: Entry, view: View, context: BlockContext) -> None:
        if self._kind(entry) is not None:
            execute_reclaimed(
                self._medical, self._history, entry, view, context, anchored=anchored_height
            )

    # --- the ledger of another mesh ---------------------------------------------------------

    def _import(self, entry: Entry, view: View, context: BlockContext) -> Verdict:
        body = self._registry.body(entry)
        assert isinstance(body, MeshImport)  # it was applied
        judged = self._judged(body)
        if judged is None:
            return Verdict(code=Rejection.ANCHOR_MISMATCH.value)
        tips = (tip for block, _ in judged for tip in block.tips)
        if not all(is_ordered_here(view, log_key, seq) for log_key, seq in tips):
            return Verdict(code=MergeRefusal.IMPORT_EARLY.value)
        self._execute_blocks(body.ledger, judged, entry.id, view, context)
        return Verdict(code=APPLIED)

    def _judged(self, body: MeshImport) -> list[_Judged] | None:
        """Its blocks with their verdicts; ``None`` unless the blocks certify the stated ones."""
        stated, judged = body.stated(), []
        for block in self._history.blocks(body.ledger, body.start, body.height):
            verdicts, stated = stated[: len(block.entries)], stated[len(block.entries) :]
            leaves = [verdict_leaf(e.id, v) for e, v in zip(block.entries, verdicts, strict=False)]
            if len(leaves) < len(block.entries) or merkle_root(leaves) != block.verdict_root:
                return None
            judged.append((block, verdicts))
        return None if stated or len(judged) < body.height - body.start else judged

    def _execute_blocks(
        self, ledger: bytes, judged: list[_Judged], by: bytes, view: View, context: BlockContext
    ) -> None:
        context = self._importing(ledger, context)
        for block, verdicts in judged:
            if block.height != anchored_height(view, ledger) + 1:
                continue
            there = replace(context, ledger=ledger, height=block.height, time_ms=block.time_ms)
            for entry, verdict in zip(block.entries, verdicts, strict=True):
                if entry.kind == IMPORT and verdict.applied:
                    self._note_nested(entry, view, context)
                if (inner := self._imported(entry, verdict, view, context.ledger)) is not None:
                    self._execute_blocks(inner.ledger, self._judged(inner) or [], by, view, context)
                elif entry.kind == RECLAIM_TYPE and verdict.applied:
                    self._reclaim(entry, view, there)
                elif entry.kind == RESUME_TYPE and verdict.applied:
                    self._import_resumed(entry, view, there)
                elif self._is_to_import(entry, ledger, view):
                    self._execute_spend(entry, verdict, by, view, there)
                elif verdict.applied and outcomes.waits_for_witness(view, entry.id):
                    outcomes.execute_cut_off(
                        self._medical, entry, view, there, by=by, witnessed=True
                    )
            note_executed(view, ledger, block)

    def _note_nested(self, entry: Entry, view: View, context: BlockContext) -> None:
        body = self._registry.body(entry)
        if isinstance(body, MeshImport) and self.edition >= nested_imports.SINCE:
            is_own = body.ledger == context.ledger
            done = body.height if is_own else anchored_height(view, body.ledger)
            nested_imports.note_nested(view, context, body.ledger, body.height, done)

    def _importing(self, ledger: bytes, context: BlockContext) -> BlockContext:
        """The context for entries that ``ledger`` has decided."""
        return replace(context, imported=(*context.imported, self._history.line(ledger)))

    def _imported(
        self, entry: Entry, verdict: Verdict, state: Readable, home: bytes
    ) -> MeshImport | None:
        """What the other mesh imported by this entry from a third, if that is new here."""
        body = self._registry.body(entry) if entry.kind == IMPORT and verdict.applied else None
        if not isinstance(body, MeshImport) or body.ledger == home:
            return None
        return body if anchored_height(state, body.ledger) < body.height else None

    def _is_to_import(self, entry: Entry, ledger: bytes, state: Readable) -> bool:
        if entry.envelope.ledger != ledger or entry.kind == ANCHOR_TYPE:
            return False
        return outcomes.is_spend(self._kind(entry)) and not outcomes.outcome_of(state, entry.id)

    def _execute_spend(
        self, entry: Entry, first: Verdict, by: bytes, view: View, context: BlockContext
    ) -> None:
        """Execute what its own ledger applied; what that refused stays refused."""
        verdict = first
        outcomes.forget_awaited(view, entry)
        if first.applied or first.code == Rejection.UNKNOWN_TYPE:
            verdict = outcomes.execute_spend(
                self._medical, entry, view, context, witnessed=first.applied
            )
        if verdict.other or (first.applied and not verdict.applied):
            record_discrepancy(view, verdict.code, verdict.other or by, entry.id, context.time_ms)
        outcomes.keep_outcome(view, entry, verdict)

    def _kind(self, entry: Entry) -> Kind[Any] | None:
        return self._registry.find(entry.kind, entry.envelope.kind_version)

    # --- what must be here before a block is executed ---------------------------------------

    def lacking(
        self, entry: Entry, state: Readable, home: bytes
    ) -> Iterator[tuple[LogKey, int] | tuple[bytes, int]]:
        """What executing ``entry`` reads and is not here.

        Each is an entry, by log and seq, or a block with its entries, by ledger and height.
        """
        if entry.kind == ANCHOR_TYPE and self._county:
            body = self._registry.body(entry)
            if isinstance(body, Anchor):
                assert isinstance(self._inner, CountyMachine)
                for block in self._history.blocks(body.ledger, body.start, body.height):
                    yield from self._missing_reclaimed([block], state, home)
                    yield from self._inner.merged.lacking(block.entries, body.ledger, state)
        elif entry.kind in (RESUME_TYPE, RECLAIM_TYPE):
            for ref in entry.envelope.refs:
                named, place = self._history.find(ref), self._history.place(ref)
                if named is None:
                    yield from () if place is None else (place,)
                elif self._history.height(ledger := named.envelope.ledger) < (
                    needed := anchored_height(state, ledger)
                ):
                    yield ledger, needed
        elif (announced := self._imported(entry, Verdict(code=APPLIED), state, home)) is not None:
            yield from (
                self._missing_blocks(announced, state, home) if announced.into == home else ()
            )

    def _missing_reclaimed(
        self, blocks: Iterable[VillageBlock], state: Readable, home: bytes
    ) -> Iterator[tuple[LogKey, int] | tuple[bytes, int]]:
        for entry in (each for block in blocks for each in block.entries):
            if entry.kind == RECLAIM_TYPE:
                yield from self.lacking(entry, state, home)

    def _missing_blocks(
        self, body: MeshImport, state: Readable, home: bytes
    ) -> Iterator[tuple[LogKey, int] | tuple[bytes, int]]:
        held = self._history.blocks(body.ledger, body.start, body.height)
        blocks = [b for b in held if not any(e.is_tombstone and e.id == e.link for e in b.entries)]
        if len(blocks) < body.height - body.start:
            yield body.ledger, body.start + len(blocks) + 1
            return
        yield from self._missing_reclaimed(blocks, state, home)
        if all(entry.kind != IMPORT for block in blocks for entry in block.entries):
            return
        for block, verdicts in self._judged(body) or ():
            for entry, verdict in zip(block.entries, verdicts, strict=True):
                if (inner := self._imported(entry, verdict, state, home)) is not None:
                    yield from self._missing_blocks(inner, state, home)
