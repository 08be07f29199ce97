"""Words of tables that come with p2pmed, which pages translate: forms, vaccines, waste."""

from __future__ import annotations

import csv
import json
import re
from collections.abc import Iterator
from importlib import import_module
from importlib.resources import files
from importlib.util import find_spec
from itertools import product
from typing import Any

from p2pmed.functions.calendars import CLOCK_HINT
from p2pmed.medical.care.prescriptions.questions import GO_THERE
from p2pmed.medical.care.vaccines.events import Reaction
from p2pmed.medical.care.vaccines.table_file import schedule_of
from p2pmed.medical.care.visits.argument_types import Ended
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.countries import countries, resources_of, text_of
from p2pmed.medical.earlier.stored_english import templates
from p2pmed.medical.fhir.display.sections import SECTIONS
from p2pmed.medical.fhir.display.values import DAYS, OFTEN, PARTS_OF_DAY, UNITS
from p2pmed.medical.functions import FOLDERS
from p2pmed.medical.patient.summaries import summary
from p2pmed.medical.record.emergency import Reason
from p2pmed.medical.record.names.duplicates import BIRTH_REASONS
from p2pmed.medical.supply.drugs.pack_trace import STEPS
from p2pmed.medical.supply.drugs.service import CLOSED, NAMELESS
from p2pmed.medical.supply.equipment.rules import EquipmentStatus, Event
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.starter import StarterPart, source_of
from p2pmed.replica.ordering.local_ledger import OTHER_RULES

__all__ = ["answered", "codes", "decided", "forms", "kept", "units", "vaccines", "waste"]

CLASSES = "waste.class."
TYPES = "device.months."
RECALLED = ("contaminated", "contamination", "too weak", "wrong label", "other")
NOT_PAID = ("ceiling", "reduced")
CODES = (
    *("stored", "anchored", "held", "in_transit", "valid", "suspended", "expired", "fitting"),
    *("sign-in", "time-out", "sign-out", "incision", "never closed", "no plan", "not signed"),
    *("surgery.plan", "surgery.checklist", "surgery.event", "surgery.note", "surgery.close"),
    *("names-equal", "names-alike", "name-in-part", "name-begins", "name-alike", "former-name"),
    *("sex-differs", "birth-year-equal", "birth-year-fits", "number-shared", "phone-shared"),
    *("same-card", "not_covered", "facility", "allergies", "medications", "problems"),
    *("immunizations", "qualification_missing", "qualification_suspended", "register", "operation"),
    *("TREAT", "ETREAT", "HPAYMT", "HRESCH", "PUBHLTH", "FAMRQT", "PATRQT", "HSYSADMIN"),
    *("first", "second", "both", "neither", "doctor", "nurse", "pharmacist", "midwife", "clerk"),
    *("clinic", "patient", "open", "height", "record", "sex unknown", "emergency", "returned"),
    *("members", "recalled", "final", "applied", "routine", "unknown"),
    *("taken in", "bought", "identifier", "hiv_sti", "all-taken-ill", "all-taken-well"),
    *("loaded", "interrupted", "taken-back", "collected", "registered", "imported", "pledged"),
    *("declined", "accepted", "received", "used up", "committed", "silent", "awaited", "raised"),
    *("verified", "investigated", "warn", "look", "completed", "born", "code system"),
    *("value set", "nobody has unlocked it yet", "the machine was asleep", "everybody is out"),
    *("off: addresses are typed or remembered", "off the network, by the operator's word"),
    *("willing", "learner", "quarantined"),
    *(each.name.lower() for each in Event),
    *Reaction.__struct_fields__,
)
"""What answers hold as codes or fixed words."""
FIELDS = (
    *("author", "backed up", "between rows", "blocks", "bytes per entry", "consensus", "delta ms"),
    *("abstains", "discovery", "discrepancies", "entries", "fewer copies than wanted", "floor"),
    *("former logs", "free", "halted", "held by nobody known", "held bytes", "hlc", "indexes"),
    *("lacking", "leader", "ledger name", "ledgers", "locks in s", "memory locked", "muted"),
    *("names", "network", "on their way", "own next", "peers", "pending", "practice", "prunable"),
    "closed as",
    *("recoverable", "refusal", "regained", "remembered", "results", "room bytes", "running"),
    *("rotten since start", "search tables", "seat", "seq", "session", "sizes", "state"),
    *("snapshot being fetched", "state root", "subject", "transactions", "types", "view", "wal"),
    *("wall", "findings", "has quorum", "is leader", "waiting calls", "check", "says", "do"),
    *("held for updates", "only copy here"),
)
"""Of answers that declare none: how the node and its disk are."""
SAID = ("text", "title", "description", "display", "valueString")
"""Members of a FHIR Questionnaire that people read."""


def _report_labels() -> Iterator[str]:
    if "oversight.reports" in FOLDERS:
        for text in (text_of(e, name) for e in countries() for name in ("month.csv", "week.csv")):
            yield from (row["label"] for row in csv.DictReader(text.splitlines()))
    if "public_health.outbreaks" in FOLDERS:
        table = files("p2pmed.medical.public_health.outbreaks").joinpath("thresholds.csv")
        yield from (row["label"] for row in csv.DictReader(table.read_text("utf-8").splitlines()))


