"""Answers about packs as lines for people, for a terminal and for a page."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from p2pmed.functions.columns import column_lines, death, device_text, minute_text, verdict_lines
from p2pmed.medical.supply.stale_figures import behind_lines
from p2pmed.medical.supply.stockbook import in_unit
from p2pmed.sentences import (
    join_sentences,
    say,
    say_check,
    say_code,
    say_count,
    say_instead,
    say_stop,
)

SERIALS_SHOWN: Final = 12
"""Of a shipment that is coming; the answer has all of them."""
NO_REASON: Final = "No_reason_provided"
WHY_NOT: Final = {
    "recalled": say("its lot was recalled"),
    "expired": say("it is past its expiry date"),
}
"""By standing, where all codes are right and GS1 has no reason."""
DIFFERS: Final = {
    "No_match_GTIN_Serial_Lot": say("another lot"),
    "No_match_GTIN_Serial_Expiry": say("another expiry date"),
    "No_match_GTIN_Serial_Lot_Expiry": say("another lot and expiry date"),
}
ADVICE: Final = {
    "": "",
    "yours": say("This is the pack that you were given."),
    "stop": say_check(
        "Stop taking this medicine. Bring it to your clinic, and you will get a replacement."
    ),
    "see_doctor": say_check("See your doctor soon. Do not try to remove it or switch it off."),
    "somebody_else": say_check(
        "This pack was given to somebody else. Do not take it; bring it to your clinic."
    ),
    "not_given": say_check(
        "According to our records, this pack was not given to anybody. Do not take it; bring it "
        "to your clinic."
    ),
    "unknown": say("This pack cannot be checked here. Ask the nurse if you are unsure about it."),
}
"""What the person whose pack it is should do."""
COMPARE: Final = say("compare with what is printed on the pack")
CANNOT_RECALL: Final = say(
    "only its manufacturer, a county, an authority or a regulator can recall a lot: set its packs "
    "aside, give none of them, and tell the county; to send them back: `p2pmed drugs ship`"
)
GONE: Final = ("returned", "lost", "destroyed")
STATES: Final = ("held", "in_transit", "dispensed")


def written(answer: Mapping[str, Any]) -> list[str]:
    """What became of a transaction, and of how many packs."""
    until = say(", to be used until {0}", answer["expiry"]) if "expiry" in answer else ""
    missing = say(", {0} still on the way", answer["missing"]) if answer.get("missing") else ""
    applied = answer["verdict"] == "applied"
    head = (
        [say("{0}{1}{2}", _packs(answer["packs"]), until, missing)]
        if applied and "packs" in answer
        else []
    )
    if applied and (numbered := answer.get("numbered")):
        span = numbered[0] if len(numbered) == 1 else say("{0} to {1}", numbered[0], numbered[-1])
        head.append(say("write their numbers on the packs: {0}", span))
    if death(answer):
        head.append(say_check("CAREFUL: this patient {0}", death(answer)))
    if answer.get("expired") and applied:
        head.append(say_check("CAREFUL: past the expiry date; it cannot be handed out"))
    if not answer.get("in_record", True):
        head.append(
            say(
                "not added to the patient's record: scan the patient's card to open the record "
                "here (--card)"
            )
        )
    if held := answer.get("held_back"):
        text = say(
            "the pack ({0}) is saved here, and will be deducted from the shared stock "
            "records after today",
            held["id"][:12],
        )
        head += [text, say("the following is about the entry in the patient's record")]
    head += (
        [say("left in the open pack: {0}", answer["left"])]
        if answer.get("left") and applied
        else []
    )
    head += [say_check("CAREFUL: {0}", say(each)) for each in answer.get("against", ())]
    head += [say("not checked: {0}", say(each)) for each in answer.get("unchecked", ()) if applied]
    if answer.get("recalled_like"):
        recalled = join_sentences(" or ", map(repr, answer["recalled_like"]))
        head.append(
            say_check(
                "CAREFUL: lot {0} was recalled; check the lot number printed on these packs",
                recalled,
            )
        )
    refused = [] if applied else list(_refused_lines(answer))
    return [
        *head,
        *refused,
        *verdict_lines(answer),
        *(_reach_lines(answer) if "reach" in answer else []),
    ]


def _refused_lines(answer: Mapping[str, Any]) -> Iterator[str]:
    """What the ledger knows otherwise."""
    known, verdict = answer.get("known"), answer["verdict"]
    if known and verdict == "reference_mismatch":
        lot = say("lot {0} is on record here", repr(answer["lot"]))
        if known["expiry"] != answer["expiry"]:
            yield say(
                "{0}: {1} with the expiry date {2}, not {3}",
                COMPARE,
                lot,
                known["expiry"],
                answer["expiry"],
            )
            yield say(
                "if the packs show {0}, correct the lot: `p2pmed drugs redate {1} {2} {0}`; if "
                "some have left already, set the others aside and ask the sender",
                answer["expiry"],
                answer["gtin"],
                answer["lot"],
            )
        if known["maker"] != answer["maker"]:
            yield say(
                "{0}: {1} as made by {2}, not {3}",
                COMPARE,
                lot,
                device_text(known["maker"]),
                device_text(answer["maker"]),
            )
    if verdict == "role_missing" and "reach" in answer:
        yield CANNOT_RECALL
    if verdict == "shipment_not_for_us":
        yield say("it is addressed to {0}", device_text(answer["addressee"]))
    packs = answer.get("at_fault", ())
    yield from filter(None, (_at_fault(verdict, pack) for pack in packs[:SERIALS_SHOWN]))
    if len(packs) > SERIALS_SHOWN:
        yield say("and {0} more", _packs(len(packs) - SERIALS_SHOWN))


def _at_fault(verdict: str, pack: Mapping[str, Any]) -> str:
    """What is known of a pack that was refused; empty where the verdict says it all."""
    serial, lot, holder = pack["serial"], pack["lot"], device_text(pack["holder"])
    result = {
        "unit_unknown": say("pack {0} was never received into stock", serial),
        "unit_exists": say(
            "pack {0} is registered already, with lot {1}, at {2}", serial, lot, holder
        ),
        "unit_dispensed": say("pack {0} was handed out by {1}", serial, holder),
        "unit_not_held": say("pack {0} is at {1}", serial, holder),
        "unit_in_transit": say(
            "pack {0} is on its way from {1}, and nobody has received it", serial, holder
        ),
        "lot_expired": say("pack {0} expired on {1}", serial, pack["expiry"]),
        "lot_recalled": say("pack {0} is of lot {1}, which was recalled", serial, lot),
    }
    return result.get(verdict, "")


def _packs(count: int) -> str:
    return say_count(count, "pack")


def _some(serials: Sequence[str]) -> str:
    """The first serials, to be compared with what is in the box."""
    return join_sentences(
        ", ", [*serials[:SERIALS_SHOWN], *(["..."] if len(serials) > SERIALS_SHOWN else [])]
    )


def called(answer: Mapping[str, Any]) -> list[str]:
    """How many are left to call."""
    applied = answer["verdict"] == "applied"
    head = (
        [say("{0} of {1} patients contacted", answer["reached"], answer["patients"])]
        if applied
        else []
    )
    return [*head, *verdict_lines(answer)]


def patients(answer: Mapping[str, Any]) -> list[str]:
    """Whom to call after a recall; those who were called are last."""
    rows = [
        (
            say_code(row["outcome"]) if row["outcome"] else say("TO CALL"),
            minute_text(row["wall"])[:10],
            say("pack {0}", row["serial"]) if row["serial"] else "",
            (row["patient"] or "?")[:12],
            row["name"] if row["patient"] else say("this computer has no access to the record"),
            join_sentences(", ", filter(None, (row["phone"], death(row)))),
        )
        for row in answer["patients"]
    ]
    reached = [say("{0} of {1} patients contacted", answer["reached"], len(rows))] if rows else []
    accounts = [line for each in answer.get("accounts", ()) for line in account(each)]
    return [*accounts, *column_lines(rows, empty=nobody_named(accounts)), *reached]


def nobody_named(accounts: Sequence[object]) -> str:
    """Stands for an empty list of people to call. The lot may have left all the same."""
    if accounts:
        return say("No patient is recorded as having received this lot.")
    return say("This lot is not in the stock book or in any patient’s record.")


def account(answer: Mapping[str, Any]) -> list[str]:
    """Where a lot went, a sentence for each figure."""

    def much(quantity: int) -> str:
        return in_unit(quantity, answer["unit"])

    lines = [
        say("Received: {0}. Still here: {1}.", much(answer["came"]), much(answer["here"])),
        say("Given to named patients: {0}.", much(answer["to_patients"])),
    ]
    lines += (
        say("Sold on {0} with no name recorded: {1}.", each["day"], much(each["quantity"]))
        for each in answer["sold_on"]
    )
    if days := ", ".join(answer["perhaps_sold_on"]):
        lines.append(say("Boxes that were sold without a scan may be of this lot: {0}.", days))
    others = (
        (answer["returned"], say("Brought back: {0}.", much(answer["returned"]))),
        (
            answer["used"],
            say(
                "Used, but the stock book does not say for which patient: {0}.",
                much(answer["used"]),
            ),
        ),
        (answer["discarded"], say("Thrown away: {0}.", much(answer["discarded"]))),
        (
            answer["sent"],
            say("Sent to another place, or back to the supplier: {0}.", much(answer["sent"])),
        ),
        (answer["missing"], say("Missing at a stock count: {0}.", much(answer["missing"]))),
        (
            -answer["missing"],
            say("Given out in excess of what was received: {0}.", much(-answer["missing"])),
        ),
    )
    return [*lines, *(line for quantity, line in others if quantity > 0)]


NO_ANSWER: Final = say(
    "whether this pack was recalled or used elsewhere (the county has not answered yet)"
)


def checked(answer: Mapping[str, Any]) -> list[str]:
    """Whether a pack is to be used, and else why not; first what the person should do."""
    alert = [
        say_stop("ALERT: this pack is on record at another facility; both facilities are notified")
    ]
    return [
        *filter(None, [ADVICE[answer["advice"]]]),
        *(alert if answer["alerted"] else []),
        *_checked_lines(answer),
    ]


def _reason(answer: Mapping[str, Any]) -> str:
    """GS1's code, which only repeats the sentence before it."""
    return say_instead(f" ({answer['reason']})", "")


