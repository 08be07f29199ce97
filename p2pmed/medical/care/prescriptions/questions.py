"""What is asked before anything is handed over, and why it is not.

Rule: a question names what to do, and nothing is written before it is answered.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.identity.persons import Signer
from p2pmed.medical.care.prescriptions.bodies import PrescriptionRefusal
from p2pmed.medical.care.prescriptions.contents import PrescriptionContent
from p2pmed.medical.care.prescriptions.prescription_lookup import FoundPrescription, as_of
from p2pmed.medical.care.prescriptions.rows import Terms
from p2pmed.medical.care.prescriptions.rules import refused
from p2pmed.medical.care.prescriptions.substitutes import Substitute
from p2pmed.medical.supply.medicines import (
    ALLERGY_QUESTION,
    CONSIDERED,
    REASON,
    REASON_AND_SECOND,
    Against,
    Checked,
    CheckedMedicine,
    FindingLevel,
    SafetyFinding,
    quoted,
    safety_rules_at,
    sentences,
    substances_named_in,
)
from p2pmed.mesh.membership import member
from p2pmed.sentences import say

LINES_MAX: Final = 8
"""Of what could not be checked, on a prescription."""
ALONE_DAYS: Final = 7
"""For how long a pharmacy that is cut off may give, where another one could be giving it too."""
SECONDED_BEFORE: Final = f"{CONSIDERED} A second person agreed before."
"""On a renewal, this line stands for the signature that a restricted stop had."""


class BoxUnseen(Invalid):
    """Nobody has looked yet whether another pharmacy has signed the sheet."""

    code = "box-unseen"


def left_of(desk: Desk, found: FoundPrescription) -> int:
    """How much is left of the supply that is due today, as far as is known here."""
    return found.facts.standing(desk.days.this_day()).left


def refusal(desk: Desk, found: FoundPrescription, quantity: int = 0) -> PrescriptionRefusal | None:
    """Why so much (0: nothing yet) cannot be given here today, as far as is known here."""
    return refused(found.facts, own_place(desk), desk.days.this_day(), quantity)


def ask_about(desk: Desk, found: FoundPrescription, medicine: str, reason: str) -> tuple[str, ...]:
    """What nobody has compared with ``medicine``, where it is given for what is prescribed.

    Raises ``Invalid`` unless somebody here has read what is prescribed, and says why another
    medicine is given; and for another substance, which only the prescriber decides.
    """
    if found.prescribed is None:
        raise Invalid.of(
            "prescription",
            "this facility has no access to the prescription",
            hint="scan the code on the printed prescription to open it",
        )
    if medicine and found.prescribed.fixed:
        raise Invalid(
            say("Prescribed is {0}, and no other may be given for it.", found.prescribed.medicine),
            hint=say("call {0}", found.prescribed.prescriber or "the prescriber"),
        )
    if medicine and not reason:
        raise Invalid.of(
            "reason",
            "{0} was prescribed. Why are you giving {1}?",
            found.prescribed.medicine,
            medicine,
            hint=(
                "you may substitute another brand or strength; another medicine needs a new "
                "prescription"
            ),
        )
    same = is_same(desk, found.prescribed.medicine, medicine) if medicine else True
    if same is False:
        raise Invalid(
            say(
                "Prescribed is {0}, and {1} is another substance.",
                found.prescribed.medicine,
                medicine,
            ),
            hint=say(
                "only {0} can change that, with a new prescription",
                found.prescribed.prescriber or "the prescriber",
            ),
        )
    # The clinic has compared allergies with what it prescribed, and the record is closed here.
    gap = say("allergies, and what {0} does not go with. {1}", medicine, say(ALLERGY_QUESTION))
    return () if same else (gap,)


def accepted(checked: Checked, because: str, second: Sequence[Signer]) -> tuple[str, ...]:
    """What was found, with the reason why it is prescribed all the same.

    Raises ``Against`` with all findings if nobody has given one, or if a second person is needed.
    """
    found = sentences(checked.found)
    reported, grave = (
        quoted(checked.found),
        any(each.level is FindingLevel.STOP for each in checked.found),
    )
    if found and not because.strip():
        hint = "prescribe something else, or give a reason for prescribing this (--because)"
        if grave and not second:
            hint = REASON_AND_SECOND
        raise Against(say("CHECK FIRST: {0}", reported), hint=hint, grave=grave, field="because")
    if grave and not second:
        raise Against(
            say("DO NOT PRESCRIBE WITHOUT A SECOND PRESCRIBER: {0}", reported),
            grave=True,
            field="second",
            hint=(
                "prescribe something else, or ask a second prescriber to sign too (--person, in "
                "a terminal of this computer)"
            ),
        )
    return tuple(f"{text}{REASON}{because.strip()}"[:200] for text in found)


def unanswered(said: PrescriptionContent, judged: CheckedMedicine) -> list[SafetyFinding]:
    """What the gate finds today, and the prescriber has not answered for."""
    seen = (*said.accepted, *said.unchecked)
    is_seconded = bool(said.agreed) or SECONDED_BEFORE in said.accepted

    def is_seen(each: SafetyFinding) -> bool:
        # A sheet does not say which closed finding it was; a grave one had a second person.
        written = each.as_written()
        is_closed = written not in judged.shared.found and (
            each.level < FindingLevel.STOP or is_seconded
        )
        texts = (each.text, written.text, *((CONSIDERED,) if is_closed else ()))
        return any(line.startswith(text[:200].rstrip(".")) for line in seen for text in texts)

    return [
        each for each in judged.whole.found if each.level > FindingLevel.NOTE and not is_seen(each)
    ]


def ask_about_findings(new: Sequence[SafetyFinding], because: str) -> bool:
    """Whether there are findings that the prescriber had not answered for.

    Raises ``Against`` unless somebody says why it is given all the same. What is grave takes two
    people, so it needs a new prescription.
    """
    reported = quoted(new)
    if any(each.level is FindingLevel.STOP for each in new):
        hint = (
            "the prescriber did not confirm this warning when prescribing: ask for a new "
            "prescription"
        )
        raise Against(say("DO NOT GIVE IT: {0}", reported), hint=hint, grave=True)
    if new and not because.strip():
        hint = "give another medicine, or say why it is right (--because)"
        raise Against(say("CHECK FIRST: {0}", reported), hint=hint, grave=False, field="because")
    return bool(new)


def is_same(desk: Desk, prescribed: str, given: str) -> bool | None:
    """Whether two names are of one substance; ``None`` if no published table knows them both."""
    tables = safety_rules_at(desk.state(), own_place(desk))
    one, other = (
        {each.code for each in substances_named_in(name, tables)} for name in (prescribed, given)
    )
    return one == other if one and other else None


NAME_IT: Final = (
    "all of it is given once there is a connection, or by a pharmacy that the prescription names"
)

SAY_PACK: Final = "if packs cannot be split, enter how many units are in one (--pack)"
STAMP_IT: Final = (
    "if so, write the date and quantity in the box, stamp it, and confirm (--box-empty); if not, "
    "the medicine was already given"
)
GO_THERE: Final = (
    "that village has not answered: all of it is given once it does, or in that village"
)
ASK_AGAIN: Final = say(
    "all of it is given on the computer that wrote it, or by a pharmacy that the prescription names"
)


def is_abroad(desk: Desk, found: FoundPrescription) -> bool:
    """Whether another mesh's ledger decides who gives it."""
    return desk.is_judged_elsewhere(found.by) or as_of(desk, found).source == "county"


