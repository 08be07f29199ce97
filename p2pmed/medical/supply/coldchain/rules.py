"""The cold chain as transactions: limits published, thermometers read, things held and decided.

Rule: a reading is a fact and never refused. What it holds was worked out where it was read, by the
limits of that day, which stand in it. Only whom a hold names releases it, and anybody at the place
may discard.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import Family, well_formed
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import CodeText, duplicate_fault
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES, OVERSEER_ROLES, Role, role_texts
from p2pmed.kinds.tables import put_newest
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.coldchain.excursion_rules import Excursion, Running, judge
from p2pmed.medical.supply.coldchain.heat import Warm
from p2pmed.medical.supply.coldchain.limits import LIMITS_MAX, Effect, Limit, Phase, Releaser
from p2pmed.medical.supply.coldchain.rows import (
    HOLDS,
    LIMITS,
    SENSORS,
    STAYS,
    WARM,
    ColdItem,
    HoldRow,
    HoldStatus,
    LimitsRow,
    SensorRow,
    Stay,
    StayRow,
    WarmRow,
    item_key,
    limits_of,
    sensor_key,
)
from p2pmed.medical.supply.coldchain.typed_temperatures import Typed, spans_typed, with_typed
from p2pmed.medical.supply.products import Degrees
from p2pmed.wire.codec import NonNegativeInt, Text, TimeMs, Wire

ITEMS_MAX: Final = 500
WARM_MAX: Final = 500
EXCURSIONS_MAX: Final = 40
assert EXCURSIONS_MAX >= LIMITS_MAX  # at least one for each limit
KEEPERS: Final = CARE_ROLES | OVERSEER_ROLES | role_texts(Role.MANUFACTURER)
_HOLDS: Final = {Effect.HOLD, Effect.DISCARD}
_transaction: Final = Family(everywhere=True)

Items = Annotated[tuple[ColdItem, ...], msgspec.Meta(min_length=1, max_length=ITEMS_MAX)]


class ColdRefusal(RefusalReason):
    """Why a hold does not end."""

    HOLD_UNKNOWN = "hold_unknown", "None of these goods are in quarantine for this reason."
    HOLD_ENDED = "hold_ended", "This has already been decided."
    HOLD_OF_AUTHORITY = (
        "hold_of_authority",
        "Only a health authority or the county can release these goods for use.",
    )
    HOLD_FINAL = "hold_final", "These goods are spoilt, and cannot be released for use."
    EVIDENCE_MISSING = (
        "evidence_missing",
        "These goods can be released for use only after the required check.",
    )


class ColdLimits(Wire):
    """``cold.limits``: these limits hold from now on, instead of all before."""

    limits: Annotated[tuple[Limit, ...], msgspec.Meta(min_length=1, max_length=LIMITS_MAX)]
    source: Text

    @property
    def fault(self) -> str:
        """A code that stands twice."""
        return duplicate_fault("limits", [each.code for each in self.limits])


class Held(Wire):
    """That an item was beyond a limit."""

    excursion: Annotated[int, msgspec.Meta(ge=0, lt=EXCURSIONS_MAX)]
    """Its number among ``ColdRead.excursions``."""
    item: ColdItem


class ColdRead(Wire):
    """``cold.read``: what a thermometer showed since it was last read."""

    sensor: CodeText
    phase: Phase
    since: TimeMs
    at: TimeMs
    """Of the last reading."""
    degrees: Degrees
    """At that moment."""
    lowest: Degrees
    highest: Degrees
    readings: NonNegativeInt
    running: Annotated[tuple[Running, ...], msgspec.Meta(max_length=LIMITS_MAX)]
    excursions: Annotated[tuple[Excursion, ...], msgspec.Meta(max_length=EXCURSIONS_MAX)]
    items: Annotated[tuple[Held, ...], msgspec.Meta(max_length=ITEMS_MAX)]
    ended: Annotated[str, msgspec.Meta(pattern=r"\A[a-z0-9-]{0,32}\Z")] = ""
    """Why it is no longer read: ``sensor-lost``, ``sensor-broken``, ``arrived``."""
    logged: bool = False
    """From a logger's file, which is judged apart from what people type."""
    typed: Typed | None = None
    """What somebody read on it; a newer one may be known."""
    warm: Annotated[tuple[Warm, ...], msgspec.Meta(max_length=WARM_MAX)] = ()
    """When it was so warm that a maker's table counts it."""
    stays: Annotated[tuple[Stay, ...], msgspec.Meta(max_length=ITEMS_MAX)] = ()
    """What has such a table, and was there then."""
    logged_since: TimeMs = 0
    """Since when a logger's file tells without a break how warm it was; 0: nothing counts that."""

    @property
    def fault(self) -> str:
        """Times or numbers that cannot be."""
        if self.since > self.at or not self.lowest <= self.degrees <= self.highest:
            return "at: before it began, or colder or warmer than the extremes"
        strange = any(each.excursion >= len(self.excursions) for each in self.items)
        return "items: of an excursion that is not there" if strange else ""


