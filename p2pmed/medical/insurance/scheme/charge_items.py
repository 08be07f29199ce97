"""Finds each of a visit's charges in an insurer's list of items. Pure.

Only what the product lists becomes a line of a claim, so the insurer learns nothing else.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from fractions import Fraction
from typing import Final

from p2pmed.medical.care.visits import Charge, ChargedVisit, ChargeKind
from p2pmed.medical.catalogue import Certainty, ConceptCatalogue, shipped_catalogue
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM
from p2pmed.medical.fhir.common_elements import resource_codes
from p2pmed.medical.fhir.display.codes import codings_of, concept_text
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.insurance.scheme.claim_answers import JudgedClaim
from p2pmed.medical.insurance.scheme.terms import CoverTerms, Item
from p2pmed.medical.insurance.scheme.ties import items_by_key, listed_key, medicine_key
from p2pmed.medical.patient.chart import diagnoses_in
from p2pmed.medical.supply.medicines import MEDICINE_LIST_SYSTEM
from p2pmed.values import Redacted, replace

UNITS_MAX: Final = 10_000
_FIRST_OF_KIND: Final = {ChargeKind.FEE: "consultation", ChargeKind.NIGHTS: "admission"}
"""The visit itself is the product's first item of this kind."""


class ListedCharge(Redacted, kw_only=True):
    """A visit's charge, with the matching item in the insurer's list of covered items."""

    charge: Charge
    name: str
    item: str = ""
    """Its code in the product; empty if the product does not list it."""
    units: int | None = 1
    """In the item's unit, without donated ones; ``None`` if the record does not say how many."""
    alike: tuple[str, ...] = ()
    """The codes of the items that share its name, if there are several."""
    waits: bool = False
    """A test that is not coded yet, or has no result."""

    @property
    def codes(self) -> tuple[str, ...]:
        """The insurer's item codes under which this charge can be claimed."""
        return () if self.units == 0 else (self.item, *self.alike)

    def less(self, donated: int) -> ListedCharge:
        """Return this charge without its ``donated`` units."""
        return replace(self, units=max(0, self.units - donated)) if self.units else self


class VisitClaim(Redacted, kw_only=True):
    """A visit's charges, with the patient's insurance cover and any claim for them."""

    charges: tuple[ListedCharge, ...]
    names: tuple[bytes, ...] = ()
    """What the patient's insurers call the visit."""
    is_covered: bool = False
    """Whether a policy covered the patient on its day."""
    currency: str = ""
    prices: Mapping[str, int | Fraction] = {}
    """What this facility asks for one unit of each item among the charges."""
    claim: JudgedClaim | None = None
    """The claim that stands."""
    differs: bool = False
    """Whether the record has lost something that the claim has, or gained a listed item since."""


def is_excluded(
    product: CoverTerms, visit: ChargedVisit, catalogue: ConceptCatalogue | None = None
) -> bool:
    """Whether the product excludes one of the visit's diagnoses."""
    codes = (
        code.upper().replace(".", "")
        for item, meant in diagnoses_in(visit.parts, catalogue or shipped_catalogue())
        if meant.certainty != Certainty.RULED_OUT
        for code in (*resource_codes(item.resource), *meant.codes)
    )
    return any(code.startswith(product.terms.excluded) for code in codes)


def in_product(
    product: CoverTerms | None,
    charges: Iterable[Charge],
    in_pack: Callable[[str], int],
    catalogue: ConceptCatalogue,
) -> Iterator[ListedCharge]:
    """Match each charge to the item that covers it in the insurance plan ``product``.

    ``in_pack`` gives the pieces in a pack of a GTIN, or 0 if nobody has said.
    """
    for charge in charges:
        meant = _items(product, charge, catalogue) if product else []
        item = meant[0] if len(meant) == 1 else None
        is_sure = charge.is_done and not charge.waits
        if meant or charge.kind is not ChargeKind.MEASUREMENT:
            yield ListedCharge(
                charge=charge,
                name=item.name if item and is_sure else concept_text(charge.concept) or charge.name,
                item=item.code if item else "",
                units=_units(charge, item, in_pack) if is_sure else None,
                alike=() if item else tuple(each.code for each in meant),
                waits=not is_sure or (charge.kind is ChargeKind.TEST and not (meant or charge.row)),
            )


def _items(product: CoverTerms, charge: Charge, catalogue: ConceptCatalogue) -> list[Item]:
    """The item by its code, else by its name, else by a tie; several if no word tells them apart.

    A substance says nothing of the strength, and so of the price.
    """
    if kind := _FIRST_OF_KIND.get(charge.kind):
        return [each for each in product.terms.items if each.kind == kind][:1]
    text, name = concept_text(charge.concept), charge.name
    codings = [
        each for each in codings_of(charge.concept) if each.get("system") != SUBSTANCE_SYSTEM
    ]
    words = [text_or_empty(each.get(field)) for field in ("code", "display") for each in codings]
    words += text, name, name.partition(",")[0]
    found = (product.meanings.get(each.casefold()) for each in words if each)
    if named := min((list(each.values()) for each in found if each), key=len, default=[]):
        return named
    listed = (
        listed_key(text_or_empty(each.get("code")))
        for each in codings
        if each.get("system") == MEDICINE_LIST_SYSTEM
    )
    exact = map(medicine_key, (name, text.partition(",")[0]))
    keys = [charge.row] if charge.row else [*listed, *exact]
    tied = (items_by_key(product, catalogue).get(each) for each in keys)
    return next((list(each.values()) for each in tied if each), [])


def _units(charge: Charge, item: Item | None, in_pack: Callable[[str], int]) -> int | None:
    """An item that is listed by its GTIN is priced by the pack, and any other by the piece."""
    if item and any(each in (item.code, *item.also) for each in charge.gtins):
        return 1 if charge.is_whole_pack else None
    is_pack = charge.is_whole_pack and charge.kind is ChargeKind.MEDICINE
    count = max(map(in_pack, charge.gtins)) if is_pack else charge.quantity
    return count if count and count <= UNITS_MAX else None
