"""Reads the statements that banks and mobile-money operators export as CSV or workbooks.

Columns are found by their usual names, or by the names that the clerk gives. Amounts are signed,
or stand in two columns, or beside a column that says debit or credit. A date, an amount or a status
that could mean two things is asked about.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import date
from itertools import islice
from typing import Final, TypeAlias

from p2pmed.errors import ConfigError, Invalid
from p2pmed.functions.calendars import EPOCH
from p2pmed.functions.columns import DECIMALS
from p2pmed.functions.saved_tables import NEXT_SHEET
from p2pmed.functions.table_files import SEPARATORS, TOTAL, lines_of
from p2pmed.functions.typed_dates import DateOrder, date_meanings, read_stamp
from p2pmed.functions.typed_numbers import AMOUNT_MAX, decimal_mark, number_meanings
from p2pmed.medical.insurance.payments.statements import (
    LINES_MAX,
    NEW_EXPORT,
    TEXT_CHARS_MAX,
    Line,
    Statement,
    at_line,
    too_long,
    wrong_balance,
)
from p2pmed.sentences import say
from p2pmed.values import replace

TITLES_MAX: Final = 40
HEAD_CHARS_MAX: Final = 20_000
NAMES: Final = {
    "date": "completion time|booking date|posting date|post date|transaction date|trans date|"
    "txn date|date|date time|date opération|fecha|buchungstag|buchungsdatum|交易日期|交易时间|"
    "التاريخ|value date",
    "amount": "amount|transaction amount|montant|importe|monto|betrag|金额|交易金额|المبلغ",
    "in": "paid in|credit|credits|credit amount|money in|deposit|deposits|deposit amt|crédit|"
    "abono|收入|收入金额|دائن",
    "out": "withdrawn|debit|debits|debit amount|money out|paid out|withdrawal|withdrawals|"
    "withdrawal amt|débit|cargo|支出|支出金额|مدين",
    "direction": "dr cr|cr dr|debit credit|credit debit|d c|d k|s h|soll haben|af bij|direction|"
    "收 支|type|transaction type",
    "balance": "balance|running balance|closing balance|balance after|solde|saldo|余额|الرصيد",
    "id": "receipt no|receipt|receipt number|transaction id|trans id|id|bank reference|流水号",
    "status": "transaction status|status|statut|estado|状态",
    "fee": "fee|fees|charge|charges|service charge|frais|手续费",
    "currency": "currency|ccy|devise|moneda|währung",
}
"""What columns are called, the better name first. All other columns are the line's text."""
_DONE: Final = re.compile(
    r"(completed?|success(ful)?|booked|posted|cleared|réussie?|effectuée?|gebucht|"
    r"completad[oa]|exitos[oa]|(交易)?成功)?"
)
_NOT_DONE: Final = re.compile(
    r"fail(ed|ure)|pending|cancell?ed|declined|rejected|expired|en attente|échouée?|vorgemerkt|"
    r"pendiente|fallid[oa]|rechazad[oa]|(交易)?失败"
)
_SIGNS: Final = {
    **dict.fromkeys(
        ("c", "cr", "credit", "crdt", "in", "k", "kredit", "h", "haben", "bij", "收入"), 1
    ),
    **dict.fromkeys(("d", "dr", "debit", "dbit", "out", "debet", "s", "soll", "af", "支出"), -1),
}
_SYMBOLS: Final = {
    "€": "EUR",
    "£": "GBP EGP SSP",
    "$": "USD AUD CAD NZD SGD HKD LRD NAD MXN ARS CLP COP",
    "¥": "CNY JPY",
    "￥": "CNY JPY",
    "元": "CNY",
    "₹": "INR",
    "₦": "NGN",
    "₱": "PHP",
    "KSH": "KES",
    "TSH": "TZS",
    "USH": "UGX",
}
"""What may stand beside an amount in these currencies; beside any other it is refused."""
_FEE: Final = re.compile(
    r"(^|\d |\b(bank|service|transaction|transfer|payment|bill|funds|merchant|withdrawal|ledger|"
    r"account|monthly|maintenance|sms|card|eft|rtgs|swift) )(charges?|fees?|commission|comisión)\b|"
    r"\bfrais (bancaires?|de (tenue|virement|retrait|transfert))\b|^frais$|手续费",
    re.IGNORECASE,
)
"""What a bank calls its own charges; "consultation fees" are somebody else's."""
_NUMBERS: Final = ("amount", "in", "out", "fee", "balance")

Row: TypeAlias = tuple[int, dict[str, str]]
"""A line's number, and its cells by meaning."""