class ColdWithdraw(Wire):
    """``cold.withdraw``: a logger's file no longer counts. What it held stays held."""

    sensor: CodeText
    at: TimeMs
    """Of its last reading."""
    kept: Annotated[tuple[EntryId, ...], msgspec.Meta(max_length=ITEMS_MAX)]
    """Earlier entries that end at the same moment."""
    before: SensorRow | None


class ColdHold(Wire):
    """``cold.hold``: these are set aside by hand, at the author's place."""

    items: Items
    reason: CodeText
    spoilt: bool = False
    """Nobody can release them: a heat mark is dark, or a vial is broken."""
    evidence: Annotated[tuple[CodeText, ...], msgspec.Meta(max_length=8)] = ()
    """One of these releases them; empty: a reason is enough."""


class ColdDecide(Wire):
    """``cold.decide``: what was held is good, or is discarded."""

    cause: EntryId
    """The transaction that held them."""
    items: Items
    place: Text
    """Where they were held."""
    discard: bool
    evidence: Annotated[str, msgspec.Meta(pattern=r"\A[a-z0-9-]{0,32}\Z")]
    """What was looked at: ``shake-test``, ``heat-marks``, ``maker-letter``."""
    reason: CodeText


# --- the rules ----------------------------------------------------------------------------


@_transaction("cold.limits", ColdLimits, well_formed, roles=OVERSEER_ROLES, since=5)
def _limits(act: Act[ColdLimits], view: View) -> None:
    """It names no patient, and no code twice. The one that was written last holds."""
    entry, body = act.entry, act.body
    row = LimitsRow(hlc=entry.envelope.hlc, id=entry.id, limits=body.limits, source=body.source)
    put_newest(LIMITS, view, row)


_FINDING: Final = Concerns(is_public=lambda body: True)
"""What befell goods here counts wherever they go, so whoever deals with this facility gets it."""


def _before_read(body: ColdRead, state: Readable) -> Iterator[bytes]:
    """The table by which it was judged."""
    row = LIMITS.get(state)
    if row is not None:
        yield row.id


@_transaction(
    "cold.read",
    ColdRead,
    well_formed,
    follows=_before_read,
    roles=KEEPERS,
    since=5,
    title="temperatures of a refrigerator",
    concerns=Concerns(is_public=lambda body: bool(body.items or body.stays or body.logged_since)),
    traits=(TransactionTrait.READ_TO_LOOK_BACK,),
)
def _read_kind(act: Act[ColdRead], view: View) -> None:
    """Never refused, unless its numbers cannot be. It holds what was beyond a limit."""
    body, key = act.body, sensor_key(act.member.place, act.body.sensor, logged=act.body.logged)
    before = SENSORS.get(view, key)
    SENSORS.put(view, _read(act, before, limits_of(view)), key)
    _apply_warm(act, view)
    for held in body.items:
        excursion = body.excursions[held.excursion]
        limit = excursion.limit
        if limit.effect in _HOLDS:
            spoilt = limit.effect is Effect.DISCARD
            releaser = Releaser.NOBODY if spoilt else limit.releaser
            _hold(act, view, held.item, limit.code, excursion.since, releaser, limit.evidence)


def _apply_warm(act: Act[ColdRead], view: View) -> None:
    body, place, reading = act.body, act.member.place, act.entry.id
    if not (body.warm or body.logged_since):
        return
    row = WarmRow(warm=body.warm, logged_since=body.logged_since, until=body.at)
    WARM.put(view, row, sensor_key(place, body.sensor), b"\0", reading)
    for stay in body.stays:
        key = item_key(stay.item, place)
        there = StayRow(place=place, sensor=body.sensor, since=stay.since, until=stay.until)
        STAYS.put(view, there, key, reading)