def _checked_lines(answer: Mapping[str, Any]) -> list[str]:
    if answer["status"] == "unknown_here":
        if answer["recalled"]:
            return [say_check("NOT to be used: {0}", WHY_NOT["recalled"])]
        if not answer["as_of"]["checked"]:
            return [say_check("NOT CHECKED: {0}", NO_ANSWER), *_unknown_lines(answer["like"])]
        return _unknown_lines(answer["like"], _reason(answer), answer["news"])
    if answer["reason"] not in (None, NO_REASON):
        if answer["lot_alike"]:
            return [say("{0}: this pack is on record with lot {1}", COMPARE, repr(answer["lot"]))]
        differs = DIFFERS.get(answer["reason"], say("other codes"))
        return [
            say_check("NOT to be used: the records have this serial number with {0}", differs)
            + _reason(answer)
        ]
    stopped = [why for name, why in WHY_NOT.items() if answer[name]]
    if stopped:
        is_taken = answer["handed"] and not answer["is_device"]
        do = say_check("; do not take it, bring it back") if is_taken else ""
        return [say_check("NOT to be used: {0}{1}", join_sentences(" and ", stopped), do)]
    if answer["barred"] or answer["status"] in GONE:
        place = device_text(answer["holder"])
        why = join_sentences(" ", map(say, answer["barred"])) or say(
            "{0}, by {1}", say_code(answer["status"]), place
        )
        return [say_check("NOT to be used: {0}", why)]
    if answer["recalled_like"]:
        recalled = join_sentences(" or ", map(repr, answer["recalled_like"]))
        return [
            say(
                "{0}: lot {1} was recalled, but this pack is on record with lot {2}; if it shows "
                "a recalled lot, do not use it",
                COMPARE,
                recalled,
                repr(answer["lot"]),
            )
        ]
    if answer["status"] != "dispensed" and not (answer["verified"] or answer["unseen"]):
        return [say_check("NOT CHECKED: {0}", _not_checked(answer))]
    word = (
        say("genuine")
        if answer["by_maker"]
        else say(
            "matches the stock records, but the manufacturer has not confirmed that it is genuine"
        )
    )
    known = {
        "lot": say("lot {0}", repr(answer["lot"])),
        "expiry": say("the expiry date {0}", answer["expiry"]),
    }
    shown = join_sentences(" and ", (known[name] for name in answer["unseen"]))
    compare = [say("{0}: it must show {1}; if it does:", COMPARE, shown)] if shown else []
    place = device_text(answer["holder"])
    if answer["status"] != "dispensed":
        warm = say(
            "use this first: it has used {0} % of the time that it may be out of the refrigerator",
            answer["warm"],
        )
        result = say("{0}; {1}; last at {2}", word, say_code(answer["status"]), place)
        return [*compare, result, *([warm] if answer["warm"] else [])]
    return [*compare, say("{0}; {1}", word, _dispensed_text(answer["handed"], place))]


