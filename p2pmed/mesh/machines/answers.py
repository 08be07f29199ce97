"""Compare a call's first outcome with the one that it gets when another ledger runs it again.

A merge, a recovery and a county run a group of calls again, and keep those outcomes in a row. Only
the caller knows what it was answered, so it states that in ``<machine>.calls.answered``. Where the
two differ, the statement is refused, which opens a discrepancy. A county then tells the village
its outcomes in ``<machine>.calls.decided``. ``spec/machines.md``, section 7.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import zip_longest
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.reasons import RefusalReason
from p2pmed.kinds.registry import Act, Checked, Refusal
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.machines import villages
from p2pmed.mesh.machines.schema import fits, narrow, read_schema
from p2pmed.mesh.outcomes import outcome_of
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.hashing import labelled_digest

SINCE: Final = 8
"""The edition that compares outcomes, keeps villages apart, and times leases by elapsed time."""
OUTCOMES_BYTES_MAX: Final = 48 * 1024
GROUPS_MAX: Final = 48
"""In one statement."""
HASHED: Final = b"#"
"""Begins the hash that stands for a long outcome in a large group."""
_HASHED_BYTES: Final = 33
_REPORTED: Final = HASHED
"""A placeholder for the second outcome of a call that has its own report (``conflicts.py``)."""
RETURNED: Final = b"="
"""Begins an outcome that is a result, before its JSON."""
CODE_MARK: Final = b"\xff"
"""From edition 10, between a refusal's reason and its code. UTF-8 never has this byte."""
_RERUN: Final = msgspec.msgpack.Decoder(tuple[list[bytes], list[str]])


class CallRefusal(RefusalReason):
    """Why a caller's statement of its outcomes is refused."""

    CALL_OVERTURNED = (
        "call_overturned",
        "A program's call was run again, and its first answer may no longer hold.",
    )


Outcomes = Annotated[tuple[bytes, ...], msgspec.Meta(max_length=1_024)]


class Answered(Wire):
    """The outcomes that the author was given for some of its groups, by their ids.

    They are ``None`` if the author crashed before it had stored them.
    """

    groups: Annotated[
        tuple[tuple[Bytes32, Outcomes | None], ...], msgspec.Meta(max_length=GROUPS_MAX)
    ]


class Decided(Wire):
    """A county's outcomes for the groups of a refused statement, sealed for its holders."""

    discrepancy: Bytes32
    statement: Bytes32
    sealed: Annotated[bytes, msgspec.Meta(max_length=OUTCOMES_BYTES_MAX + 8 * 1024)]


def without_code(outcome: bytes) -> bytes:
    """An outcome as two ledgers compare it: one of them may have older rules, without codes."""
    return outcome.partition(CODE_MARK)[0] if outcome[:1] == b"-" else outcome


def shortened(outcomes: Sequence[bytes]) -> tuple[bytes, ...]:
    """Outcomes that fit one transaction: if they are too large, long ones become hashes."""
    is_small = sum(map(len, outcomes)) <= OUTCOMES_BYTES_MAX
    return tuple(outcomes if is_small else map(_hashed, outcomes))


def _hashed(outcome: bytes) -> bytes:
    return (
        outcome
        if len(outcome) <= _HASHED_BYTES
        else HASHED + labelled_digest("call outcome", outcome)
    )


def differing(first: Sequence[bytes], again: Sequence[bytes]) -> list[int]:
    """The positions of the calls whose outcomes differ, or that ran only once."""
    pairs = enumerate(zip_longest(first, again, fillvalue=b""))
    return [at for at, (one, other) in pairs if _hashed(one) != _hashed(other)]


def keep_rerun(
    view: View, prefix: bytes, device: bytes, group: bytes, got: list[bytes], names: list[str]
) -> None:
    """Store the outcomes of a group that was written for another ledger, and their commands."""
    view.put(prefix + b"a/" + device + group, msgspec.msgpack.encode((shortened(got), names)))


def note_reported(view: View, prefix: bytes, device: bytes, group: bytes, calls: list[int]) -> None:
    """Mark state machine calls as already reported to conflict, to avoid duplicate reports.

    They are calls whose outcome changed when they were re-executed.
    """
    if calls and (raw := view.get(prefix + b"a/" + device + group)):
        got, names = _RERUN.decode(raw)
        got = [_REPORTED if at in calls else each for at, each in enumerate(got)]
        keep_rerun(view, prefix, device, group, got, names)


