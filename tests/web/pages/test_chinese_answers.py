"""No operation's answer has English on a Chinese page, whatever state a clinic is in.

The answers are made up from their schemas: each code, each tick and each empty list in turn. Every
free text is a date, which all of them can be, so every Latin word is ours.
"""

from __future__ import annotations

import re
from contextlib import suppress
from random import Random

from p2pmed.medical.insurance.payments import formatters as payments
from p2pmed.medical.insurance.rebates import formatters as rebates
from p2pmed.medical.public_health.trials import formatters as trials
from p2pmed.node.functions import functions
from tests.web.pages.test_no_english import answer_in_chinese, english_in

TRIES = 12
TYPED = (
    r"/day/|inboxformat = detail|store_mb|p2pmed [a-zA-Z ]+|--(?:json|patient|choose|home)"
    r"|--(?:add|remove|seats|faulty)"
    r"|Gammu|Windows|openIMIS|IPS|MB|[A-Z2-7]{4}(?:-[A-Z2-7]{4}){3}"
)
"""An address, settings, commands and short ids that are typed so, and names of programs."""


def having(texts="", numbers="", ticks="", **others):
    """The schema of an object, from the names of its fields."""
    kinds = {"string": texts, "integer": numbers, "boolean": ticks}
    plain = {name: {"type": kind} for kind, names in kinds.items() for name in names.split()}
    return {"type": "object", "properties": plain | others}


def several(items):
    return {"type": "array", "items": items}


def one_of(*values):
    return {"enum": values}


TEXTS = several({"type": "string"})
STANDING = one_of("willing", "learner", "quarantined")
PAIRS = several(one_of(["字", "字"]))
FIELDS = {
    "cashier.month": {"method": {"enum": ["cash"]}},
    "patient.show": {"details": PAIRS, "texts": PAIRS},
    "patient.summary": {"person": having("name birth_date", gender=one_of("male", "unknown"))},
    "payments.check": {"state": one_of(*payments.STATES), "account": one_of(*payments.ACCOUNTS)},
    "rebates.answer": {"why": one_of(*rebates.WHY)},
    "rebates.claim": {"why": one_of(*rebates.WHY)},
    "refer.show": {"details": PAIRS, "texts": PAIRS},
    "staff.list": {"elsewhere": several(having("name", roles=several(one_of("nurse"))))},
    "trials.show": {
        "state": one_of(*trials.STATES),
        "holders": several(one_of(["字", False])),
        "gaps": several(one_of({"participant": "字", "visit": 1, "state": "silent"})),
    },
}
"""Fields of which the words expect more than the answer's schema says."""
UNDECLARED = {
    "drives.add": having(
        "file", "bytes damaged_rows attachments attachments_elsewhere", "same_disk sealed"
    ),
    "drives.exchange": having(
        "file",
        ticks="fits",
        places=TEXTS,
        imported=several(having("place file", "entries_new", "whole more")),
    ),
    "export.fhir": having(
        "folder",
        "files patients resources bytes_out seconds changed_since",
        unreadable=having(numbers="patients records"),
        left_out=several(having("file why")),
    ),
    "mesh.show": having(
        "ledger name checkpoint halted",
        "quorum liars epoch height abstains next_election_ms",
        "muted vote_key_lost newer_rules",
        engine=one_of("bft", "raft"),
        seats=several(having("device name", "seat", "here updated lacks_rules")),
        learners=several(having("device name", standing=STANDING)),
        programs=several(having("device name version")),
        motions=several(
            having("", "elect liars voices_missing", by=TEXTS, add=TEXTS, remove=TEXTS)
        ),
    ),
}
"""Answers that declare no fields."""


def made_up(schema, dice, fields, name=""):
    if "anyOf" in schema:
        return made_up(dice.choice(schema["anyOf"][:1] + schema["anyOf"]), dice, fields, name)
    if "enum" in schema or name == "verdict":
        return dice.choice(schema.get("enum", ["applied"]))
    kinds = schema.get("type", "null")
    match kinds if isinstance(kinds, str) else dice.choice(kinds):
        case "object" if "properties" in schema:
            inside = schema["properties"].items()
            return {name: made_up(fields.get(name, e), dice, fields, name) for name, e in inside}
        case "object":
            return dice.choice([{}, {"字": made_up(schema["additionalProperties"], dice, fields)}])
        case "array":
            count = dice.choice([0, 1, 1, 2])
            return [made_up(schema["items"], dice, fields, name) for _ in range(count)]
        case "string" if "format" in schema:
            return "2026-03-04T05:06:07Z"
        case "string" if schema.get("description") == "in hex":
            return "12" * 16
        case "string":
            return dice.choice(["2026-03-04"] * 3 + [""])
        case "integer" | "number":
            return dice.choice([0, 1, 2, 30])
        case "boolean":
            return dice.random() < 0.5
    return None


def test_every_answer_that_a_schema_allows_is_all_chinese():
    left, unseen = {}, set()
    for act in (act for function in functions() if function.is_served for act in function.acts()):
        if act.operation == "visits.read":  # it prints the JSON that `visits amend` takes
            continue
        dice, pages, fields = Random(1), set(), FIELDS.get(act.operation, {})
        schema = UNDECLARED.get(act.operation, act.response())
        for _ in range(TRIES):
            # Its fields may contradict each other, as no real answer's do.
            with suppress(LookupError, TypeError, ValueError, StopIteration):
                pages.add(answer_in_chinese(act, made_up(schema, dice, fields) or {}))
        # Python's word for a field that is empty, and never is, is no English of ours.
        for line in english_in(re.sub(f"{TYPED}|None|null|2026-03-04s", "", "\n".join(pages))):
            left.setdefault((act.operation, *re.findall("[A-Za-z]{2,}", line)), line)
        unseen |= set() if pages else {act.operation}
    assert not left, "\n".join(f"{at[0]}: {line[:200]}" for at, line in left.items())
    assert not unseen
