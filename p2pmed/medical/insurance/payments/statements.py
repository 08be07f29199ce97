"""A statement of a bank or mobile-money account, whatever file it came in.

``camt.py`` and ``statement_tables.py`` read the files. A file is taken whole, or refused with the
line that is wrong. Where it states balances, its lines must add up to them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.columns import money_text
from p2pmed.functions.importing.choices import Summary
from p2pmed.functions.importing.column_mapping import SHOWN
from p2pmed.functions.typed_lookups import day_text
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire import cbor
from p2pmed.wire.hashing import labelled_digest

CHARS_MAX: Final = 8_000_000
LINES_MAX: Final = 10_000
TEXT_CHARS_MAX: Final = 1_000
NEW_EXPORT: Final = "nothing was loaded; export the statement again, and do not edit it"


class Line(Redacted, kw_only=True):
    """One movement of money on the account."""

    number: int
    """Its line in the file."""
    day: int
    amount: int
    """In minor units; negative if the money left the account."""
    id: str = ""
    """The bank's or operator's own reference."""
    text: str = ""
    """All references, names and remarks."""
    is_fee: bool = False


class Statement(Redacted, kw_only=True):
    """The booked movements of one account in one currency, oldest first."""

    account: str
    """Empty if the file does not name it."""
    currency: str
    lines: tuple[Line, ...]
    closing: int | None
    """The balance after the last line, if the file states balances."""
    skipped: tuple[int, ...] = ()
    """Lines of the file that moved no money: pending, failed, titles and totals."""


def tags(account: str, lines: Sequence[Line]) -> Iterator[bytes]:
    """A name for each line, the same in every file that has it. Equal lines are counted."""
    seen = Counter[tuple[int, int, str]]()
    for line in lines:
        same = line.day, line.amount, line.id or line.text
        seen[same] += 1
        yield tag_of(account, *same, seen[same])


def tag_of(account: str, day: int, amount: int, name: str, count: int = 1) -> bytes:
    """``name`` is the line's number or text, and ``count`` tells equal lines apart."""
    named = [account, day, amount, name.encode("utf-8", "replace"), count]
    return labelled_digest("statement line", cbor.encode(named))[:16]


def summary_of(files: Sequence[Statement]) -> Summary:
    """The sums of a file, for its preview."""
    lines, reported, sums = (
        [(e, file.currency) for file in files for e in file.lines],
        list[str](),
        Counter[str](),
    )
    for file in files:
        came, went = (sum(max(0, way * e.amount) for e in file.lines) for way in (1, -1))
        sums.update({"in": came, "out": went})
        amounts = (money_text(each, file.currency) for each in (came, went, came - went))
        reported.append(say("money in: {0}; money out: {1}; together: {2}", *amounts))
    days = sorted(day_text(each.day) for each, _ in lines) or [""]
    rows = (
        (str(e.number), day_text(e.day), money_text(e.amount, c), e.text) for e, c in lines[:SHOWN]
    )
    return Summary(
        lines=len(lines), first=days[0], last=days[-1], sums=sums, told=(*reported,), rows=(*rows,)
    )


def at_line(number: int) -> str:
    """How a refusal names a line of the file."""
    return say("statement: line {0}", number)


def wrong_balance(number: int, stated: int, summed: int, currency: str) -> Invalid:
    """The refusal of a file whose lines do not give its balance."""
    return Invalid(
        say(
            "{0}: the balance is {1}, but the lines give {2}",
            at_line(number),
            money_text(stated, currency),
            money_text(summed, currency),
        ),
        hint=NEW_EXPORT,
    )


def too_long() -> Invalid:
    """The refusal of a file beyond the limits."""
    return Invalid.of(
        "statement", "at most {0} lines at a time", LINES_MAX, hint="export a shorter period"
    )
