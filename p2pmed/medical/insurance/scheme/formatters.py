"""How a scheme's answers read in a terminal."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, TypeAlias

from p2pmed.functions.columns import column_lines, money_text, verdict_lines
from p2pmed.functions.table_files import left_out_lines
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.insurance.scheme.terms import Terms
from p2pmed.sentences import join_sentences, say, say_as, say_check, say_code, say_instead
from p2pmed.values import asdict

Answer: TypeAlias = Mapping[str, Any]
_TO_DO: Final = {
    "undone": say("The visit for this claim was withdrawn: withdraw the claim too."),
    "changed": say("The claim now differs from the record: withdraw it, and claim again."),
}

NOT_COME: Final = say("The county has not yet sent all the details of this person's insurance.")


def offered(answer: Answer) -> list[str]:
    """A published product."""
    result = say(
        "Published with {0} items. Each facility listed in it must now sign it.", answer["items"]
    )
    return [*verdict_lines(answer), result, *left_out_lines(answer)]


def offers(answer: Answer) -> list[str]:
    """All products."""
    head = (
        say("product"),
        say("code"),
        say("version"),
        say("insurer"),
        say("signed by"),
        say("not signed by"),
    )
    rows = [
        (
            *(each["product"][:8], each["code"], each["version"], each["insurer"]),
            *(", ".join(each["signed"]), ", ".join(each["unsigned"])),
        )
        for each in answer["products"]
    ]
    return column_lines([head, *rows], empty=say("No insurance product has been published."))


def tried(answer: Answer) -> list[str]:
    """A product on past claims."""
    sums = [money_text(answer[name], answer["currency"]) for name in ("paid", "would_pay")]
    lines = [
        say("{0} claims: {1} paid so far; this product would pay {2}.", answer["claims"], *sums)
    ]
    if answer["unknown"]:
        lines.append(
            say(
                "{0} of them lack the patient's age or sex, which this product needs.",
                answer["unknown"],
            )
        )
    for each in answer["changed"]:
        sums = [money_text(each[name], answer["currency"]) for name in ("paid", "would_pay")]
        changed = f"{each['claim'][:8]}  {each['day']}  {sums[0]} → {sums[1]}"
        lines.append(join_sentences("  ", [changed, *each["why"]]))
    return lines


def enrolled(answer: Answer) -> list[str]:
    """A policy."""
    if not answer["members"] and not answer["paid"]:
        return [*verdict_lines(answer), say("Nobody is on this policy any more.")]
    period = say(
        "Members: {0}, from {1} to {2}.", answer["members"], answer["start"], answer["end"]
    )
    died = [say("Left out because they have died: {0}.", answer["died"])] if answer["died"] else []
    return [*verdict_lines(answer), period, *died, _premium(answer)]


def _premium(answer: Answer) -> str:
    sums = (money_text(answer[name], answer["currency"]) for name in ("premium", "paid"))
    return say("The premium is {0}; paid: {1}.", *sums)


def _limit_word(code: str) -> str:
    """Elsewhere these codes mean a ceiling that is reached, staff, or a therapy."""
    own = {
        "ceiling": say("maximum payment"),
        "person": say("for each person"),
        "family": say("for each family"),
        "treatment": say("for each visit"),
    }
    return say_instead(code, own[code]) if code in own else say_code(code)


def left_text(left: Answer, currency: str) -> str:
    """What is left of one limit."""
    whole, rest = (
        left[name] if left["what"] == "cap" else money_text(left[name], currency)
        for name in ("whole", "left")
    )
    about = [_limit_word(each) for each in (left["what"], left["per"], *left["about"].split())]
    result = say("{0}: {1} of {2} left", join_sentences(", ", about), rest, whole)
    if left["per"] == "treatment":
        return say("{0}: {1}", join_sentences(", ", about), whole)
    if left["certain"] is not None and left["certain"] < left["left"]:
        return say(
            "{0}; guaranteed at this facility: {1}", result, money_text(left["certain"], currency)
        )
    return result


def covered(answer: Answer) -> list[str]:
    """A patient's policies and claims."""
    lines = [] if answer["policies"] else [say("No policy of this person is known here.")]
    lines = lines if answer["is_whole"] else [NOT_COME]
    for each in answer["policies"]:
        lines.append(f"{each['name']}, {each['insurer']}: {each['start']} – {each['end']}")
        result = [each["why"] or say("Covered today."), _premium(each)]
        lines += [
            "  " + e for e in (*result, *(left_text(e, each["currency"]) for e in each["left"]))
        ]
    return lines + (listed(answer) if answer["claims"] else [])


