"""Reported reactions in the patient's timeline.

A report names no patient, and nothing is written beside it that does: its name and its key derive
from a key of the patient, so whoever reads the record finds and opens it. Of a closed report they
learn only what every member knows, and only if it is serious: that still bars the next dose.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import count, takewhile
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError
from p2pmed.functions.hooks import Result, TimelineSource, Withdrawal
from p2pmed.functions.typed_lookups import day_text
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.vaccines.event_service import open_reaction, secret_in_reaction
from p2pmed.medical.care.vaccines.events import Reaction, VaccineEvent, events_in, voided_by
from p2pmed.medical.care.vaccines.schedule_service import VaccineStore, usual_vaccines
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.patient.chart import event_texts
from p2pmed.medical.record.access.ended_access import revoking, under_no
from p2pmed.medical.record.access.medicine_names import open_category_keys, restricted_category_keys
from p2pmed.medical.record.access.record_category import decide_entry_category
from p2pmed.medical.record.access.refiled_categories import filing_of, is_shut, opening_key
from p2pmed.medical.record.decided_entries import DecidedEntry, categorised_contents
from p2pmed.medical.record.keys.keyring import Category, CategoryKey
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import first_record_version
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference
from p2pmed.sentences import say
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

EVENT: Final = "vaccine.event"
DAY_MS: Final = 86_400_000


async def decided_reaction(
    node: Records, patient: bytes, reported: Reaction, dose: bytes
) -> DecidedEntry[Reaction]:
    """Decide a vaccine reaction report's privacy category from its text.

    Otherwise it inherits the restriction of an earlier report about the same ``dose``.
    """

    async def earlier() -> Category | None:
        return closed_before(node, patient, dose)

    return await decide_entry_category(
        node, patient, reported, typed=secret_in_reaction, inherited=earlier
    )


def next_secret(
    node: Records, patient: bytes, decided: DecidedEntry[Reaction]
) -> tuple[bytes, bytes]:
    """The key and the name of a patient's next report. Raises ``Denied``.

    A report waits for no card: without the key of its closed category, it gets a random one.
    """
    categorised_contents(decided)  # raises for an undecided report
    usual, taken = node.opener.ring(patient).current(Category.IMMUNIZATION), _reports(node)
    name = next(each for each in _names(usual, patient) if each not in taken)
    under = decided.key if decided.category else usual
    return _key_of(under, name) if under else node.desk.entropy.token(32), name


def dose_id(node: Records, patient: bytes, dose: bytes) -> bytes:
    """What the reports about a dose share, also after it is corrected; empty without a key."""
    salt = first_record_version(node.state(), dose)
    keys = open_category_keys(node, patient, Category.IMMUNIZATION)
    ids = [key.derive(salt=salt, info=b"p2pmed/1 reaction dose")[:16] for key in keys]
    used = {body.sealed.key_id for *_, body in reported(node, [patient])}
    return next((each for each in (*(e for e in ids if e in used), *ids)), b"")


class Report(Redacted, kw_only=True):
    """A report that this device could open."""

    entry: Entry
    body: VaccineEvent
    told: Reaction
    key: bytes
    closed_as: Category | None


def last_reported(node: Records, patient: bytes, dose: bytes) -> tuple[Report, str] | None:
    """The newest report about a dose that still counts, if it opens, and why any is serious."""
    about = dose_id(node, patient, dose)
    own = [
        (e, body) for _, e, body in valid_reactions(node, [patient]) if body.sealed.key_id == about
    ]
    own.sort(key=lambda each: each[0].envelope.hlc, reverse=True)
    report = _opened(node, patient, own[0][0]) if own else None
    return (report, next((e.serious for _, e in own if e.serious), "")) if report else None


def closed_before(node: Records, patient: bytes, dose: bytes) -> Category | None:
    """The closed category of an earlier report about ``dose``, which is a ``dose_id``."""
    for entry in _entries(node, patient):
        if _dose_of(node, entry) == dose and (report := _opened(node, patient, entry)):
            filing = filing_of(node, patient, entry)
            if (
                category := filing.category if filing else report.closed_as
            ) in RESTRICTED_CATEGORIES:
                return category
    return None


def _dose_of(node: Records, entry: Entry) -> bytes:
    return body.sealed.key_id if isinstance(body := node.body(entry), VaccineEvent) else b""


def _names(key: CategoryKey, patient: bytes) -> Iterator[bytes]:
    for number in count():
        salt = patient + number.to_bytes(4, "big")
        yield key.derive(salt=salt, info=b"p2pmed/1 reaction name")[:16]


def _key_of(under: CategoryKey, name: bytes) -> bytes:
    return under.derive(salt=name, info=b"p2pmed/1 reaction key")[:32]


def _own_key(node: Records, entry: Entry, under: CategoryKey) -> bytes:
    if isinstance(body := node.body(entry), VaccineEvent):
        with suppress(DecodeError):
            key = _key_of(under, body.name)
            open_reaction(body, key, network=node.network, author=entry.author)
            return key
    return b""


def _opened(node: Records, patient: bytes, entry: Entry) -> Report | None:
    if not isinstance(body := node.body(entry), VaccineEvent) or is_shut(node, patient, entry):
        return None
    keys = (
        *open_category_keys(node, patient, Category.IMMUNIZATION),
        *restricted_category_keys(node, patient),
    )
    tried = [(each.category, _key_of(each, body.name)) for each in keys]
    if opening := opening_key(node, patient, entry):
        tried = [(Category.IMMUNIZATION, opening)]
    for category, key in tried:
        with suppress(DecodeError):
            reported, _ = open_reaction(body, key, network=node.network, author=entry.author)
            closed_as = category if category in RESTRICTED_CATEGORIES else None
            return Report(entry=entry, body=body, told=reported, key=key, closed_as=closed_as)
    return None


def _reports(node: Records) -> Mapping[bytes, list[Entry]]:
    """All that the ledger knows, by name."""
    found: dict[bytes, list[Entry]] = {}
    for entry in filter(None, (node.find(event) for event, _ in events_in(node.state()))):
        if isinstance(body := node.body(entry), VaccineEvent):
            found.setdefault(body.name, []).append(entry)
    return found


def reported(
    node: Records, patients: Iterable[bytes]
) -> Iterator[tuple[bytes, Entry, VaccineEvent]]:
    """The reports about each of the ``patients``, unopened."""
    reports = _reports(node)
    for patient in patients:
        for entry in _of(node, patient, reports):
            if isinstance(body := node.body(entry), VaccineEvent):
                yield patient, entry, body


def valid_reactions(
    node: Records, patients: Iterable[bytes]
) -> Iterator[tuple[bytes, Entry, VaccineEvent]]:
    """As ``reported``, without those that no longer count."""
    return (each for each in reported(node, patients) if not voided_by(node.state(), each[1].id))


def _of(node: Records, patient: bytes, reports: Mapping[bytes, list[Entry]]) -> Iterator[Entry]:
    keys = open_category_keys(node, patient, Category.IMMUNIZATION) if reports else ()
    return _under(keys, patient, reports)


def revoked(node: Records) -> Iterator[Entry]:
    """The reports about patients who have ended this device's access; they still open."""
    reports = _reports(node)
    for patient in (*revoking(node.desk), *under_no(node.desk)) if reports else ():
        if any(
            open_category_keys(node, patient, Category.IMMUNIZATION)
        ):  # a later grant names these
            continue
        keys = (each for each in node.opener.revoked_ring(patient) if each.key)
        yield from _under(keys, patient, reports)


