"""Which prescription is meant: its code from the sheet, or its number; and what may be read of it.

Rule: the code is enough where the ledger has not heard of the prescription yet. A code that a
device signed which may not prescribe is no prescription.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import INPUT_ERRORS, DecodeError, Invalid, NotFound
from p2pmed.functions.as_of import AsOf
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.prescriptions.bodies import (
    TAG_BYTES,
    PrescriptionGive,
    PrescriptionIssue,
    PrescriptionUndo,
)
from p2pmed.medical.care.prescriptions.contents import (
    PrescriptionContent,
    open_prescribed,
    unwrapped_key,
)
from p2pmed.medical.care.prescriptions.rows import (
    PRESCRIPTIONS,
    VOIDED,
    Facts,
    GivenRow,
    Terms,
    TermsRow,
    prescription_facts,
)
from p2pmed.medical.care.prescriptions.sheet import PREFIX, Scanned, parse_sheet, typed_number
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.sealed_body import SealBinding
from p2pmed.mesh.colleagues import facility_places
from p2pmed.mesh.county_requests import signed_thing
from p2pmed.mesh.membership import member, revocation_of
from p2pmed.mesh.places import signer_id
from p2pmed.mesh.qualifications import is_registered
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

PRESCRIBERS: Final = role_texts(Role.CLINIC, Role.HOSPITAL)
VERDICT: Final = b"verdict"
"""The key of a result in the county's answer."""
SCAN_IT: Final = "scan the code on the printed prescription: the code holds all its details"


class FoundPrescription(Redacted, kw_only=True):
    """A prescription as far as this device may read it."""

    id: bytes
    name: bytes
    """The subject of all that is written about it (16 bytes)."""
    by: bytes
    """The device that issued it."""
    terms: Terms
    key: bytes | None
    """``None``: neither was the sheet scanned, nor is it addressed to this place."""
    prescribed: PrescriptionContent | None
    facts: Facts
    """With the terms of the sheet where the ledger has none."""
    known: bool
    """Whether the ledger here has it."""


def _thing(desk: Desk, prescription: bytes, name: bytes, signer: bytes) -> Thing:
    thing = signed_thing(desk.state(), signer, name)
    return replace(thing, topic="prescription", arguments=(prescription, signer))


def thing_of(desk: Desk, found: FoundPrescription) -> Thing:
    """A prescription as the county is asked about it."""
    return replace(_thing(desk, found.id, found.name, found.by), secret=found.key or b"")


def as_of(desk: Desk, found: FoundPrescription) -> AsOf:
    """Whose word ``found`` is, and of which date."""
    thing = thing_of(desk, found)
    # What a lost computer of this place gave of it may be missing.
    return desk.asking.with_own_gaps(desk.asking.as_of(thing), thing)


async def find_shown(desk: Desk, text: str) -> FoundPrescription:
    """As ``find_prescription``, after a village has asked its county about it."""
    if text.strip().upper().startswith(PREFIX):
        sheet, signer = (scanned := _parsed(desk, text)).sheet, scanned.signer
        thing = _thing(desk, sheet.prescription, sheet.name, signer)
    else:
        thing = thing_of(desk, find_prescription(desk, text))
    await desk.asking.ask(thing, force=True)
    return find_prescription(desk, text)


def find_prescription(desk: Desk, text: str) -> FoundPrescription:
    """The one that ``text`` names: the code on its sheet, its number, or that of its transaction.

    Raises ``Invalid`` or ``NotFound``.
    """
    if text.strip().upper().startswith(PREFIX):
        scanned = _parsed(desk, text)
        thing = _thing(desk, scanned.sheet.prescription, scanned.sheet.name, scanned.signer)
        with desk.asking.reading(thing):
            return _scanned(desk, scanned, thing)
    known = (key for key, _ in PRESCRIPTIONS.scan(desk.state()))
    try:
        name = find_by_id_prefix(known, typed_number(text), "prescription", SCAN_IT)
    except NotFound:
        if desk.asking.holds_all():
            raise
        raise NotFound(
            "no prescription with this number is on this computer; another facility may have it",
            hint=SCAN_IT,
        ) from None
    return renewed(desk, opened(desk, name))


def _parsed(desk: Desk, text: str) -> Scanned:
    try:
        return parse_sheet(text, network=desk.network)
    except DecodeError as error:
        raise Invalid.of(
            "prescription", "{0}", error, hint="scan it again, or type the number beside the code"
        ) from None


def _scanned(desk: Desk, scanned: Scanned, thing: Thing) -> FoundPrescription:
    sheet, signer = scanned.sheet, member(desk.state(), scanned.signer)
    facts = prescription_facts(desk.state(), sheet.prescription)
    may = signer is not None and not PRESCRIBERS.isdisjoint(signer.roles)
    is_here = facts.row is not None and desk.find(sheet.prescription) is not None
    is_revoked = may and signer.revoked if signer else revocation_of(desk.state(), scanned.signer)
    if is_revoked and not is_here:
        _must_be_checked(desk, thing)
        raise Invalid.of(
            "prescription",
            "it was signed on a computer that was later blocked, and had not been "
            "confirmed by then",
            hint="do not dispense it; ask for a new prescription",
        )
    right = facts.row is None or facts.row.terms == sheet.terms
    listed = () if signer else desk.listed_places().values()
    vouched = (each.place for each in listed if signer_id(scanned.signer) in each.signers)
    place = signer.place if signer and may else next(vouched, None)
    if place is None and signer is None:
        _must_be_checked(desk, thing)
    if place is None or not right:
        raise Invalid.of(
            "prescription",
            "it was not signed by a known prescriber",
            hint=say("do not dispense it; ask {0}", sheet.prescribed.clinic or "the clinic"),
        )
    if is_here:
        return opened(desk, sheet.prescription, sheet.key)
    row = facts.row or TermsRow(terms=sheet.terms, by=scanned.signer, place=place)
    return FoundPrescription(
        id=sheet.prescription,
        name=sheet.name,
        by=row.by,
        terms=sheet.terms,
        key=sheet.key,
        prescribed=sheet.prescribed,
        facts=_completed(desk, replace(facts, row=row), sheet.name, sheet.key),
        known=facts.row is not None,
    )


