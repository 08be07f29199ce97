"""Disputes as lines for people; the pages use the same sentences."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, TypeAlias

from p2pmed.functions.columns import TableLine, day, device_text, line_for_each, money_text
from p2pmed.sentences import join_sentences, say, say_check, say_code

ResultJson: TypeAlias = Mapping[str, Any]
STAGES: Final = {
    "panel": say("The office has to seat the arbiters."),
    "answer": say("The other party has 14 days from the complaint to answer."),
    "votes": say("The arbiters have to vote."),
    "decided": say("Decided. Whoever lost may accept or appeal."),
    "appealed": say("Appealed. The office has to seat other arbiters."),
    "to_close": say("Decided. The office has to make it binding."),
    "not_known": say("Its latest step is not known here yet: connect to the county."),
    "closed": say("The decision is binding."),
    "withdrawn": say("The complaint was withdrawn."),
    "unreadable": say("It was erased, or does not open on this device."),
}
SIDES: Final = {"patient": say("Patient"), "provider": say("Provider"), "insurer": say("Insurer")}
STEPS: Final = {
    "complaint": say("Complaint"),
    "evidence": say("Evidence"),
    "appeal": say("Appeal"),
    "accept": say("Accepts the decision"),
    "withdraw": say("Withdraws the complaint"),
}


def title(dispute: ResultJson) -> str:
    """Who disputes what with whom."""
    sides = SIDES[dispute["claimant"]], SIDES[dispute["respondent"]], dispute["provider"]
    if dispute["about"] == "claim":
        return say("{0} against {1}: a claim of {2}", *sides)
    return say("{0} against {1}: an operation at {2}", *sides)


def payment(dispute: ResultJson, amount: int) -> str:
    """What an amount means in this dispute."""
    sums = (
        money_text(amount, dispute["currency"]),
        money_text(dispute["before"], dispute["currency"]),
    )
    if "insurer" in (dispute["claimant"], dispute["respondent"]):
        return say("The insurer pays {0} for the claim, instead of {1}.", *sums)
    return (
        say("The provider pays the patient {0}.", sums[0]) if amount else say("No money is paid.")
    )


def ruling(dispute: ResultJson, said: ResultJson) -> str:
    """A vote or the decision."""
    if not said["upheld"]:
        return say("The complaint is rejected.")
    return join_sentences(" ", (say("The complaint is upheld."), payment(dispute, said["amount"])))


def vote(dispute: ResultJson, seat: ResultJson) -> str:
    """How far one arbiter has come."""
    if seat["upheld"] is not None:
        return ruling(dispute, seat)
    return say("has voted") if seat["voted"] else say("has not voted")


def proof(copy: ResultJson) -> str:
    """Whether a copied entry is what the ledger has."""
    if copy["genuine"] is None:
        return say("not checked: that entry is not on this device")
    if not copy["genuine"]:
        return say_check("CAREFUL: it differs from the original entry")
    return (
        say("as in the original entry")
        if copy["current"]
        else say_check("CAREFUL: since corrected or withdrawn")
    )


@line_for_each("disputes", empty=say("nothing"))
def listed(each: ResultJson) -> TableLine:
    """One line each."""
    return (
        each["dispute"][:12],
        day(each["opened"]),
        title(each),
        STAGES[each["stage"]],
        say("overdue") if each["overdue"] else "",
    )


@line_for_each("arbiters", empty=say("nothing"))
def arbiters(e: ResultJson) -> TableLine:
    """One line each."""
    return (
        e["person"],
        e["name"],
        device_text(e["at"]),
        join_sentences(", ", map(say_code, e["scopes"])),
        e["unfit"],
    )


def _evidence(dispute: ResultJson, each: ResultJson) -> Iterator[str]:
    yield join_sentences(
        "  ", (each["id"][:12], day(each["at"]), SIDES[each["by"]], STEPS[each["step"]])
    )
    said = [say("You cannot read this.")] if each["words"] is None else each["words"].splitlines()
    said += [say("File: {0}", each["file"])] * bool(each["file"])
    said += [say("Paid: {0}", money_text(each["paid"], dispute["currency"]))] * bool(each["paid"])
    said += [join_sentences(" - ", (copy["words"], proof(copy))) for copy in each["records"]]
    yield from (say("      {0}", line) for line in said)


def shown(answer: ResultJson) -> list[str]:
    """All of one dispute."""
    lines = [title(answer), STAGES[answer["stage"]]]
    if answer["sought"] is not None:
        lines.append(say("Sought: {0}", payment(answer, answer["sought"])))
    lines += ["", *answer["facts"], ""]
    lines += [line for each in answer["evidence"] for line in _evidence(answer, each)]
    for panel in answer["panels"]:
        lines += ["", say("Arbiters on appeal") if panel["appeal"] else say("Arbiters")]
        lines += [
            join_sentences("  ", (e["name"], vote(answer, e), e["reasons"])) for e in panel["seats"]
        ]
    if decision := answer["decision"]:
        lines += ["", ruling(answer, decision), *answer["consequence"]]
        if answer["stage"] == "decided":
            lines.append(say("Last day to appeal: {0}", day(decision["appeal_until"])))
    return lines
