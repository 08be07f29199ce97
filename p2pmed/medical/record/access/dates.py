"""The date check that a record passes when it is written, by whichever function or form."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.past_dates import before_birth, doubt_of

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

OWN_SKEW_MS: Final = 10 * 60_000
"""How far a watch or a meter may be ahead of this machine."""


async def check_dates(
    node: RecordAccess,
    dates: Sequence[tuple[str, str]],
    patient: bytes = b"",
    *,
    skew_ms: int = OWN_SKEW_MS,
) -> None:
    """Raise ``Invalid`` for a named date in the future, or before the birth of ``patient``.

    The birth date is decrypted only for an earlier day than today.
    """
    day = clinic_today(node)
    error = doubt_of(dates, today=day, now_ms=node.opener.now_ms(), skew_ms=skew_ms)
    if not error and patient and any(text < day.isoformat() for _, text in dates):
        error = before_birth(dates, await birth_date(node, patient))
    if error:
        raise error


async def birth_date(node: RecordAccess, patient: bytes) -> str:
    """As FHIR writes it; empty if it is unknown, or closed to this device."""
    history = node.people.versions(patient)
    with reads_to("select"):
        async with node.reader.reading(entry for _, entry in history):
            return str(
                parse_json(await node.people.brief(history) or b"{}", "Patient").get(
                    "birthDate", ""
                )
            )
