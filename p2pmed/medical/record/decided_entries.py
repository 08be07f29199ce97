"""Pairs a non-FHIR entry, such as a booking, with the privacy category to encrypt it under.

Such an entry is sealed with a key of the patient, or one derived from it. ``decide_entry_category``
in ``access/record_category.py`` says which, and the sealers take nothing but its result. Where the
key does not tell the decision, it is sealed in the content's type (``spec/records.md``, clause 6).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from p2pmed.errors import Denied
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.fhir.secrecy import with_restriction_choices
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.values import Redacted

_OPEN: Final = "open"
_DECISIONS: Final = {_OPEN: None, **{each.value: each for each in Category}}


class DecidedEntry[ContentsT](Redacted, kw_only=True):
    """A non-FHIR entry, such as a booking, with its privacy category, ready for encryption.

    Such an entry has a key of its own.
    """

    contents: ContentsT
    category: Category | None
    """The restricted category in which it belongs, if any."""
    key: CategoryKey | None
    """The patient's key of that category, if it is open on this device."""
    is_typed: bool
    """Whether the writer's own words restrict it, so that they could be left out."""

    def key_or(self, usual: CategoryKey) -> CategoryKey:
        """Return the encryption key of the data's confidential category, or else the default key.

        The entry's own key is derived from it.
        Raises ``Denied`` rather than leave restricted words of the writer open.
        """
        if self.key is None and self.is_typed:
            raise cannot_restrict()
        return self.key or usual


def cannot_restrict() -> Denied:
    """Build the error for sensitive text that this device has no key to encrypt as confidential."""
    return Denied(
        "this text mentions something confidential, and this computer cannot hide it "
        "from other facilities",
        hint="leave those words out, or ask the patient for access",
    )


def categorised_contents[ContentsT](decided: DecidedEntry[ContentsT]) -> ContentsT:
    """Return the data to encrypt, after checking that it was given a privacy category.

    Raises ``TypeError`` if they have not passed ``decide_entry_category``.
    """
    if not isinstance(decided, DecidedEntry):
        raise TypeError(
            "an entry is sealed only after `decide_entry_category` has given its category"
        )
    return decided.contents


def sealed_type[ContentsT](kind: str, decided: DecidedEntry[ContentsT]) -> str:
    """Append a privacy category to a MIME content type, after a semicolon.

    An unrestricted entry gives ``a/b;open``.
    """
    categorised_contents(decided)  # raises for an undecided entry
    return f"{kind};{decided.category or _OPEN}"


def sealed_category(kind: str, undecided: Callable[[], Category | None]) -> Category | None:
    """Read the restricted category from an entry's content type, as ``sealed_type`` wrote it.

    An unknown category counts as the narrowest one.
    Versions before 0.6.0 sealed no decision: only for their entries is ``undecided`` asked.
    """
    _, is_decided, decision = kind.partition(";")
    if is_decided:
        return _DECISIONS.get(decision, NARROWEST_CATEGORY)
    with with_restriction_choices():  # no reader's choice changes it
        return undecided()
