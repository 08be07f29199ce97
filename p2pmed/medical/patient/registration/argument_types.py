"""The arguments of the operations that register and correct."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, TypeAlias

from p2pmed.functions.argument_types import Resource as ResourceFile
from p2pmed.functions.function import Says
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.patient.disputes import DisputeId
from p2pmed.medical.patient.registration.given_records import new_person as new_person

if TYPE_CHECKING:
    pass

PatientFile: TypeAlias = Annotated[
    bytes | None,
    ResourceFile,
    Says(help="the patient as FHIR data (JSON); or fill in the other fields instead"),
]
ClockBehind: TypeAlias = Annotated[
    bool, Says(help="the date is right, and this computer's clock is wrong")
]
Compared: TypeAlias = Annotated[
    bool, Says(help="I have checked the similar patients here: this is a different person")
]
OpenDetails: TypeAlias = Annotated[
    OneOrMore[str],
    Says(
        help="a text that should stay visible in the personal details, although it "
        "mentions something confidential",
        items=32,
    ),
]
Settled: TypeAlias = Annotated[
    DisputeId, Says(help="the reference number of the dispute that this settles")
]