def _not_checked(answer: Mapping[str, Any]) -> str:
    if not answer["as_of"]["old"]:
        return NO_ANSWER
    status, place = say_code(answer["status"]), device_text(answer["holder"])
    return say("whether it is still good; it was {0} at {1}", status, place)


def _dispensed_text(dispensed: Mapping[str, Any] | None, place: str) -> str:
    day = say("on {0} ", minute_text(dispensed["wall"])[:10]) if dispensed else ""
    if dispensed and dispensed["yours"]:
        return say("yours: it was handed to this patient {0}by {1}", day, place)
    if dispensed and dispensed["here"] and dispensed["patient"]:
        return say(
            "handed out here {0}to patient {1}, and to nobody else", day, dispensed["patient"][:12]
        )
    return say(
        "handed out {0}by {1}: valid only for the patient who received it (--card)",
        day,
        place,
    )


def _unknown_lines(like: Sequence[str], reason: str = "", news: int | None = None) -> list[str]:
    """What nobody here has heard of may be genuine: the news of it may be on its way."""
    if like:
        return [
            say(
                "{0}: this pack is not on record here, but {1} is",
                COMPARE,
                join_sentences(" or ", like),
            )
        ]
    until = say("; the records here end at {0}", minute_text(news)) if news else ""
    return [
        say(
            "this pack is unknown here{0}: its delivery record may be on its way{1}; set it "
            "aside, and ask who delivered it",
            reason,
            until,
        )
    ]


