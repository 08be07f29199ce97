"""What ``node.scheme`` answers. Money is in minor units; ``JudgedClaim`` is in
``claim_answers.py``."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.insurance.scheme.claim_answers import JudgedClaim, JudgedLine
from p2pmed.values import Redacted, Value


class Offer(Value, kw_only=True):
    """One version of a product."""

    product: bytes
    code: str
    """The product's code."""
    name: str
    """The product's name."""
    version: int
    insurer: str
    """The insurer's name."""
    currency: str
    items: int
    """How many items it covers."""
    signed: tuple[str, ...]
    """Who has signed it."""
    unsigned: tuple[str, ...]
    """Places that it names, and that have not signed it."""


class Offers(Value, kw_only=True):
    """All products."""

    products: tuple[Offer, ...]


class Offered(Written, kw_only=True):
    """A product was published."""

    named = "product"
    items: int
    """How many items it covers."""
    left_out: IgnoredContent | None


class Changed(Value, kw_only=True):
    """A claim for which another product would pay another amount."""

    claim: bytes
    day: str
    paid: int
    """What was paid, in minor units."""
    would_pay: int
    """What the other product would pay, in minor units."""
    why: tuple[str, ...]
    """The reasons, a sentence each."""


class Tried(Value, kw_only=True):
    """What a product would have paid for the claims that this device reads."""

    claims: int
    """How many claims were tried."""
    currency: str
    paid: int
    """What was paid for them, in minor units."""
    would_pay: int
    """What this product would pay, in minor units."""
    unknown: int
    """Claims that did not tell an age or a sex which this product asks for."""
    changed: tuple[Changed, ...]


class Left(Value, kw_only=True):
    """What is left of one limit."""

    what: str
    """``ceiling``, ``deductible``, ``copayment`` or ``cap``."""
    per: str
    """Whether the limit applies to each ``treatment``, ``person`` or ``family``."""
    about: str
    """The care, class and level to which it is limited; empty for all."""
    whole: int
    """The whole limit, before any claim."""
    left: int
    """After all claims that this device knows, open ones too."""
    certain: int | None = None
    """Of a ceiling: how much of ``left`` this place can promise without hearing from others."""


class Insurance(Redacted, kw_only=True):
    """One policy, as one of its members has it today."""

    policy: bytes
    product: bytes
    name: str
    """The product's name."""
    insurer: str
    """The insurer's name."""
    currency: str
    start: str
    """The first day of cover."""
    end: str
    """The last day of cover."""
    members: int
    """How many members it has now."""
    covered: bool
    """Whether the member is covered today."""
    why: str
    """Why the member is not covered today."""
    premium: int
    """The premium that is due, in minor units."""
    paid: int
    """What was paid of it."""
    left: tuple[Left, ...]
    has_left: bool = False
    """The member is no longer on it, or it was taken back."""


class Covered(NotedAnswer, Redacted, kw_only=True):
    """A patient's present and coming policies, or else the last; and the claims."""

    policies: tuple[Insurance, ...]
    claims: tuple[JudgedClaim, ...]
    is_whole: bool = True
    """False while the county may have policies or premiums of hers that have not come here."""


class Enrolled(Written, kw_only=True):
    """A policy was written or changed."""

    start: str
    """The first day of cover."""
    end: str
    """The last day of cover."""
    members: int
    """How many members it has now."""
    premium: int
    """The premium that is due, in minor units."""
    paid: int
    """What was paid of it."""
    currency: str
    died: int = 0
    """How many members a renewal left out because they have died."""


class Unclaimed(Redacted, kw_only=True):
    """Something of the visit that is not in the claim."""

    name: str
    """The name of the medicine, test or service."""
    item: str
    """The item's code, if it has one."""
    why: str
    """Why it is not claimed."""
    amount: str = ""
    """How much was given, in the record's own unit. The insurer's part of it is 0."""
    product: str = ""
    """Its name without an amount or directions."""


