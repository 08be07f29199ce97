"""Answers about a shelf as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, device_text, local_iso_time, verdict_lines
from p2pmed.medical.supply.products import singular_unit
from p2pmed.medical.supply.stale_figures import behind_lines
from p2pmed.sentences import join_sentences, say, say_amount, say_as, say_check, say_count, say_stop


def _units(quantity: int, unit: str) -> str:
    if singular_unit(unit) == "piece":  # a page counts it in bottles or tubes
        return say_amount(quantity, "piece" if quantity == 1 else "pieces", " ")
    return (
        say("{0} ml", quantity)
        if unit == "ml"
        else say_count(quantity, singular_unit(unit) or "pack")
    )


def counted_shelf(answer: Mapping[str, Any]) -> list[str]:
    """What a count came to."""
    lines = [say("counted {0}, on record {1}", answer["counted"], answer["book"])]
    lines += (
        [say("missing: {0}", join_sentences(", ", answer["missing"]))] if answer["missing"] else []
    )
    lines += (
        [say("found again: {0}", join_sentences(", ", answer["again"]))] if answer["again"] else []
    )
    return [*(lines if answer["verdict"] == "applied" else []), *verdict_lines(answer)]


def moved_packs(answer: Mapping[str, Any]) -> list[str]:
    """How many packs, and what happens to them."""
    applied = answer["verdict"] == "applied"
    head = [say_count(answer["packs"], "pack"), *filter(None, [say(answer["do"])])]
    return [*(head if applied else []), *verdict_lines(answer)]


def ending(answer: Mapping[str, Any]) -> list[str]:
    """Lots by their last day."""
    rows = [
        (
            row["expiry"],
            row["name"] or row["gtin"],
            say("lot {0}", row["lot"]),
            say_count(row["packs"], "pack"),
            say_stop("EXPIRED") if row["expired"] else "",
        )
        for row in answer["lots"]
    ]
    rows += (
        (
            row["expiry"],
            row["item"],
            say("lot {0}", row["lot"] or "-"),
            row["amount"],
            say_stop("EXPIRED") if row["expired"] else "",
        )
        for row in answer.get("loose", ())
    )
    rows.sort(key=lambda row: row[0])
    return column_lines(rows, empty=say("nothing here expires before {0}", answer["until"]))


def order_list(answer: Mapping[str, Any]) -> list[str]:
    """Products with the numbers behind each order."""
    rows = []
    for row in answer["products"]:
        monthly = (
            say("monthly use not known")
            if row["monthly"] is None
            else say("{0} a month", row["monthly"])
        )
        stock = (
            say("{0} left", _units(row["stock"], row["unit"]))
            if row["stock"]
            else say("OUT OF STOCK")
        )
        barred = say("({0} not to be given)", row["barred"]) if row["barred"] else ""
        coming = say("{0} coming", row["coming"]) if row["coming"] else ""
        much = (
            say_count(row["packs"], "pack") if row["packs"] else _units(row["order"], row["unit"])
        )
        order = say("order {0}", much) if row["order"] else ""
        urgent = say(" NOW") if row["now"] and row["order"] else ""
        rows.append(
            (
                say_as("medicine", row["name"]) or row["gtin"],
                stock,
                barred,
                coming,
                monthly,
                order + urgent,
            )
        )
    lines = column_lines(rows, empty=say("no stock has ever been recorded here"))
    lines += (
        say_check("CAREFUL: handed out, but not deducted from the stock. Count: {0}", row["name"])
        for row in answer["products"]
        if row.get("not_deducted")
    )
    return [*lines, *_least_orders(answer), *behind_lines(answer)]


def _least_orders(answer: Mapping[str, Any]) -> list[str]:
    return [
        say("{0}: order at least {1}", row["name"], _units(row["order_at_least"], row["unit"]))
        for row in answer["products"]
        if row.get("order_at_least")
    ]


def picks(answer: Mapping[str, Any]) -> list[str]:
    """A line for each lot: each gets a label of its own."""
    rows = [
        (
            _units(row["quantity"], answer["unit"]),
            say("lot {0}", row["lot"]),
            say("from {0}", join_sentences(", ", row["serials"])),
            say("has used {0} % of the time that it may be out of the refrigerator", row["warm"])
            if row["warm"]
            else "",
        )
        for row in answer["lots"]
    ]
    missing = (
        [say("{0} missing", _units(answer["short"], answer["unit"]))] if answer["short"] else []
    )
    return [*column_lines(rows, empty=say("none of it may be given")), *missing]


def handed_over(answer: Mapping[str, Any]) -> list[str]:
    """Both signatures, and what is open."""
    sides = [
        (say("sent"), answer["sent"]),
        *((say("received"), each) for each in answer["received"]),
    ]
    rows = [
        (
            name,
            say_count(each["packs"], "pack"),
            say("by {0}", device_text(each["by"])),
            local_iso_time(each["at"]),
        )
        for name, each in sides
    ]
    open_ = answer["open"]
    left = (
        [say("not received by {0}: {1}", device_text(answer["to"]), join_sentences(", ", open_))]
        if open_
        else []
    )
    return [*column_lines(rows, empty=""), *left]
