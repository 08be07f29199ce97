"""Stop a laptop from changing the data of a clinic at its place that has not admitted it.

Stock and reports need no such check, because the laptop keeps its own (``supply/shops.py``,
``reports/``). Nor do patients' records, which it can change only with a grant. Implements
``spec/facilities.md``, section 10.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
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
    "record.retract": "record",
    "surgery.event": "surgery",
    "surgery.close": "surgery",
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
_ENDING_FIELD: Final = {"medicine.recall": "lifted", "cold.read": "ended"}
"""The types that are settings only if this field is set; otherwise they are new facts."""


def refuse_outsiders_changes(
    desk: Desk, drafted: Iterable[tuple[str, Wire]], grants_of: Callable[[bytes], object]
) -> None:
    """Raise ``Denied`` if one of these types and bodies would change another clinic's data here."""
    changes = (_is_clinics(desk, kind, body, grants_of) for kind, body in drafted)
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


def _is_clinics(desk: Desk, kind: str, body: Wire, grants_of: Callable[[bytes], object]) -> bool:
    if kind in SETTINGS:
        return True
    if kind in _ENDING_FIELD:
        return bool(getattr(body, _ENDING_FIELD[kind]))
    changed = desk.find(getattr(body, CHANGED_ENTRY[kind])) if kind in CHANGED_ENTRY else None
    if changed is None or not are_kept_apart(desk.state(), desk.key, changed.author):
        return False
    is_record = kind.startswith(("record.", "surgery."))
    return not (is_record and grants_of(changed.envelope.subject))
