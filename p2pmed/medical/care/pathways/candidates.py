"""Finds who may belong to a programme: the illness is only a reason, suspected or uncoded."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import date
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.medical.care.pathways.plan import Programme
from p2pmed.medical.care.pathways.programmes import Resident, belongs
from p2pmed.medical.catalogue import (
    Certainty,
    Diagnosis,
    diagnosis_in,
    reasons_in,
    shipped_catalogue,
)
from p2pmed.medical.catalogue.proposals import proposed_problems
from p2pmed.medical.fhir.display.record_status import is_no_longer_current
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


def _rows(record: OpenedRecord) -> Iterator[Row]:
    if record.type not in ("Condition", "Encounter"):
        return
    members = parse_json(record.raw, "record")
    for meant, is_decided in _mentions(members):
        # Confirming a restricted hint would write the illness openly.
        if is_decided or record.category not in RESTRICTED_CATEGORIES:
            for code in _codes(meant):
                yield "illness_mention", code, occurred_day(members), is_decided


def _mentions(members: Mapping[str, Any]) -> list[tuple[Diagnosis, bool]]:
    """Each illness in a resource, and whether it is diagnosed, ruled out or cured there."""
    if members.get("resourceType") == "Encounter":
        return [(each, False) for each in reasons_in(shipped_catalogue(), members)]
    meant = diagnosis_in(shipped_catalogue(), members)
    is_open = meant.waits or meant.certainty is Certainty.SUSPECTED
    return [
        (
            meant,
            not is_open or meant.certainty is Certainty.RULED_OUT or is_no_longer_current(members),
        )
    ]


def _codes(meant: Diagnosis) -> tuple[str, ...]:
    return meant.codes or tuple(
        row.code for row in proposed_problems(shipped_catalogue(), meant.words)
    )


MENTIONS: Final = View(
    name="mentioned illnesses",
    tables={"illness_mention": "code TEXT, day TEXT, decided INT"},
    record=_rows,
    ours_only=True,
)


def candidates(
    node: Records, programme: Programme, people: Mapping[bytes, Resident], day: date
) -> Iterator[tuple[bytes, str]]:
    """Each of ``people`` whom a diagnosis would put on a programme, with that illness's code."""
    fits = " OR ".join("instr(replace(code, '.', ''), ?) = 1" for _ in programme.codes) or "0"
    # With max(), SQLite takes the other columns from that row: the last word of each person.
    sql = f"""SELECT patient, code FROM (SELECT person, code, decided, max(day || decided)
        FROM illness_mention JOIN registration USING (patient) WHERE ({fits}) AND day <= ?
        GROUP BY person) JOIN registration USING (person) WHERE NOT decided ORDER BY 1"""  # noqa: S608
    for patient, code in node.views.query(MENTIONS, sql, (*programme.codes, str(day))):
        who = people.get(patient)
        if who is None or belongs(programme, who, day):
            continue
        if belongs(programme, replace(who, codes=programme.codes), day):
            yield patient, code
