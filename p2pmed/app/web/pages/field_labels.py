"""What the forms made from declarations call a field and its choices.

Most are called by their own names; here stand those whose names mean one thing in this act and
another in that, and codes that nobody in a clinic reads.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

from p2pmed.app.web.pages.languages import Language
from p2pmed.app.web.pages.staff_wording import LABELS
from p2pmed.functions.function import DeclaredOperation, Parameter
from p2pmed.sentences import say, with_values

BEFORE_COLON: Final = re.compile(r"^[^:：]*?(?=\s?[:：])")
HERE: Final = {
    "attach.add.type": "file type",
    "card.enrol.pin": "PIN of the new card",
    "card.issue.pin": "PIN of the new card",
    "card.reissue.pin": "PIN of the new card",
    "certificate.check.code": "scanned code",
    "emergency.take.ask": "request for emergency access",
    "equipment.release.recalled": "the recall was dealt with",
    "feedback.account.drawn": "slips taken",
    "feedback.account.void": "slips spoilt",
    "gaps.answer.later": "what was entered",
    "mesh.found.members": "devices",
    "patient.answer.words": "answer",
    "patient.dispute.ward": "patient",
    "patient.passphrase.words": "passphrase",
    "patient.read_summary.code": "scanned code",
    "phone.lend.by": "carried by",
    "reports.code.rows": "diagnoses",
    "stock.item.packs": "larger units",
    "supplies.follow.gift": "donation",
    "supplies.quota.gift": "donation",
    "tables.undo.load": "imported file",
    "vaccines.classify.event": "adverse event",
    "vaccines.investigate.event": "adverse event",
    "vaccines.need.people": "number of people",
    "vaccines.retract.event": "adverse event",
    "visits.call.until": "will come on",
    "visits.question.words": "question",
}
"""In one act only."""
CALLED: Final[Mapping[tuple[str, type], str]] = {
    ("at", int): "time",
    ("at", str): "place",
    ("dose", bytes): "vaccination",
    ("given", bool): "was given",
    ("given", int): "doses given",
    ("given", str): "given name",
    ("on", bool): "connected",
    ("every", int): "every how many days",
    ("made", int): "date of make",
    ("on", int): "day",
    ("packs", int): "number of packs",
    ("within", int): "within days",
}

FULL_LABELS: Final = {
    "closed": "confidential tests",
    "dry": "only a preview",
    "fhir": "FHIR",
    "fixed": "no substitute",
    "gives": "medicines given here",
    "gln": "GLN",
    "gtin": "GTIN",
    "gtins": "GTINs",
    "hba1c": "HbA1c",
    "liars": "number of faulty devices",
    "new": "all are new patients",
    "one": "first patient",
    "other": "second patient",
    "own": "end this clinic's own access",
    "patience s": "patience in seconds",
    "person files": "key files",
    "pin": "PIN",
    "scan": "scanned code",
    "scans": "scanned codes",
    "scopes": "kinds of work",
    "successor of": "takes the place of",
    "surgery": "operation",
    "takes": "medicines from elsewhere",
    "wait s": "waiting in seconds",
    "what": "description",
    "who": "patient",
    "work": "code system",
}

EMPTY_CHOICES: Final = {"certificate.fit.result": "", "patient.policy.audiences": "category"}
"""Choices that nobody makes by passing them over, though programs may leave them out; some only
together with another field.
"""
PAGE_LANGUAGE: Final = frozenset({"reports.uncoded.language"})
"""Fields that take the language of the page if they are left empty."""
OFFERED: Final[Mapping[str, Mapping[str, str]]] = {
    "audiences": {
        "device": "this device",
        "facility": "this place",
        "readers": "whoever may read the record",
        "emergency": "whoever opens it in an emergency",
    },
    "engine": {"bft": "BFT: some may be faulty", "raft": "Raft: all are trusted"},
    "finding": {
        "copy": "a copy",
        "wrong-scan": "a wrong scan",
        "moved": "sent on, which nobody wrote down",
        "patient": "the patient brought it",
    },
    "goods": {"supply": "supplies"},
    "judgement": {"restored": "it was restored from a backup", "confirmed": "it was at fault"},
    "outcome": {
        "all-taken-ill": "all taken, and ill",
        "all-taken-well": "all taken, and well",
        "stopped": "stopped taking it",
    },
    "phase": {
        "sign-in": "before anaesthesia",
        "time-out": "before the incision",
        "sign-out": "before leaving the room",
    },
    "purpose": {
        "TREAT": "treatment",
        "ETREAT": "treatment in an emergency",
        "HPAYMT": "payment",
        "HRESCH": "research",
        "PUBHLTH": "public health",
        "FAMRQT": "the family asked for it",
        "PATRQT": "the patient asked for it",
        "HSYSADMIN": "upkeep of the computers",
    },
    "reason": {"life-threat": "danger to life", "retention-over": "kept long enough"},
    "result": {
        "again": "call again",
        "comes": "will come",
        "elsewhere": "is treated elsewhere",
        "lives": "is alive",
        "unanswered": "no answer",
        "unwilling": "does not want to come",
        "wrong": "wrong number",
    },
    "ruling": {
        "first": "the first is right",
        "second": "the second is right",
        "both": "both are right",
        "neither": "neither is right",
    },
    "scopes": {"emergency": "opening records in an emergency", "release": "releasing lots"},
    "then": {"nothing": "nothing more", "call": "call the patient", "visit": "go there"},
}
"""By the field; whatever else is offered is called by its code."""
ALIKE: Final = {
    "general": "everything else",
    "hiv_sti": "HIV and other sexual infections",
    "moved": "lives elsewhere",
    "no-stock": "none in stock",
    "sent": "sent on",
}
"""In every other field."""


def called(operation: DeclaredOperation, parameter: Parameter) -> str:
    """What a field is called above it."""
    name = parameter.name.replace("_", " ")
    here = parameter.says.label or HERE.get(f"{operation.operation}.{parameter.name}")
    return (
        here
        or CALLED.get((name, parameter.type))
        or FULL_LABELS.get(name)
        or LABELS.get(name, name)
    )


def with_labels(fault: str, operation: DeclaredOperation, language: Language) -> str:
    """Translate an error, with each argument that it names called as its field is on the form."""
    labels = {
        name: language.field(called(operation, each))
        for each in operation.parameters
        for name in (each.name, each.name.replace("_", " "))
    }
    said = language.told(with_values(fault, lambda value: labels.get(value, value)))
    if label := labels.get(fault.partition(": ")[0]):  # such a template is translated whole
        said = BEFORE_COLON.sub(lambda _: label, said)
    return say("{0}", said)


def has_no_default_choice(operation: DeclaredOperation, parameter: Parameter) -> bool:
    """Whether a form chooses nothing beforehand."""
    return EMPTY_CHOICES.get(f"{operation.operation}.{parameter.name}") == ""


def passed_over(operation: DeclaredOperation, given: Mapping[str, Any]) -> bool:
    """Whether somebody left out such a choice."""
    return any(
        not given.get(each.name) and (not beside or given.get(beside))
        for each in operation.parameters
        if (beside := EMPTY_CHOICES.get(f"{operation.operation}.{each.name}")) is not None
    )


def offered(parameter: Parameter, choice: Any) -> str:
    """What one of a field's choices is called."""
    code = str(choice)
    words = {**ALIKE, **OFFERED.get(parameter.name, {})}
    return words.get(code, code.replace("-", " ").replace("_", " "))
