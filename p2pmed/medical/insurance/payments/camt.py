"""Reads ISO 20022 camt.053 bank statements, of any version from 2.

Only booked entries count. An entry that holds several payments becomes one line for each, if their
amounts add up to it. Namespaces are ignored, and document types with their entities are refused.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from fractions import Fraction
from typing import Any, Final
from xml.parsers import expat

from p2pmed.errors import Invalid
from p2pmed.functions.columns import DECIMALS
from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.functions.typed_numbers import AMOUNT_MAX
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

ELEMENTS_MAX: Final = 400_000
DEPTH_MAX: Final = 32
_AMOUNT: Final = re.compile(r"\+?(\d{1,18}(\.\d{0,18})?|\.\d{1,18})", re.ASCII)
_SIGNS: Final = {"CRDT": 1, "DBIT": -1}
_UNBOOKED: Final = ("PDNG", "INFO", "FUTR")
_FEES: Final = frozenset({"CHRG", "FEES", "COMM"})
"""Sub-families of ISO's bank transaction codes."""
_REFERENCE_TAGS: Final = frozenset(
    {"EndToEndId", "InstrId", "PmtInfId", "TxId", "MsgId", "Ref", "Ustrd", "Nm"}
    | {"AddtlRmtInf", "AddtlTxInf", "AddtlNtryInf"}
)
"""Where banks return the payer's reference, and the names of the parties."""


class _Element:
    __slots__ = ("children", "currency", "line", "name", "pieces")

    def __init__(self, name: str, line: int, currency: str = "") -> None:
        self.name, self.line, self.currency = name, line, currency
        self.children: list[_Element] = []
        self.pieces: list[str] = []

    def all(self, path: str) -> list[_Element]:
        found = [self]
        for name in path.split("/"):
            found = [child for each in found for child in each.children if child.name == name]
        return found

    def first(self, *paths: str) -> _Element | None:
        return next((each for path in paths for each in self.all(path)), None)

    def text(self, *paths: str) -> str:
        found = self.first(*paths) if paths else self
        return " ".join("".join(found.pieces).split()) if found else ""

    def walk(self, without: str = "") -> Iterator[_Element]:
        for child in self.children:
            if child.name != without:
                yield child
                yield from child.walk(without)


def read_camt(text: str) -> tuple[Statement, ...]:
    """One statement for each account and currency in the file. Raises ``ConfigError``."""
    found = [each for each in _tree(text).walk("Ntry") if each.name == "BkToCstmrStmt"]
    parts = [part for each in found for part in each.all("Stmt")]
    if not parts:
        raise Invalid.of(
            "statement",
            "this XML holds no camt.053 statement",
            hint="ask the bank for the end-of-day statement; camt.052 and camt.054 are not final",
        )
    read: dict[tuple[str, str], list[Statement]] = {}
    count = 0
    for part in parts:
        statement = _statement(part)
        count += len(statement.lines)
        if count > LINES_MAX:
            raise too_long()
        earlier = read.setdefault((statement.account, statement.currency), [])
        if earlier and earlier[-1].closing is not None and statement.closing is not None:
            opening = statement.closing - sum(line.amount for line in statement.lines)
            if opening != earlier[-1].closing:
                raise wrong_balance(part.line, opening, earlier[-1].closing, statement.currency)
        earlier.append(statement)
    return tuple(map(_joined, read.values()))


def _joined(parts: list[Statement]) -> Statement:
    lines = sorted((line for each in parts for line in each.lines), key=lambda line: line.day)
    skipped = tuple(number for each in parts for number in each.skipped)
    return replace(parts[-1], lines=tuple(lines), skipped=skipped)


def _tree(text: str) -> _Element:
    # ``defusedxml`` 0.7 bounds neither depth nor count (it built 2 million elements from 8 MB),
    # and its elements lack the line that a refusal names.
    parser = expat.ParserCreate("utf-8")
    open_, count = [_Element("", 0)], 0

    def begin(name: str, attributes: dict[str, str]) -> None:
        nonlocal count
        count += 1 + len(attributes)
        if count > ELEMENTS_MAX:
            raise too_long()
        if len(open_) > DEPTH_MAX:
            refuse()
        local, currency = name.rpartition(":")[2], attributes.get("Ccy", "")
        open_[-1].children.append(_Element(local, parser.CurrentLineNumber, currency))
        open_.append(open_[-1].children[-1])

    def refuse(*_: Any) -> None:
        where = at_line(parser.CurrentLineNumber)
        raise Invalid(say("{0}: this is no XML of a bank", where), hint=NEW_EXPORT)

    parser.buffer_text = True
    parser.StartElementHandler = begin
    parser.EndElementHandler = lambda name: open_.pop()
    parser.CharacterDataHandler = lambda piece: open_[-1].pieces.extend([piece])
    parser.StartDoctypeDeclHandler = refuse
    try:
        parser.Parse(text.lstrip().encode("utf-8", "replace"), True)
    except expat.ExpatError:
        refuse()
    return open_[0]


