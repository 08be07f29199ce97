"""How the cashier's answers read in a terminal."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import column_lines, device_text, money_text, verdict_lines
from p2pmed.sentences import join_sentences, say, say_check, say_count

Answer = Mapping[str, Any]
METHODS: Final = {"cash": say("cash"), "mobile": say("mobile money"), "bank": say("card or bank")}
GTIN_DIGITS: Final = 14
PRICED: Final = ("medicine", "device")
"""The kinds of charge that need a price."""
PREMIUMS: Final = say("Premiums collected for the insurer")
NO_PRICE: Final = say("Something on the bill has no price yet.")
ASKED_AGAIN: Final = say_check(
    "CAREFUL: the pharmacy still lists these medicines as unpaid. Press “It was paid before” there."
)


def bill(answer: Answer) -> list[str]:
    """Each line beside its list price, and the sums."""
    currency = answer["currency"]
    rows = [
        (
            each["name"] or say("closed"),
            say_count(each["quantity"], "pack") if _is_pack(each) else each["quantity"],
            _beside_list(each, answer),
            say("insurer {0}", money_text(each["insurer"], currency)) if answer["claim"] else "",
            money_text(each["paid"], currency),
        )
        if not each["item"].startswith("#")  # a debt has no units and no list price
        else (
            follow_up(each["item"], each["name"]) or each["name"],
            "",
            "",
            "",
            money_text(each["paid"], currency),
        )
        for each in answer["lines"]
    ]
    lines = [
        *column_lines(rows, empty=""),
        say("total: {0}", money_text(answer["total"], currency)),
    ]
    for name, sentence in (
        ("before", say("paid before: {0}", money_text(answer["before"], currency))),
        ("left", say("still to pay: {0}", money_text(answer["left"], currency))),
        ("over", say("ABOVE THE LIST PRICE by {0}", money_text(answer["over"], currency))),
    ):
        lines += [sentence] if answer[name] else []
    lines += answer.get("to_do", ())
    return lines if answer["certain"] else [*lines, say("the insurer's share is not final yet")]


def _is_pack(line: Answer) -> bool:
    return bool(line["quantity"]) and len(line["item"]) == GTIN_DIGITS and line["item"].isdecimal()


def _beside_list(line: Answer, receipt: Answer) -> str:
    """Money that goes back is not compared with a list."""
    if line["listed"] is not None:
        return say("list price {0}", _list_price(line, receipt))
    return "" if line["paid"] < 0 and not receipt["claim"] else say("no list price")


def follow_up(item: str, number: str) -> str:
    """The last line of a return or a correction; empty for any other line."""
    return {
        "#return": say("Refund on receipt {0}", number),
        "#amount": say("Corrects the amount of receipt {0}", number),
        "#reversal": say("Cancels receipt {0}", number),
        "#paid-by": say("Receipt {0} was paid this way", number),
        "#not-paid-by": say("Receipt {0} was not paid this way", number),
    }.get(item, "")


def cancelled(answer: Answer) -> list[str]:
    """Today's receipts for a cancellation, and what became of the goods."""
    today = (line for each in answer["reversals"] for line in _receipt(each))
    return [*today, *answer["goods"], *verdict_lines(answer)]


def _number(one: Answer) -> str:
    return f"{one['series']}-{one['number']}" if one.get("series") else str(one["number"])


def _receipt(one: Answer) -> list[str]:
    head = say(
        "receipt {0} of {1}, signed by {2}", _number(one), one["day"], device_text(one["by"])
    )
    return [
        head,
        *bill(one),
        *([say_check("CAREFUL: this receipt was cancelled")] if one["cancelled"] else []),
    ]


def issued(answer: Answer) -> list[str]:
    """Format the receipts of a payment, with their verification codes, as text."""
    both = [
        each for each in (answer["issued"], answer.get("rest"), *answer.get("others", ())) if each
    ]
    lines = [line for each in both for line in (*_receipt(each), each["code"])]
    if answer.get("rest"):
        total = money_text(sum(each["total"] for each in both), both[0]["currency"])
        lines.append(say("both receipts together: {0}", total))
    return [*lines, *answer.get("goods", ()), *answer.get("to_do", ()), *verdict_lines(answer)]


def verified(answer: Answer) -> list[str]:
    """The receipt behind a code."""
    return _receipt(answer["issued"])


def cash_day(answer: Answer) -> list[str]:
    """A day's receipts and their sums."""
    rows = [
        (
            each["id"][:12],
            _number(each),
            each["place"],
            money_text(each["total"], each["currency"]),
            say("cancelled on {0}", each["reversed_on"])
            if each["reversed_on"]
            else say("cancelled")
            if each["cancelled"]
            else say("ABOVE THE LIST PRICE by {0}", money_text(each["over"], each["currency"]))
            if each["over"]
            else "",
        )
        for each in answer["receipts"]
    ]
    return [*column_lines(rows, empty=say("no receipts")), *_takings(answer)]


def cash_month(answer: Answer) -> list[str]:
    """Format a month's takings as text, day by day."""
    rows = [
        (day["day"], METHODS[each["method"]], money_text(each["amount"], each["currency"]))
        for day in answer["days"]
        for each in day["takings"]
    ]
    head = say("Money received from {0} to {1}", answer["first_day"], answer["last_day"])
    return [*column_lines(rows, empty=say("no receipts")), head, *_takings(answer)]


def unpaid(answer: Answer) -> list[str]:
    """Format the list of unpaid visits and the cashier's other open tasks as text."""
    rows = [
        (
            each["day"],
            each["patient"][:8],
            each["patient_name"] or say("closed"),
            each["visit"][:8],
            money_text(each["left"], each["currency"]) if each["left"] else "",
            join_sentences(" ", each["to_do"]) or (NO_PRICE if _is_missing_price(each) else ""),
        )
        for each in answer["bills"]
    ]
    none = say("Everybody has paid since {0}.", answer["since"])
    lines = [*column_lines(rows, empty="" if answer["closed"] else none), *answer.get("to_do", ())]
    if answer["closed"]:
        lines.append(
            say_check("CAREFUL: visits that this computer cannot open: {0}", answer["closed"])
        )
    return lines


def _is_missing_price(bill: Answer) -> bool:
    return any(each["due"] is None and each["kind"] in PRICED for each in bill["lines"])


def _takings(answer: Answer) -> list[str]:
    sums = [
        (METHODS[e["method"]], money_text(e["amount"], e["currency"])) for e in answer["takings"]
    ]
    sums += [
        (PREMIUMS, money_text(amount, name)) for name, amount in answer.get("premiums", {}).items()
    ]
    lines = [*column_lines(sums, empty="")]
    if answer["closed"]:
        lines.append(
            say_check("CAREFUL: receipts that this computer cannot open: {0}", answer["closed"])
        )
    return lines


def _list_price(line: Answer, receipt: Answer) -> str:
    """That of one unit, or else that of the line, such as ``3.50 CNY / 100``."""
    due, count, currency = line["due"], line["quantity"], receipt["currency"]
    if receipt["claim"] or not (due and count) or due == line["listed"] * count:
        return money_text(line["listed"], currency)
    return f"{money_text(due, currency)} / {count}"