def _read(act: Act[ColdRead], before: SensorRow | None, limits: Sequence[Limit]) -> SensorRow:
    """A thermometer after one more reading, which may be older than the last that is known."""
    body = act.body
    row = SensorRow(
        phase=body.phase,
        at=body.at,
        degrees=body.degrees,
        running=body.running,
        ended=body.ended,
        entry=act.entry.id,
        typed=(body.typed,) if body.typed else (),
        before=(),
    )
    if before is None or (before.ended and before.at <= body.at):
        return row
    if body.typed is None or before.ended:
        return row if before.at <= body.at else before
    typed, ongoing = with_typed(before.typed, body.typed, before.before, limits, before.phase)
    _, running = judge(spans_typed(typed), limits, ongoing, before.phase)
    last = typed[-1]
    return msgspec.structs.replace(
        row, at=last.at, degrees=last.degrees, running=running, typed=typed, before=ongoing
    )


@_transaction("cold.withdraw", ColdWithdraw, well_formed, roles=KEEPERS, since=7, concerns=_FINDING)
def _withdraw(act: Act[ColdWithdraw], view: View) -> None:
    """Never refused. It concerns a thermometer of the author's place, and ends no hold."""
    body, key = act.body, sensor_key(act.member.place, act.body.sensor, logged=True)
    for reading, row in list(WARM.scan(view, key)):
        if row.logged_since and row.until == body.at and reading not in body.kept:
            WARM.put(view, WarmRow(warm=(), logged_since=0, until=row.until), key, reading)
    if (known := SENSORS.get(view, key)) and known.at == body.at:
        SENSORS.delete(view, key)
        if body.before:
            SENSORS.put(view, body.before, key)


@_transaction("cold.hold", ColdHold, well_formed, roles=KEEPERS, since=5, concerns=_FINDING)
def _hold_kind(act: Act[ColdHold], view: View) -> None:
    """Never refused."""
    body, written = act.body, act.entry.envelope.hlc >> 16
    releaser = Releaser.NOBODY if body.spoilt else Releaser.PLACE
    for item in body.items:
        _hold(act, view, item, body.reason, written, releaser, body.evidence)


def _hold(
    act: Act[Any],
    view: View,
    item: ColdItem,
    reason: str,
    since: int,
    releaser: Releaser,
    evidence: tuple[str, ...],
) -> None:
    place = act.member.place
    row = HoldRow(
        lot=item.lot,
        reason=reason,
        place=place,
        by=act.entry.author,
        since=since,
        releaser=releaser,
        evidence=evidence,
        standing=HoldStatus.OPEN,
        decided=b"",
    )
    HOLDS.put(view, row, item_key(item, place), act.entry.id)


def _before_decide(body: ColdDecide, state: Readable) -> Iterator[bytes]:
    yield body.cause


def _check_decide(act: Act[ColdDecide], view: View) -> Checked:
    body, oversees = act.body, not OVERSEER_ROLES.isdisjoint(act.member.roles)
    for item in body.items:
        row = HOLDS.get(view, item_key(item, body.place), body.cause)
        if row is None:
            return ColdRefusal.HOLD_UNKNOWN
        if row.standing is not HoldStatus.OPEN:
            return ColdRefusal.HOLD_ENDED
        if not (item.serial or body.place == act.member.place or oversees):
            return Rejection.NOT_THE_PARTY  # a pack may be elsewhere by now, a lot is not
        no = None if body.discard else _unreleased(row, body.evidence, oversees=oversees)
        if no is not None:
            return no
    return None


def _unreleased(row: HoldRow, evidence: str, *, oversees: bool) -> ColdRefusal | None:
    """Why it cannot be released like that."""
    if row.releaser is Releaser.NOBODY:
        return ColdRefusal.HOLD_FINAL
    if row.releaser is Releaser.AUTHORITY and not oversees:
        return ColdRefusal.HOLD_OF_AUTHORITY
    if row.evidence and evidence not in row.evidence:
        return ColdRefusal.EVIDENCE_MISSING
    return None


@_transaction(
    "cold.decide",
    ColdDecide,
    _check_decide,
    scope="cold-chain",
    follows=_before_decide,
    roles=KEEPERS,
    refusals=ColdRefusal,
    since=5,
    concerns=_FINDING,
)
def _decide(act: Act[ColdDecide], view: View) -> None:
    """Refused `hold_unknown`, `hold_ended`, `not_the_party` for another place's lot; and, unless it
    discards, `hold_final`, `hold_of_authority` and `evidence_missing`.
    """
    body = act.body
    status = HoldStatus.DISCARDED if body.discard else HoldStatus.RELEASED
    for item in body.items:
        key = item_key(item, body.place)
        row = HOLDS.get(view, key, body.cause)
        assert row is not None  # the check has read it
        decided = msgspec.structs.replace(row, standing=status, decided=act.entry.id)
        HOLDS.put(view, decided, key, body.cause)


KINDS: Final[tuple[Kind[Any], ...]] = (_limits, _read_kind, _withdraw, _hold_kind, _decide)