def _is_void(claim: Answer) -> bool:
    """A void claim's sums are 0, but the patient's bill still has its charges."""
    has_sums = claim["insurer_pays"] or claim["patient_pays"]
    return claim.get("status") in ("reversed", "withdrawn") and not has_sums


def _lines(answer: Answer) -> list[str]:
    currency, lines = answer["currency"], []
    for number, each in enumerate(answer["lines"], 1):
        sums = [money_text(each[name], currency) for name in ("insurer", "patient")]
        result = say("{0} × {1}: insurer {2}, patient {3}", each["units"], each["name"], *sums)
        if answer.get("status") in ("reversed", "withdrawn"):  # nobody pays what was calculated
            lines.append(f"{number}. {each['units']} × {each['name']}")
        else:
            lines += [f"{number}. " + result, *("   " + why for why in each["why"])]
    if _is_void(answer):
        return [*lines, say("The insurer pays nothing for this claim.")]
    sums = [money_text(answer[name], currency) for name in ("insurer_pays", "patient_pays")]
    return [*lines, say("The insurer pays {0}, the patient {1}.", *sums)]


def quote(answer: Answer) -> list[str]:
    """What would be paid."""
    lines = _lines(answer)
    if not answer["certain"]:
        limit = say(
            "Not final yet: another facility may have used part of the same insurance limit."
        )
        lines.append(say("The amount is not final yet.") if answer["uncoded"] else limit)
    left = [say("Not claimed: {0}. {1}", e["name"], e["why"]) for e in answer["unclaimed"]]
    if left:
        left.append(
            say(
                "The insurer pays only for items in the claim. Other items stay on the patient’s "
                "bill."
            )
        )
    if answer["uncoded"]:
        lines.append(say_check("CAREFUL: entries that wait to be coded: {0}", answer["uncoded"]))
    return [*lines, *answer.get("doubts", ()), *left]


def signed(answer: Answer) -> list[str]:
    """The items that somebody has yet to tie."""
    untied = (
        say("not yet linked to our own list (`p2pmed scheme tie`): {0} {1}", *e)
        for e in answer["untied"]
    )
    return [*verdict_lines(answer), *untied]


def sent(answer: Answer) -> list[str]:
    """A claim that was written."""
    return [*verdict_lines(answer), *quote(answer["quote"])]


def decided(answer: Answer) -> list[str]:
    """What was settled."""
    owed = ", ".join(money_text(amount, currency) for currency, amount in answer["owed"].items())
    lines = [say("Claims decided: {0}. Owed for them: {1}.", len(answer["claims"]), owed or "0")]
    if answer["waiting"]:
        lines.append(
            say(
                "Claims whose amount is not final yet: {0}. They wait for other facilities' "
                "claims.",
                answer["waiting"],
            )
        )
    if named := ", ".join(each[:12] for each in answer["uncoded"]):
        lines.append(
            say_check(
                "CAREFUL: this diagnosis has no code yet, and the insurance may not cover it: {0}",
                named,
            )
        )
    if answer["closed"]:
        lines.append(say("Claims that cannot be read here: {0}.", answer["closed"]))
    return lines


