"""Stop a laptop from changing the data of a clinic at its place that has not admitted it.

Stock and reports need no such check, because the laptop keeps its own (``supply/shops.py``,
``reports/``). Nor do patients' records, which it can change only with a grant. Implements
``spec/facilities.md``, section 10.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Denied
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.clinic_laptops import are_kept_apart

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.wire.codec import Wire

SETTINGS: Final = frozenset(
    {
        *("exam.windows", "formula.set", "medicine.list", "tables.withdraw"),
        *("payments.account", "product.approve", "scheme.agree", "feedback.account"),
        *("stock.level", "resource.need", "resource.cancel", "gift.decide", "gift.allocate"),
        *("cold.decide", "cold.withdraw", "device.release", "price.mistake"),
    }
)
"""The transaction types that set something for their author's whole place."""
CHANGED_ENTRY: Final[Mapping[str, str]] = {
    "prescription.undo": "given",
    "referral.close": "referral",
    "consult.close": "consult",
    "consult.invite": "consult",
    "cashier.cancel": "receipt",
    "claim.withdraw": "claim",
    "scheme.withdraw": "claim",
    "waste.settle": "bag",
}
"""The transaction types that change or end an earlier entry, with the field that names it."""


def refuse_outsiders_changes(desk: Desk, drafted: Iterable[tuple[str, Wire]]) -> None:
    """Raise ``Denied`` if one of these types and bodies would change another clinic's data here."""
    changes = (_is_clinics(desk, kind, body) for kind, body in drafted)
    if any(changes):
        refuse_outsider(desk)


def refuse_outsider(desk: Desk) -> None:
    """Raise ``Denied`` on a laptop whose place belongs to a clinic that has not admitted it."""
    if clinic_of(desk).is_outsider:
        raise not_of_the_clinic()


def not_of_the_clinic() -> Denied:
    """The error for a change that only the clinic's own computers may make."""
    return Denied(
        "this computer is not one of the clinic's computers",
        hint="do this on one of the clinic's computers",
        code="not-admitted",
    )


def _is_clinics(desk: Desk, kind: str, body: Wire) -> bool:
    """Whether a transaction changes a setting of the whole place, or another clinic's entry."""
    if kind in SETTINGS or (kind == "medicine.recall" and getattr(body, "lifted", False)):
        return True
    changed = desk.find(getattr(body, CHANGED_ENTRY[kind])) if kind in CHANGED_ENTRY else None
    return changed is not None and are_kept_apart(desk.state(), desk.key, changed.author)
