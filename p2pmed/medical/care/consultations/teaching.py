"""The copy of a case for teaching: made by ``medical/care/consultations/deidentify.py`` alone."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.functions.desk import Desk
from p2pmed.medical.care.consultations.deidentify import SHIFT_DAYS_MAX, deidentified
from p2pmed.medical.care.consultations.rules import Question
from p2pmed.medical.record.access.files import FHIR_TYPE

if TYPE_CHECKING:
    pass

OLDEST_YEARS: Final = 89


def without_identifiers(desk: Desk, question: Question) -> bytes:
    """The records of a case as a FHIR Bundle in JSON: words and pictures stay behind.

    The pseudonym is new at each call, and so is the shift of all dates.
    """
    entropy = desk.entropy
    pseudonym = entropy.token(16)
    shift = 1 + int.from_bytes(entropy.token(8), "big") % SHIFT_DAYS_MAX
    since_1970 = timedelta(milliseconds=min(max(desk.now_ms(), 0), 2**47))
    oldest = (datetime(1970, 1, 1, tzinfo=UTC) + since_1970).year - OLDEST_YEARS
    copies = [
        deidentified(each.content, pseudonym=pseudonym, shift_days=-shift, oldest_year=oldest)
        for each in question.attachments
        if each.type == FHIR_TYPE
    ]
    entries = [{"resource": msgspec.Raw(copy)} for copy in copies if copy is not None]
    return msgspec.json.encode({"resourceType": "Bundle", "type": "collection", "entry": entries})