def forget_rerun(view: View, prefix: bytes, device: bytes, group: bytes) -> None:
    """Delete the stored results of re-executing a batch of state machine calls, if any."""
    if view.get(key := prefix + b"a/" + device + group) is not None:
        view.delete(key)


def rerun(state: Readable, prefix: bytes, device: bytes, group: bytes) -> list[bytes] | None:
    """The outcomes that a group got here the second time; empty if it was refused."""
    if (raw := state.get(prefix + b"a/" + device + group)) is not None:
        return _RERUN.decode(raw)[0]
    verdict = outcome_of(state, group)
    return None if verdict is None or verdict.applied else []


def reruns_of(state: Readable, prefix: bytes, device: bytes) -> Iterator[bytes]:
    """The ids of a device's groups that ran again here, and were not found to agree."""
    return (key[-32:] for key, _ in state.scan(prefix + b"a/" + device))


def disagreeing(
    state: Readable, prefix: bytes, device: bytes, said: Answered
) -> Iterator[tuple[bytes, list[bytes]]]:
    """The groups of a statement that got other outcomes in this ledger, with those."""
    for group, first in said.groups:
        again = rerun(state, prefix, device, group)
        if first and again and (places := differing(first, again)):
            names = _RERUN.decode(state.get(prefix + b"a/" + device + group) or b"")[1]
            for at in (at for at in places if at < min(len(first), len(again))):
                if again[at] == _REPORTED or agree(state, prefix, names[at], first[at], again[at]):
                    again[at] = first[at]
        if again is not None and (first is None or differing(first, again)):
            yield group, again


def note_schema(view: View, prefix: bytes, raw: bytes) -> None:
    """Store a schema under which another ledger may have answered calls."""
    view.put(prefix + b"y/" + labelled_digest("machine schema", raw), raw)


def agree(state: Readable, prefix: bytes, name: str, first: bytes, now: bytes) -> bool:
    """Whether a re-executed state machine call gave its original result, ignoring new fields.

    Those are the fields that the class lacked in the first ledger.
    """
    if _hashed(first) == _hashed(now):
        return True
    if not (first.startswith(RETURNED) and now.startswith(RETURNED)):
        return False
    for _, raw in state.scan(prefix + b"y/"):
        with suppress(ValueError, LookupError, msgspec.MsgspecError):  # a schema without it
            gives = read_schema(raw).commands[name][1]
            is_of_type = fits(msgspec.json.decode(first[1:]), gives)
            if is_of_type and narrow(first[1:], gives) == narrow(now[1:], gives):
                return True
    return False


def check(prefix: bytes, act: Act[Answered], view: View) -> Checked:
    """Refuse the statement if this ledger gave one of its groups other outcomes."""
    if not act.context.provisional:
        is_judged = not _place_out_of_step(prefix, act, view)
        for group, again in disagreeing(view, prefix, act.entry.author, act.body):
            if is_judged or not again:  # a refusal of the whole group depends on no rows
                return Refusal(reason=CallRefusal.CALL_OVERTURNED, other=group)
    return None


def _place_out_of_step(prefix: bytes, act: Act[Answered], state: Readable) -> str:
    """The author's village, if the county has not run the same calls as it; else empty."""
    device = act.entry.author
    place = (state.get(prefix + b"p/" + device) or b"").decode()
    if place and not villages.is_out_of_step(state, prefix, place):
        pairs = ((first, rerun(state, prefix, device, id_)) for id_, first in act.body.groups)
        if not any(first is not None and len(first) < len(again or ()) for first, again in pairs):
            return ""
    return place


def apply(prefix: bytes, act: Act[Answered], view: View) -> None:
    """Delete the second outcomes, which agree with the first or cannot be compared."""
    place = "" if act.context.provisional else _place_out_of_step(prefix, act, view)
    if place and not villages.is_out_of_step(view, prefix, place):
        villages.note_missed(act, view, prefix, villages.tables_for(act, view, prefix, place))
    for group, _ in act.body.groups:
        forget_rerun(view, prefix, act.entry.author, group)


def note_decided(prefix: bytes, act: Act[Decided], view: View) -> None:
    """Store which transaction has the county's outcomes for a discrepancy."""
    view.put(prefix + b"d/" + act.body.discrepancy, act.entry.id)


def decided_by(state: Readable, prefix: bytes, discrepancy: bytes) -> bytes | None:
    """The id that ``note_decided`` stored."""
    return state.get(prefix + b"d/" + discrepancy)
