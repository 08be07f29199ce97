"""How the answers of rebates read in a terminal."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import column_lines, device_text, money_text, verdict_lines
from p2pmed.sentences import say, say_check

Answer = Mapping[str, Any]

WHY: Final = {
    "not-in-terms": say("the terms do not name this product"),
    "unknown": say("this pack is unknown here"),
    "not-received": say("the buyer in the terms has not signed for it"),
    "other-source": say("it did not come from the payer"),
    "outside-period": say("it was received outside the period"),
    "returned": say("it went back"),
    "twice": say("it was claimed before"),
    "no-date": say("its receipt is no longer kept here"),
}
STATES: Final = {
    "offered": say("offered"),
    "withdrawn": say("withdrawn"),
    "running": say("running"),
    "ended": say("ended"),
}


def _result(result: Answer, currency: str) -> list[str]:
    earning = say(
        "packs that earn: {0}; amount: {1}", result["packs"], money_text(result["amount"], currency)
    )
    packs = (*result["refused"], *result["returned"])
    return [earning, *(say("{0} {1}: {2}", e["gtin"], e["serial"], WHY[e["why"]]) for e in packs)]


def reconciled(answer: Answer) -> list[str]:
    """A claim or its answer."""
    lines = _result(answer["result"], answer["currency"])
    if answer["left"]:
        lines.append(say_check("CAREFUL: {0} more are waiting; do it again", answer["left"]))
    return [*lines, *verdict_lines(answer)]


def contracts(answer: Answer) -> list[str]:
    """Contracts with their terms, sums and last claims."""
    lines: list[str] = []
    for each in answer["contracts"]:
        currency, parties = (
            each["currency"],
            (device_text(each["payer"]), device_text(each["payee"])),
        )
        head = each["contract"][:12], say("{0} pays {1}", *parties), STATES[each["state"]]
        lines += column_lines([(*head, f"{each['first_day']} - {each['last_day']}")], empty="")
        rates = [
            (
                "",
                e["name"] or e["gtin"],
                e["per_pack"],
                say("from pack {0}", e["from_packs"]),
                device_text(e["customer"]) if e["customer"] else "",
            )
            for e in each["rates"]
        ]
        sums = (money_text(each[name], currency) for name in ("earned", "paid", "owed"))
        lines += [*column_lines(rates, empty=""), say("earned: {0}; paid: {1}; owed: {2}", *sums)]
        lines += [say("since {0}", each["since"])] if each["since"] else []
        for one in each["answered"][-1:]:
            lines += [say("answered on {0}", one["day"]), *_result(one, currency)]
        for one in each["waiting"]:
            lines += [say("claimed on {0}, not answered", one["day"]), *_result(one, currency)]
        lines.append("")
    if answer["closed"]:
        lines.append(
            say_check("CAREFUL: contracts that do not open on this device: {0}", answer["closed"])
        )
    return lines or [say("no contracts")]
