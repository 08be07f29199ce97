"""Several medicines that were typed into one field. Pure."""

from __future__ import annotations

import re
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.names import substances_named_in

_MARK: Final = re.compile(r"(?<=[,;\u3001\uff0c\uff1b\u060c])")
_AROUND: Final = " ,;\u3001\uff0c\uff1b\u060c"


def apart(text: str) -> list[str]:
    """Each medicine of a list, with the words behind it: ``Zinc 20 mg, dispersible`` is one, and
    so are the ingredients of one medicine of the starter set.
    """
    found, named = list[str](), list[set[str]]()
    for part in _MARK.split(text):
        codes = {each.code for each in substances_named_in(part, starter.substances())}
        if not found or (codes and named[-1] and codes.isdisjoint(named[-1])):
            found.append("")
            named.append(set())
        found[-1] += part
        named[-1] |= codes
    every = set().union(*named)
    if len(found) == 1 or any(every == {*row.ingredients} for row in starter.medicines()):
        return [text]
    return [each.strip(_AROUND) for each in found]


def must_be_one(medicine: str) -> None:
    """Raises ``Invalid`` for a list of medicines: they would share one dose and one amount."""
    if len(apart(medicine)) > 1:
        raise Invalid(
            "name one medicine at a time", hint="join the ingredients of one medicine with +"
        )
