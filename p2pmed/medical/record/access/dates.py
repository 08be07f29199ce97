"""The date check that a record passes when it is written, by whichever function or form."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from p2pmed.errors import ConfigError, Invalid
from p2pmed.medical.clinic_time import today
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.record.lived import doubt_of
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


async def wrong_date(
    node: Records, dates: Sequence[tuple[str, str]], patient: bytes = b""
) -> ConfigError | None:
    """The error for a named date that is in the future, or before the birth of ``patient``.

    The birth date is decrypted only for an earlier day than today. Where either date is a year or
    a month, only that much is compared.
    """
    day = today(node)
    doubt = doubt_of(dates, today=day, now_ms=node.opener.now_ms())
    if doubt or not patient or all(text >= day.isoformat() for _, text in dates):
        return doubt
    life = node.people.versions(patient)
    async with node.reader.to_decide(entry for _, entry in life):
        born = parse(await node.people.brief(life) or b"{}", "Patient").get("birthDate", "")
    for what, text in dates:
        if text[: len(born)] < born[: len(text)]:
            why = say("{0}: {1} is before the birth", what, text[:10])
            return Invalid(why, hint="compare the two dates")
    return None
