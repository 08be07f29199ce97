"""How the answers of payments read in a terminal."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final

from p2pmed.functions.columns import column_lines, device_text, money_text, verdict_lines
from p2pmed.sentences import say, say_check

Answer = Mapping[str, Any]

ACCOUNTS: Final = {
    "bank": say("bank"),
    "unexplained": say("lines not matched"),
    "owed": say("owed to providers"),
    "in-transit": say("payments in transit"),
    "confirmed": say("paid, on no statement yet"),
    "paid": say("paid, says the statement"),
    "claims": say("claims"),
    "reserve": say("paid from the reserve"),
    "unreported": say("claims still to come"),
    "collected": say("premiums on no statement yet"),
    "unearned": say("premiums not earned yet"),
    "premiums": say("premiums earned"),
    "fees": say("bank fees"),
    "capital": say("capital"),
    "other": say("other income and costs"),
}
STATES: Final = {
    "ordered": say("ordered"),
    "confirmed": say("paid, says the insurer"),
    "paid": say("paid, says the statement"),
    "failed": say("failed"),
}


def _amount(row: Answer, name: str = "amount") -> str:
    return money_text(row[name], row["currency"])


def _orders(payments: Iterable[Answer]) -> list[str]:
    rows = [
        (e["reference"], e["day"], e["provider"], e["account"], _amount(e), STATES[e["state"]])
        for e in payments
    ]
    return column_lines(rows, empty=say("no payments"))


def _balances(balances: Iterable[Answer]) -> list[str]:
    rows = [
        (
            ACCOUNTS[each["account"]],
            each["name"],
            say("debit") if each["amount"] >= 0 else say("credit"),
            money_text(abs(each["amount"]), each["currency"]),
        )
        for each in balances
    ]
    return column_lines(rows, empty=say("nothing is booked"))


def _lines(lines: Iterable[Answer]) -> list[str]:
    rows = [
        (
            each["line"][:8],
            each["day"],
            _amount(each),
            each["number"],
            say("perhaps {0}", ", ".join(one["reference"] for one in each["suggested"]))
            if each["suggested"]
            else each["matched"] or each["text"][:80],
        )
        for each in lines
    ]
    return column_lines(rows, empty=say("no line is open"))


PARTED = say(
    "This device booked before it had caught up with what its backup lacks, so providers may see "
    "other payments. Restore that backup again, connect it to the county, and compare with the "
    "bank."
)
DISCARDED = say(
    "What this device booked after its restore, before it had caught up, does not count. "
    "Before you pay, ask the bank whether it carried out any of those orders."
)


def debts(answer: Answer) -> list[str]:
    """What is owed, and the payments."""
    rows = [
        (
            each["insurer"]["name"],
            each["provider"],
            _amount(each, "owed"),
            say("since {0}", each["since"]) if each["since"] else "",
            say("in transit: {0}", _amount(each, "in_transit")) if each["in_transit"] else "",
        )
        for each in answer["owed"]
    ]
    lines = column_lines(rows, empty=say("nothing is owed"))
    if answer.get("parted") or answer.get("discarded"):
        lines.insert(0, PARTED if answer["parted"] else DISCARDED)
    if answer.get("complete", True) and all(each["complete"] for each in answer["owed"]):
        return [*lines, "", *_orders(answer["payments"])]
    careful = say_check("CAREFUL: some payments do not open on this device; ask the insurer")
    orders = ["", *_orders(answer["payments"])] if answer["payments"] else []
    return [*(lines if rows else ()), careful, *orders]


def booked(answer: Answer) -> list[str]:
    """Postings that were written."""
    return [say("postings: {0}", answer["postings"]), *verdict_lines(answer)]


def ordered(answer: Answer) -> list[str]:
    """Payments for the bank."""
    result = say("give each reference to the bank or operator with its payment")
    return [*_orders(answer["payments"]), result, *verdict_lines(answer)]


def loaded(answer: Answer) -> list[str]:
    """What became of a statement, without its open lines."""
    counts = answer["new"], answer["matched"], answer["known"]
    lines: list[str] = [say("new lines: {0}; matched: {1}; loaded before: {2}", *counts)]
    if answer["skipped"]:
        numbers = ", ".join(map(str, answer["skipped"][:50]))
        lines.append(say("left out: line {0}", numbers))
    lines += [
        say("balance of {0}: {1}", _bank_name(each["name"]), _amount(each))
        for each in answer["banks"]
    ]
    if not answer["checked"]:
        lines.append(
            say_check("CAREFUL: the file states no balance; compare this one with the bank's")
        )
    return lines


def reconciled(answer: Answer) -> list[str]:
    """What became of a statement."""
    return [*loaded(answer), *_lines(answer["open"]), *verdict_lines(answer)]


def trial_balance(answer: Answer) -> list[str]:
    """Balances, and the lines that are open."""
    lines = [*_balances(answer["balances"]), "", *_lines(answer["open"])]
    if answer["matched"]:
        lines += ["", say("matched last:"), *_lines(answer["matched"])]
    if answer["sealed"]:
        lines.append(say("the books are sealed up to {0}", answer["sealed"]))
    return lines


def sealed(answer: Answer) -> list[str]:
    """A quarter that was sealed."""
    return [*_balances(answer["balances"]), *seal_notes(answer), *verdict_lines(answer)]


def seal_notes(answer: Answer) -> list[str]:
    """What is left to do after a seal."""
    lines: list[str] = [say("the books are sealed up to {0}", answer["quarter"])]
    if answer["open_lines"]:
        lines.append(say_check("CAREFUL: lines that are not matched: {0}", answer["open_lines"]))
    return lines


def seals(answer: Answer) -> list[str]:
    """Sealed quarters, with what was signed about each."""
    rows: list[tuple[str, ...]] = []
    for each in answer["seals"]:
        rows.append((each["quarter"], device_text(each["insurer"]), each["hash"][:16]))
        rows += [
            ("", device_text(one["by"]), say("agrees") if one["agrees"] else say("does not agree"))
            for one in each["attested"]
        ]
    return column_lines(rows, empty=say("no quarter is sealed"))


def check_notes(answer: Answer) -> list[str]:
    """What a check covered, and what it did not."""
    lines: list[str] = [say("postings checked: {0}", answer["postings"])]
    if answer["rules"]:
        lines.append(say("claims were settled by: {0}", "; ".join(answer["rules"])))
    if not answer["whole"]:
        return [*lines, say("only this facility's postings were checked, against its claims")]
    if not answer["bank_checked"]:
        lines.append(say("not compared with a file of the bank"))
    if answer["unattested"]:
        lines.append(say("providers who have not agreed: {0}", ", ".join(answer["unattested"])))
    return lines


def checked(answer: Answer) -> list[str]:
    """The result of checking a seal."""
    found = answer["findings"] or [say("no fault was found")]
    return [*_balances(answer["balances"]), *check_notes(answer), *found]


def attested(answer: Answer) -> list[str]:
    """What was signed about a seal."""
    signed = say("agrees") if answer["agrees"] else say("does not agree")
    return [*answer["findings"], signed, *verdict_lines(answer)]


def _bank_name(name: str) -> str:
    """An account that nobody has named is translated."""
    return say("bank") if name == "bank" else name
