"""Reasons that every member reads in an entry about a patient: they name no secret."""

from __future__ import annotations

import re
from typing import Annotated, Final, TypeAlias

from p2pmed.errors import ConfigError
from p2pmed.functions.asked import reason_code
from p2pmed.functions.function import Says
from p2pmed.medical.fhir.secrecy import choosing, secret_of

_NUMBER: Final = re.compile(r"[0-9a-f]{16}")
"""Of a withdrawn certificate. Its digits may spell "cd4"."""


def public_reason(code: str) -> str:
    """``code`` itself. Raises ``ConfigError`` if it names a secret, since it cannot be sealed."""
    with choosing():  # what the writer leaves open is for the record's readers, not for all
        secret = secret_of(_NUMBER.sub("", code).replace("-", " "))
    if secret:
        raise ConfigError(
            "every member can read this reason, and it names a secret",
            hint="give a reason such as entered-in-error, and write the rest into the record",
        )
    return code


CareReason: TypeAlias = Annotated[
    str,
    Says(
        help="a few plain words, a to z; names no patient",
        find=lambda desk, text: public_reason(reason_code(text)),
        seen_by="members",
    ),
]
"""As ``ReasonCode``, for an act about a patient. One about goods may well name HIV tests."""
