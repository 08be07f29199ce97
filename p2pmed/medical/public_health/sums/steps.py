"""What a county, a clinic, a counter and a desk write next, from what has reached them. Pure.

Rule: nobody is believed. Whatever a step rests on is checked by the party that takes it.
Implements ``spec/sums.md``, clauses 4 to 12.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, TypeVar

from p2pmed.engine import Entropy
from p2pmed.errors import Conflict, Invalid, InvalidTransaction
from p2pmed.functions.calendars import DAY_ZERO, Calendar
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.fields import Day
from p2pmed.medical.oversight.reports import Period, period_named
from p2pmed.medical.public_health import shares
from p2pmed.medical.public_health.shares import COUNTERS, PAIR_BYTES, THRESHOLD, Pair
from p2pmed.medical.public_health.sums import cells
from p2pmed.medical.public_health.sums.rules import (
    DESKS,
    OfferRow,
    QuestionRow,
    Step,
    SumAgree,
    SumBad,
    SumClose,
    SumGive,
    SumOpen,
    SumPart,
    SumTable,
)
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.sentences import say
from p2pmed.values import Value
from p2pmed.wire.codec import NonNegativeInt, Wire

COLLUDERS_MAX: Final = THRESHOLD - 1
GIVERS_MIN: Final = 2 * COLLUDERS_MAX
BUDGET_CELLS: Final = 200
BUDGET_DAYS: Final = 91
OPEN_DAYS: Final = 60
"""For so long after it was asked, clinics work on a question."""

StepT = TypeVar("StepT", bound=Step)


class Said(Value):
    """A transaction about a question."""

    id: bytes
    device: bytes
    body: Step


class Spent(Wire):
    """A question that a clinic has answered: its period's days, when, and how many cells."""

    first: Day
    last: Day
    day: Day
    cells: NonNegativeInt


def period_of(question: SumOpen) -> Period:
    """Its month. Raises ``Invalid``."""
    cells.names_of(question)
    period = period_named(question.period, Calendar(question.definition.calendar))
    if period.is_week or period.first < DAY_ZERO:
        raise Invalid(say("a sum is over a month, written as 2027-03"))
    return period


def spend(question: SumOpen, earlier: Iterable[Spent], today: int) -> Spent:
    """What an answer takes of a clinic's budget.

    Raises ``Invalid`` or ``Conflict`` with why it refuses.
    """
    period, count = period_of(question), len(cells.names_of(question))
    new = Spent((period.first - DAY_ZERO).days, (period.last - DAY_ZERO).days, today, count)
    if new.last >= today:
        raise Conflict(say("This period is not over."))
    for each in earlier:
        if each.first <= new.last and new.first <= each.last:
            raise Conflict(
                say("this month has been asked about: two totals could tell one clinic's figure")
            )
        count += each.cells if today - each.day < BUDGET_DAYS else 0
    if count > BUDGET_CELLS:
        raise Conflict(
            say("a clinic answers at most {0} numbers in {1} days", BUDGET_CELLS, BUDGET_DAYS)
        )
    return new


def must_be_enough(count: int, needed: int) -> None:
    """Raises ``Invalid`` if so few clinics would not hide each other."""
    if count < needed:
        raise Invalid(
            say("too few clinics: {0}, where {1} are needed to hide each one", count, needed),
            hint="wait for more, or use the signed reports: `p2pmed reports totals`",
        )


