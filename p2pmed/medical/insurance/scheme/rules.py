"""A scheme's transactions as rows. Implements ``spec/insurance.md``, section 1.

Rule: each is a fact that counts in any order and in every ledger, so the state is the same whatever
arrives first. Whose word counts for what is decided by the readers (``book.py``), since the ledger
cannot see into a claim.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, Any, Final, TypeAlias

import msgspec
from msgspec.structs import replace

from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import refuse_named_patient
from p2pmed.kinds.entry_ids import EntryId, OptionalEntryId, UndoneEntryId
from p2pmed.kinds.fields import Amount, CodeText, Day, Pseudonym
from p2pmed.kinds.published_tables import Offers
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import NotSealed, TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.insurance.scheme.claim_answers import Order
from p2pmed.medical.insurance.scheme.claim_prices import Bill, Use
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.traits import ReadersChange, SealedFor
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.extracts import EXTRACTED_BYTES_MAX, Addressed, Extract, address, extract_kind
from p2pmed.mesh.successors import acts_as_device, continued, with_successors
from p2pmed.wire.codec import ERASABLE, Bytes16, Bytes32, Labelled, Text, Wire
from p2pmed.wire.compressed_tables import TABLE_BYTES_MAX
from p2pmed.wire.hashing import hash_bytes

# --- a scheme's transactions, and what is sealed in them. None names a patient's record -------

MEMBERS_MAX: Final = 40
READERS_MAX: Final = 24
PLACES_MAX: Final = 64

Sealed: TypeAlias = Annotated[bytes, msgspec.Meta(max_length=32 * 1024)]
ReaderKeys: TypeAlias = Annotated[
    tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=READERS_MAX)
]


class Insured(Wire):
    """Somebody who joins a policy."""

    name: Pseudonym
    door: Annotated[bytes, msgspec.Meta(max_length=256)]
    """The family's key, locked under the member's."""
    child: Annotated[bytes, msgspec.Meta(max_length=256)]
    """``Age``, locked under the family's key."""
    told: WrappedKeys
    """The family's key and the member's key for tags, for the insurer."""


Members: TypeAlias = Annotated[tuple[Insured, ...], msgspec.Meta(max_length=MEMBERS_MAX)]


class Age(Labelled):
    """Tells a child's age in years, and only where the premium depends on it."""

    label = "Age"

    adult_from: Day
    """Periods that begin before this day cost a child's premium."""


class Award(Labelled):
    """What an arbiter orders the insurer to owe for a claim, in all."""

    label = "Award"

    amount: Amount


class SchemeProduct(Wire):
    """``scheme.product``: the insurer offers these terms."""

    terms: Annotated[bytes, msgspec.Meta(max_length=TABLE_BYTES_MAX)]


class SchemeAgree(Wire):
    """``scheme.agree``: the author's place signs a product."""

    product: EntryId


class SchemePolicy(Wire):
    """``scheme.policy``: a family is enrolled, or renews."""

    family: Bytes16
    product: EntryId
    enrolled: Day
    start: Day
    members: Members


class SchemeMember(Wire):
    """``scheme.member``: people join a policy on a day, or leave it after that day."""

    family: Bytes16
    policy: EntryId
    day: Day
    joins: Members = ()
    leaves: Annotated[tuple[Pseudonym, ...], msgspec.Meta(max_length=MEMBERS_MAX)] = ()


class SchemePremium(Wire):
    """``scheme.premium``: money was received for a policy, or paid back."""

    family: Bytes16
    policy: EntryId
    day: Day
    amount: Annotated[int, msgspec.Meta(ge=-(2**53), le=2**53)]
    receipt: CodeText


class SchemeStanding(Wire):
    """``scheme.standing``: the insurer accepts an underpaid policy from a day, or ends one."""

    family: Bytes16
    policy: EntryId
    day: Day
    ends: bool


class Claimed(Labelled):
    """The sealed part of a claim."""

    label = "Claimed"

    product: Bytes32
    bill: Bill
    patient_pays: Annotated[int, msgspec.Meta(ge=0)]
    """What the patient was told."""
    family_key: Bytes32
    """With ``tag_key``, it lets every reader repeat the calculation."""
    tag_key: Bytes32
    closed: bool = False
    """Whether a line tells a secret of the record."""


