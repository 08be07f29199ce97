"""Prescriptions in sentences: how a medicine is taken, and why nothing can be given."""

from __future__ import annotations

from p2pmed.functions.finding import day_text
from p2pmed.medical.care.prescriptions.bodies import PrescriptionRefusal as No
from p2pmed.medical.care.prescriptions.contents import Prescribed
from p2pmed.medical.care.prescriptions.finding import Found
from p2pmed.medical.supply.medicines.quantities import exact


def counted(prescribed: Prescribed | None, count: int) -> str:
    """``2 tablets``, or ``2 units`` to whoever may not read of what."""
    if prescribed is not None:
        return prescribed.unit.many(count)
    return f"{count}\u00a0unit{'' if count == 1 else 's'}"


def how_taken(prescribed: Prescribed) -> str:
    """The dose in words; empty where the directions say it."""
    if not prescribed.dose:
        return ""
    word = prescribed.unit.word(exact(prescribed.dose, "dose"))
    often = {1: "once", 2: "twice"}.get(prescribed.times, f"{prescribed.times} times")
    on = {1: "a day", 7: "on one day a week: NOT every day"}.get(
        prescribed.every, f"on one day in {prescribed.every}: NOT every day"
    )
    return f"{prescribed.dose}\u00a0{word} {often} {on}"


def why_not(found: Found, no: No, day: int) -> str:
    """A refusal with the day, the place and the number that it is about."""
    facts, terms = found.facts, found.terms
    match no:
        case No.FILLED if facts.given:
            _, last = facts.given[-1]
            given, most = facts.standing(day).given, terms.quantity * terms.supplies
            if given > most:
                places = " and ".join(dict.fromkeys(row.place for _, row in facts.given))
                return (
                    f"{given} of {counted(found.prescribed, most)} were given, at {places}: "
                    "neither knew of the other. Call the patient, who may have taken too much."
                )
            return f"Given in full on {day_text(last.day)} at {last.place}."
        case No.HELD if facts.held:
            return (
                f"{facts.held.place} has been preparing it since {day_text(facts.held.day)}. "
                "Call there."
            )
        case No.ELSEWHERE:
            return f"Only {terms.pharmacy} may fill this one."
        case No.OVER:
            left = facts.standing(day).left
            verb = "is" if left == 1 else "are"
            return f"Only {counted(found.prescribed, left)} {verb} left on this prescription."
        case No.EARLY if due := facts.standing(day).due:
            return f"The next supply is due from {day_text(due)}."
        case No.EXPIRED:
            who = (found.prescribed and found.prescribed.prescriber) or "Its prescriber"
            return f"Valid until {day_text(terms.until)}. {who} can write a new one."
        case No.CANCELLED | No.CLOSED if facts.ended:
            _, end = facts.ended[0]
            why = end.reason.replace("-", " ")
            if end.cancelled:
                return f"Cancelled on {day_text(end.day)}: {why}. Do not give it."
            return f"Closed on {day_text(end.day)}: {why}. Do not give it."
    return no.meaning
