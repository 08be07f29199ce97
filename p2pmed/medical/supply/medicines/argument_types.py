"""The arguments that all operations about a medicine share: its order, and an override."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.functions.function import Says
from p2pmed.identity.persons import Signer
from p2pmed.medical.supply.medicines.forms import Route
from p2pmed.medical.supply.medicines.order_values import MedicationOrder
from p2pmed.medical.supply.medicines.orders import Frequency, SkinTest
from p2pmed.values import replace

OverrideReason: TypeAlias = Annotated[
    str, Says(help="why this is right despite the warning", limit=120)
]
SecondSigners: TypeAlias = Annotated[
    Sequence[Signer],
    Says(
        name="person_files",
        form="people",
        help="the second person who must approve, if the warning is serious",
        items=1,
    ),
]
AlreadyGiven: TypeAlias = Annotated[bool, Says(help="already given: record it despite the warning")]
HowOften: TypeAlias = Annotated[
    Frequency | None, Says(help="only if the medicine is not taken every day")
]
Evening: TypeAlias = Annotated[str, Says(help="the evening dose, if it is different", limit=40)]
ByRoute: TypeAlias = Annotated[
    Route | None, Says(help="only if this is not the usual route for this dosage form")
]
Lasting: TypeAlias = Annotated[
    bool, Says(help="long-term treatment: it continues until somebody stops it")
]
IsCourse: TypeAlias = Annotated[
    bool, Says(help="a course of treatment: it ends after its last day")
]
SkinTested: TypeAlias = Annotated[
    SkinTest | None,
    Says(
        help=(
            "the skin test result; a positive result counts as an allergy and stops the "
            "prescription"
        )
    ),
]
AddedTo: TypeAlias = Annotated[
    str, Says(help="the infusion that this medicine is mixed into", limit=200)
]
InVisit: TypeAlias = Annotated[
    str, Says(help="the reference number of the visit at which the medicine is given", limit=64)
]


def asked_for(
    medicine: str, dose: str, times: int, days: int, quantity: int, lot: str = ""
) -> MedicationOrder:
    """The order of a command's arguments, in which 0 and an empty text say nothing."""
    return MedicationOrder(
        medicine=medicine,
        dose=dose or None,
        times=times,
        days=days,
        amount=quantity or None,
        lot=lot,
    )


def with_options(
    order: MedicationOrder,
    frequency: Frequency | None,
    evening: str,
    route: Route | None,
    *,
    lasting: bool,
    course: bool,
    added_to: str = "",
) -> MedicationOrder:
    """An order with these arguments. Raises ``Invalid`` if it is both lasting and a course."""
    if lasting and course:
        raise Invalid.of("course", "choose either long-term treatment or a course, not both")
    return replace(
        order,
        frequency=frequency or "",
        evening_dose=evening or None,
        route=route or "",
        lasting=lasting if lasting or course else None,
        added_to=added_to,
    )


Named: TypeAlias = Annotated[
    str, Says(help="the medicine's name or code, as shown by `medicines list`", limit=200)
]
Dose: TypeAlias = Annotated[str, Says(help="amount in one dose: 2, 1/2, 500 mg or 8 IU", limit=40)]
Times: TypeAlias = Annotated[int, Says(help="how many times a day", limit=24)]
Days: TypeAlias = Annotated[int, Says(help="the number of days", limit=366)]
Quantity: TypeAlias = Annotated[
    int, Says(help="the total amount, if it cannot be worked out from the dose", limit=1_000_000)
]
Lot: TypeAlias = Annotated[str, Says(help="as printed on the pack", limit=20)]
