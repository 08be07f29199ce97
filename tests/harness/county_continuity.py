"""The general judge: after a restore or a replacement, a place answers as before, or names a gap.

It asks every operation that changes nothing, as the functions declare them, so a new one is judged
from its first day. One that needs an argument for which the story has no value is left out.
"""

from __future__ import annotations

import json
import re
from functools import cache

from p2pmed.errors import P2pmedError
from p2pmed.node.functions import all_functions

DATES = {"as_of", "record_incomplete", "awaited", "news", "behind"}
"""Fields that say how new an answer is. ``county_truth.py`` judges those."""
PROGRESS = {"level", "height", "ledger"}
"""Fields that say how far a transaction has come."""
AFTER_A_REVOCATION = {
    "patient.reads.cards[].name": "only a computer knows its own staff's names",
    "emergency.holder.holder": "is the signed-in person's key",
    "qual.list.qualifications": "a lost kit's first person is qualified anew",
    "supervision.show.lapsed": "lists that qualification",
    "prescription.show.caution": "warns that the device which signed it was revoked",
    "prescription.sheet.shown.caution": "the same warning",
    "patient.reads.changes": "lists the new keys that follow",
    "patient.unshared.devices": "lists the working computers",
}
"""Fields that may differ once a computer of the place is revoked, and why."""
OF_THE_MOMENT = {
    "patient.reads.reads": "lists the judge's own questions",
    "patient.summary.document": "is dated when it is made; the answer's other fields are compared",
}
"""Fields that differ whenever they are asked for again."""
SIGNED_CODE = re.compile(r'"P2P\w+:[^"]*"')
"""Each computer signs the codes that it prints."""
LOCKS = "session.lock"


@cache
def reading_acts():
    """Each, with whether its answer is the place's, and not one computer's.

    Any other must only succeed or fail as before.
    """
    return [
        (act, ".medical." in function.service)
        for function in all_functions()
        for act in function.acts()
        if not act.changes and act.operation != LOCKS
        if not any(each.is_local for each in act.parameters if each.needed)
    ]


async def answers_of(device, things: dict, patients: dict[str, str]) -> dict:
    """By operation and patient's label, each answer or the error's code.

    ``things`` are values by parameter name.
    """
    found = {}
    for act, is_of_place in reading_acts():
        needed = [each.name for each in act.parameters if each.needed]
        about = patients if "patient" in needed else {"": ""}
        for label, patient in about.items() if {*needed} <= {*things, "patient"} else ():
            names = [*needed, *(e.name for e in act.parameters if "gtin" in needed)]
            values = things | {"patient": patient}
            given = {name: values[name] for name in names if values.get(name)}
            try:
                answer = await device.ask(act.operation, **given)
            except P2pmedError as error:
                answer = {"error": error.code}
            found[act.operation, label] = answer if is_of_place else {"error": answer.get("error")}
    return found


def names_a_gap(answer: dict) -> bool:
    """One that is named only as a notice excuses nothing."""
    as_of = answer.get("as_of") or {}
    return bool(as_of.get("gaps") and as_of["old"])


def differences(before, after, path=""):
    if isinstance(before, dict) and isinstance(after, dict):
        for name in sorted({*before, *after} - DATES - PROGRESS):
            yield from differences(before.get(name), after.get(name), f"{path}.{name}")
    elif isinstance(before, list) and isinstance(after, list) and len(before) == len(after):
        for one, other in zip(before, after, strict=True):
            yield from differences(one, other, f"{path}[]")
    elif before != after:
        yield path, f"{str(before)[:90]} is now {str(after)[:90]}"


def judge(truth, old, new, before: dict, after: dict, *, whole: str, revoked: bool) -> None:
    """``old`` gave the answers ``before``, and ``new`` the others.

    No gap excuses an answer about the patient labelled ``whole``.
    """

    def as_the_places(answer):
        text = json.dumps(answer).replace(new.key, old.key)
        return json.loads(SIGNED_CODE.sub('""', text.replace(f'"{new.name}"', f'"{old.name}"')))

    may_differ = (*OF_THE_MOMENT, *(AFTER_A_REVOCATION if revoked else ()))
    for (operation, label), answer in after.items():
        both = as_the_places(before[operation, label]), as_the_places(answer)
        found = [
            f"{path} of {label or 'all'}: {how}"
            for path, how in differences(*both, operation)
            if not path.startswith(may_differ)
        ]
        is_excused = label != whole and names_a_gap(answer)
        truth.require(is_excused or not found, "answer", new, f"differs in {found[:2]}")
