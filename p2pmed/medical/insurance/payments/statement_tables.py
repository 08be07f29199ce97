"""Reads the statements that banks and mobile-money operators export as CSV or workbooks.

Amounts are signed, or stand in two columns, or beside a column that says debit or credit.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Final

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.functions.columns import DECIMALS
from p2pmed.functions.importing.choices import ImportChoices, how_to_answer, open_question
from p2pmed.functions.importing.column_mapping import NO_VALUE, MappedSheet, SheetRow, table_in
from p2pmed.functions.importing.fields import ImportFields, folded_name
from p2pmed.functions.importing.spellings import MARKS
from p2pmed.functions.importing.unread import read_lines
from p2pmed.functions.typed_dates import DateOrder
from p2pmed.functions.typed_numbers import AMOUNT_MAX, SYMBOLS, decimal_mark, number_meanings
from p2pmed.medical.insurance.payments.statements import (
    TEXT_CHARS_MAX,
    Line,
    Statement,
    at_line,
    wrong_balance,
)
from p2pmed.sentences import say
from p2pmed.values import replace

STATEMENT: Final = ImportFields.beside(__name__, "statement.toml")
_NUMBERS: Final = ("amount", "in", "out", "fee", "balance")
_KNOWN: Final = {*DECIMALS, *" ".join(SYMBOLS.values()).split(), "元", "€"}
_OUT: Final = "\n"
"""Stands among the words for the column of money out; no cell is this."""
_is_named: Final = lru_cache(8)(STATEMENT.named)
WAYS_MAX: Final = 4
"""A column with so few words may tell the direction."""
REPEATED_WAYS_MAX: Final = 24
"""So may one with this many, if they repeat."""
_WORD: Final = re.compile(r"\S{1,24}( \S{1,24}){0,2}")
_MINUS: Final = re.compile(r"[-(\u2212\u2013].*\d|\d.*(-|DR)$", re.IGNORECASE)
NO_CURRENCY: Final = "XXX"
"""ISO 4217's; any symbol may stand beside its amounts."""


def read_statement_table(
    text: str, choices: ImportChoices, currency: str = NO_CURRENCY, dates: DateOrder | None = None
) -> Statement:
    """Raises ``Invalid`` or ``Conflict``, also with the first open question."""
    table = table_in(text, STATEMENT, choices)
    table.read_columns(_doubt)
    _confirm_balances(table)
    table.must_be_whole()
    table.read_words("status")
    table.read_dates(dates)
    table.drop(lambda row: _is_balance(table, row), NO_VALUE)
    doubted = _doubt_directions(table)
    why = say("it has no balance, unlike most lines")
    bare = [(row, why) for row in table.rows if not table.cell(row, "balance")]
    if 2 * len(bare) < len(table.rows):
        table.ask_about("/pending", bare, "keep", usual="keep")
    if currency in ("", NO_CURRENCY):
        named = Counter(_currency(table, row) for row in table.rows)
        currency = max(filter(None, named), key=named.__getitem__, default=currency)
    signs, mark = _signs(table, currency), _mark(table, currency)
    if not re.fullmatch("[A-Z]{3}", currency):
        raise Invalid.of("currency", "the file does not name it; give it, such as CNY")
    choices.settle()
    steps = read_lines(
        table, lambda row: _step(table, row, currency, mark, signs), binding=("currency",)
    )
    if not any(balance for _, balance in steps):
        _ask_about_sums(table, [lines[0].amount for lines, _ in steps])
        kept = {row.number for row in table.rows}
        steps = [each for each in steps if each[0][0].number in kept]
    choices.settle()
    if steps and steps[0][0][0].day > steps[-1][0][0].day:
        steps.reverse()
    lines, closing = [line for each, _ in steps for line in each if line.amount], None
    moved = {line.number for line in lines}
    table.drop(lambda row: row.number not in moved, NO_VALUE)
    try:
        stated = [(e, _minor(cell, currency, mark, at_line(e[0].number))) for e, cell in steps]
        closing = _closing(stated, currency)
    except INPUT_ERRORS as error:
        choices.ask("/balances", error.sentence, ["unchecked"], holds_for="file")
        choices.settle()
    if closing is None:  # balances would have proven each direction
        _refuse_doubted(choices, doubted)
    return Statement(
        account="",
        currency=currency,
        lines=tuple(sorted(lines, key=lambda line: line.day)),
        closing=closing,
        skipped=tuple(sorted(each for each in table.skipped if each > table.start)),
    )


