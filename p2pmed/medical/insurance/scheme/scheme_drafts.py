"""Builds the sealed transactions of a scheme: a member's entry, a claim, a decision."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from p2pmed.errors import NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.context import Records
from p2pmed.medical.insurance.scheme.book import KEY, NOBODY, SchemeBook
from p2pmed.medical.insurance.scheme.claim_prices import Case, Verdict
from p2pmed.medical.insurance.scheme.family import Family, Opened
from p2pmed.medical.insurance.scheme.family_claims import Step
from p2pmed.medical.insurance.scheme.rules import (
    PLACES_MAX,
    READERS_MAX,
    Age,
    Claimed,
    Insured,
    Kept,
    SchemeClaim,
    SchemeSettle,
    Sums,
    Taken,
)
from p2pmed.medical.insurance.scheme.scheme_keys import (
    SHORT_BYTES,
    Key,
    MemberKeys,
    family_of,
    lock,
    sums_key,
)
from p2pmed.medical.offices import office_holder
from p2pmed.medical.record.access.medicine_names import entries_under_names, open_category_keys
from p2pmed.medical.record.named_things import UnlinkableNameUse, next_unlinkable_names
from p2pmed.sentences import say


def _box(desk: Desk, device: bytes) -> bytes:
    row = office_holder(desk.state(), device)
    if row is None or row.revoked:
        raise NotFound(
            say("the insurer's computer is not known here, or was blocked"),
            hint="try again after the next exchange of records; if the insurer's "
            "computer was lost, it must be replaced first",
        )
    return row.box_key


def insured(
    desk: Desk,
    book: SchemeBook,
    insurer: bytes,
    family_key: bytes,
    keys: MemberKeys,
    adult_from: int = 0,
) -> Insured:
    """Somebody's entry in a policy."""
    family = family_of(family_key, insurer)
    return Insured(
        name=keys.name,
        door=lock(keys.key, Key(family_key), desk.entropy, SHORT_BYTES),
        child=lock(family_key, Age(adult_from), desk.entropy, SHORT_BYTES),
        told=book.wrap(_box(desk, insurer), family_key + keys.tag_key, family),
    )


def claim_name(node: Records, patient: bytes) -> bytes:
    """A subject that an erasure of the patient finds, and that nobody else can tell is theirs."""
    key = next(open_category_keys(node, patient, UnlinkableNameUse.CLAIM.category), None)
    if key is None:
        return node.desk.entropy.token(16)
    name = b""
    for name, entries in entries_under_names(
        node, key, patient, partial(next_unlinkable_names, UnlinkableNameUse.CLAIM)
    ):
        if not entries:
            return name
    return name  # all that an erasure looks at are used, so the last is used again


def claim(
    desk: Desk,
    book: SchemeBook,
    family: Family,
    keys: MemberKeys,
    case: Case,
    verdict: Verdict,
    *,
    patient: bytes = NOBODY,
    closed: bool = False,
) -> SchemeClaim:
    """A claim for the insurer, this facility, and the holders of the patient's key for insurance.

    One that is ``closed`` opens to the insurer and this device only.
    """
    key, own = desk.entropy.token(KEY), [_box(desk, desk.key)]
    own += [] if closed else desk.readers_at(own_place(desk))
    readers = list(dict.fromkeys(own))[: READERS_MAX - 1]
    reported = [book.wrap(_box(desk, family.insurer), key + NOBODY, family.id)]
    reported += [book.wrap(box, sums_key(key), family.id) for box in readers]
    kept = [book.wrap(box, key + patient, family.id) for box in readers if patient != NOBODY]
    claimed = Claimed(
        product=case.product.id,
        bill=case.bill,
        patient_pays=sum(each.patient for each in verdict.lines),
        family_key=family.key,
        tag_key=keys.tag_key,
        closed=closed,
    )
    door_key = desk.entropy.token(KEY) if closed else keys.key
    return SchemeClaim(
        family=family.id,
        insurer=family.insurer,
        told=tuple(reported),
        door=lock(door_key, Key(key), desk.entropy, SHORT_BYTES),
        claimed=lock(key, claimed, desk.entropy),
        taken=lock(family.key, Taken(verdict.use), desk.entropy),
        kept=tuple(Kept(each.grantee, each.wrapped) for each in kept),
    )


def settlements(
    desk: Desk, family: Family, opened: Sequence[Opened], steps: Iterable[Step]
) -> Iterator[SchemeSettle]:
    """The insurer's next decisions about a family's claims."""
    by_id = {each.id: each for each in opened}
    first = family.turns[-1][1].body.turn + 1 if family.turns else 0
    for round_number, step in enumerate(steps, first):
        claimed, key, made = by_id[step.claim].claimed, by_id[step.claim].key, step.decision
        sums = Sums(claimed.product, made.calculation, made.day, made.owed, made.reserve)
        yield SchemeSettle(
            family=family.id,
            claim=step.claim,
            turn=round_number,
            because=step.because,
            decision=lock(key, made, desk.entropy),
            taken=lock(family.key, Taken(step.use), desk.entropy),
            sums=lock(sums_key(key), sums, desk.entropy, 2 * SHORT_BYTES),
            to=tuple(dict.fromkeys((by_id[step.claim].row.by.place, *family.places)))[:PLACES_MAX],
        )