class Taken(Labelled):
    """What a claim takes of the family's limits; nothing once it is reversed."""

    label = "Taken"

    use: Use | None


class Sums(Labelled):
    """What a provider's books need of a decision. It says nothing of the care."""

    label = "Sums"

    product: Bytes32
    calculation: int
    day: Day
    owed: Amount
    reserve: Amount


class Kept(Wire):
    """A claim's key and the record's pseudonym for one device; erased with the patient."""

    grantee: Bytes16
    wrapped: Annotated[bytes, msgspec.Meta(max_length=256, extra=ERASABLE)]


class SchemeClaim(Wire):
    """``scheme.claim``: a provider asks to be paid."""

    family: Bytes16
    insurer: Bytes32
    told: ReaderKeys
    """The claim's key for the insurer, and the key of its ``Sums`` for the facility."""
    door: Annotated[bytes, msgspec.Meta(max_length=256)]
    """The same, locked under the member's key; random bytes if a line tells a secret."""
    claimed: Sealed
    taken: Sealed
    kept: Annotated[tuple[Kept, ...], msgspec.Meta(max_length=READERS_MAX)] = ()
    """For the facility. The ledger's state has no copy of it."""


class SchemeWithdraw(Wire):
    """``scheme.withdraw``: its provider takes a claim back."""

    family: Bytes16
    claim: UndoneEntryId


class SchemeSettle(Wire):
    """``scheme.settle``: the insurer decides about a claim."""

    family: Bytes16
    claim: EntryId
    turn: Annotated[int, msgspec.Meta(ge=0, le=2**31)]
    """How many decisions about the family's claims came before."""
    because: OptionalEntryId
    decision: Sealed
    taken: Sealed
    sums: Annotated[bytes, msgspec.Meta(max_length=256)] = b""
    to: Annotated[tuple[Text, ...], msgspec.Meta(max_length=PLACES_MAX)] = ()
    """The places that have enrolled or treated the family."""


class SchemeExtract(Extract):
    """``scheme.extract``: a village's copy of a decision about a family that it treats."""


class SchemeReport(Wire):
    """``scheme.report``: a place has claimed all care up to a day, or is no longer waited for."""

    place: Text
    day: Day


class SchemeShow(Wire):
    """``scheme.show``: further readers are given a claim's key."""

    claim: EntryId
    told: ReaderKeys


# --- the rules --------------------------------------------------------------------------------

INSURERS: Final = role_texts(Role.INSURER)


class By(Wire):
    """Who wrote something, where, and when."""

    author: Bytes32
    place: Text
    hlc: int


class Fact[BodyT: Wire](Wire):
    """A transaction's body, with its author."""

    by: By
    body: BodyT


class ProductRow(Fact[SchemeProduct]):
    """Key: id."""


class PolicyRow(Fact[SchemePolicy]):
    """Key: family + id."""


class MemberRow(Fact[SchemeMember]):
    """Key: family + id."""


class PremiumRow(Fact[SchemePremium]):
    """Key: family + id."""


class SchemeStatusRow(Fact[SchemeStanding]):
    """Key: family + id."""


class ClaimRow(Fact[SchemeClaim]):
    """Key: family + id."""


class SettleRow(Fact[SchemeSettle]):
    """Key: family + id."""


class ShowRow(Fact[SchemeShow]):
    """Key: claim + id."""


class Head(Wire):
    """What every member can read of a claim. Key: its id."""

    family: Bytes16
    insurer: Bytes32
    provider: Text
    author: Bytes32
    hlc: int


class OrderRow(Wire):
    """What the insurer has to do about a claim. Key: family + claim + id."""

    order: Order
    hlc: int
    """Of a claim's orders, the last counts."""
    locked: bytes = b""
    """An ``Award``, locked under the claim's key."""
    place: Text | None = None
    """Of a withdrawal, the place that wrote it; ``None`` for an arbiter's order."""


class DayRow(Wire):
    """A day, or just a mark."""

    day: Day = 0


def _is_agreed(view: Readable, product: bytes) -> bool:
    return any(AGREED.scan(view, product))


