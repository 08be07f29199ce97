"""FHIR's elements by the words of those who read a record.

Rule of this file: an element that nobody foresaw has the words of its own name: ``bodySite`` is
``body site``.
"""

from __future__ import annotations

import re
from typing import Final

LABELS: Final = {
    "authored": "written down on",
    "authoredOn": "ordered on",
    "category": "kind",
    "class": "kind of visit",
    "clinicalStatus": "now",
    "code": "what",
    "component": "parts",
    "context": "at which visit",
    "criticality": "danger",
    "dispenseRequest": "how much, and until when",
    "dosage": "how to take it",
    "dosageInstruction": "how to take it",
    "effective": "when",
    "encounter": "at which visit",
    "medication": "medicine",
    "occurrence": "when",
    "participant": "who takes part",
    "performed": "when",
    "performer": "done by",
    "period": "when",
    "reasonCode": "reason",
    "recorded": "written down on",
    "recordedDate": "written down on",
    "requester": "asked for by",
    "serviceType": "what is planned",
    "substance": "what does harm",
    "substitution": "may be replaced",
    "telecom": "telephone",
    "value": "result",
    "vaccineCode": "vaccine",
    "verificationStatus": "how sure",
    "whenHandedOver": "handed out on",
}
"""Words of elements whose names say little."""
_CHOICE: Final = re.compile(
    r"(abatement|allowed|asNeeded|deceased|doseNumber|effective|medication|multipleBirth|occurrence"
    r"|onset|performed|reported|seriesDoses|value)(Age|Boolean|CodeableConcept|DateTime|Integer"
    r"|Period|PositiveInt|Quantity|Range|Ratio|Reference|SampledData|String|Time|Timing)"
)
"""A value of several types has its type's name behind its own (FHIR R4, Choice of Data Types)."""


def element_texts(name: str) -> str:
    """What an element is called."""
    choice = _CHOICE.fullmatch(name)
    bare = choice[1] if choice else name
    return LABELS.get(bare) or spaced(bare)


def spaced(name: str) -> str:
    """A name of several words as they are written."""
    return "".join(f" {char.lower()}" if char.isupper() else char for char in name).strip()
