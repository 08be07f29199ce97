"""The topics that a county answers (``mesh/questions.py``), and those of a patient's record."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from p2pmed.functions.hooks import load
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.record.access.lent_records import LATE_DAYS
from p2pmed.medical.record.cards import NUMBERS, cards_of, fallback_number
from p2pmed.medical.record.consent import Purpose, patient_grants
from p2pmed.medical.record.delegation import DELEGATIONS
from p2pmed.medical.record.gap_interview import INTERVIEW, gaps_asked_about
from p2pmed.medical.record.links import linked_pseudonyms, links_of
from p2pmed.medical.record.patients import REGISTRATION_PURPOSE, patient_row
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.mesh.competence import flag_of
from p2pmed.mesh.questions import QuestionState, Topic

_CARE: Final = (REGISTRATION_PURPOSE, Purpose.TREATMENT)
"""Of the grants by which a place may add to a record."""
_TOPICS: Final = {
    "patient": "p2pmed.medical.runtime.topics:look_up_patient",
    "names": "p2pmed.medical.runtime.topics:look_up_names",
    "wards": "p2pmed.medical.runtime.topics:look_up_wards",
    "pack": "p2pmed.medical.supply.drugs.county_lookups:look_up_pack",
    "lot": "p2pmed.medical.supply.drugs.county_lookups:look_up_lot",
    "box": "p2pmed.medical.supply.drugs.county_lookups:look_up_box",
    "prices": "p2pmed.medical.supply.prices.service:look_up_prices",
    "equipment": "p2pmed.medical.supply.equipment.service:look_up_device",
    "prescription": "p2pmed.medical.care.prescriptions.abroad:look_up_prescription",
    "hold": "p2pmed.medical.care.prescriptions.abroad:look_up_hold",
    "certificate": "p2pmed.medical.care.certificates.withdrawals:look_up_certificate",
    "receipt": "p2pmed.medical.insurance.cashier.service:look_up_receipt",
    "practitioner": "p2pmed.medical.oversight.qualifications.service:look_up_practitioner",
}


def topic(name: str) -> Topic | None:
    """The lookup of this name; its module is loaded at the first question."""
    found: Topic | None = load(_TOPICS[name]) if name in _TOPICS else None
    return found


def look_up_patient(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """A person's record under all linked pseudonyms, with her cards and who may write in it."""
    [patient], state = arguments, lookup.state
    _asked_again(lookup, names := linked_pseudonyms(state, patient))
    for name in names:
        _subject(lookup, name)
        links_of(state, name)
        for card in cards_of(state, name):
            NUMBERS.get(state, int(fallback_number(card)).to_bytes(4, "big"), card)
        row = patient_row(state, name)
        # Without a row, a lost device may have registered her, too late to count.
        for author in [row.author] if row else sorted(lookup.revoked_authors(name)):
            lookup.concerns(place := lookup.place_of(author))
            lookup.could_write(place, name, _written(lookup, row.entry) if row else 0)
        for grant in patient_grants(state, name):
            if not grant.row.revoked and grant.row.purpose in _CARE:
                lookup.concerns(lookup.place_with(grant.row.grantee), grant.row.until)
        if lookup.has_gaps:
            _note_writers(lookup, name)


def look_up_wards(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """The records whose pseudonyms begin with some bytes, and for which a key is a guardian's."""
    guardian, first = arguments
    if len(first) < 2:
        raise ValueError(len(first))
    rows = DELEGATIONS.scan(lookup.unrecorded, first)
    for ward in sorted({(first + rest)[:16] for rest, row in rows if row.sign_key == guardian}):
        look_up_patient(lookup, [ward])


def _note_writers(lookup: QuestionState, patient: bytes) -> None:
    """Note when each place could write by a grant or a referral, also by one that has ended."""
    for grant in patient_grants(lookup.unrecorded, patient):
        if (row := grant.row).purpose in (*_CARE, Purpose.EMERGENCY):
            revoked = _revoked(lookup, patient, grant.id) if row.revoked else 0
            since, until = max(row.since, _written(lookup, row.entry)), _first(row.until, revoked)
            lookup.could_write(lookup.place_with(row.grantee), patient, since, until)
    for name, sent in REFERRAL_TABLE.scan(lookup.unrecorded, patient):
        ended = _first(sent.until, _written(lookup, sent.closed) if sent.closed else 0)
        until = ended + LATE_DAYS * DAY_MS if ended else 0  # late results still go back with it
        lookup.could_write(sent.to, patient, _written(lookup, name), until)


def _first(*ends_ms: int) -> int:
    return min(filter(None, ends_ms), default=0)


def _revoked(lookup: QuestionState, patient: bytes, grant: bytes) -> int:
    """When a grant was revoked. If it fell with a card or another grant: when at the latest."""
    endings = [
        (e.envelope.wall, getattr(body, "grant", b"")) for e, body in lookup.endings(patient)
    ]
    own = _first(*(time for time, named in endings if named == grant))
    return own or max((time for time, _ in endings), default=0)


def _asked_again(lookup: QuestionState, names: Iterable[bytes]) -> None:
    """Older rules cannot record that she was asked, so under them anybody's new work counts."""
    if lookup.knows(INTERVIEW):
        lookup.dealt_with(gaps_asked_about(lookup.unrecorded, names))


def _written(lookup: QuestionState, entry_id: bytes) -> int:
    entry, _ = lookup.find(entry_id)
    return entry.envelope.wall if entry else 0


def look_up_names(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """What stands under names that a patient's keys give: prescriptions, packs, appointments."""
    for name in arguments:
        _subject(lookup, name)


def _subject(lookup: QuestionState, subject: bytes) -> None:
    """A subject's transactions, and those of their rows that are about nothing else."""
    entries = lookup.about(subject)
    own = {subject, *(each.id for each in entries)}
    for entry in entries:
        if flag_of(lookup.unrecorded, entry.id):
            flag_of(lookup.state, entry.id)
        for key in (each for each in lookup.written_by(entry) if each[:1].isalpha()):
            if any(
                name in key for name in own.intersection((subject, entry.id, *entry.envelope.refs))
            ):
                lookup.state.get(key)
