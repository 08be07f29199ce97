"""Tells a statement's new lines from those that are booked, also in another wording. Pure.

Rule: without balances, nothing proves whether a line corrects a booked one or is a further payment.
So a person is asked, and nothing is booked before the answer.
"""

from __future__ import annotations

from bisect import bisect
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from datetime import timedelta
from typing import Final

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.importing.choices import ImportChoices, how_to_answer, open_question
from p2pmed.medical.insurance.payments.books import Account, Books, Event, Posting
from p2pmed.medical.insurance.payments.statements import Line, Statement, tag_of, tags
from p2pmed.sentences import say

MOVED_DAYS: Final = 6
"""A correction moves a line by at most this; a weekly payment recurs later."""
COUNTER_CHARS_MAX: Final = 3
"""So short a number may only count the lines of its file."""


def new_lines(
    books: Books, bank: str, file: Statement, choices: ImportChoices
) -> list[tuple[bytes, Line]]:
    """The lines that are not booked. A corrected or reworded file is a question."""
    lines = dict(zip(tags(bank, file.lines), file.lines, strict=True))
    new = [(tag, line) for tag, line in lines.items() if tag not in books.sources]
    if not new or file.closing == books.banks[bank] + sum(e.amount for _, e in new):
        return new
    loads = defaultdict[bytes, list[Posting]](list)
    for each in books.sources.values():
        if each.event is Event.LINE and each.note == bank:
            loads[each.about].append(each)
    rivals = _Rivals(bank, lines, [line for _, line in new])
    missed = [each for some in loads.values() for each in rivals(some)]
    missing = Counter((each.day, each.on(Account.BANK)) for each in missed)
    if not missed:
        return new
    others = []
    for tag, line in new:
        missing[line.day, line.amount] -= 1
        if missing[line.day, line.amount] < 0:
            others.append((tag, line))
    return others if _answer(choices, missed, may_be_same=not +missing) == "same" else new


def _answer(choices: ImportChoices, missed: Sequence[Posting], *, may_be_same: bool) -> str:
    """What a person says of the booked lines that a file lacks. Raises ``Invalid`` if nothing."""
    said = say(
        "lines of these days in the books that this file lacks: {0}. If it corrects an earlier "
        "file, take that load back first",
        len(missed),
    )
    options = ("same", "new") if may_be_same else ("new",)
    if not (answer := choices.ask("/overlap", said, options, holds_for="file")):
        raise open_question(said, _ways_on(missed, how_to_answer("/overlap", options)))
    choices.settle()
    return answer


def _ways_on(missed: Sequence[Posting], answering: str) -> str:
    """The hint: which loads to take back, or how to answer. Old lines name no load."""
    if not (loads := [*dict.fromkeys(each.about.hex()[:8] for each in missed if each.about)]):
        return answering
    return say(
        "those lines came with load {0}. To correct them, run `p2pmed tables undo {1}` on the "
        "computer that loaded them; otherwise {2}",
        ", ".join(loads),
        loads[0],
        answering,
    )


class _Rivals:
    """Finds the booked lines of which a file may have another version."""

    def __init__(self, bank: str, lines: dict[bytes, Line], new: Sequence[Line]) -> None:
        self._lines, self._days = lines, sorted(each.day for each in new)
        self._first, self._last = (end(each.day for each in lines.values()) for end in (min, max))
        self._numbers = {each.id: each for each in new if each.id}
        self._amounts = {(each.day, each.amount) for each in new}
        names = Counter(each.id or each.text for each in lines.values())
        # The books have no text, but a line's tag confirms one.
        self._moved = {
            tag_of(bank, day, each.amount, each.id or each.text): names[each.id or each.text]
            for each in new
            for day in _mistakable(each.day)
        }

    def __call__(self, load: Sequence[Posting]) -> list[Posting]:
        since, until = (end(each.day for each in load) for end in (min, max))
        missing = [each for each in load if each.source not in self._lines]
        if since <= self._last and self._first <= until:
            near = [
                each
                for each in missing
                if self._is_missed(each) or self._moved.get(each.source) == 1 or self._recurs(each)
            ]
            # If a new line lies within days that the load had whole, any may have become it.
            return near or missing * (bisect(self._days, since) < bisect(self._days, until - 1))
        repeated = [e for e in missing if e.source in self._moved or self._recurs(e)]
        return repeated * (2 * len(repeated) > len(load))

    def _recurs(self, booked: Posting) -> bool:
        """Whether a new line has its number, and either its amount or nearly its day."""
        if (line := self._numbers.get(booked.detail)) is None:
            return False
        is_near = abs(line.day - booked.day) <= MOVED_DAYS and len(line.id) > COUNTER_CHARS_MAX
        return is_near or line.amount == booked.on(Account.BANK)

    def _is_missed(self, booked: Posting) -> bool:
        """Two files may share a day, if the bank's numbers and amounts tell their lines apart."""
        if booked.day in (self._first, self._last) and self._numbers and booked.detail:
            same = booked.day, booked.on(Account.BANK)
            return booked.detail in self._numbers or same in self._amounts
        return self._first <= booked.day <= self._last


def _mistakable(day: int) -> Iterator[int]:
    """The days around this one, and the one with its day and month exchanged."""
    yield from range(day - MOVED_DAYS, day + MOVED_DAYS + 1)
    if (date := DAY_ZERO + timedelta(day)).day <= 12:
        yield (date.replace(month=date.day, day=date.month) - DAY_ZERO).days
