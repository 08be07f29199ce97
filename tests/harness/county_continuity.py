"""The general judge: after a restore or a replacement, a place answers as before, or names a gap.

It asks every operation that changes nothing, as the functions declare them, so a new one is judged
from its first day. Its arguments come by their names, or else by their types (``with_stand_ins``).
"""

from __future__ import annotations

import json
import re
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from p2pmed.errors import P2pmedError
from p2pmed.node.functions import all_functions

DATES = {"as_of", "checked_as_of", "record_incomplete", "awaited", "news", "behind"}
DATES |= {"is_complete", "incomplete_because"}
"""Fields that say how new or complete an answer is. ``county_truth.py`` judges those."""
PROGRESS = {"level", "height", "ledger"}
"""Fields that say how far a transaction has come."""
AFTER_A_REVOCATION = {
    "patient.reads.cards[].name": "only a computer knows its own staff's names",
    "cashier.verify.issued.cashier": "the same",
    "emergency.holder.holder": "is the signed-in person's key",
    "qual.list.qualifications": "a lost kit's first person is qualified anew",
    "supervision.show.lapsed": "lists that qualification",
    "prescription.show.caution": "warns that the device which signed it was revoked",
    "prescription.sheet.shown.caution": "the same warning",
    "certificate.check.standing": "a thief can sign with the revoked key",
    "patient.read_summary.trusted": "the same reason",
    "proofs.make.doubts": "names that revocation",
    "patient.reads.changes": "lists the new keys that follow",
    "patient.unshared.devices": "lists the working computers",
    "closure.plan.closing": "likewise",
    "facility.show": "likewise, with the short id of the one that is asked",
}
"""Fields that may differ once a computer of the place is revoked, and why."""
OF_THE_MOMENT = {
    "patient.reads.reads": "lists the judge's own questions",
    "audit.reads.reads": "the same",
    "export.fhir.seconds": "is how long it took",
    "patient.summary.document": "is dated when it is made; the answer's other fields are compared",
}
"""Fields that differ whenever they are asked for again."""
OF_THE_LOSS = ("gaps.show.gaps", "reports.show.gaps")
"""Fields that name the loss itself; ``county_gaps.py`` judges gaps."""
OF_THE_DISK = ("attach.status", "attach.list.attachments[].here")
"""Fields that say which files this computer holds."""
WITHOUT_A_LINE = ("attach.get",)
"""A drive carries no attachments, so they are lost with a lone laptop; the list says so."""
SIGNED_CODE = re.compile(r'"P2P\w+:[^"]*"')
"""Each computer signs the codes that it prints."""
NO_READERS = (
    *("session.", "staff.add", "staff.enrol", "staff.role", "staff.safeguards", "staff.reset"),
    *(
        "staff.remove",
        "staff.passwd",
        "staff.envelope",
        "staff.pin",
        "staff.code",
        "staff.take-over",
        "network.retire",
        "bundle.import",
        "updating.",
    ),
)
"""They write no transaction, and change the computer."""
GTIN = "09506000134352"
CONSTANTS = {
    "gtin": GTIN,
    "medicine": "Amoxicillin 500 mg",
    "quantity": 1,
    "amount": "2.50",
    "item": "net",
    "people": 900,
    "scopes": ["record"],
    "illness": "malaria",
    "text": "fever",
    "codes.code": "malaria",
    "form": "Antenatal contact",
    "system": "http://hl7.org/fhir/sid/icd-10",
    "set": "http://hl7.org/fhir/ValueSet/administrative-gender",
    "roster.table": "name,sex,birth date\nSai Lao,male,1970-01-05",
    "tables.kind": "statement",
    "tables.file": "date,amount\n2026-12-01,5.00",
    "find.patient.name": "Htun",
    "find.record.code": "B54",
    "chart.latest.kind": "weight",
    "traditional.check.formula": "Gan Cao Tang",
    "key": "6d62",
}
"""Arguments that need no story: by their name, which a function's or an operation's may precede."""
MADE = (
    *("patient", "patients", "card", "number", "record", "attachment", "referral", "booking"),
    *("consultation", "lot", "serial", "shipment", "drugs.box", "prescription", "gift", "person"),
    *("id", "device", "equipment.device", "to", "insurer", "kits.name"),
    *("certificate.code", "cashier.code", "patient.code"),
)
"""Those that the story makes."""
STAND_INS = {str: "77c0", bytes: "77c0", int: 1}
"""By declared type, for any other argument. Such a question must only be refused as before."""