def listed(answer: Answer) -> list[str]:
    """Claims, one a line."""
    rows = [
        (
            *(each["claim"][:8], day_text(each["first_day"]), each["provider"]),
            money_text(each["insurer_pays"], each["currency"]),
            "" if _is_void(each) else money_text(each["patient_pays"], each["currency"]),
            say_code(each["status"]),
        )
        for each in answer["claims"]
    ]
    head = (say("claim"), say("day"), say("place"), say("insurer"), say("patient"), say("status"))
    marked = [
        say("{0}: {1}", each[:8], result)
        for name, result in _TO_DO.items()
        for each in answer.get(name) or ()
    ]
    return [*column_lines([head, *rows], empty=say("No claims are waiting.")), *marked]


def refund_lines(claim: Answer, paid: int | None) -> list[str]:
    """Say what goes back because the patient's share fell; ``paid`` is what receipts show."""
    if not claim["refund"]:
        return []
    if paid is None:
        most = money_text(claim["refund"], claim["currency"])
        return [say("The provider owes the patient {0}, if the patient already paid that.", most)]
    back = paid - claim["patient_pays"]
    return (
        [say("The patient gets {0} back.", money_text(back, claim["currency"]))] if back > 0 else []
    )


def remarks(claim: Answer, paid: int | None = None) -> list[str]:
    """What else has to be known about a claim."""
    currency, lines = claim["currency"], []
    if claim["waits_for"]:
        lines.append(say("Not final yet: waiting for {0}.", ", ".join(claim["waits_for"])))
    elif claim["status"] == "uncertain":
        lines.append(
            say(
                "A diagnosis has no code yet, and may not be covered. The clinic must code "
                "it, and claim again."
            )
        )
    if claim["reserve"] and claim["status"] != "reversed":
        amount = money_text(claim["reserve"], currency)
        lines.append(
            say("The insurer's reserve fund pays {0}, as the clinic promised the patient.", amount)
        )
    lines += refund_lines(claim, paid)
    if claim["awarded"]:
        lines.append(say("An arbiter has set the amount."))
    if claim["ordered"]:
        lines.append(say("The insurer must decide this claim again."))
    if claim["why"]:
        lines.append(say("Reason: {0}", claim["why"]))
    if claim["checked"] is False:
        lines.append(
            say("This computer calculates a different amount. Ask the insurer to reopen the claim.")
        )
    if claim["object_until"] is None:
        return [*lines, say("Rules: {0}.", claim["rule"])]
    until = day_text(claim["object_until"])
    return [
        *lines,
        say(
            "Decided by the rules {0}. You can object until {1}.",
            claim["rule"],
            say_as("day", until),
        ),
    ]


def shown(answer: Answer) -> list[str]:
    """One claim, or a list."""
    if "claims" in answer:
        return listed(answer)
    to_do = (result for name, result in _TO_DO.items() if answer.get(f"is_{name}"))
    return [*listed({"claims": [answer]}), *_lines(answer), *remarks(answer), *to_do]


def shares(answer: Answer) -> list[str]:
    """A divided fund."""
    rows = [
        (place, money_text(each, answer["currency"])) for place, each in answer["shares"].items()
    ]
    return column_lines(
        [(say("place"), say("share")), *rows], empty=say("No claim is settled for these days.")
    )


def policies(answer: Answer) -> list[str]:
    """An insurer's policies."""
    rows = [
        (
            *(each["policy"][:8], each["code"], each["home"], each["end"], each["members"]),
            *(money_text(each[name], each["currency"]) for name in ("premium", "paid")),
        )
        for each in answer["policies"]
    ]
    head = (
        say("policy"),
        say("product"),
        say("place"),
        say("until"),
        say("members"),
        say("premium"),
        say("paid"),
    )
    return column_lines([head, *rows], empty=say("No policy is known here."))