class Quote(NotedAnswer, Redacted, kw_only=True):
    """What the insurer and the patient would pay."""

    product: bytes
    day: str
    currency: str
    lines: tuple[JudgedLine, ...]
    insurer_pays: int
    """The insurer's share, in minor units."""
    patient_pays: int
    """The patient's share, in minor units."""
    certain: bool
    """False if a place that is cut off may have used the same limit, or an exclusion waits."""
    unclaimed: tuple[Unclaimed, ...] = ()
    uncoded: int = 0
    """Entries of the visit that wait to be coded; a line or an exclusion may depend on them."""
    doubts: tuple[str, ...] = ()
    """A warning for each medicine that costs more in the claim than at this facility's price."""


class SignedProduct(Written, kw_only=True):
    """A product that was signed, or one of whose items was tied."""

    untied: tuple[tuple[str, str], ...]
    """Code and name of each item that is tied to no row of the catalogue and to no medicine."""


class Sent(Written, kw_only=True):
    """A claim was written."""

    named = "claim"
    quote: Quote


class Decided(Value, kw_only=True):
    """What the insurer has just signed."""

    claims: tuple[bytes, ...]
    """The ids of the claims that were decided."""
    owed: dict[str, int]
    """For these claims, by currency."""
    waiting: int
    """Claims that are not certain yet."""
    closed: int = 0
    """Claims that do not open here, or whose product has not arrived."""
    uncoded: tuple[bytes, ...] = ()
    """Those of ``claims`` with a diagnosis that waited to be coded, and may be excluded."""


class Listed(PatientsAnswer, Redacted, kw_only=True):
    """Claims."""

    claims: tuple[JudgedClaim, ...]
    undone: tuple[bytes, ...] = ()
    """Those of this facility that stand although their visit was undone."""
    changed: tuple[bytes, ...] | None = None
    """Those that no longer agree with their corrected visit; ``None`` if that was not compared."""


class ReviewedClaim(JudgedClaim, kw_only=True):
    """An insurance claim, with flags for whether its visit was since corrected or retracted.

    Only this facility's own claims are compared with the record.
    """

    is_undone: bool
    """Its visit was withdrawn or moved."""
    is_changed: bool
    """Its visit was corrected lately, and no longer agrees with it."""


class Shares(Value, kw_only=True):
    """A fund, divided among providers."""

    currency: str
    shares: dict[str, int]
    """The share of the fund in minor units, by provider."""


class PolicyLine(Value, kw_only=True):
    """A policy as its insurer knows it."""

    policy: bytes
    code: str
    """The product's code."""
    home: str
    """The family's home facility."""
    start: str
    """The first day of cover."""
    end: str
    """The last day of cover."""
    members: int
    """How many members it has now."""
    premium: int
    """The premium that is due, in minor units."""
    paid: int
    """What was paid of it."""
    currency: str
    accepted: bool
    """Whether the insurer has accepted it."""


class Policies(PatientsAnswer, kw_only=True):
    """An insurer's policies."""

    policies: tuple[PolicyLine, ...]


class Compared(Value, kw_only=True):
    """One line of a claim of openIMIS: as calculated here, and as it is stored there."""

    claim: int
    """The claim's ``ClaimID``."""
    item: str
    """The item's code."""
    reason: int
    """The rejection code calculated here."""
    amount: int
    """The amount calculated here."""
    their_reason: int | None
    """The rejection code that openIMIS has."""
    their_amount: int | None
    """The amount that openIMIS has."""
    same: bool | None
    """``None`` if openIMIS never judged it."""
    why: tuple[str, ...]
    """How the amount came about, a sentence each."""


class Loaded(Value, kw_only=True):
    """A scheme of openIMIS."""

    currency: str
    products: tuple[str, ...]
    """The codes of its products."""
    published: tuple[str, ...]
    """The codes of those that were published now."""
    lines: tuple[Compared, ...]
    without_lines: int
    """Claims that are old versions, or empty."""
    notes: tuple[str, ...]