PRODUCTS: Final = Offers(
    "scheme_product", ProductRow, b"Ip", lambda e: e.by.author, _is_agreed, with_successors
)
AGREED: Final = Table("scheme_agreed", DayRow, b"Ia")
"""Key: product + place."""
POLICIES: Final = Table("scheme_policy", PolicyRow, b"Io")
MEMBERS: Final = Table("scheme_member", MemberRow, b"Im")
NAMES: Final = Table("scheme_name", DayRow, b"In")
"""Key: a member's pseudonym + family."""
PREMIUMS: Final = Table("scheme_premium", PremiumRow, b"Iu")
RECEIPTS: Final = Table("scheme_receipt", DayRow, b"Iv")
"""Key: hash of place and number + family."""
STATUS_ROWS: Final = Table("scheme_standing", SchemeStatusRow, b"Ig")
CLAIMS: Final = Table("scheme_claim", ClaimRow, b"Ic")
HEADS: Final = Table("scheme_head", Head, b"Ih")
OPEN: Final = Table("scheme_open", Head, b"Ie")
"""The heads of claims without a decision."""
_SIGNED: Final = Table("scheme_signed", DayRow, b"Ii")
"""Key: claim + the device that decided about it, perhaps before the claim came."""
SETTLEMENT_TABLE: Final = Table("scheme_settled", SettleRow, b"Is")
ORDERS: Final = Table("scheme_order", OrderRow, b"Id")
_DISPUTED: Final = Table("scheme_disputed", DayRow, b"Ix")
"""Key: claim + dispute + one byte, 0 for its beginning and 1 for its end."""
SHOWN: Final = Table("scheme_shown", ShowRow, b"Iw")
REPORTED: Final = Table("scheme_reported", DayRow, b"Ir")
"""Key: the insurer that no longer waits, or ``ITSELF`` + place."""
ITSELF: Final = bytes(32)


def claim_head(state: Readable, claim: bytes) -> Head | None:
    """Who the parties of a claim are."""
    return HEADS.get(state, claim)


def order(
    view: View, claim: bytes, decision: bytes, what: Order, *, hlc: int, locked: bytes = b""
) -> None:
    """Oblige the insurer to carry out an arbiter's decision, in place of any with a lower ``hlc``.

    The caller checks who may decide. ``locked`` is from ``SchemeBook.lock_award``.
    """
    head = claim_head(view, claim)
    if head is not None:
        ORDERS.put(view, OrderRow(what, hlc, locked), head.family, claim, decision)


def note_dispute(view: View, claim: bytes, dispute: bytes, *, has_ended: bool) -> None:
    """Note that a dispute about what the insurer pays has begun, or ended."""
    _DISPUTED.put(view, DayRow(), claim, dispute, bytes([has_ended]))


def is_disputed(state: Readable, claim: bytes) -> bool:
    """Whether such a dispute is going on."""
    last = {key[:-1]: key[-1] for key, _ in _DISPUTED.scan(state, claim)}
    return not all(last.values())


def is_arbitrated(state: Readable, family: bytes, claim: bytes) -> bool:
    """Whether arbiters have decided a claim, so that no party changes it alone."""
    return any(row.place is None for _, row in ORDERS.scan(state, family + claim))


def last_orders(state: Readable, family: bytes = b"") -> dict[bytes, tuple[bytes, OrderRow]]:
    """By claim, of one family or of all: its last order, or else withdrawal, with the id."""
    found, rows = {}, ORDERS.scan(state, family)
    for key, row in sorted(rows, key=lambda e: (e[1].place is None, e[1].hlc, e[0])):
        claim, head = key[-64:-32], claim_head(state, key[-64:-32])
        if head is None or head.family != family + key[:-64]:
            continue
        if row.place in (None, head.provider) or is_at_facility(state, row.place, head.provider):
            found[claim] = key[-32:], row
    return found


def receipt_key(place: str, number: str) -> bytes:
    """A receipt's number is used once at a place."""
    return hash_bytes(f"{place}\n{number.casefold()}".encode())


def insurer_of(state: Readable, device: bytes) -> bytes:
    """The key under which a device publishes products. Families' numbers are derived from it."""

    def has_product(key: bytes) -> bool:
        return any(row.by.author == key for _, row in PRODUCTS.scan(state))

    return continued(state, device, has_product)


