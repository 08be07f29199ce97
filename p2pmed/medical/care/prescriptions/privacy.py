"""What a prescription tells others: its sheet repeats nothing that is closed in the record.

Rule: pure. The prescriber is told every finding. The sheet has those that follow from open records
alone; of the others it says that there are some, since silence would read as "none".
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.medical.care.prescriptions.contents import Prescribed
from p2pmed.medical.fhir.display.parts import plain
from p2pmed.medical.fhir.labels import labelled_category, labels_in
from p2pmed.medical.fhir.secrecy import hints_at, secret_of
from p2pmed.medical.record.category_keys import Category
from p2pmed.medical.supply.medicines.checks import Checked, Finding

CONSIDERED: Final = "Something else in the record was considered."
ASK_OTHERS: Final = "Ask about other medicines and illnesses."
REASON: Final = " Reason: "


def is_for_prescriber(words: str, members: Mapping[str, Any]) -> bool:
    """Whether a record stays off sheets: by its label, or as a medicine that tells an illness."""
    is_medicine = plain(members.get("resourceType")).startswith("Medication")
    return bool(labelled_category(labels_in(members)) or (is_medicine and hints_at(words)))


def for_sheet(whole: Checked, of_open: Checked) -> Checked:
    """What the pharmacy may read of the ``whole`` check; ``of_open`` is that of open records."""
    found = (
        each if each in of_open.found else Finding(level=each.level, text=CONSIDERED)
        for each in whole.found
    )
    more = () if set(whole.unchecked) <= set(of_open.unchecked) else (ASK_OTHERS,)
    return Checked(
        found=tuple({(each.level, each.text): each for each in found}.values()),
        checked=tuple(each for each in whole.checked if each in of_open.checked),
        unchecked=(*more, *of_open.unchecked),
    )


def own_words(said: Prescribed) -> str:
    """What the prescriber typed beside the medicine: directions, and reasons."""
    return "; ".join((said.directions, *(each.partition(REASON)[2] for each in said.accepted)))


def secret_in(said: Prescribed) -> Category | None:
    """The closed category in which a prescription belongs; a medicine's mere name has none."""
    return secret_of(own_words(said)) or secret_of(said.medicine)