def has_ledger(desk: Desk, found: FoundPrescription) -> bool:
    """Whether its entry is here, and belongs to a ledger whose order can decide who gives it."""
    issue = desk.find(found.id)
    return found.known and issue is not None and bool(issue.envelope.ledger)


def is_sole_decider(desk: Desk, found: FoundPrescription) -> bool:
    """Whether this computer wrote it before it had a ledger. No other then gives all of it."""
    issue = desk.find(found.id)
    return found.known and issue is not None and not issue.envelope.ledger and found.by == desk.key


def allowed_now(desk: Desk, found: FoundPrescription, *, is_alone: bool, pack: int = 0) -> int:
    """How much this place may give now: a week's supply if no ledger confirms that it alone does.

    A ``pack`` that cannot be split counts as a week's supply, if it is more.
    """
    left, terms = left_of(desk, found), found.terms
    if not is_alone:
        return left
    most = 0 if terms.controlled else max(_week_of(terms), pack)
    return max(0, min(left, most - _given_this_week(desk, found)))


def _week_of(terms: Terms) -> int:
    """The supply for ``ALONE_DAYS``; 0 if nobody said how long one supply lasts."""
    return min(-(-terms.quantity * ALONE_DAYS // terms.days), terms.quantity) if terms.days else 0


def _given_this_week(desk: Desk, found: FoundPrescription) -> int:
    """How much this place has given within ``ALONE_DAYS``."""
    here, week = own_place(desk), desk.days.this_day() - ALONE_DAYS
    return sum(e.quantity for _, e in found.facts.given if e.place == here and e.day > week)


def _cut_off(desk: Desk, found: FoundPrescription) -> tuple[str, str]:
    """Why nobody has confirmed that this pharmacy alone gives it, and who may give all of it."""
    issue = desk.find(found.id)
    if issue is not None and not issue.envelope.ledger:
        why, hint = say("This was written on a computer that had joined no network"), ASK_AGAIN
    elif is_abroad(desk, found):
        why, hint = say("This was written in another village"), GO_THERE
    else:
        why, hint = say("There is no connection"), NAME_IT
    if (prescriber := member(desk.state(), found.by)) is not None and prescriber.revoked:
        hint = "the clinic that wrote it has closed: ask for a new prescription"
    named = found.terms.pharmacy  # a connection would not help: the ledger refuses any other
    return why, say("all of it may be given by {0}", named) if named else hint


def refuse_alone(
    desk: Desk,
    found: FoundPrescription,
    other: Substitute,
    quantity: int,
    pack: int,
    *,
    box_empty: bool,
) -> None:
    """Raises ``Invalid`` or ``Conflict`` if a pharmacy that is cut off may not give so much in one
    week.
    """
    terms = found.terms
    why, hint = _cut_off(desk, found)
    if terms.controlled:
        raise Conflict(say("{0}: a controlled medicine cannot be given now.", why), hint=hint)
    whole = int(pack * other.worth)
    most = max(_week_of(terms), whole)
    if not most:
        raise Invalid(
            say("{0}, and nobody can say for how long this is enough.", why), hint=SAY_PACK
        )
    given, now = _given_this_week(desk, found), allowed_now(desk, found, is_alone=True, pack=whole)
    if not now:
        text = say("{0}: none may be given now, after {1} this week.", why, other.counted(given))
        raise Conflict(text, hint=hint)
    if quantity > now:
        before = say(", {0} of which you gave this week", other.count(given)) if given else ""
        allowed = other.prescribed.unit.many(int(most / other.worth))
        raise Conflict(
            say(
                "{0}: {1} may be given now, {2} days' supply{3}.", why, allowed, ALONE_DAYS, before
            ),
            hint=hint,
        )
    if not box_empty:
        raise BoxUnseen(
            say(
                "{0}: is the pharmacy's box on the paper prescription empty, except "
                "for your own stamps?",
                why,
            ),
            hint=STAMP_IT,
        )


def fitting_lines(unchecked: Sequence[str]) -> tuple[str, ...]:
    """Cut lines to what a prescription holds, and say how many were left out."""
    most = LINES_MAX if len(unchecked) <= LINES_MAX else LINES_MAX - 1
    more = [say("{0} more: ask the prescriber", len(unchecked) - most)] if unchecked[most:] else []
    return tuple(line[:200] if line[200:] else line for line in (*unchecked[:most], *more))
