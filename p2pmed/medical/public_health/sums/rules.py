"""Transactions of sums without names.

Rule: each is only filed, under its own id, so every order and every ledger gives the same state.
Whether it counts is judged by whoever reads it (``steps.py``). Implements ``spec/sums.md``.
"""

from __future__ import annotations

from collections.abc import Hashable
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.identity.sealing import WRAP_BYTES
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.published_tables import Offers
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.oversight.reports import ReportDefine
from p2pmed.medical.public_health.shares import COUNTERS, PAIR_BYTES, THRESHOLD
from p2pmed.medical.record.traits import SealedFor
from p2pmed.wire.codec import Bytes32, OptionalId, Text, Wire

CELLS_MAX: Final = 20
ROLL_MAX: Final = 100
DESKS: Final = 3

Ids = Annotated[tuple[EntryId, ...], msgspec.Meta(max_length=ROLL_MAX)]
Wrapped = Annotated[bytes, msgspec.Meta(max_length=CELLS_MAX * PAIR_BYTES + WRAP_BYTES)]
Points = Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=THRESHOLD, max_length=THRESHOLD)]
Opened = Annotated[bytes, msgspec.Meta(max_length=PAIR_BYTES)]


class SumOffer(Wire):
    """``sum.offer``: this device takes part for its clinic, with a fresh X25519 key."""

    key: OptionalId
    """Empty: it takes part no longer."""
    day: Day


class SumOpen(Wire, kw_only=True):
    """``sum.open``: a county's question."""

    purpose: Annotated[str, msgspec.Meta(min_length=3, max_length=160)]
    period: CodeText
    definition: ReportDefine
    regression: Annotated[tuple[CodeText, ...], msgspec.Meta(max_length=2)]
    """x and y, or nothing."""
    day: Day
    roll: Ids
    """The offers of all who are asked. The first 21 count, and the first 3 are the desk."""


class SumGive(Wire, kw_only=True):
    """``sum.give``: one clinic's figures, as commitments and a wrapped share for each counter."""

    question: EntryId
    commitments: Annotated[tuple[Points, ...], msgspec.Meta(max_length=CELLS_MAX)]
    shares: Annotated[tuple[Wrapped, ...], msgspec.Meta(min_length=COUNTERS, max_length=COUNTERS)]
    is_whole: bool
    """Whether the clinic could count all its records."""


class SumBad(Wire):
    """``sum.bad``: a counter's shares of these contributions do not fit their commitments."""

    question: EntryId
    gives: Ids


class SumClose(Wire):
    """``sum.close``: the contributions that are added."""

    question: EntryId
    gives: Ids


class SumAgree(Wire):
    """``sum.agree``: the one list that a clinic accepts for a question."""

    question: EntryId
    close: EntryId


class SumPart(Wire):
    """``sum.part``: the sum of a counter's shares over the agreed list, wrapped to each desk."""

    question: EntryId
    close: EntryId
    parts: Annotated[tuple[Wrapped, ...], msgspec.Meta(min_length=DESKS, max_length=DESKS)]


class SumTable(Wire):
    """``sum.table``: each cell's total and total blinding; empty where it is hidden."""

    question: EntryId
    close: EntryId
    cells: Annotated[tuple[Opened, ...], msgspec.Meta(max_length=CELLS_MAX)]


Step: TypeAlias = SumGive | SumBad | SumClose | SumAgree | SumPart | SumTable


class Filed(NewestWinsRow):
    """Who wrote a transaction."""

    device: Bytes32
    place: Text


class OfferRow(Filed):
    """An offer."""

    offer: SumOffer


class QuestionRow(Filed):
    """A question."""

    question: SumOpen


def _is_answered(view: Readable, question: bytes) -> bool:
    return any(STEPS.scan(view, question))


OFFERS: Final = Table("sum_offer", OfferRow, b"Zo")
QUESTIONS: Final = Offers("sum_question", QuestionRow, b"Zq", lambda row: row.device, _is_answered)
STEPS: Final = Table("sum_step", Filed, b"Zs")
"""Key: question + kind + 00 + id. The bodies are large, and stay in the logs."""
_NO_CLINIC: Final = role_texts(Role.COUNTY, Role.HOSPITAL, Role.AUTHORITY)


def is_clinic(held: tuple[str, ...]) -> bool:
    """Whether a device with these roles may take part: no office counts, and no hospital gives."""
    return Role.CLINIC.value in held and _NO_CLINIC.isdisjoint(held)


def _check(act: Act[Any], view: View) -> Checked:
    if isinstance(act.body, SumOffer):
        if not is_clinic(act.member.roles):
            return Rejection.ROLE_MISSING
        if len(act.body.key) not in (0, 32):
            return Rejection.MALFORMED
    return Rejection.MALFORMED if act.entry.envelope.subject else None


def _apply(act: Act[Any], view: View) -> None:
    entry, body = act.entry, act.body
    who = entry.envelope.hlc, entry.id, entry.author, act.member.place
    if isinstance(body, SumOffer):
        OFFERS.put(view, OfferRow(*who, body), entry.id)
    elif isinstance(body, SumOpen):
        QUESTIONS.put(view, QuestionRow(*who, body), entry.id)
    else:
        STEPS.put(view, Filed(*who), body.question, f"{entry.kind}\0".encode(), entry.id)


def _kind(
    name: str, body: type[Wire], role: Role, rules: str, traits: tuple[Hashable, ...] = ()
) -> Kind[Any]:
    return Kind(
        traits=traits,
        name=name,
        body=body,
        check=_check,
        apply=_apply,
        ordered=False,
        roles=role_texts(role),
        since=6,
        rules=f"It names no patient. {rules}",
    )


KINDS: Final[tuple[Kind[Any], ...]] = (
    _kind("sum.offer", SumOffer, Role.CLINIC, "Refused from an office or a hospital."),
    _kind("sum.open", SumOpen, Role.COUNTY, "Each clinic judges whether it answers."),
    _kind(
        "sum.give",
        SumGive,
        Role.CLINIC,
        "Readers heed it from a device on the roll.",
        traits=(SealedFor.NAMED,),
    ),
    _kind("sum.bad", SumBad, Role.CLINIC, "Readers heed it from a counter."),
    _kind("sum.close", SumClose, Role.COUNTY, "Readers heed it from the device that asked."),
    _kind("sum.agree", SumAgree, Role.CLINIC, "Readers heed it from a device on the roll."),
    _kind(
        "sum.part",
        SumPart,
        Role.CLINIC,
        "Readers heed it from a counter.",
        traits=(SealedFor.NAMED,),
    ),
    _kind("sum.table", SumTable, Role.CLINIC, "Readers heed it if it fits the commitments."),
)
