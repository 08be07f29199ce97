"""Which closed category a prescription belongs in, by its medicine and its words. Pure."""

from __future__ import annotations

from p2pmed.medical.care.prescriptions.contents import PrescriptionContent
from p2pmed.medical.earlier.stored_english import value_in_stored_text
from p2pmed.medical.fhir.secrecy import restricted_category_of
from p2pmed.medical.record.keys.category_keys import Category


def own_words(said: PrescriptionContent) -> str:
    """What the prescriber typed beside the medicine: directions, and reasons."""
    return "; ".join(
        (
            said.directions,
            *(value_in_stored_text(each, "warned", "reason") for each in said.accepted),
        )
    )


def secret_in(said: PrescriptionContent) -> Category | None:
    """The closed category in which a prescription belongs; a medicine's mere name has none."""
    return restricted_category_of(own_words(said)) or restricted_category_of(said.medicine)
