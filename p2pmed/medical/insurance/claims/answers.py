"""What the acts of insurance answer. Money is in the currency's minor unit."""

from __future__ import annotations

from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.desk import Device
from p2pmed.functions.notes import NotedAnswer
from p2pmed.values import Value

__all__ = [
    "AllClaims",
    "Claim",
    "ClaimOverview",
    "Claimed",
    "InsurancePolicy",
    "InsuranceProduct",
    "InsuredName",
    "Settled",
    "SettledLine",
]


class InsuredName(NotedAnswer):
    """How an insurer knows a patient."""

    name: bytes
    """The patient's pseudonym at this insurer."""


class Claimed(Written, kw_only=True):
    """A claim that was made, with its total."""

    named: ClassVar[str] = "claim"
    total: int
    """The sum claimed, in minor units."""
    currency: str


class SettledLine(Value):
    """A line of a claim, and what the rule gives for it."""

    item: str
    """The item's code."""
    quantity: int
    """How many units."""
    amount: int
    """What is claimed, in minor units."""
    allowed: int
    """What is allowed, in minor units."""
    reason: str | None
    """Why less is allowed."""


class Settled(Written, kw_only=True):
    """What the published rule gave for a claim."""

    allowed: int
    """The sum allowed, in minor units."""
    currency: str
    lines: tuple[SettledLine, ...]


class InsuranceProduct(Value):
    """A product as this node knows it."""

    product: bytes
    name: str
    """The product's name."""
    version: int
    insurer: Device
    """The device of the insurer that offers the product."""
    hospital: Device
    """The device of the hospital that must approve the product."""
    approved: bool
    """Whether it was approved."""
    ceiling: int
    """The most that a policy pays, in minor units."""
    currency: str


class InsurancePolicy(Value):
    """A policy, and what is left of its ceiling."""

    policy: bytes
    product: bytes
    members: tuple[bytes, ...]
    """The insured members' pseudonyms."""
    start: str
    """The first day of cover."""
    end: str
    """The last day of cover."""
    remaining: int
    """What is left of the ceiling, in minor units."""
    currency: str


class ClaimOverview(Value):
    """A claim as it stands."""

    claim: bytes
    patient: bytes
    by: Device
    policy: bytes
    encounters: tuple[bytes, ...]
    """The ids of the visits that it is for."""
    total: int
    """The sum claimed, in minor units."""
    currency: str
    adjudicated: bool
    """Whether it was decided."""
    allowed: int | None
    """The sum allowed, in minor units; ``None`` until it is decided."""
    level: str | None
    withdrawn: bool = False
    """Whether it was taken back: then nothing is paid."""


class Claim(ClaimOverview, kw_only=True):
    """One claim with its lines; before it is settled, with what the rule would give."""

    lines: tuple[SettledLine, ...]


class AllClaims(PatientsAnswer):
    """Everything about insurance that is known here."""

    products: tuple[InsuranceProduct, ...]
    policies: tuple[InsurancePolicy, ...]
    claims: tuple[ClaimOverview, ...]
