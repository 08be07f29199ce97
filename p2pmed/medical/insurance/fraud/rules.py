"""``fraud.note``: facts, a review or a report, sealed for one device. No rule reads it."""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.ledger.state import View
from p2pmed.medical.insurance.fraud.facts import Fact, FraudFactKind
from p2pmed.medical.record.named_things import PlaceKeys
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.record.traits import SealedFor
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, Text, Wire

FACTS_MAX: Final = 50_000


class FraudNote(Wire):
    """``fraud.note``. Its subject is random."""

    to: Bytes32
    told: PlaceKeys
    sealed: SealedContent


class Total(Wire):
    """The signs of one rule at one place. It names no claim and no member."""

    place: Text
    rule: Text
    currency: Text
    open: NonNegativeInt
    explained: NonNegativeInt
    confirmed: NonNegativeInt
    cleared: NonNegativeInt
    amount: NonNegativeInt
    """At stake in those that are open or confirmed."""


class Review(Wire):
    """What a person found when looking into a sign."""

    sign: Bytes16
    confirmed: bool
    words: Annotated[str, msgspec.Meta(max_length=1_000)]
    day: Text = ""
    counts: Total | None = None
    """What a confirmed sign adds to the totals, also after its claims were reversed."""


class Report(Wire):
    """What an insurer tells an auditor."""

    since: Text
    until: Text
    claims: NonNegativeInt
    totals: tuple[Total, ...]
    unchecked: tuple[tuple[Text, NonNegativeInt], ...]


class Note(Wire, kw_only=True):
    """What is sealed."""

    replaces: tuple[FraudFactKind, ...] = ()
    """The sorts of which its author's earlier facts no longer count."""
    facts: Annotated[tuple[Fact, ...], msgspec.Meta(max_length=FACTS_MAX)] = ()
    review: Review | None = None
    report: Report | None = None


NOTES: Final = Table("fraud_note", NewestWinsRow, b"Af")
"""Key: the device that it is for (32) + id (32)."""


def _check(act: Act[FraudNote], view: View) -> Checked:
    return None if act.body.sealed.whole else Rejection.MALFORMED


@transaction(
    "fraud.note",
    FraudNote,
    _check,
    ordered=False,
    everywhere=True,
    roles=CARE_ROLES | role_texts(Role.INSURER),
    since=6,
    concerns=Concerns(reach=EntryReach.INVOLVED, public_from=role_texts(Role.INSURER)),
    traits=(SealedFor.NAMED,),
)
def _note(act: Act[FraudNote], view: View) -> None:
    """Sealed for one device; it changes no verdict."""
    NOTES.put(view, NewestWinsRow(act.entry.envelope.hlc, act.entry.id), act.body.to, act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_note,)
