"""A question as a device finds it in its ledger, and as people see it. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import cast

from p2pmed.functions.desk import Desk
from p2pmed.medical.public_health.shares import COUNTERS, THRESHOLD
from p2pmed.medical.public_health.sums import cells, steps
from p2pmed.medical.public_health.sums.answers import Regression, Sum, SumCell
from p2pmed.medical.public_health.sums.rules import (
    OFFERS,
    QUESTIONS,
    STEPS,
    QuestionRow,
    Step,
    SumPart,
)
from p2pmed.mesh.successors import acts_as_device
from p2pmed.sentences import say


def board_of(desk: Desk, question: QuestionRow) -> steps.Board:
    """All that has come here about a question. Raises ``ConfigError`` as ``Board`` does."""
    state, said = desk.state(), []
    QUESTIONS.must_be_open(state, question.id)
    for _, row in STEPS.scan(state, question.id):
        if (entry := desk.find(row.id)) and (body := desk.body(entry)):
            device = (
                question.device
                if acts_as_device(state, row.device, question.device)
                else row.device
            )
            said.append(steps.Said(row.id, device, cast("Step", body)))
    offers = {at: one for at in question.question.roll if (one := OFFERS.get(state, at))}
    return steps.Board(question, offers, said)


def is_open(question: QuestionRow, today: int) -> bool:
    """Whether clinics still work on it. The county's day may be ahead by one."""
    return -1 <= today - question.question.day <= steps.OPEN_DAYS


def refused(question: QuestionRow, note: str) -> Sum:
    """A question of which nothing but the reason can be shown."""
    purpose, period = question.question.purpose, question.question.period
    return Sum(
        id=question.id,
        office=question.place,
        purpose=purpose,
        period=period,
        state="refused",
        note=note,
    )


def question_status(question: QuestionRow, board: steps.Board, today: int) -> Sum:
    """How far a question has come; its totals are checked against the commitments."""
    totals, agreed = steps.totals(board), board.agreed()
    closed = agreed or next(iter(board.lists().items()), None)
    gives = dict(closed[1] if closed else board.gives().values())
    state, note = "closed", say("It waits for one of the first three clinics to add up.")
    parts = len({number for _, number, _ in board.of(SumPart, COUNTERS)})
    if totals is not None:
        state, note = "done", say("Checked on this device. Small numbers are hidden.")
    elif not is_open(question, today):
        state, note = "expired", say("It was not finished in {0} days.", steps.OPEN_DAYS)
    elif closed is None:
        state, note = "open", say("Given: {0}; needed: {1}", len(gives), steps.GIVERS_MIN)
    elif agreed is None:
        note = say("Agreed to the list: {0}; needed: {1}", board.agreeing(closed[0]), board.quorum)
    elif parts < THRESHOLD:
        note = say("Counters that have answered: {0}; needed: {1}", parts, THRESHOLD)
    places = dict(enumerate((each.place for each in board.roll), 1))
    return Sum(
        id=question.id,
        office=question.place,
        purpose=question.question.purpose,
        period=question.question.period,
        state=state,
        note=note,
        cells=tuple(_cells(board, totals or {})),
        regression=_regression(board, totals or {}),
        gave=tuple(sorted(places[each] for each in gives)),
        missing=tuple(sorted(place for each, place in places.items() if each not in gives)),
        incomplete=sum(not each.is_whole for each in gives.values()),
    )


def _cells(board: steps.Board, totals: Mapping[str, int]) -> Iterator[SumCell]:
    lines = {line.row: line for line in board.question.definition.lines}
    for name in (each for each in board.names if each not in cells.MOMENTS):
        row, *parts = name.split(":")
        line = lines[row]
        yield SumCell(
            cell=name,
            label=" ".join([line.label or row, *parts]),
            counts=" ".join([line.count, *line.codes, *line.only]),
            total=totals.get(name),
        )


def _regression(board: steps.Board, totals: Mapping[str, int]) -> Regression | None:
    if not board.question.regression:
        return None
    x, y = board.question.regression
    if not all(each in totals for each in cells.MOMENTS):
        return Regression(x=x, y=y)
    line = cells.line_through(totals)
    slope, intercept = map(float, line) if line else (None, None)
    return Regression(x=x, y=y, people=totals["=n"], slope=slope, intercept=intercept)