def _by(act: Act[Any]) -> By:
    return By(author=act.entry.author, place=act.member.place, hlc=act.entry.envelope.hlc)


def _kept(table: Table[Any]) -> Callable[[Act[Any], View], None]:
    """Keeps a body under its family."""

    def apply(act: Act[Any], view: View) -> None:
        table.put(view, table.row(_by(act), act.body), act.body.family, act.entry.id)

    return apply


def _product(act: Act[SchemeProduct], view: View) -> None:
    by = replace(_by(act), author=insurer_of(view, act.entry.author))
    PRODUCTS.put(view, ProductRow(by, act.body), act.entry.id)


def _agree(act: Act[SchemeAgree], view: View) -> None:
    AGREED.put(view, DayRow(), act.body.product, act.member.place.encode())


def _policy(act: Act[SchemePolicy], view: View) -> None:
    _kept(POLICIES)(act, view)
    for each in act.body.members:
        NAMES.put(view, DayRow(), each.name, act.body.family)


def _member(act: Act[SchemeMember], view: View) -> None:
    _kept(MEMBERS)(act, view)
    for each in act.body.joins:
        NAMES.put(view, DayRow(), each.name, act.body.family)


def _premium(act: Act[SchemePremium], view: View) -> None:
    _kept(PREMIUMS)(act, view)
    RECEIPTS.put(view, DayRow(), receipt_key(act.member.place, act.body.receipt), act.body.family)


def _claim(act: Act[SchemeClaim], view: View) -> None:
    body, by = replace(act.body, kept=()), _by(act)
    CLAIMS.put(view, ClaimRow(by, body), body.family, act.entry.id)
    head = Head(body.family, body.insurer, by.place, by.author, by.hlc)
    HEADS.put(view, head, act.entry.id)
    if all(_SIGNED.get(view, act.entry.id, e) is None for e in with_successors(view, body.insurer)):
        OPEN.put(view, head, act.entry.id)


def _check_settle(act: Act[SchemeSettle], view: View) -> Checked:
    return (
        Rejection.MALFORMED
        if len(act.entry.raw) > EXTRACTED_BYTES_MAX
        else refuse_named_patient(act, view)
    )


def _settle(act: Act[SchemeSettle], view: View) -> None:
    """A place that is new to the family gets the decisions before this one, too."""
    rows = SETTLEMENT_TABLE.scan(view, act.body.family) if len(act.body.to) > 1 else ()
    earlier = [
        (key, row.body.to)
        for key, row in rows
        if acts_as_device(view, act.entry.author, row.by.author)
    ]
    new = [place for place in act.body.to if all(place not in to for _, to in earlier)]
    for key, _ in earlier:
        address(view, act.entry, new, Addressed(key))
    address(view, act.entry, act.body.to)
    _keep_decision(act, view)


def _keep_decision(act: Act[SchemeSettle], view: View, note: bytes = b"") -> None:
    _kept(SETTLEMENT_TABLE)(act, view)
    _SIGNED.put(view, DayRow(), act.body.claim, act.entry.author)
    head = OPEN.get(view, act.body.claim)
    if head and acts_as_device(view, act.entry.author, head.insurer):
        OPEN.delete(view, act.body.claim)


def _withdraw(act: Act[SchemeWithdraw], view: View) -> None:
    row = OrderRow(Order.REVERSE, act.entry.envelope.hlc, place=act.member.place)
    ORDERS.put(view, row, act.body.family, act.body.claim, act.entry.id)


def _check_report(act: Act[SchemeReport], view: View) -> Checked:
    is_party = act.body.place == act.member.place or not INSURERS.isdisjoint(act.member.roles)
    return refuse_named_patient(act, view) if is_party else Rejection.NOT_THE_PARTY


def _report(act: Act[SchemeReport], view: View) -> None:
    is_own = act.body.place == act.member.place and not CARE_ROLES.isdisjoint(act.member.roles)
    key = ITSELF if is_own else act.entry.author, act.body.place.encode()
    before = REPORTED.get(view, *key)
    REPORTED.put(view, DayRow(max(act.body.day, before.day if before else 0)), *key)