class Board:
    """One question, and all that one party has heard about it.

    Raises ``Invalid`` or ``Conflict`` for a question that nobody should answer, or not yet.
    """

    def __init__(
        self, question: QuestionRow, offers: Mapping[bytes, OfferRow], said: Iterable[Said]
    ) -> None:
        self.id, self.asker, self.question = question.id, question.device, question.question
        self.period, self.names = period_of(self.question), cells.names_of(self.question)
        if not all(each in offers for each in self.question.roll):
            raise Conflict(say("not all that the other clinics wrote has come here yet"))
        self.roll = [offers[each] for each in self.question.roll]
        fit = [e for e in self.roll if e.offer.key and place_covers(question.place, e.place)]
        different = min(len({e.place for e in fit}), len({e.device for e in fit}))
        must_be_enough(different, max(COUNTERS, len(self.roll)))
        self.numbers = {each.device: number for number, each in enumerate(self.roll, 1)}
        self.said = sorted(said, key=lambda each: each.id)

    @property
    def quorum(self) -> int:
        """So many agree to a list: two such groups have an honest clinic in common."""
        return (len(self.roll) + COLLUDERS_MAX) // 2 + 1

    def of(self, kind: type[StepT], first: int = 0) -> Iterator[tuple[bytes, int, StepT]]:
        """Id, author's number and body of each step by the roll, or by its ``first`` devices."""
        for each in self.said:
            number = self.numbers.get(each.device, 0)
            if isinstance(each.body, kind) and 0 < number <= (first or len(self.roll)):
                yield each.id, number, each.body

    def gives(self) -> dict[bytes, tuple[int, SumGive]]:
        """The contributions that have the question's cells, with their authors' numbers."""
        count = len(self.names)
        return {at: (n, give) for at, n, give in self.of(SumGive) if len(give.commitments) == count}

    def lists(self) -> dict[bytes, list[tuple[int, SumGive]]]:
        """The county's lists of enough different clinics, if all that they name has come."""
        gives, found = self.gives(), {}
        for each in self.said:
            if isinstance(each.body, SumClose) and each.device == self.asker:
                listed = [gives[at] for at in each.body.gives if at in gives]
                if len({number for number, _ in listed}) == len(each.body.gives) >= GIVERS_MIN:
                    found[each.id] = listed
        return found

    def agreeing(self, close: bytes) -> int:
        """How many clinics have accepted a list."""
        return len({number for _, number, each in self.of(SumAgree) if each.close == close})

    def agreed(self) -> tuple[bytes, list[tuple[int, SumGive]]] | None:
        """The list that a quorum has accepted."""
        return next((e for e in self.lists().items() if self.agreeing(e[0]) >= self.quorum), None)

    def wrap(self, pairs: Iterable[Pair], step: str, sender: int, reader: int) -> bytes:
        """Pairs for one reader, bound to the question, the step and both parties."""
        key, context = self.roll[reader - 1].offer.key, (self.id, str(sender), str(reader))
        try:
            return ReaderEnvelope(step, context).wrap(key, shares.packed(pairs))
        except InvalidTransaction:  # a counter with a useless key is one that is missing
            return b""

    def unwrap(self, raw: bytes, step: str, sender: int, reader: int, secret: bytes) -> list[Pair]:
        """Inverse of ``wrap``; empty if it does not open as a pair for each cell."""
        context = self.id, str(sender), str(reader)
        opened = ReaderEnvelope(step, context).unwrap(raw, [secret]) or b""
        return shares.unpacked(opened) if len(opened) == PAIR_BYTES * len(self.names) else []


def give(
    board: Board, me: int, figures: Mapping[str, int], entropy: Entropy, *, is_whole: bool = True
) -> SumGive:
    """A clinic's contribution; ``me`` is its number on the roll."""
    dealt = [shares.deal(figures.get(name, 0), entropy) for name in board.names]
    return SumGive(
        question=board.id,
        commitments=tuple(tuple(points) for points, _ in dealt),
        shares=tuple(
            board.wrap((pairs[reader - 1] for _, pairs in dealt), "sum.give", me, reader)
            for reader in range(1, COUNTERS + 1)
        ),
        is_whole=is_whole,
    )


def _has_points(give: SumGive) -> bool:
    return all(map(shares.are_points, give.commitments))


def _all_fit(pairs: Sequence[Pair], number: int, commitments: Sequence[Sequence[bytes]]) -> bool:
    return bool(pairs) and all(
        map(shares.fits, pairs, [number] * len(pairs), commitments, strict=False)
    )


def complain(board: Board, me: int, secret: bytes, checked: set[bytes]) -> SumBad | None:
    """A counter's new complaints. ``checked`` has the contributions looked at, and gets more."""
    reported = {at for _, number, each in board.of(SumBad) if number == me for at in each.gives}
    bad: list[bytes] = []
    for at, (sender, each) in board.gives().items():
        if at not in checked and at not in reported and len(bad) < len(board.roll):
            checked.add(at)
            pairs = board.unwrap(each.shares[me - 1], "sum.give", sender, me, secret)
            if not (_has_points(each) and _all_fit(pairs, me, each.commitments)):
                bad.append(at)
    return SumBad(board.id, tuple(bad)) if bad else None


