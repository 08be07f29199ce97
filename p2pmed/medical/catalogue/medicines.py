"""A medicine's product code, by which records of one medicine are joined. Pure.

Only the code replaces, stops or clears. What uncoded words mention can add a warning, and no more.
``supply/medicines/names.py`` gives words their code.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Any, Final, Protocol

from p2pmed.medical.catalogue.name_spelling import searchable
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM
from p2pmed.medical.fhir.display.codes import codings_of, concept_text
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.values import Redacted

PRODUCT: Final = "urn:p2pmed:product"
"""The code system of ``substances|strength|form``, such as ``hydrocortisone|1%|cream``."""
UNKNOWN: Final = "~"
"""Before a writer's own words, which stand in for substances or a form that nobody named."""
OTHER_MEDICINE_CODE: Final = "other-medicine"
"""Two medicines that are coded so have nothing in common."""
CARRIERS: Final = frozenset({"sodium-chloride", "dextrose", "ringer-lactate"})
"""The infusion fluids of the starter sets."""
WITHOUT_CARRIER: Final = "urn:p2pmed:without-carrier"
"""The system of a coding by which an allergy excepts a carrier that its words name."""


class ProductCode(Redacted, kw_only=True):
    """What a medicine is, or what must not be given."""

    base: str
    """The codes of its substances, joined by ``+``."""
    strength: str = ""
    form: str = ""
    """Empty for tablets and capsules, and if nothing says it."""
    substances: tuple[str, ...] = ()
    """All that is in it; none while it waits to be coded."""
    suspects: frozenset[str] = frozenset()
    """Those, and the substances that its words mention while it waits."""
    groups: frozenset[str] = frozenset()
    mentions: frozenset[str] = frozenset()
    """The ``suspects`` that only stand inside its words, with their groups: "stop aspirin"."""
    name: str = ""
    """Its words without strength, dose and amount."""
    words: str = ""
    """Its name and form as its words alone tell them, which no later coding changes."""

    @property
    def code(self) -> str:
        """As a record keeps it."""
        return f"{self.base}|{self.strength}|{self.form}"

    def concept(self, text: str) -> dict[str, Any]:
        """A FHIR concept with the writer's words, and the codes unless it waits."""
        codings = [{"system": SUBSTANCE_SYSTEM, "code": each} for each in self.substances]
        coding = [*codings, {"system": PRODUCT, "code": self.code}]
        return {"coding": coding, "text": text} if codings else {"text": text}

    def stops(self, taken: ProductCode) -> bool:
        """Whether a stop of this ends ``taken``: no other strength, and no other form."""
        if self.base != taken.base:
            return False
        if self.form == taken.form:
            return len({self.strength, taken.strength} - {""}) < 2
        is_brand = taken.form.startswith(UNKNOWN) and not self.form
        return is_brand and self.strength in ("", taken.strength)

    def only_mentions(self, codes: Iterable[str]) -> bool:
        """Whether this product's name mentions these drugs, though none is a known ingredient."""
        named = (self.suspects | self.groups).intersection(codes)
        return bool(named) and named <= self.mentions

    def bars(self, medicine: ProductCode) -> bool:
        """Whether ``medicine`` may contain this, or belong to this group."""
        if self.suspects & (medicine.suspects | medicine.groups):
            return True
        return stands_in(self.name, medicine.name)


def stands_in(name: str, text: str) -> bool:
    """Whether a whole name is some words of a text: ``Gancao`` in ``Zhi Gan Cao``."""
    key, words = searchable(name).replace(" ", ""), searchable(text).split()
    starts = (at for at, word in enumerate(words) if key.startswith(word))
    return any("".join(words[at:to]) == key for at in starts for to in range(at, len(words) + 1))


def codes_of_system(concept: Any, system: str) -> tuple[str, ...]:
    """A FHIR concept's codes of one system."""
    codes = (text_or_empty(e.get("code")) for e in codings_of(concept) if e.get("system") == system)
    return tuple(dict.fromkeys(filter(None, codes)))


class MedicineCodes(Protocol):
    """Tells which product a record means."""

    def medicine(self, concept: Any) -> ProductCode:
        """The product of a FHIR concept."""

    def allergen(self, concept: Any) -> ProductCode:
        """What the ``code`` of an allergy bars."""

    def mentioned(self, words: Collection[str]) -> set[str]:
        """The substances whose names stand anywhere in ``words``."""


class StoredCodes:
    """Reads the codes that records carry. Words without any equal only the same words."""

    def medicine(self, concept: Any) -> ProductCode:
        """The product of a FHIR concept."""
        words, substances = concept_text(concept), codes_of_system(concept, SUBSTANCE_SYSTEM)
        own = UNKNOWN + words.casefold(), "", ""
        stored = (code.rsplit("|", 2) for code in codes_of_system(concept, PRODUCT))
        base, strength, form = next((parts for parts in stored if len(parts) == 3), own)
        return ProductCode(
            base=base,
            strength=strength,
            form=form,
            substances=substances,
            suspects=frozenset(substances),
            name=words,
            words=words.casefold(),
        )

    def allergen(self, concept: Any) -> ProductCode:
        """What the ``code`` of an allergy bars."""
        return self.medicine(concept)

    def mentioned(self, words: Collection[str]) -> set[str]:
        """Return no drug substances for a text: the fallback when no drug tables are loaded.

        It has no tables of substances.
        """
        return set()
