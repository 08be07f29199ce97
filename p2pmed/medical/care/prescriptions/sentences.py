"""Prescriptions in sentences: how a medicine is taken, and why nothing can be given."""

from __future__ import annotations

import re
from typing import Final

from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.prescriptions.bodies import PrescriptionRefusal as No
from p2pmed.medical.care.prescriptions.contents import PrescriptionContent
from p2pmed.medical.care.prescriptions.prescription_lookup import FoundPrescription
from p2pmed.medical.supply.medicines import how_often
from p2pmed.sentences import error_text, say, say_amount, say_as, say_check

_AT_MOST_ONE: Final = re.compile(r"[1¼½¾]|0\.\d+|1/\d+|2/3")
"""A label's dose that takes its unit in the singular."""


def counted(prescribed: PrescriptionContent | None, count: int) -> str:
    """``2 tablets``, or ``2 units`` to whoever may not read of what."""
    if prescribed is not None:
        return prescribed.unit.many(count)
    return say_amount(count, "unit" if count == 1 else "units")


def how_taken(prescribed: PrescriptionContent, gap: str = "\u00a0") -> str:
    """The dose in words; empty where the directions say it."""
    if not prescribed.dose:
        return ""
    word = prescribed.unit.word(1 if _AT_MOST_ONE.fullmatch(prescribed.dose) else 2)
    return how_often(say_amount(prescribed.dose, word, gap), prescribed.times, prescribed.every)


def why_not(found: FoundPrescription, no: No, day: int) -> str:
    """A refusal with the day, the place and the number that it is about."""
    facts, terms = found.facts, found.terms
    match no:
        case No.FILLED if facts.given:
            _, last = facts.given[-1]
            given, most = facts.standing(day).given, terms.quantity * terms.supplies
            if given > most:
                places = " and ".join(dict.fromkeys(row.place for _, row in facts.given))
                return error_text(
                    say(
                        "{0} of {1} were given, at {2}: neither knew of the other. Call the "
                        "patient, who may have taken too much.",
                        given,
                        counted(found.prescribed, most),
                        places,
                    )
                )
            return error_text(say("Given in full on {0} at {1}.", _day(last.day), last.place))
        case No.HELD if facts.held:
            return error_text(
                say(
                    "{0} has been preparing it since {1}. Call there.",
                    facts.held.place,
                    _day(facts.held.day),
                )
            )
        case No.ELSEWHERE:
            return error_text(say("Only {0} may fill this one.", terms.pharmacy))
        case No.OVER:
            left = facts.standing(day).left
            verb = "is" if left == 1 else "are"
            return error_text(
                say(
                    "Only {0} {1} left on this prescription.", counted(found.prescribed, left), verb
                )
            )
        case No.EARLY if due := facts.standing(day).due:
            return error_text(say("The next supply is due from {0}.", _day(due)))
        case No.EXPIRED:
            who = (found.prescribed and found.prescribed.prescriber) or "Its prescriber"
            return error_text(
                say("Valid until {0}. {1} can write a new one.", _day(terms.until), who)
            )
        case No.CANCELLED | No.CLOSED if facts.ended:
            _, end = facts.ended[0]
            why = end.reason.replace("-", " ")
            if end.cancelled:
                return error_text(
                    say_check("Cancelled on {0}: {1}. Do not give it.", _day(end.day), why)
                )
            return error_text(say_check("Closed on {0}: {1}. Do not give it.", _day(end.day), why))
    return no.meaning


def _day(day: int) -> str:
    return say_as("day", day_text(day))
