"""Mother and child: each record names the other's pseudonym in a RelatedPerson, and no name."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.patient.chart.sources import SourceRecord
from p2pmed.values import Redacted

RELATIVE: Final = "urn:p2pmed:relative"
"""The system of the identifier that holds the other's pseudonym."""
ROLES: Final = {"NMTH": "mother", "NCHILD": "child"}
"""By HL7's RoleCode."""


class Relative(Redacted, kw_only=True):
    """The patient's mother, or one of her children."""

    role: str
    """``mother`` or ``child``."""
    patient: bytes
    record: bytes


def relatives_of(records: Iterable[SourceRecord]) -> tuple[Relative, ...]:
    """Each once, in a fixed order."""
    found = sorted(
        (ROLES[code], bytes.fromhex(each["value"]), record)
        for record, members in records
        if members.get("resourceType") == "RelatedPerson"
        for concept in json_objects(members.get("relationship"))
        for code in concept_codes(concept)
        for each in json_objects(members.get("identifier"))
        if code in ROLES and each.get("system") == RELATIVE
        if re.fullmatch("[0-9a-f]{32}", text_or_empty(each.get("value")))
    )
    once = {(role, patient): record for role, patient, record in found}
    return tuple(Relative(role=r, patient=p, record=record) for (r, p), record in once.items())