def _must_be_checked(desk: Desk, thing: Thing) -> None:
    if not desk.asking.is_checked(thing):
        raise Invalid.of(
            "prescription",
            "the prescriber could not be checked, because the county has not answered",
            hint=(
                "do not dispense it until the county answers; if the county's program is too "
                "old, an administrator can use `p2pmed mesh hold all`"
            ),
            code="not-checked",
        )


def opened(desk: Desk, prescription: bytes, key: bytes | None = None) -> FoundPrescription:
    """A prescription that the ledger has, opened with ``key`` or by what was told to this place.

    Raises ``NotFound`` if its transaction is not here.
    """
    facts, entry = prescription_facts(desk.state(), prescription), desk.find(prescription)
    body = desk.body(entry) if entry is not None else None
    if facts.row is None or entry is None or not isinstance(body, PrescriptionIssue):
        raise NotFound.of("prescription", "it has not reached this computer yet", hint=SCAN_IT)
    name, written = entry.envelope.subject, [entry_id for entry_id, _ in facts.given]
    written += [facts.held.id] if facts.held else []
    bodies = [body, *(desk.body(each) for each in map(desk.find, written) if each is not None)]
    reported = [wrap for each in bodies for wrap in getattr(each, "told", ())]
    key = key or unwrapped_key(reported, desk.secrets(), network=desk.network, name=name)
    prescribed = None
    if key is not None:
        place = SealBinding(network=desk.network, patient=name, author=entry.author)
        try:
            prescribed = open_prescribed(body.sealed, key=key, place=place)
        except DecodeError:
            key = None
    return FoundPrescription(
        id=prescription,
        name=name,
        by=entry.author,
        terms=facts.row.terms,
        key=key,
        prescribed=prescribed,
        facts=_completed(desk, facts, name, key),
        known=True,
    )


def renewed(desk: Desk, found: FoundPrescription) -> FoundPrescription:
    """With what has become known since."""
    with desk.asking.reading(thing_of(desk, found)):
        facts = prescription_facts(desk.state(), found.id)
        facts = replace(facts, row=facts.row or found.facts.row)
        return replace(found, facts=_completed(desk, facts, found.name, found.key))


def void_tag(key: bytes) -> bytes:
    """What stands for the prescription with this key in a ``prescription.void``."""
    return labelled_digest("voided sheet", key)[:TAG_BYTES]


def is_voided(desk: Desk, facts: Facts) -> bool:
    """Whether a prescription that the ledger shows as open was cancelled with its visit."""
    with suppress(*INPUT_ERRORS):  # its entry may have been deleted here
        return bool(opened(desk, facts.id).facts.ended)
    return False


def _completed(desk: Desk, facts: Facts, name: bytes, key: bytes | None) -> Facts:
    """With what ended or was given, and has no row under the prescription's id."""
    return _with_voids(desk, _with_refused(desk, facts, name), key)


def _with_refused(desk: Desk, facts: Facts, name: bytes) -> Facts:
    """Count what a pharmacy gave before it heard that it may not: the patient has it."""
    if not is_registered(desk.state()):
        return facts
    bodies = [(entry, desk.body(entry)) for entry in desk.about(name)]
    undone = {body.given for _, body in bodies if isinstance(body, PrescriptionUndo)}
    given = dict(facts.written)
    for entry, body in bodies:
        if isinstance(body, PrescriptionGive) and body.prescription == facts.id:
            receipt, place = desk.receipt(entry.id), desk.describe(entry.author).place or ""
            has_left = not clinic_of(desk).is_own(entry.author) or receipt.verdict_here.applied
            is_new = entry.id not in given and entry.id not in undone
            if is_new and has_left and receipt.verdict.code.startswith("qualification"):
                given[entry.id] = GivenRow(entry.author, place, body.day, body.quantity, b"", b"")
    written = sorted(given.items(), key=lambda each: (each[1].day, each[0]))
    return replace(facts, written=tuple(written))


def _with_voids(desk: Desk, facts: Facts, key: bytes | None) -> Facts:
    if key is None or facts.row is None:
        return facts
    voids = VOIDED.scan(desk.state(), void_tag(key))
    own = [
        (name, row)
        for name, row in voids
        if facts.row.place in facility_places(desk.state(), row.place)
    ]
    return replace(facts, ended=(*facts.ended, *own))


def written_at(desk: Desk, entry_id: bytes) -> int:
    """Where a transaction stands in the order of writing; 0 if it is not here any more."""
    entry = desk.find(entry_id)
    return entry.envelope.hlc if entry is not None else 0


def is_taken_back(node: Records, entry: Entry) -> bool:
    """Whether this is a prescription that was cancelled, or a supply of one that was undone."""
    if entry.kind not in ("prescription.issue", "prescription.give"):
        return False
    facts = prescription_facts(node.state(), getattr(node.body(entry), "prescription", entry.id))
    if entry.id == facts.id:
        return any(row.cancelled for _, row in facts.ended)
    return any(name == entry.id and row.undone for name, row in facts.written)