def read_statement_table(
    text: str, currency: str, columns: Mapping[str, str], dates: DateOrder | None = None
) -> Statement:
    """``columns`` names a column for a meaning of ``NAMES``. Raises ``ConfigError``."""
    rows, skipped = _rows(text, columns)
    named = {row["currency"].upper() for _, row in rows if row["currency"]}
    currency = currency or (min(named) if named else "")
    if not re.fullmatch("[A-Z]{3}", currency):
        raise Invalid("currency: which?", hint="such as --currency CNY")
    _check_directions(rows)
    mark = decimal_mark(_bare(row[name], currency)[1] for _, row in rows for name in _NUMBERS)
    steps: list[tuple[list[Line], int | None]] = []
    for (number, row), day in zip(rows, _days(rows, dates), strict=True):
        where, other = at_line(number), row["currency"].upper()[:8]
        if other not in ("", currency):
            raise Invalid(say("{0}: this is in {1}, the account in {2}", where, other, currency))
        cell = {name: _minor(row[name], currency, mark, where) for name in _NUMBERS}
        amount = (cell["in"] or 0) - abs(cell["out"] or 0)
        if cell["amount"] is not None and not (row["in"] or row["out"]):
            sign = _SIGNS.get(row["direction"].lower())
            amount = sign * abs(cell["amount"]) if sign else cell["amount"]
        is_fee = amount < 0 and bool(_FEE.search(row["text"]))
        line = Line(
            number=number, day=day, amount=amount, id=row["id"], text=row["text"], is_fee=is_fee
        )
        fee = replace(line, amount=-abs(cell["fee"] or 0), is_fee=True)
        steps.append(([line, fee] if fee.amount else [line], cell["balance"]))
    if steps and steps[0][0][0].day > steps[-1][0][0].day:
        steps.reverse()
    lines = [line for each, _ in steps for line in each if line.amount]
    return Statement(
        account="",
        currency=currency,
        lines=tuple(sorted(lines, key=lambda line: line.day)),
        closing=_closing(steps, currency),
        skipped=tuple(skipped),
    )


def _rows(text: str, columns: Mapping[str, str]) -> tuple[list[Row], list[int]]:
    """The lines that moved money, and the numbers of the others below the head."""
    if NEXT_SHEET in text:
        raise Invalid("table: several sheets have such a table", hint="keep one in a copy")
    start, separator, head, places = _head(text, columns)
    body = re.split(r"\r\n?|\n", text, maxsplit=start)[start:]
    rows, skipped = list[Row](), list[int]()
    others = {at: set[str]() for at in range(len(head)) if at not in places.values()}
    for number, cells in lines_of("\n" * start + "".join(body), separator):
        if len(rows) >= LINES_MAX or len(skipped) >= LINES_MAX:
            raise too_long()
        if len(cells) > len(head):
            raise Invalid(say("{0}: more columns than the table's head", at_line(number)))
        row = dict.fromkeys(NAMES, "")
        row |= {name: cells[at] for name, at in places.items() if at < len(cells)}
        rest = (cell for at, cell in enumerate(cells) if at not in places.values())
        said = (*rest, "" if row["direction"].lower() in _SIGNS else row["direction"])
        row["text"] = " ".join(" ".join(said).split())[:TEXT_CHARS_MAX]
        status, has_money = row["status"].lower(), row["amount"] or row["in"] or row["out"]
        is_total = TOTAL.fullmatch(next(filter(None, cells))) and not re.search(r"\d", row["date"])
        if cells == head or is_total or _NOT_DONE.fullmatch(status):
            skipped.append(number)
        elif not has_money:
            if row["id"] or (row["date"][:1].isdigit() and not row["balance"]):
                raise _not_understood(number, "amount")
            skipped.append(number)
        elif _DONE.fullmatch(status):
            rows.append((number, row))
            if "direction" in columns and row["direction"].lower() not in _SIGNS:
                raise _not_understood(number, "direction")
            for at, cell in enumerate(cells):
                if at in others and len(others[at]) <= len(_SIGNS):
                    others[at].add(cell.lower())
        else:
            raise _not_understood(number, "status")
    _ask_for_direction(rows, {head[at]: said for at, said in others.items()})
    return rows, skipped


