"""Entries that are executed later than they were ordered, and the verdicts that they then get.

A block's verdict on an entry never changes. From edition 6 on, an entry may still take effect
afterwards: with an anchor, with a merged mesh, or when the rules learn its type. Its second
verdict, the *outcome*, is a row of the state, so no ledger executes an entry twice.

The author may have been revoked in between. What it wrote before still counts: the state keeps
where each log of a revoked device ended (``spec/identity.md``, section 7), and which entries behind
that end *wait for a witness*: their own village, which may have ordered them in good time.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, Any, Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Kind, Member, Registry
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.ledger.execution import TIP_ROWS
from p2pmed.ledger.state import BlockContext, Readable, Verdict, View
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.discrepancies import record_discrepancy
from p2pmed.mesh.membership import is_revoked, member, revocation_of
from p2pmed.wire.codec import NonNegativeInt, OptionalId, Text, Wire

if TYPE_CHECKING:
    from p2pmed.ledger.logs import AuthorLogs
    from p2pmed.mesh.machine import MedicalMachine

RESUME_TYPE: Final = "entry.resume"


class _Outcome(Wire):
    code: Text
    other: OptionalId


class _LogEnd(Wire):
    seq: NonNegativeInt
    """Of the first entry that came after the revocation."""


class _CutOff(Wire):
    by: OptionalId
    """The anchor or import that executed it; empty while it waits."""


class _Awaited(Wire):
    """Only its key counts."""


_OUTCOMES: Final = Table("outcome", _Outcome, b"oc")
"""Key: transaction id (32)."""
_REFUSED_SPENDS: Final = Table("refused_spend", _Outcome, b"oR")
"""Key: author (32) + transaction id (32)."""
_LOG_ENDS: Final = Table("log_end", _LogEnd, b"le")
"""Key: device (32) + incarnation (16)."""
_CUT_OFF: Final = Table("cut_off", _CutOff, b"cu")
"""Key: transaction id (32)."""
_AWAITED: Final = Table("awaited_spend", _Awaited, b"aw")
"""Key: transaction id (32) of a step that a county has not executed yet, and others wait for."""
_TOO_EARLY: Final = (Rejection.AUTHOR_REVOKED, "unit_not_dispensed")
"""Refusals that the entry's own ledger may prove wrong."""
_WITHOUT_POWER: Final = role_texts(Role.CLINIC, Role.PHARMACY, Role.PRACTITIONER, Role.DEVICE)
"""Roles with which a thief decides nothing about others."""


def keeps_outcomes(rules: Registry) -> bool:
    """Whether a ledger under these rules can execute an entry later than it ordered it."""
    return rules.find(RESUME_TYPE, 1) is not None


def is_spend(kind: Kind[Any] | None) -> bool:
    """Whether entries of this type count only in the order of the ledger that they name."""
    return kind is not None and kind.ordered and not kind.everywhere and not kind.local


def missing_type(entry: Entry, code: str | None) -> bool:
    """Whether a verdict may say only that the ledger did not have the entry's type yet."""
    return code == Rejection.UNKNOWN_TYPE or (code == Rejection.MALFORMED and entry.is_enclosed)


def outcome_of(state: Readable, entry_id: bytes) -> Verdict | None:
    """The verdict of an entry that was executed later than it was ordered; else ``None``."""
    row = _OUTCOMES.get(state, entry_id)
    return None if row is None else Verdict(code=row.code, other=row.other)


def note_refused_spend(view: View, entry: Entry, verdict: Verdict) -> None:
    """From edition 8: an anchor lists this spend as refused."""
    _REFUSED_SPENDS.put(view, _Outcome(verdict.code, verdict.other), entry.author, entry.id)


def refused_spends(state: Readable, device: bytes, entry_id: bytes = b"") -> dict[bytes, Verdict]:
    """By id, the spends of a device that a county's anchors refused; or only one of them."""
    rows = _REFUSED_SPENDS.scan(state, device, entry_id)
    return {entry_id + rest: Verdict(code=row.code, other=row.other) for rest, row in rows}


def keep_outcome(view: View, entry: Entry, verdict: Verdict) -> None:
    """Store the second verdict of an entry."""
    _OUTCOMES.put(view, _Outcome(code=verdict.code, other=verdict.other), entry.id)


def forget_refusal(view: View, entry: Entry, *, by: bytes) -> None:
    """Drop what says that an entry was refused, or waits for a witness: ``by`` judges it again."""
    _OUTCOMES.delete(view, entry.id)
    _REFUSED_SPENDS.delete(view, entry.author, entry.id)
    if waits_for_witness(view, entry.id):
        _CUT_OFF.put(view, _CutOff(by), entry.id)


# --- where the logs of a revoked device end -------------------------------------------------


def end_logs(view: View, device: bytes) -> None:
    """End a device's logs with the block that revokes it."""
    for key, tip in list(view.scan(TIP_ROWS + device)):
        _LOG_ENDS.put(view, _LogEnd(int.from_bytes(tip[:8], "big")), key[len(TIP_ROWS) :])


def end_at(view: View, log_key: LogKey, seq: int) -> None:
    """Set the first entry of a revoked device's log that does not count."""
    _LOG_ENDS.put(view, _LogEnd(seq), log_key.to_bytes())