def close(board: Board) -> SumClose:
    """The county's list. Raises ``Invalid`` if too few have given."""
    gives = {n: at for at, (n, each) in board.gives().items() if _has_points(each)}
    must_be_enough(len(gives), GIVERS_MIN)
    accused: dict[int, list[bytes]] = {}
    for _, number, each in board.of(SumBad, COUNTERS):
        accused.setdefault(number, []).extend(each.gives)
    heeded = (dict.fromkeys(each) for each in accused.values() if len(each) <= COLLUDERS_MAX)
    complaints = Counter(at for each in heeded for at in each)
    ranked = sorted(gives.values(), key=lambda at: (complaints[at], at))
    kept = [at for rank, at in enumerate(ranked) if rank < GIVERS_MIN or not complaints[at]]
    return SumClose(board.id, tuple(kept))


def agree(board: Board) -> SumAgree | None:
    """A clinic's acceptance of a list. Its caller stores it, and never asks again."""
    return next((SumAgree(board.id, each) for each in board.lists()), None)


def part(board: Board, me: int, secret: bytes) -> SumPart | None:
    """A counter's answer to the agreed list. Its caller stores it, and never asks again."""
    if (agreed := board.agreed()) is None:
        return None
    mine = [board.unwrap(e.shares[me - 1], "sum.give", n, me, secret) for n, e in agreed[1]]
    if not all(mine):
        return None
    sums = [shares.add_pairs(cell) for cell in zip(*mine, strict=True)]
    parts = (board.wrap(sums, "sum.part", me, desk) for desk in range(1, DESKS + 1))
    return SumPart(board.id, agreed[0], tuple(parts))


def table(board: Board, me: int, secret: bytes) -> SumTable | None:
    """A desk's totals, once enough parts have come that fit the commitments."""
    parts = list(board.of(SumPart, COUNTERS))
    if len(parts) < THRESHOLD or (agreed := board.agreed()) is None:
        return None
    if not all(_has_points(each) for _, each in agreed[1]):
        return None
    by_cell = zip(*(each.commitments for _, each in agreed[1]), strict=True)
    summed = [list(map(shares.add_points, zip(*cell, strict=True))) for cell in by_cell]
    good: dict[int, list[Pair]] = {}
    for _, number, each in parts:
        pairs = board.unwrap(each.parts[me - 1], "sum.part", number, me, secret)
        if len(good) < THRESHOLD and _all_fit(pairs, number, summed):
            good[number] = pairs
    if len(good) < THRESHOLD:
        return None
    joined = {
        name: shares.join({number: pairs[at] for number, pairs in good.items()})
        for at, name in enumerate(board.names)
    }
    hidden = cells.hidden(board.question, {name: pair[0] for name, pair in joined.items()})
    opened = (b"" if name in hidden else shares.packed([pair]) for name, pair in joined.items())
    return SumTable(board.id, agreed[0], tuple(opened))


def totals(board: Board) -> dict[str, int] | None:
    """The totals that are not hidden, from the fullest table that fits the commitments."""
    tables = [each for _, _, each in board.of(SumTable, DESKS)]
    if not tables or (agreed := board.agreed()) is None:
        return None
    firsts = [[each.commitments[at][0] for _, each in agreed[1]] for at in range(len(board.names))]
    if not all(map(shares.are_points, firsts)):
        return None
    summed, found = list(map(shares.add_points, firsts)), []
    for each in tables:
        if len(each.cells) == len(summed) and {len(raw) for raw in each.cells} <= {0, PAIR_BYTES}:
            opened = {at: shares.unpacked(raw)[0] for at, raw in enumerate(each.cells) if raw}
            if all(
                pair[0] < cells.TOTAL_MAX and shares.commit(pair) == summed[at]
                for at, pair in opened.items()
            ):
                found.append({board.names[at]: pair[0] for at, pair in opened.items()})
    return max(found, key=len) if found else None