def _statement(part: _Element) -> Statement:
    amount = part.first("Ntry/Amt", "Bal/Amt")
    currency = part.text("Acct/Ccy") or (amount.currency if amount else "")
    if not re.fullmatch("[A-Z]{3}", currency):
        raise _missing_element(part, "Ccy")
    lines, skipped = list[Line](), list[int]()
    for entry in part.all("Ntry"):
        status = entry.text("Sts/Cd", "Sts")
        if status in _UNBOOKED:
            skipped.append(entry.line)
        elif status == "BOOK":
            lines += _lines(entry, currency)
        else:
            raise _missing_element(entry, "Sts")
    balances: dict[str, list[_Element]] = {}
    for each in part.all("Bal"):
        balances.setdefault(each.text("Tp/CdOrPrtry/Cd"), []).append(each)
    interim, summed = balances.get("ITBD", []), sum(line.amount for line in lines)
    first = balances.get("OPBD") or balances.get("PRCD") or interim[:1]
    last = balances.get("CLBD") or [each for each in interim if each not in first]
    closing = _signed(last[-1], currency) if last else None
    if first:
        expected = _signed(first[0], currency) + summed
        if closing is not None and closing != expected:
            raise wrong_balance(last[-1].line, closing, expected, currency)
        closing = expected
    return Statement(
        account=part.text("Acct/Id/IBAN", "Acct/Id/Othr/Id"),
        currency=currency,
        lines=tuple(line for line in lines if line.amount),
        closing=closing,
        skipped=tuple(skipped),
    )


def _lines(entry: _Element, currency: str) -> list[Line]:
    """``CdtDbtInd`` is the direction of the money, also in a reversal."""
    details = entry.all("NtryDtls/TxDtls")
    whole = Line(
        number=entry.line,
        day=_day(entry),
        amount=_signed(entry, currency),
        id=entry.text("AcctSvcrRef").replace("NOTPROVIDED", "").replace("NONREF", ""),
        text=_element_text(entry),
        is_fee=entry.text("BkTxCd/Domn/Fmly/SubFmlyCd") in _FEES,
    )
    amounts = [_share(each, currency, 1 if whole.amount > 0 else -1) for each in details]
    if len(details) < 2 or None in amounts or sum(filter(None, amounts)) != whole.amount:
        return [whole]
    shared = _element_text(entry, "TxDtls")
    return [
        replace(
            whole, number=each.line, amount=amount, text=f"{_element_text(each)} {shared}".strip()
        )
        for each, amount in zip(details, amounts, strict=True)
    ]


def _share(detail: _Element, currency: str, sign: int) -> int | None:
    """One payment's part of an entry; ``None`` if it is not stated in the account's currency."""
    for path in ("Amt", "AmtDtls/TxAmt/Amt", "AmtDtls/InstdAmt/Amt"):
        found = detail.first(path)
        if found is not None and found.currency == currency:
            return _SIGNS.get(detail.text("CdtDbtInd"), sign) * _minor(found, currency)
    return None


def _element_text(element: _Element, without: str = "RltdAgts") -> str:
    texts = [each for each in element.walk(without) if each.name in _REFERENCE_TAGS]
    texts.sort(key=lambda each: each.name == "Nm")
    said = dict.fromkeys(each.text() for each in texts)
    return " ".join(each for each in said if each and each != "NOTPROVIDED")[:TEXT_CHARS_MAX]


def _signed(element: _Element, currency: str) -> int:
    amount, sign = element.first("Amt"), _SIGNS.get(element.text("CdtDbtInd"))
    if amount is None or sign is None:
        raise _missing_element(element, "CdtDbtInd" if amount else "Amt")
    if amount.currency != currency:
        where, other = at_line(amount.line), amount.currency[:8]
        raise Invalid(say("{0}: this is in {1}, the account in {2}", where, other, currency))
    return sign * _minor(amount, currency)


def _minor(amount: _Element, currency: str) -> int:
    if _AMOUNT.fullmatch(amount.text()):
        minor = Fraction(amount.text()) * 10 ** DECIMALS.get(currency, 2)
        if minor.denominator == 1 and minor <= AMOUNT_MAX:
            return int(minor)
    raise Invalid(say("{0}: {1} is not an amount", at_line(amount.line), repr(amount.text()[:20])))


def _day(entry: _Element) -> int:
    """The day as the bank writes it, in its own time zone."""
    text = entry.text("BookgDt/Dt", "BookgDt/DtTm", "ValDt/Dt", "ValDt/DtTm")
    if (day := day_number_of(text)) is not None and day >= 0:
        return day
    raise _missing_element(entry, "BookgDt")


def _missing_element(element: _Element, name: str) -> Invalid:
    where = at_line(element.line)
    return Invalid(say("{0}: {1} is missing or not understood", where, name), hint=NEW_EXPORT)