def families_named(state: Readable, name: bytes) -> list[bytes]:
    """The families in which somebody is or was insured under this member's name."""
    return [family for family, _ in NAMES.scan(state, name)]


def _with_members(body: SchemePolicy | SchemeMember) -> list[bytes]:
    joining = body.members if isinstance(body, SchemePolicy) else body.joins
    return [body.family, *(each.name for each in joining)]


def _shown_to(body: SchemeShow, state: Readable) -> list[bytes]:
    return [each.grantee for each in body.told]


def _show(act: Act[SchemeShow], view: View) -> None:
    SHOWN.put(view, ShowRow(_by(act), act.body), act.body.claim, act.entry.id)


def _kind(
    name: str,
    body: type[Wire],
    apply: Callable[[Act[Any], View], None],
    authors: frozenset[str],
    rules: str,
    **more: Any,
) -> Kind[Any]:
    return Kind(
        name=f"scheme.{name}",
        body=body,
        apply=apply,
        ordered=False,
        everywhere=True,
        roles=authors,
        since=6,
        rules=f"It names no patient's record. {rules}",
        **{"check": refuse_named_patient, **more},
    )


_BOTH: Final = CARE_ROLES | INSURERS
_OF_PARTY: Final = "Readers heed it from the insurer, or from a place that signed the product."
_OF_FAMILY: Final = Concerns(
    reach=EntryReach.INVOLVED, public_from=INSURERS, topics=lambda body: [body.family]
)
_OF_MEMBERS: Final = Concerns(reach=EntryReach.INVOLVED, public_from=INSURERS, topics=_with_members)
_OF_INSURER: Final = "Readers heed it from the family's insurer."
_SETTLE: Final = _kind(
    "settle",
    SchemeSettle,
    _settle,
    INSURERS,
    _OF_INSURER,
    check=_check_settle,
    concerns=Concerns(extract=SchemeExtract, apply_alone=_keep_decision),
    traits=(SealedFor.NAMED, TransactionTrait.READ_TO_LOOK_BACK),
)
KINDS: Final[tuple[Kind[Any], ...]] = (
    _kind(
        "product",
        SchemeProduct,
        _product,
        INSURERS,
        "It counts at the places that sign it.",
        traits=(NotSealed.PUBLIC,),
    ),
    _kind("agree", SchemeAgree, _agree, CARE_ROLES, "Readers heed it from a place in the product."),
    _kind(
        "policy",
        SchemePolicy,
        _policy,
        _BOTH,
        _OF_PARTY,
        concerns=_OF_MEMBERS,
        traits=(SealedFor.FACILITY,),
    ),
    _kind(
        "member",
        SchemeMember,
        _member,
        _BOTH,
        _OF_PARTY,
        concerns=_OF_MEMBERS,
        traits=(SealedFor.FACILITY,),
    ),
    _kind("premium", SchemePremium, _premium, _BOTH, _OF_PARTY, concerns=_OF_FAMILY),
    _kind("standing", SchemeStanding, _kept(STATUS_ROWS), INSURERS, _OF_INSURER),
    _kind(
        "claim",
        SchemeClaim,
        _claim,
        CARE_ROLES,
        "Its lines and amounts are sealed; its subject is a name that the patient's keys give.",
        scope="claim",
        title="claim on an insurance",
        check=lambda action, view: None,
        concerns=_OF_FAMILY,
        traits=(SealedFor.ADMITTED, TransactionTrait.READ_TO_LOOK_BACK),
    ),
    _kind(
        "withdraw",
        SchemeWithdraw,
        _withdraw,
        CARE_ROLES,
        "Readers heed it from the provider.",
        concerns=_OF_FAMILY,
    ),
    _SETTLE,
    extract_kind("scheme.extract", SchemeExtract, [_SETTLE], SealedFor.NAMED),
    _kind(
        "report",
        SchemeReport,
        _report,
        _BOTH,
        "Refused `not_the_party` for another place, unless the author is an insurer.",
        check=_check_report,
    ),
    _kind(
        "show",
        SchemeShow,
        _show,
        frozenset(),
        "Only a reader of the claim has its key.",
        concerns=Concerns(reach=EntryReach.INVOLVED, readers=_shown_to),
        traits=(SealedFor.ADMITTED, ReadersChange.SHARED),
    ),
)