def _doubt_directions(table: MappedSheet) -> tuple[str, ...]:
    """The columns that may say which of the unsigned amounts went out, and nobody has explained.

    No list of words tells ``Ingreso`` and ``Egreso`` from ``Premium`` and ``Donation``. So a
    preview asks about each such column; without one, the file is refused.
    """
    choices, meaning = table.choices, STATEMENT.fields["direction"].meaning
    cells = [table.cell(row, "amount") for row in table.rows if not _is_sided(table, row)]
    if not any(cells):
        return ()

    def is_open(key: str) -> bool:
        return not (folded_name(key) in choices.chosen or choices.known(key))

    for at in table.places["direction"]:
        if _signs_suffice(table, at):
            return ()
        key, words = table.keys[at], table.distinct(at)
        if any(not meaning(word) and is_open(f"{key}:{word}") for word in words if word):
            return (key,) * is_open(f"{key}:*")
        if any(meaning(word) == "out" or not is_open(f"{key}:{word}") for word in words):
            return ()
    worded = (at for at in table.places["text"] if _has_few_words(table, at))
    few = [table.keys[at] for at in worded if not _signs_suffice(table, at)]
    for key in filter(is_open, few) if choices.is_shown and not _only_grows(table) else ():
        question = say("does the column {0} say whether money came in or went out?", repr(key))
        choices.made[folded_name(key)] = replace(
            choices.made[folded_name(key)], question=question, answer=""
        )
    return tuple(filter(is_open, few))


def _refuse_doubted(choices: ImportChoices, doubted: Sequence[str]) -> None:
    """Without a preview, raise ``Invalid`` for a doubted column that the caller has not named."""
    for key in () if choices.is_shown else doubted:
        if folded_name(key) not in choices.chosen:
            raise open_question(
                say("does the column {0} say whether money came in or went out?", repr(key)),
                how_to_answer(key, ("direction", "text")),
            )


def _signs_suffice(table: MappedSheet, at: int) -> bool:
    """Whether the amounts' minuses leave no direction for this column to give.

    A few minuses may be reversals: several words over the other amounts may still be in and out.
    """
    rows = [row for row in table.rows if table.cell(row, "amount") and not _is_sided(table, row)]
    plus = [row.cells[at] for row in rows if not _MINUS.search(table.cell(row, "amount"))]
    has_balances = sum(bool(table.cell(row, "balance")) for row in rows) > 1
    is_told = has_balances or 2 * len(plus) < len(rows) or len({*plus} - {""}) < 2
    return len(plus) < len(rows) and is_told


