"""The terms of a contract, what its parties write, and where that leaves it. Pure.

No claim or answer states an amount. Both parties calculate it from the packs that were granted, so
a pack counts once however often it is claimed, and a tier applies to all packs once it is reached.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from enum import StrEnum
from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import clinic_day_at
from p2pmed.kinds.fields import Currency, Day, Gtin, Serial
from p2pmed.ledger.state import Readable
from p2pmed.medical.insurance.rebates.rules import acts_for
from p2pmed.medical.supply.drugs import SHIPMENT_TABLE, pedigree
from p2pmed.values import Redacted, Value
from p2pmed.wire.codec import NonNegativeInt, OptionalId, Text, Wire

RATES_MAX: Final = 500
LONG_RATES_MAX: Final = 20_000
PACKS_MAX: Final = 1_500
"""In one claim."""
RETURNS_MAX: Final = 500
"""In one answer."""
SCALE: Final = 10_000
"""A rate is in ten-thousandths of a minor unit, so that 2.25 % of any price is exact."""

Pack: TypeAlias = tuple[Gtin, Serial]


class Rate(Wire):
    """What is paid for each pack of a product, from some number of packs on."""

    gtin: Gtin
    customer: OptionalId
    """Of a chargeback: the device of the hospital that gets the contract price."""
    from_packs: NonNegativeInt
    scaled: Annotated[int, msgspec.Meta(ge=0, le=2**60)]


class Terms(Wire):
    """What the payer offers."""

    currency: Currency
    first_day: Day
    last_day: Day
    rates: Annotated[tuple[Rate, ...], msgspec.Meta(min_length=1, max_length=RATES_MAX)]

    @property
    def is_chargeback(self) -> bool:
        """Whether it pays for packs that the payee passed on, and not for those it bought."""
        return bool(self.rates[0].customer)


class LongTerms(Terms):
    """A rebate contract's terms, with a higher limit on the number of rebate rates.

    ``Terms`` has the usual limit.
    """

    rates: Annotated[tuple[Rate, ...], msgspec.Meta(min_length=1, max_length=LONG_RATES_MAX)]


class CompressedTerms(Wire):
    """A rebate contract's terms, compressed because their list of rates is long."""

    terms: bytes


class Why(StrEnum):
    """Why a pack earns nothing."""

    NOT_IN_TERMS = "not-in-terms"
    UNKNOWN = "unknown"
    NOT_RECEIVED = "not-received"
    OTHER_SOURCE = "other-source"
    OUTSIDE_PERIOD = "outside-period"
    RETURNED = "returned"
    TWICE = "twice"
    NO_DATE = "no-date"


class Step(StrEnum):
    """What a note does."""

    ACCEPT = "accept"
    CLAIM = "claim"
    ANSWER = "answer"
    PAID = "paid"
    END = "end"


class Note(Wire):
    """What a party writes under a contract."""

    number: NonNegativeInt
    """Higher than that of every note its author had read."""
    step: Step
    day: Day
    packs: Annotated[tuple[Pack, ...], msgspec.Meta(max_length=PACKS_MAX)] = ()
    """Of a claim: those it is for. Of an answer: those granted earlier that went back."""
    claim: OptionalId = b""
    results: tuple[NonNegativeInt | Why, ...] = ()
    """Of an answer, for each pack of the claim: the number of a rate that fits, or why none."""
    amount: Annotated[int, msgspec.Meta(ge=-(2**53), le=2**53)] = 0
    reference: Text = ""


class Answered(Redacted, kw_only=True):
    """What an answer changed."""

    day: int
    granted: int
    refused: tuple[tuple[Pack, Why], ...]
    returned: tuple[Pack, ...]
    amount: int


class Contract:
    """A contract after all its notes. Notes that make no sense at their place change nothing."""

    def __init__(self, terms: Terms, notes: Iterable[tuple[bytes, bool, Note]] = ()) -> None:
        """``notes`` are id, whether the payer wrote it, and contents, in their order."""
        self.terms, self.last_day = terms, terms.last_day
        self.accepted = self.withdrawn = False
        self.number = self.paid = 0
        self.granted: dict[Pack, int] = {}
        """Each pack with the number of a rate of its product and customer."""
        self.open: dict[bytes, Note] = {}
        self.answers: list[Answered] = []
        self.payments: list[Note] = []
        for note_id, by_payer, note in notes:
            self.add(note_id, note, by_payer=by_payer)

    def add(self, note_id: bytes, note: Note, *, by_payer: bool) -> None:
        """Take the next note."""
        self.number = max(self.number, min(note.number, 2**52))
        if note.step is Step.ACCEPT and not by_payer:
            self.accepted = not self.withdrawn
        elif note.step is Step.END:
            self.withdrawn = not self.accepted
            self.last_day = min(self.last_day, note.day)
        elif not self.accepted:
            return
        elif note.step is Step.CLAIM and not by_payer:
            self.open[note_id] = note
        elif note.step is Step.ANSWER and by_payer:
            self._answer(note)
        elif note.step is Step.PAID and by_payer:
            self.paid += note.amount
            self.payments.append(note)

    def _answer(self, note: Note) -> None:
        packs = self.open[note.claim].packs if note.claim in self.open else ()
        if len(packs) != len(note.results):
            return
        self.open.pop(note.claim, None)
        before, refused = self.earned, list[tuple[Pack, Why]]()
        returned = tuple(e for e in note.packs if self.granted.pop(e, None) is not None)
        for pack, result in zip(packs, note.results, strict=True):
            if isinstance(result, Why):
                refused.append((pack, result))
            elif pack in self.granted:
                refused.append((pack, Why.TWICE))
            elif result < len(self.terms.rates) and self.terms.rates[result].gtin == pack[0]:
                self.granted[pack] = result
            else:
                refused.append((pack, Why.NOT_IN_TERMS))
        self.answers.append(
            Answered(
                day=note.day,
                granted=len(packs) - len(refused),
                refused=tuple(refused),
                returned=returned,
                amount=self.earned - before,
            )
        )

    @property
    def earned(self) -> int:
        """What the granted packs are worth."""
        return worth(self.terms, self.granted)

    @property
    def owed_since(self) -> int | None:
        """The day of the oldest answer that is not paid in full."""
        left = self.earned - self.paid
        for each in reversed(self.answers if left > 0 else ()):
            left -= max(0, each.amount)
            if left <= 0:
                return each.day
        return self.payments[-1].day if left > 0 else None


