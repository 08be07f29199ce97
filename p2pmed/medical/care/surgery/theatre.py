"""What an operation's entries say together: steps in order, what is missing, what came late.

Rule of this file: pure, and the same on a node and for an expert with a case file. It
judges by what is signed: ``occurred`` (when somebody says it happened), the hybrid clock (when
it was recorded, above everything its device knew then), and which entry is the close.
Implements ``spec/care.md``, section 9.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from p2pmed.errors import counted_noun
from p2pmed.ledger.state import VerdictStatus
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.surgery.checklist import ITEMS, Answer, Phase
from p2pmed.medical.care.surgery.rules import (
    SurgeryChecklist,
    SurgeryClose,
    SurgeryEvent,
    SurgeryNote,
    SurgeryPlan,
)
from p2pmed.sentences import say, say_as
from p2pmed.values import Value
from p2pmed.wire.codec import Wire

LATE_MS: Final = 15 * 60_000
"""Recorded so long after it happened, an entry of an operation is late."""
AHEAD_MS: Final = 5 * 60_000
"""So far before it is said to have happened, a clock is wrong or somebody signed in advance."""
SURGERY_BODIES: Final = (SurgeryPlan, SurgeryChecklist, SurgeryEvent, SurgeryNote, SurgeryClose)


class Written(Value, kw_only=True):
    """One entry of an operation, and what the ledger made of it."""

    entry: Entry
    body: Wire
    status: VerdictStatus = VerdictStatus.APPLIED

    @property
    def applied(self) -> bool:
        """Whether the local ledger accepted and executed this surgery transaction.

        ``False`` does not mean that it was refused: see ``status``.
        """
        return self.status is VerdictStatus.APPLIED


class OperationFindings(Value, kw_only=True):
    """What is odd about an operation, in codes and sentences."""

    missing: tuple[str, ...]
    """Steps that nobody recorded, or that came in the wrong order."""
    late: tuple[tuple[bytes, str], ...]
    """Entries that came late, and why, in the order given."""
    unmet: tuple[str, ...]
    """Items of the checklist that were answered with *no*."""
    out_of_order: tuple[str, ...] = ()
    """The steps in ``missing`` that were signed, but at the wrong time."""


def number_of(body: Wire) -> int:
    """The number of an entry of an operation; a plan is number 1."""
    return getattr(body, "number", 1)


def _counting(attempts: Sequence[Written]) -> Written | None:
    """Choose the attempt at a step that counts: the first that is applied.

    Else the last that another ledger decides: a step is signed again only after a refusal.
    """
    applied = (each for each in attempts if each.status is VerdictStatus.APPLIED)
    elsewhere = (each for each in reversed(attempts) if each.status is VerdictStatus.ELSEWHERE)
    return next(applied, None) or next(elsewhere, None)


def signed_phase(written: Sequence[Written], phase: Phase) -> Written | None:
    """Return the entry that signs off one phase of the surgical checklist, if any.

    Refused entries do not count.
    """
    return _counting(
        [e for e in written if isinstance(e.body, SurgeryChecklist) and e.body.phase == phase]
    )


def outcome_of(written: Sequence[Written]) -> str:
    """The outcome with which an operation was closed; empty while it is open."""
    close = signed_close(written)
    return close.body.outcome if close and isinstance(close.body, SurgeryClose) else ""


def signed_close(written: Sequence[Written]) -> Written | None:
    """Return the entry that signs off the end of a surgery, if any.

    Refused entries do not count.
    """
    return _counting([each for each in written if isinstance(each.body, SurgeryClose)])


def assess(written: Sequence[Written]) -> OperationFindings:
    """Judge the entries of one operation, given in the order of their hybrid clocks.

    An entry that another ledger decides was signed, so it is not missing.
    """
    taken = [each for each in written if each.status is not VerdictStatus.REFUSED]
    phases = {phase: each for phase in Phase if (each := signed_phase(taken, phase))}
    disorder = _out_of_order(taken, phases)
    unsigned = (say("no {0} was signed", _said(phase)) for phase in Phase if phase not in phases)
    return OperationFindings(
        missing=(*unsigned, *disorder, *_unwritten(taken)),
        out_of_order=tuple(disorder),
        late=tuple(_late(taken)),
        unmet=tuple(_unmet(phases)),
    )


def _out_of_order(taken: Sequence[Written], phases: dict[Phase, Written]) -> list[str]:
    found: list[str] = []
    done = [phase for phase in Phase if phase in phases]
    for before, after in pairwise(done):
        if _occurred(phases[before]) > _occurred(phases[after]):
            found.append(
                say("the {0} is recorded as earlier than the {1}", _said(after), _said(before))
            )
    incision = min(
        (
            each.body.occurred
            for each in taken
            if isinstance(each.body, SurgeryEvent) and each.body.step == "incision"
        ),
        default=None,
    )
    if incision is not None:
        found += [
            say("the {0} came after the incision", _said(phase))
            for phase in (Phase.SIGN_IN, Phase.TIME_OUT)
            if phase in phases and _occurred(phases[phase]) > incision
        ]
    return found


def _unwritten(taken: Sequence[Written]) -> list[str]:
    found = []
    if not any(isinstance(each.body, SurgeryPlan) for each in taken):
        found.append("no plan")
    if not any(isinstance(each.body, SurgeryClose) for each in taken):
        found.append("never closed")
    return found


def _late(taken: Sequence[Written]) -> list[tuple[bytes, str]]:
    closed = close.entry if (close := signed_close(taken)) else None
    found = []
    for each in taken:
        occurred = getattr(each.body, "occurred", None)
        recorded = each.entry.envelope.hlc >> 16
        if closed is not None and each.entry.envelope.hlc > closed.envelope.hlc:
            found.append((each.entry.id, "recorded after the operation was closed"))
        if occurred is not None and recorded - occurred > LATE_MS:
            minutes = (recorded - occurred) // 60_000
            found.append(
                (each.entry.id, f"recorded {counted_noun(minutes, 'minute')} after it happened")
            )
        if occurred is not None and occurred - recorded > AHEAD_MS:
            minutes = (occurred - recorded) // 60_000
            found.append(
                (each.entry.id, f"recorded {counted_noun(minutes, 'minute')} before it happened")
            )
    return found


def _unmet(phases: dict[Phase, Written]) -> list[str]:
    found = []
    for phase in Phase:
        each = phases.get(phase)
        if each is not None and isinstance(each.body, SurgeryChecklist):
            found += [
                f"{_name(phase)}: {item}"
                for item, answer in zip(ITEMS[phase], each.body.answers, strict=False)
                if answer is Answer.NO
            ]
    return found


def _occurred(each: Written) -> int:
    occurred: int = getattr(each.body, "occurred", 0)
    return occurred


def _said(phase: Phase) -> str:
    return say_as("name", _name(phase))


def _name(phase: Phase) -> str:
    return phase.name.lower().replace("_", "-")