_SETTINGS: Final = {
    "lump_sum": say("premium for a family"),
    "lump_members": say("members included in the family premium"),
    "per_adult": say("premium for each further adult"),
    "per_child": say("premium for each further child"),
    "registration": say("fee for a new policy"),
    "yearly_fee": say("yearly fee"),
    "most_members": say("maximum number of members"),
    "discount_percent": say("discount for an early renewal, in percent"),
    "discount_months": say("how many months before the end a renewal counts as early"),
    "months": say("months of cover"),
    "start_days": say("days on which cover can begin"),
    "administration_months": say("months until cover begins"),
    "enrolment_grace_months": say("extra months allowed for joining"),
    "renewal_grace_days": say("extra days allowed for renewing"),
    "opens_percent": say("percent of the premium that must be paid before cover starts"),
    "payment_grace_days": say("days allowed for paying the rest of the premium"),
    "valid_from": say("valid from"),
    "valid_to": say("valid until"),
    "successor": say("insurance product that applies after a renewal"),
    "claim_days": say("days allowed for sending a claim"),
    "object_days": say("days allowed for an objection"),
    "inpatient_levels": say("kinds of facility that admit inpatients"),
    "excluded": say("not covered"),
    "home_part": say(
        "share of each maximum payment that is reserved for the family's own facility"
    ),
}


def settings(terms: Terms) -> list[tuple[str, str]]:
    """A product's premium, periods and limits; not those left empty."""
    amounts = ("lump_sum", "per_adult", "per_child", "registration", "yearly_fee")
    found: list[tuple[str, Any]] = [
        (name, money_text(value, terms.currency) if name in amounts else value)
        for name, value in asdict(terms.dues).items()
        if value
    ]
    days = {"valid_from": terms.valid_from, "valid_to": terms.valid_to}
    found += [(name, day_text(day)) for name, day in days.items() if day]
    for name in ("successor", "claim_days", "object_days", "inpatient_levels", "excluded"):
        found += [(name, value)] if (value := getattr(terms, name)) else []
    found += [("home_part", f"{terms.home_part}%")]
    found += [(each.path, f"{each.part}%") for each in terms.places]
    for each in terms.limits:
        codes = filter(None, (each.what, each.per, each.care, each.kind, each.level))
        about = join_sentences(", ", map(_limit_word, codes))
        result = str(each.amount) if each.what == "cap" else money_text(each.amount, terms.currency)
        result += (
            f" (> {each.members}: + {money_text(each.extra, terms.currency)})" if each.extra else ""
        )
        found.append(
            (about, result + (f" ≤ {money_text(each.most, terms.currency)}" if each.most else ""))
        )
    reported_as = [(name, ", ".join(e) if isinstance(e, tuple) else str(e)) for name, e in found]
    return [(_SETTINGS.get(name, name), value) for name, value in reported_as]


def loaded(answer: Answer) -> list[str]:
    """A scheme of openIMIS, line by line."""
    currency, same = answer["currency"], [each["same"] for each in answer["lines"]]
    rows = [
        (
            *(
                each["claim"],
                each["item"],
                f"{money_text(each['amount'], currency)} ({each['reason']})",
            ),
            _theirs(each, currency),
            join_sentences(" ", [*([say("DIFFERENT:")] * (each["same"] is False)), *each["why"]]),
        )
        for each in answer["lines"]
    ]
    counts = same.count(True), same.count(False), same.count(None), answer["without_lines"]
    return [
        say(
            "Products: {0}. Published now: {1}.",
            ", ".join(answer["products"]),
            len(answer["published"]),
        ),
        *answer["notes"],
        *column_lines(
            [(say("claim"), say("item"), say("here"), "openIMIS", say("why")), *rows], empty=""
        ),
        say(
            "Lines alike: {0}; different: {1}; never judged: {2}. Claims without lines: {3}.",
            *counts,
        ),
    ]


def _theirs(line: Answer, currency: str) -> str:
    amount = "-" if line["their_amount"] is None else money_text(line["their_amount"], currency)
    return "-" if line["same"] is None else f"{amount} ({line['their_reason']})"