def worth(terms: Terms, packs: Mapping[Pack, int]) -> int:
    """In minor units; rounded down once for each product and customer."""
    counts = Counter((terms.rates[e].gtin, terms.rates[e].customer) for e in packs.values())
    reached = {
        (rate.gtin, rate.customer): rate.scaled
        for rate in sorted(terms.rates, key=lambda rate: rate.from_packs)
        if rate.from_packs <= counts[rate.gtin, rate.customer]
    }
    return sum(counts[group] * scaled // SCALE for group, scaled in reached.items())


# --- whether a pack really moved as a contract asks, by the signed receipts in its pedigree ---
# A move counts on the day on which its receiver signed for it. A pack that comes back to somebody
# who had it before undoes all moves in between, so a return earns nothing, and a second sale earns
# once.


class Move(Value):
    """A shipment of one pack that was received."""

    sender: bytes
    receiver: bytes
    day: int


class Movements:
    """Judges packs for one contract, by what this node's ledger knows now."""

    def __init__(self, desk: Desk, contract: Contract, payer: bytes, payee: bytes) -> None:
        self._desk, self._contract = desk, contract
        self._payer, self._payee = payer, payee
        self._rates: dict[str, dict[bytes, int]] = {}
        for number, rate in enumerate(contract.terms.rates):
            self._rates.setdefault(rate.gtin, {}).setdefault(rate.customer, number)
        self._moves: dict[tuple[bytes, bytes], Move | None] = {}
        self._alike: dict[tuple[bytes, bytes], bool] = {}

    @property
    def _state(self) -> Readable:
        """Asked for each time, since the caller gives way between packs."""
        return self._desk.state()

    def judge(self, pack: Pack) -> int | Why:
        """The number of a rate that the pack earns, or why it earns none."""
        if pack[0] not in self._rates:
            return Why.NOT_IN_TERMS
        steps = pedigree(self._state, *pack)
        if not steps:
            return Why.UNKNOWN
        moves = self._received(steps)
        if moves is None:
            return Why.NO_DATE
        found = self._earning(pack, self._net(moves))
        was_sold = found is Why.NOT_RECEIVED and self._earning(pack, moves) is not found
        return Why.RETURNED if was_sold else found

    def went_back(self, pack: Pack) -> bool:
        """Whether a return undid the sale that a pack has earned for, even if it was sold again."""
        granted = self._contract.granted.get(pack)
        if granted is None:
            return False
        moves = self._received(pedigree(self._state, *pack) or ()) or []
        net = self._net(moves)
        return net != moves and self._earning(pack, net) != granted

    def _net(self, moves: Sequence[Move]) -> list[Move]:
        """The moves that no return has undone."""
        net: list[Move] = []
        for move in moves:
            back = [at for at, each in enumerate(net) if self._is(move.receiver, each.sender)]
            net = net[: back[0]] if back else [*net, move]
        return net

    def _earning(self, pack: Pack, moves: Sequence[Move]) -> int | Why:
        terms, rates = self._contract.terms, self._rates[pack[0]]
        for at, move in enumerate(moves):
            if not self._is(move.sender if terms.is_chargeback else move.receiver, self._payee):
                continue
            fitting = [n for to, n in rates.items() if not to or self._is(move.receiver, to)]
            if not fitting:
                continue
            if not any(self._is(each.sender, self._payer) for each in moves[: at + 1]):
                return Why.OTHER_SOURCE
            in_time = terms.first_day <= move.day <= self._contract.last_day
            return fitting[0] if in_time else Why.OUTSIDE_PERIOD
        return Why.NOT_RECEIVED

    def _received(self, steps: Sequence[bytes]) -> list[Move] | None:
        """``None`` if a receipt was deleted by a retention, so that its day is unknown."""
        moves, sender = [], b""
        for step in steps:
            if (sender, step) not in self._moves and sender:
                entry = self._desk.find(step)
                if entry is None:
                    return None
                if entry.kind != "drug.receive":
                    continue
                day = clinic_day_at(self._desk.days, entry.envelope.wall)
                is_back = self._is(entry.author, sender)
                self._moves[sender, step] = None if is_back else Move(sender, entry.author, day)
            if sender:
                moves.append(self._moves[sender, step])
                sender = b""
            elif shipment := SHIPMENT_TABLE.get(self._state, step):
                sender = shipment.sender
        return [move for move in moves if move]

    def _is(self, device: bytes, party: bytes) -> bool:
        if (device, party) not in self._alike:
            self._alike[device, party] = acts_for(self._state, device, party)
        return self._alike[device, party]
