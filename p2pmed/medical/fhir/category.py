"""The categories into which a record is divided; ``categories.py`` files a resource under one."""

from __future__ import annotations

from enum import StrEnum


class Category(StrEnum):
    """A part of a record that a patient can share separately; the values are in the protocol."""

    DEMOGRAPHICS = "demographics"
    GENERAL = "general"
    MEDICATION = "medication"
    LABORATORY = "laboratory"
    IMAGING = "imaging"
    SURGERY = "surgery"
    IMMUNIZATION = "immunization"
    REPRODUCTIVE = "reproductive"
    MENTAL_HEALTH = "mental_health"
    HIV_STI = "hiv_sti"
    SUBSTANCE_USE = "substance_use"
    INSURANCE = "insurance"
    CONSENT = "consent"
    """Who may read what: not a part of the record, but what grants and requests are told under."""