def _has_few_words(table: MappedSheet, at: int) -> bool:
    words = [each for each in table.distinct(at) if each]
    most = max(WAYS_MAX, min(REPEATED_WAYS_MAX, len(table.rows) // 2))
    is_code = all(len(each) <= 2 for each in words)  # such as 1 and 2, or + and -
    is_free_text = all(_WORD.fullmatch(each) and not re.search(r"\d\d", each) for each in words)
    return 0 < len(words) <= most and (is_code or is_free_text)


def _only_grows(table: MappedSheet) -> bool:
    """Whether each line has a balance, and these show that money only came in."""
    cells = [_bare(table.cell(row, "balance"), NO_CURRENCY) for row in table.rows]
    mark = decimal_mark(digits for _, digits in cells)
    found = [sign * each for sign, digits in cells for each in [*number_meanings(digits, mark)][:1]]
    return len(found) == len(cells) > 1 and sorted(found) in (found, found[::-1])


def _doubt(table: MappedSheet, at: int) -> bool:
    """Beside only one of two sides, any column of numbers may be the other."""
    is_whole = table.places["amount"] or (table.places["in"] and table.places["out"])
    return not is_whole and table.shapes[at] == "number"


def _confirm_balances(table: MappedSheet) -> None:
    """A column that 0.3.0 read as text stays text until somebody confirms it as the balance.

    Books that were kept without it have no opening balance, and name their lines by that text.
    """
    choices, places = table.choices, table.places
    for key in [folded_name(table.keys[at]) for at in places["balance"]]:
        if STATEMENT.finds("checked", key):
            continue
        if choices.is_shown or key in choices.chosen or choices.known(key):
            choices.learn(key, "balance")
        else:
            places["text"], places["balance"] = sorted(places["text"] + places["balance"]), []


def _is_balance(table: MappedSheet, row: SheetRow) -> bool:
    is_empty = not any(table.cell(row, name) for name in ("amount", "in", "out", "id"))
    return is_empty and bool(table.cell(row, "balance"))


def _ask_about_sums(table: MappedSheet, amounts: Sequence[int]) -> None:
    """Some banks write balances and totals as lines: by name, or as the sum of all before them."""
    came, went, like = 0, 0, []
    for at, (row, amount) in enumerate(zip(table.rows, amounts, strict=True)):
        is_sum = (
            table.choices.is_shown
            and at >= max(3, len(amounts) - 3)
            and amount in (came, went, came + went)
        )
        if amount and (is_sum or any(STATEMENT.finds("balance", each) for each in row.cells)):
            like.append((row, say("it may be a balance or a total")))
        else:
            came, went = came + max(amount, 0), went + min(amount, 0)
    table.ask_about("/sums", like, "keep")


def _currency(table: MappedSheet, row: SheetRow) -> str:
    """What the line's own cell says, or else the name of its amount's column."""
    unit = STATEMENT.parted(table.head[table.columns(*_NUMBERS)[0]])[1].upper()
    named = table.cell(row, "currency").upper()[:8] or unit * (unit in _KNOWN)
    return SYMBOLS.get(named, named)


def _signs(table: MappedSheet, currency: str) -> dict[str, int]:
    """By word of the direction: what its amounts are multiplied with."""
    written: dict[str, Counter[bool]] = {}
    for row in table.rows:
        if re.search("[1-9]", cell := table.cell(row, "amount")) and not _is_sided(table, row):
            sign, digits = _bare(cell, currency)
            is_plus = sign > 0 and not re.search("[-\u2212\u2013]", digits)
            written.setdefault(table.cell(row, "direction"), Counter())[is_plus] += 1
    every, meaning = sum(written.values(), Counter[bool]()), STATEMENT.fields["direction"].meaning
    was_signed = any(
        table.choices.known(f"{table.keys[e]}/sign", table.choices.source)
        for e in table.places["amount"]
    )
    is_signed = (every[False] or was_signed) and all(
        e[False] for word, e in written.items() if meaning(word) == "out"
    )
    has_balances = sum(bool(table.cell(row, "balance")) for row in table.rows) > 1
    is_doubted = any(
        every[False] and not _signs_suffice(table, at) for at in table.places["direction"]
    ) and any(word and e[True] and not meaning(word) for word, e in written.items())

    def propose(word: str) -> str | None:
        if word not in written:
            return None
        is_asked = is_doubted and table.choices.is_shown and written[word][True]
        is_word = is_asked or STATEMENT.finds("bare", word)
        return "signed" if is_signed and not is_word else meaning(word)

    # Without a preview, a column in which no word is a bank's mark for a side holds text.
    is_named_so = any(
        folded_name(table.keys[e]) in table.choices.chosen for e in table.places["direction"]
    )
    is_text = not is_named_so and not any(STATEMENT.finds("bare", word) for word in written)
    meant = table.read_words("direction", propose, usual="signed" * (has_balances or is_text))
    signs = {word: 1 for word in written if meant.get(word, "signed") == "signed"}
    is_clear = has_balances or every[False] > every[True]  # a credit card has spending as plus
    is_named = (
        every[False] > 0
        or "amount" in table.choices.without
        or any(_is_named(table.head[at]) for at in table.places["amount"])
    )
    is_proven = has_balances or every[False] > 0
    if signs and _ask_sign(table, "amount", "in" * is_clear, "in" * is_named, is_proven) == "out":
        signs = dict.fromkeys(signs, -1)
    # Where a word's amounts have both signs, the unusual one marks a reversal.
    for word in (each for each in written if each not in signs):
        is_minus = not written[word][True] or (
            is_signed and not is_doubted and meant[word] == "out"
        )
        signs[word] = -1 if (meant[word] == "out") != bool(is_minus) else 1
    return signs | {_OUT: _out_sign(table)}


def _out_sign(table: MappedSheet) -> int:
    """Banks write money out with a minus, or without. With both, one is money back."""
    cells = (e for at in table.places["out"] for e in table.distinct(at) if re.search("[1-9]", e))
    ways = {"in" if re.search("[-(\u2212\u2013]|DR$", each.upper()) else "out" for each in cells}
    if len(ways) > 1:
        ways = {_ask_sign(table, "out", "", "", is_proven=True)}
    return -1 if "in" in ways else 1


def _ask_sign(table: MappedSheet, field: str, proposed: str, usual: str, is_proven: bool) -> str:
    """Unless minuses or balances show it, an answer holds only until a column has a new word."""
    name, choices = table.keys[table.places[field][0]], table.choices
    few = (sorted(e) for e in map(table.distinct, table.places["text"]) if len(e) <= WAYS_MAX)
    key, source = f"{name}/sign", choices.source + ("" if is_proven else repr([*few]))
    known = choices.known(key, choices.source) or choices.known(key, source)
    question = say("what is an amount without a minus in the column {0}?", repr(name))
    answer = choices.ask(
        key, question, ("in", "out"), known or proposed, usual=usual, holds_for="file"
    )
    if not choices.is_sample:
        choices.learn(key, answer, source)
    return answer


def _is_sided(table: MappedSheet, row: SheetRow) -> bool:
    return bool(table.cell(row, "in") or table.cell(row, "out"))


def _mark(table: MappedSheet, currency: str) -> str:
    """The decimal mark; it is asked for if no number shows it and one depends on it."""
    cells = [_bare(e, currency)[1] for at in table.columns(*_NUMBERS) for e in table.distinct(at)]
    mark = decimal_mark(cells)
    for cell in () if mark or currency in DECIMALS else cells:
        if sum((each * 100).denominator == 1 for each in number_meanings(cell)) > 1:
            question = say("how are numbers such as {0} written?", cell)
            return MARKS.get(table.choices.ask("/decimals", question, MARKS), "")
    return mark


def _step(
    table: MappedSheet, row: SheetRow, currency: str, mark: str, signs: Mapping[str, int]
) -> tuple[list[Line], str]:
    """A line with its fee, and the balance that it states."""
    if (other := _currency(table, row)) and currency not in other.split():
        raise Invalid(say("{0}: this is in {1}, the account in {2}", "amount", other, currency))
    cell = {name: _minor(table.cell(row, name), currency, mark, name) for name in _NUMBERS[:-1]}
    way, day = table.cell(row, "direction"), row.day
    if _is_sided(table, row):
        amount = (cell["in"] or 0) - (cell["out"] or 0) * signs[_OUT]
    elif table.cell(row, "amount"):
        amount = (cell["amount"] or 0) * signs.get(way, 1)
    else:
        raise Invalid(say("it has no amount"))
    ways = table.places["direction"] * (not STATEMENT.finds("bare", way))
    places = table.places["text"] + ways
    if not (ways and _is_named(table.head[ways[0]])):  # stored books know a line by this order
        places.sort()
    text = " ".join(" ".join(row.cells[at] for at in places).split())[:TEXT_CHARS_MAX]
    line = Line(number=row.number, day=day, amount=amount, id=table.cell(row, "id"), text=text)
    fee = replace(line, amount=-abs(cell["fee"] or 0), is_fee=True)
    line = replace(line, is_fee=amount < 0 and STATEMENT.finds("fee", text))
    return [line, fee], table.cell(row, "balance")


def _bare(cell: str, currency: str) -> tuple[int, str]:
    """The sign and the digits of ``(1,200.00)``, ``1.200,00-`` or ``KES 1,200.00 DR``."""
    text = cell[:64].upper().replace(currency, "")
    for symbol, meant in SYMBOLS.items():
        if currency in meant or currency == NO_CURRENCY:
            text = text.replace(symbol, "")
    text = re.sub(r"^([-+]) +", r"\1", text.strip())
    if text.startswith("(") and text.endswith(")"):
        return -1, text[1:-1]
    if text.endswith(("-", "DR")):
        return -1, text.removesuffix("DR").removesuffix("-").strip()
    return 1, text.removesuffix("CR").strip()


def _minor(cell: str, currency: str, mark: str, where: str) -> int | None:
    if cell in ("", "-"):
        return None
    (sign, digits), decimals = _bare(cell, currency), DECIMALS.get(currency, 2)
    meant = [each * 10**decimals for each in number_meanings(digits, mark)]
    found = [int(each) for each in meant if each.denominator == 1 and abs(each) <= AMOUNT_MAX]
    if len(found) > 1 and decimals in (0, 3):  # 1,000 francs, and 1.000 dinars
        found = found[:1] if decimals and "." in digits else found[1:] if not decimals else found
    if len(found) != 1:
        raise Invalid(
            say("{0}: {1} is not an amount", where, repr(cell[:20])), hint="write it as 1250.00"
        )
    return sign * found[0]


def _closing(steps: Sequence[tuple[list[Line], int | None]], currency: str) -> int | None:
    """The last balance, after checking all others. Lines of one day may stand in any order."""
    try:
        return _running(steps, currency)
    except INPUT_ERRORS:
        if any(balance is None for _, balance in steps):
            raise
        after = Counter(balance or 0 for _, balance in steps)
        before = Counter((b or 0) - sum(line.amount for line in lines) for lines, b in steps)
        ends = list((after - before).elements())
        if len(ends) > 1:
            raise
        return ends[0] if ends else _running(steps[::-1], currency)


def _running(steps: Sequence[tuple[list[Line], int | None]], currency: str) -> int | None:
    balance = None
    for lines, stated in steps:
        if balance is not None:
            balance += sum(line.amount for line in lines)
            if stated is not None and stated != balance:
                raise wrong_balance(lines[0].number, stated, balance, currency)
        balance = balance if stated is None else stated
    return balance