def end_before(view: View, entry: Entry) -> None:
    """Leave out an entry that stands behind the revocation in that same block."""
    if is_before_end(view, entry.log_key, entry.seq):
        end_at(view, entry.log_key, entry.seq)


def log_end(state: Readable, log_key: LogKey) -> int | None:
    """Return the length of a device's log when the device was revoked; ``None`` if unknown."""
    end = _LOG_ENDS.get(state, log_key.to_bytes())
    return None if end is None else end.seq


def is_before_end(state: Readable, log_key: LogKey, seq: int) -> bool:
    """Whether a revoked device is known to have written this entry before its revocation."""
    return seq < (log_end(state, log_key) or 0)


def entries_after_end(
    state: Readable, logs: AuthorLogs, device: bytes, kinds: Collection[str]
) -> Iterator[Entry]:
    """Yield a revoked device's entries of the given types that arrived after its revocation.

    They count only with a witness, though the device may have written them before it was lost.
    """
    for log in logs.of_author(device) if is_revoked(state, device) else ():
        yield from logs.of_kinds(log.key, log_end(state, log.key) or 0, log.next_seq, kinds)


def note_cut_off(view: View, entry: Entry, verdict: Verdict) -> None:
    """Remember an entry that was refused for its author's revocation, or follows such a one.

    Also the return of a pack whose dispensing counts here only with its own ledger's block.
    """
    refs = entry.envelope.refs
    waits = verdict.code in _TOO_EARLY
    if waits or any(waits_for_witness(view, r) for r in refs):
        _CUT_OFF.put(view, _CutOff(by=b""), entry.id)


def waits_for_witness(state: Readable, entry_id: bytes) -> bool:
    """Whether an entry is executed again when its own ledger's block is."""
    row = _CUT_OFF.get(state, entry_id)
    return row is not None and not row.by


def witnessed_by(state: Readable, ids: Collection[bytes]) -> list[bytes]:
    """The entries that waited for a witness, and that these anchors or imports have executed."""
    return [name for name, row in _CUT_OFF.scan(state) if row.by in ids] if ids else []


# --- steps that wait for their turn ---------------------------------------------------------


def note_awaited(view: View, entry_id: bytes) -> None:
    """Remember a step that is still to be executed, so that those which follow it wait."""
    _AWAITED.put(view, _Awaited(), entry_id)


def forget_awaited(view: View, entry: Entry) -> None:
    """An awaited step has its verdict."""
    if _AWAITED.get(view, entry.id) is not None:
        _AWAITED.delete(view, entry.id)


def is_awaited(state: Readable, entry_id: bytes) -> bool:
    """Whether a step is still to be executed here."""
    return _AWAITED.get(state, entry_id) is not None or waits_for_witness(state, entry_id)


def awaited_by(state: Readable, entry: Entry) -> list[bytes]:
    """Those of an entry's ``refs`` that are still to be executed here."""
    return [ref for ref in entry.envelope.refs if is_awaited(state, ref)]


def put_off(view: View, entry: Entry) -> None:
    """Edition 6: leave an ``everywhere`` entry to the anchor or import of its own block."""
    _CUT_OFF.put(view, _CutOff(by=b""), entry.id)


def take_witness(view: View, entry: Entry, *, by: bytes, witnessed: bool) -> bool:
    """End an entry's wait for a witness; return whether its author's revocation is ignored."""
    _CUT_OFF.put(view, _CutOff(by), entry.id)
    author = member(view, entry.author)
    return witnessed and author is not None and is_powerless(author)


def is_powerless(device: Member) -> bool:
    """Whether a thief could decide nothing about other facilities with a device."""
    return _WITHOUT_POWER.issuperset(device.roles)


# --- executing ------------------------------------------------------------------------------


def execute_late(
    machine: MedicalMachine, entry: Entry, view: View, context: BlockContext
) -> Verdict:
    """Execute an entry that was ordered earlier; a revocation since then does not count."""
    earlier = is_before_end(view, entry.log_key, entry.seq)
    return machine.apply(entry, view, context, before_revocation=earlier)


def execute_spend(
    machine: MedicalMachine, entry: Entry, view: View, context: BlockContext, *, witnessed: bool
) -> Verdict:
    """Execute a spend that was written for another ledger.

    ``witnessed``: others there took it before they heard that its author is revoked. If it is
    refused for that revocation, the medicine may be gone all the same, so a discrepancy opens.
    """
    forget_awaited(view, entry)
    earlier = witnessed or is_before_end(view, entry.log_key, entry.seq)
    verdict = machine.apply(entry, view, context, before_revocation=earlier)
    if verdict.code != Rejection.AUTHOR_REVOKED:
        return verdict
    revocation = revocation_of(view, entry.author)
    if revocation:
        record_discrepancy(view, verdict.code, revocation, entry.id, context.time_ms)
    return Verdict(code=verdict.code, other=revocation)


def execute_cut_off(
    machine: MedicalMachine,
    entry: Entry,
    view: View,
    context: BlockContext,
    *,
    by: bytes,
    witnessed: bool,
) -> Verdict:
    """Execute an entry that waited for a witness, such as a closed clinic's last shipment."""
    trusted = take_witness(view, entry, by=by, witnessed=witnessed)
    verdict = execute_spend(machine, entry, view, context, witnessed=trusted)
    keep_outcome(view, entry, verdict)
    return verdict
