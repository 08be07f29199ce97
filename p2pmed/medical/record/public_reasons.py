"""Reasons that every member reads in an entry about a patient: they name no secret."""

from __future__ import annotations

import re
from typing import Annotated, Final, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.functions.argument_types import programs_reason, reason_code
from p2pmed.functions.function import Says
from p2pmed.kinds.registry import Registry
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.secrecy import (
    RestrictedWords,
    restricted_category_of,
    with_restriction_choices,
)
from p2pmed.medical.record.traits import HasPublicReason
from p2pmed.wire.codec import Wire

_NUMBER: Final = re.compile(r"[0-9a-f]{16}")
"""Of a withdrawn certificate. Its digits may spell "cd4"."""

IMPORTED: Final = "imported"
"""The reason of what an import amends or withdraws."""


def reason_in(types: Registry, kind: str, body: Wire | None) -> str:
    """The public reason of a transaction about a patient; empty if it has none."""
    if kind == "slot.note" and not getattr(body, "about", b""):
        return ""  # about a hospital's time, and no booking
    reason = types.trait(kind, HasPublicReason)
    return str(getattr(body, reason.field, "")) if reason else ""


def secret_in_reason(code: str) -> Category | None:
    """The closed category that a public reason tells of, if any."""
    with (
        with_restriction_choices()
    ):  # what the writer leaves open is for the record's readers, not for all
        return restricted_category_of(_NUMBER.sub("", code).replace("-", " "))


def public_reason(code: str) -> str:
    """``code`` itself. Raises ``Invalid`` if it names a secret, since it cannot be sealed."""
    if code and secret_in_reason(code):
        raise _names_secret()
    return code


def refuse_restricted(code: str, restricted: RestrictedWords) -> None:
    """Raise ``Invalid`` if a publicly visible reason reveals a confidential diagnosis."""
    with with_restriction_choices():
        if restricted.words and restricted.secret_of(_NUMBER.sub("", code).replace("-", " ")):
            raise _names_secret()


def _names_secret() -> Invalid:
    return Invalid(
        "every facility can read this reason, and it mentions something confidential",
        hint="enter a general reason such as entered-in-error, and write the details "
        "in the patient's record",
        field="reason",
    )


CareReason: TypeAlias = Annotated[
    str,
    Says(
        help="a few plain words, using only letters a to z; do not name any patient",
        find=lambda desk, text: reason_code(text),
        spelt=programs_reason,
        check=public_reason,
        seen_by="members",
    ),
]
"""As ``ReasonCode``, for an act about a patient. One about goods may well name HIV tests."""