def stocked(answer: Mapping[str, Any]) -> list[str]:
    """A line for each lot and each shipment."""
    rows = [
        (
            row["name"] or row["gtin"],
            row["lot"],
            _packs(row["packs"]),
            row["expiry"],
            _barred(row),
        )
        for row in answer["lots"]
    ]
    coming = [
        say(
            "coming: {0} from {1}, shipment {2}: ",
            _packs(row["packs"]),
            device_text(row["from"]),
            row["shipment"][:12],
        )
        + _some(row["serials"])
        for row in answer["coming"]
    ]
    leaving = [
        say(
            "on its way: {0} to {1}, shipment {2}: ",
            _packs(row["packs"]),
            device_text(row["to"]),
            row["shipment"][:12],
        )
        + _some(row["serials"])
        for row in answer["leaving"]
    ]
    counted_too = [
        say_check(
            "CAREFUL: packs that {0} handed out still count as stock, until this computer joins "
            "the same computer group (`p2pmed mesh join`)",
            device_text(device),
        )
        for device in answer["judged_elsewhere"]
    ]
    if perhaps := answer.get("perhaps_given"):
        says = say("These packs still count as stock, but may have been handed out:")
        counted_too.append(say_check("CAREFUL: {0}", says + " " + _some(perhaps)))
    fresh = [say("as of {0}", minute_text(answer["news"]))] if answer["news"] else []
    return [
        *column_lines(rows, empty=say("no packs are in stock")),
        *coming,
        *leaving,
        *counted_too,
        *fresh,
        *behind_lines(answer),
    ]


def _barred(row: Mapping[str, Any]) -> str:
    """Why a lot, or some of it, is not to be given."""
    if row["recalled"] or row["expired"]:
        return say_stop("RECALLED") if row["recalled"] else say_stop("EXPIRED")
    if row["unreleased"]:
        return say_check("NOT APPROVED for use by its manufacturer")
    return say("{0} SET ASIDE", row["set_aside"]) if row["set_aside"] else ""


def traced(answer: Mapping[str, Any]) -> list[str]:
    """The steps of a pack, or the owners of a lot."""
    recalled = [say_stop("RECALLED")] if answer["recalled"] else []
    if "reach" in answer:
        return [*recalled, *_reach_lines(answer)]
    rows = [
        (
            minute_text(row["wall"]),
            say_code(row["what"]),
            say("by {0}", device_text(row["by"])),
            _towards(row),
            say_code(row["level"]),
        )
        for row in answer["steps"]
    ]
    return [*recalled, *(column_lines(rows, empty="") if rows else _unknown_lines(answer["like"]))]


def _towards(row: Mapping[str, Any]) -> str:
    if "to" in row:
        return say("to {0}", device_text(row["to"]))
    if "maker" in row:
        return say("made by {0}", device_text(row["maker"]))
    if "patient" not in row:
        return ""
    return say("to patient {0}", row["patient"][:12]) if row["patient"] else say("to a patient")


def _reach_lines(answer: Mapping[str, Any]) -> list[str]:
    rows = [
        (
            device_text(row["holder"]),
            say("{0} held", len(row["held"])),
            say("{0} on the way", len(row["in_transit"])),
            say("{0} dispensed", len(row["dispensed"])),
            say("{0} of {1} patients contacted", row["reached"], len(row["dispensed"]))
            if row["reached"]
            else "",
            say("{0} gone", len(row["gone"])) if row["gone"] else "",
        )
        for row in answer["reach"]
    ]
    lines = column_lines(rows, empty=say("no pack of this lot is known here"))
    if any(row["held"] for row in answer["reach"]):
        lines.append(
            say(
                "Only scanned packs are counted here: packs that were given or sold without a "
                "scan still appear in stock. At each facility, `p2pmed drugs patients` counts "
                "all of a recalled lot."
            )
        )
    for other in answer.get("like", ()):
        packs = sum(len(row[name]) for row in other["reach"] for name in STATES)
        recall = say("`p2pmed drugs recall {0} {1} REASON`", answer["gtin"], other["lot"])
        known = (
            say("recalled too")
            if other["recalled"]
            else say("if you mean this lot too: {0}", recall)
        )
        lines.append(
            say(
                "{0}: lot {1} ({2}) has a similar spelling; {3}",
                COMPARE,
                repr(other["lot"]),
                _packs(packs),
                known,
            )
        )
    return lines
