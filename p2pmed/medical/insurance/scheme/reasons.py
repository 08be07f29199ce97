"""Why a line is not paid in full, in sentences for the patient."""

from __future__ import annotations

from p2pmed.functions.columns import money_text
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.insurance.scheme.claim_answers import Reason
from p2pmed.medical.insurance.scheme.claim_prices import CAPS, Note
from p2pmed.medical.insurance.scheme.terms import Who
from p2pmed.sentences import join_sentences, say, say_check


def sentence(note: Note, currency: str, examiner: str = "") -> str:
    """One reason with its numbers; ``examiner`` is what the examiner wrote about this line."""
    first, second = note.first, note.second
    match note.reason:
        case Reason.EXAMINER:
            return say("An examiner allowed {0} of {1}: {2}", first, second, examiner)
        case Reason.WHO:
            return say("This is covered only for: {0}.", who_text(first))
        case Reason.TOO_SOON:
            return say("You had this on {0}. It is covered again from {1}.", *_days(note))
        case Reason.WAITING:
            return say("You joined on {0}. This is covered from {1}.", *_days(note))
        case Reason.NOT_IN_FORCE if second:
            return say("Your insurance was not valid on {0}. It ended on {1}.", *_days(note))
        case Reason.NOT_IN_FORCE:
            return say("On {0} your insurance had not begun, or was not paid.", day_text(first))
        case Reason.UNITS:
            return say("{0} of {1} are covered; the policy's limit is reached.", first, second)
        case Reason.LATE:
            return say("The clinic did not claim this within {0} days. You need not pay.", first)
        case Reason.SHARE:
            return say("The insurance pays {0}% of this.", first)
        case reason if reason in CAPS.values():
            return say(
                "Your insurance covers this kind of care {0} times in each period. You "
                "have used them all.",
                first,
            )
    return _of_money(note, money_text(first, currency), money_text(second, currency)) or _plain(
        note.reason
    )


def _of_money(note: Note, first: str, second: str) -> str:
    match note.reason:
        case Reason.DEDUCTIBLE:
            return say(
                "You pay the first {0} in each period yourself; {1} of that is still to pay.",
                first,
                second,
            )
        case Reason.COPAYMENT:
            return say("You pay the first {0} of each treatment.", first)
        case Reason.FIXED:
            return say(
                "The insurance pays at most {0} for each of these.", price_for(first, note.second)
            )
        case Reason.CLASS_AMOUNT:
            return say("The insurance pays at most {0} for such care.", first)
        case Reason.CEILING:
            return say("The insurance has already paid its maximum of {0} for this period.", first)
    return ""


def _plain(reason: Reason) -> str:
    return {
        Reason.ITEM_UNKNOWN: say("This is not on the insurer's list."),
        Reason.NO_PRICE: say("This facility has not agreed a price for this with your insurer."),
        Reason.NOT_INCLUDED: say("Your insurance does not include this."),
        Reason.NOT_A_MEMBER: say("You are not listed in this policy."),
        Reason.DATES: say(
            "The dates in the claim are wrong. The clinic will correct them; you do not "
            "need to do anything."
        ),
        Reason.CARE_TYPE: say(
            "This is not covered for this kind of visit (with or without a night in "
            "hospital), or at this facility."
        ),
        Reason.PRICE: say_check(
            "The clinic charged more than the agreed price. Do not pay the difference."
        ),
        Reason.EXCLUDED: say("Your insurance does not include the treatment of this illness."),
        Reason.TWICE: say_check("This visit was claimed before. Do not pay for it again."),
        Reason.UNKNOWN_WHO: say("This depends on age or sex. Ask the clinic to record them."),
        Reason.NO_CONTRACT: say("This facility has no contract with your insurer."),
    }.get(reason) or say("The claim is not valid.")


def _days(note: Note) -> tuple[str, str]:
    return day_text(note.first), day_text(note.second)


def who_text(who: int) -> str:
    """To whom an item is limited; empty if it is for all."""
    sexes = {Who.MAN.value: say("men and boys"), Who.WOMAN.value: say("women and girls")}
    ages = {Who.ADULT.value: say("adults"), Who.CHILD.value: say("children")}
    return join_sentences(", ", [each for each in (sexes.get(who & 3), ages.get(who & 12)) if each])


def price_for(price: str, per: int) -> str:
    """A price with the number of units that it is for, if that is more than one."""
    return f"{price} / {per}" if per > 1 else price
