"""Whether a pack really moved as a contract asks, by the signed receipts in its pedigree.

A move counts on the day on which its receiver signed for it. A pack that comes back to somebody who
had it before undoes all moves in between, so a return earns nothing, and a second sale earns once.
"""

from __future__ import annotations

from collections.abc import Sequence

from p2pmed.functions.desk import Desk
from p2pmed.functions.finding import day_at
from p2pmed.ledger.state import Readable
from p2pmed.medical.insurance.rebates.contracts import Contract, Pack, Why
from p2pmed.medical.insurance.rebates.rules import acts_for
from p2pmed.medical.supply.drugs import SHIPMENTS, pedigree
from p2pmed.values import Value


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
                day = day_at(self._desk.days, entry.envelope.wall)
                is_back = self._is(entry.author, sender)
                self._moves[sender, step] = None if is_back else Move(sender, entry.author, day)
            if sender:
                moves.append(self._moves[sender, step])
                sender = b""
            elif shipment := SHIPMENTS.get(self._state, step):
                sender = shipment.sender
        return [move for move in moves if move]

    def _is(self, device: bytes, party: bytes) -> bool:
        if (device, party) not in self._alike:
            self._alike[device, party] = acts_for(self._state, device, party)
        return self._alike[device, party]