def _ask_for_direction(rows: Sequence[Row], others: Mapping[str, set[str]]) -> None:
    """Refuse amounts without signs while a column of unknown name seems to hold the debits."""
    for _, row in rows:
        is_signed = re.search(r"[-(\u2212\u2013]|DR$", row["amount"].upper())
        if is_signed or not row["amount"] or row["direction"].lower() in _SIGNS:
            return
    for name, said in others.items():
        is_sided = said <= set(_SIGNS) and said != {"s"}  # "S" alone may be for "success"
        if is_sided and any(_SIGNS[each] < 0 for each in said):
            raise Invalid(
                say("statement: does the column {0} say debit or credit?", repr(name[:40])),
                hint="name it with --column direction=NAME, or delete it in a copy",
            )


def _check_directions(rows: Sequence[Row]) -> None:
    """Refuse a line that says which way its money went in another way than the others."""
    sided = [(n, row["direction"].lower() in _SIGNS) for n, row in rows if row["amount"]]
    if any(is_so for _, is_so in sided):
        for number in (number for number, is_so in sided if not is_so):
            raise _not_understood(number, "direction")
    out = [(n, "-" in e["out"] or "(" in e["out"]) for n, e in rows if re.search("[1-9]", e["out"])]
    for number in (number for number, is_so in out if is_so != out[0][1]):
        raise _not_understood(number, "out")


def _head(text: str, columns: Mapping[str, str]) -> tuple[int, str, list[str], dict[str, int]]:
    """The head's line, the separator, its cells, and the place of each meaning."""
    unknown = sorted(set(columns) - set(NAMES))
    if unknown:
        raise Invalid(say("no field {0}; there are {1}", repr(unknown[0]), ", ".join(NAMES)))
    names = {
        name: [_name(columns[name])] if name in columns else NAMES[name].split("|")
        for name in NAMES
    }
    for separator in SEPARATORS:
        top = lines_of(text[:HEAD_CHARS_MAX], separator, singly=True)
        for number, cells in islice(top, TITLES_MAX):
            head = list(map(_name, cells))
            found = {name: [head.index(e) for e in names[name] if e in head] for name in NAMES}
            places = {name: each[0] for name, each in found.items() if each}
            has_money = "amount" in places or {"in", "out"} <= set(places)
            if has_money and {"date", *columns} <= set(places):
                return number, separator, cells, places
    raise Invalid(
        "statement: no line names the columns of the date and the amount",
        hint="name them, such as --column date=Day --column in=Received --column out=Sent",
    )


def _name(cell: str) -> str:
    """``Amount (KES)`` as ``amount``, ``Dr/Cr`` as ``dr cr``."""
    return " ".join(re.findall(r"[^\W_]+", cell[:80].partition("(")[0].lower()))


def _days(rows: Sequence[Row], given: DateOrder | None) -> list[int]:
    """All dates of a file have one order of day and month."""
    texts = [s.date if (s := read_stamp(row["date"])) else row["date"] for _, row in rows]
    texts = [re.sub(r"^(20\d\d)(\d\d)(\d\d)\b.*", r"\1-\2-\3", text) for text in texts]
    meanings = [
        {order: day for order, day in date_meanings(text).items() if len(day) == 3}
        for text in texts
    ]
    orders = [given] if given else list(DateOrder)
    for (number, _), each in zip(rows, meanings, strict=True):
        orders = [order for order in orders if order in each]
        if not orders:
            raise _not_understood(number, "date")
    days = []
    for (number, _), text, each in zip(rows, texts, meanings, strict=True):
        if len({each[order] for order in orders}) > 1:
            raise Invalid(
                say("{0}: does {1} begin with the day or the month?", at_line(number), text),
                hint="say so with --dates day-first or --dates month-first",
            )
        try:
            days.append((date(*each[orders[0]]) - EPOCH).days)
        except ValueError:
            raise _not_understood(number, "date") from None
        if days[-1] < 0:
            raise _not_understood(number, "date")
    return days


def _bare(cell: str, currency: str) -> tuple[int, str]:
    """The sign and the digits of ``(1,200.00)``, ``1.200,00-`` or ``KES 1,200.00 DR``."""
    text = cell[:64].upper().replace(currency, "")
    for symbol in (each for each, meant in _SYMBOLS.items() if each in text and currency in meant):
        text = text.replace(symbol, "")
    text = text.strip()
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
            say("{0}: {1} is no amount", where, repr(cell[:20])), hint="write it as 1250.00"
        )
    return sign * found[0]


def _closing(steps: Sequence[tuple[list[Line], int | None]], currency: str) -> int | None:
    """The last balance, after checking all others. Lines of one day may stand in any order."""
    try:
        return _running(steps, currency)
    except ConfigError:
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


def _not_understood(number: int, name: str) -> ConfigError:
    where = at_line(number)
    return Invalid(say("{0}: {1} is missing or not understood", where, name), hint=NEW_EXPORT)