def _under(
    keys: Iterable[CategoryKey], patient: bytes, reports: Mapping[bytes, list[Entry]]
) -> Iterator[Entry]:
    for under in keys:
        for name in takewhile(reports.__contains__, _names(under, patient)):
            yield from reports[name]


def _entries(node: Records, patient: bytes) -> list[Entry]:
    return list(_of(node, patient, _reports(node)))


async def _notes(node: Records, patient: bytes, entries: Sequence[Entry]) -> list[Result]:
    await node.reader.reading(entries, about=patient)
    wanted, notes = {entry.id for entry in entries}, []
    for _, entry, body in reported(node, [patient]):
        if entry.id in wanted and ((report := _opened(node, patient, entry)) or body.serious):
            ended = voided_by(node.state(), entry.id)
            note = Result(
                id=entry.id,
                author=entry.author,
                resource=_adverse(node, patient, body, report),
                kind="AdverseEvent",
                occurred_ms=body.day * DAY_MS,
                withdrawal=Withdrawal(id=ended, reason="entered-in-error") if ended else None,
                is_redacted=report is None,
                open_part=_adverse(node, patient, body, None) if body.serious else b"",
            )
            notes.append(note)
    return notes


def _adverse(node: Records, patient: bytes, body: VaccineEvent, report: Report | None) -> bytes:
    if report:
        symptoms, vaccine = report.told.symptoms, report.told.vaccine
    else:
        known = *VaccineStore(node.desk).schedule, *usual_vaccines()
        vaccine = next((each.name for each in known if each.code == body.vaccine), body.vaccine)
        symptoms = say("Serious reaction")
    return fhir_json(
        resourceType="AdverseEvent",
        meta=category_meta(report.closed_as if report else None),
        actuality="actual",
        event={"text": event_texts(symptoms, vaccine, body.lot)},
        subject=patient_reference(patient),
        date=day_text(body.day),
        seriousness={"text": body.serious.replace("-", " ") or "not serious"},
        suspectEntity=[{"instance": {"type": "Immunization", "display": vaccine}}],
    )


def _recipients(node: Records, entry: Entry) -> list[str]:
    county = getattr(node.body(entry), "county", "")
    return [f"the county office of {county}"] if county else []


TIMELINE: Final = TimelineSource(
    kinds=frozenset({EVENT}),
    open=_notes,
    find=_entries,
    own_key=_own_key,
    matter=_dose_of,
    recipients=_recipients,
    redacts=True,
)