@cache
def reading_acts():
    """Each, with whether its answer is the place's, and not one computer's.

    Any other must only succeed or fail as before.
    """
    return [
        (act, ".medical." in function.service)
        for function in all_functions()
        for act in function.acts()
        if not act.changes and not act.operation.startswith(NO_READERS)
    ]


def name_among(names, act, parameter) -> str | None:
    """Under which of ``names`` an argument stands."""
    before = f"{act.operation}.", f"{act.operation.partition('.')[0]}.", ""
    return next((name for each in before if (name := each + parameter.name) in names), None)


def with_stand_ins() -> set[str]:
    """The operations that are asked about something which the story does not have."""
    return {
        act.operation
        for act, _ in reading_acts()
        for each in act.parameters
        if each.needed and each.says.form != "new"
        if not name_among((*CONSTANTS, *MADE), act, each)
    }


def arguments_of(act, things: dict, new_file: Path) -> dict:
    """The needed ones, those that are named with the operation, and a product's lot and serial."""
    is_of_pack = any(each.needed and each.name == "gtin" for each in act.parameters)
    given = {}
    for each in act.parameters:
        is_wanted = each.needed or is_of_pack or f"{act.operation}.{each.name}" in things
        if each.needed and each.says.form == "new":
            given[each.name] = str(new_file)
        elif name := is_wanted and name_among(things, act, each):
            given[each.name] = things[name]
        elif each.needed:
            given[each.name] = STAND_INS.get(each.type, STAND_INS[str])
    return given


async def answers_of(device, things: dict, patients: dict[str, str]) -> dict:
    """By operation and patient's label, each answer or the error's code.

    ``things`` has the values of ``MADE``, but for the patient.
    """
    found = {}
    for act, is_of_place in reading_acts():
        is_personal = any(each.needed and each.name == "patient" for each in act.parameters)
        for label, patient in patients.items() if is_personal else [("", "")]:
            with TemporaryDirectory() as folder:
                values = CONSTANTS | things | {"patient": patient}
                given = arguments_of(act, values, Path(folder, "new"))
                try:
                    text = json.dumps(await device.ask(act.operation, **given))
                except P2pmedError as error:
                    text = json.dumps({"error": error.code})
            answer = json.loads(text.replace(folder, ""))
            found[act.operation, label] = answer if is_of_place else {"error": answer.get("error")}
    return found


def names_a_gap(answer: dict) -> bool:
    """One that is named only as a notice excuses nothing."""
    as_of = answer.get("as_of")
    return isinstance(as_of, dict) and bool(as_of.get("gaps") and as_of["old"])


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
        text = json.dumps(answer).replace(new.key, old.key).replace(new.name, old.name)
        return json.loads(SIGNED_CODE.sub('""', text))

    may_differ = (
        *OF_THE_MOMENT,
        *OF_THE_LOSS,
        *OF_THE_DISK,
        *(AFTER_A_REVOCATION if revoked else ()),
    )
    may_differ += WITHOUT_A_LINE if old is not new and not new.site.by_line else ()
    for (operation, label), answer in after.items():
        both = as_the_places(before[operation, label]), as_the_places(answer)
        found = [
            f"{path} of {label or 'all'}: {how}"
            for path, how in differences(*both, operation)
            if not path.startswith(may_differ)
        ]
        is_excused = label != whole and names_a_gap(answer)
        truth.require(is_excused or not found, "answer", new, f"differs in {found[:4]}")