def codes() -> Iterator[str]:
    """Why a lot was recalled, less was paid, or a record was opened; rows of reports."""
    yield from (*RECALLED, *NOT_PAID, *_report_labels(), "Other illnesses")
    yield from (reason.replace("-", " ") for reason in Reason)


def answered() -> Iterator[str | tuple[str, str]]:
    """Codes and fixed texts in answers, and amounts of a medicine."""
    yield from (each.replace("-", " ").replace("_", " ") for each in CODES)
    yield from ((f"{{0}} {unit}", f"{{0}} {unit}s") for unit in Unit if unit != Unit.ML)
    yield from (*FIELDS, *(section.title for section in SECTIONS))
    yield from (GO_THERE, NAMELESS, CLOSED, OTHER_RULES, *STEPS.values())
    yield from (each.replace("-", " ") for each in BIRTH_REASONS)
    text = files("p2pmed.medical.supply.coldchain").joinpath("who.json").read_text("utf-8")
    for limit in json.loads(text)["limits"]:
        yield from (limit["code"].replace("-", " "), limit["do"], limit["effect"].upper())
        yield from (
            each.replace("-", " ") for each in (*limit.get("evidence", ()), *limit["kinds"])
        )


def decided() -> Iterator[str]:
    """What answers say of operations, devices and days."""
    yield from (standing.value for standing in EquipmentStatus)
    for name in (f"p2pmed.medical.{folder}" for folder in FOLDERS):
        # A small function may be one module, which has no ``formatters`` below it.
        if hasattr(import_module(name), "__path__") and find_spec(f"{name}.formatters"):
            yield from getattr(import_module(f"{name}.formatters"), "SHOWN", ())
    yield from ("write what was found", "vital signs", "not answered")
    yield f"by the clock today is {{0}}: {CLOCK_HINT}"
    yield "if it is a {0} date, it is {1} in ours: write it so"
    yield (
        "if it is a {0} date, it is {1} in ours: write it so, or set the clinic's calendar in "
        "p2pmed.toml"
    )
    yield from ("wrong PIN", "wrong passphrase")


def units() -> Iterator[str | tuple[str, str]]:
    """One and several of what ``say_amount`` counts; a millilitre is written alike everywhere."""
    counted = [unit.value for unit in Unit if unit is not Unit.ML]
    goods = ("bag", "bottle", "dose", "pack", "pair", "unit", "vial", "tube", "pill", "application")
    goods += ("inhaler", "slice", "fruit", "plaster")
    yield from ((f"%(num)s {e}", f"%(num)s {e}s") for e in (*counted, *goods, *UNITS.values()))
    yield "%(num)s box", "%(num)s boxes"
    yield from (f"{unit}s" for unit in counted)


def kept() -> Iterator[str]:
    """What records hold, and the words of FHIR's codes."""
    yield from (each for each in templates() if re.search("[a-z]", each))
    yield from (*DAYS.values(), *PARTS_OF_DAY.values(), *OFTEN.values())
    yield from (each.words for each in Ended)
    for row in (row for code in countries() for row in shipped_catalogue(code).rows.values()):
        yield from (row.source, row.licence)
    yield from (source_of(part, code) for code in countries() for part in StarterPart)
    yield from (each.notifiable.source for each in countries().values() if each.notifiable)
    yield from ("model-made", summary.BARRED, summary.CONFLICTS, summary.FROM_HOME, summary.PAST)
    yield from (
        summary.BUT_NAMED,
        summary.BUT_BARRED,
        summary.ALLERGIC,
        summary.STOPPED,
        summary.FOLLOWED,
    )
    yield from (summary.OVER, summary.USED_UP, summary.RAN_OUT)
    yield from ("female", "male", "unknown", "upper", "lower", "mild", "moderate", "severe")


def waste() -> Iterator[str]:
    """Kinds of waste with the colours of their bags, kinds of equipment, and notes on norms."""
    text = files("p2pmed.medical.supply.stockbook").joinpath("norms.json").read_text("utf-8")
    for norm in json.loads(text)["norms"]:
        if norm["name"].startswith(CLASSES):
            yield norm["name"].removeprefix(CLASSES).replace("-", " ")
        elif norm["name"].startswith(TYPES):
            yield norm["name"].removeprefix(TYPES).replace("-", " ")
        if "text" in norm:
            yield norm["text"]


def vaccines() -> Iterator[str]:
    """Names in the schedules that ship."""
    return (vaccine["name"] for each in countries() for vaccine in schedule_of(each)["vaccines"])


def forms() -> Iterator[str]:
    """Titles, questions and answers of the forms and pathways that come with p2pmed."""
    folder = files("p2pmed.medical.care.forms").joinpath("own")
    for file in sorted(folder.iterdir(), key=lambda each: each.name):
        yield from _said(json.loads(file.read_text("utf-8")))
    for country, kind in product(countries(), ("forms", "pathways")):
        for raw in resources_of(country, kind).values():
            yield from _said(json.loads(raw))


def _said(found: Any) -> Iterator[str]:
    if isinstance(found, list):
        for each in found:
            yield from _said(each)
    elif isinstance(found, dict):
        for name, value in found.items():
            if name == "code" and isinstance(value, list):
                continue  # what a question is for a program
            if name in SAID and isinstance(value, str):
                yield value
            else:
                yield from _said(value)
