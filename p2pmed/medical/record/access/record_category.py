"""Decide a record's access category before encryption, from its content and related records.

A resource by itself says only part of it (``fhir/categories.py``). It is also restricted if it
repeats a diagnosis that somebody restricted by hand, derives from a restricted order, result or
panel (``fhir/derived_findings.py``), or has a restricted origin (``patient/chart/inheritance.py``).
``decide_categories`` adds all three, and every sealer refuses a resource that has not passed it.
 ``decide_entry_category`` does the same for entries with a key of their own. Readers go by the
sealed category. Implements ``spec/clinical.md``, "Restricting by hand".
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from p2pmed.medical.fhir.categories import FINDINGS
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.derived_findings import as_closed_as_sources, is_linked
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.labels import (
    LEFT_OPEN,
    is_left_open,
    labelled_category,
    labels_in,
    with_category_label,
    with_label,
)
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.fhir.secrecy import (
    RestrictedWords,
    restricted_category_in,
    with_restriction_choices,
)
from p2pmed.medical.practice import as_registered
from p2pmed.medical.record.access.colleague_notes import DISPENSING_BYTES_MIN
from p2pmed.medical.record.access.medicine_names import sealing_key
from p2pmed.medical.record.access.refiled_categories import current_category
from p2pmed.medical.record.decided_entries import DecidedEntry
from p2pmed.medical.record.origins import resource_origin, with_origin
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import RecordDraft, record_row, seal_record
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.request import running_call
from p2pmed.values import asdict, replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.record.keys.keyring import KeyRing

_STORED: Final = re.compile(rb"/([0-9a-f]{64})\b")

Beside = Callable[[str, int], int | str]
"""From a reference and its resource's position, the position of a source in the same batch."""


class DecidedResource(Resource):
    """A FHIR resource with its final privacy category, ready for encryption."""


def with_chosen_category(resource: Resource, category: Category) -> DecidedResource:
    """Give a FHIR resource the privacy category that its author chose, whatever its content."""
    return DecidedResource(**{**asdict(resource), "category": category})


def by_words(resource: Resource, words: RestrictedWords) -> Resource:
    """Mark a FHIR resource confidential if it mentions a patient's confidential diagnosis."""
    if not words.words or resource.category in RESTRICTED_CATEGORIES or _is_exempt(resource):
        return resource
    with words.in_force():
        found = restricted_category_in(parse_json(resource.raw, "record"))
    return replace(resource, category=found) if found else resource


async def decide_categories(
    node: RecordAccess, patient: bytes, resources: Sequence[Resource], *, goes_back: bytes = b""
) -> list[Resource]:
    """Assign the final access category to resources that are written together for one patient.

    ``goes_back`` is the referral with which the caller sends back what no key here seals.
    """
    return await decide_each(node, [(patient, each) for each in resources], goes_back=goes_back)


async def decide_each(
    node: RecordAccess,
    written: Sequence[tuple[bytes, Resource]],
    beside: Beside = lambda reference, _: reference,
    *,
    goes_back: bytes = b"",
) -> list[Resource]:
    """Assign the final access category to each resource in pairs of patient and resource.

    A resource that is already decided keeps its category. Keys that are due are rotated first.
    """
    async for who in node.desk.paced(dict.fromkeys(who for who, _ in written), 16):
        await node.consent.turning.before_writing(who)
    written = await _with_origins(node, written)
    decided, heirs = await _by_content(node, written, beside), dict[bytes, list[int]]()
    for at, (who, given) in enumerate(written):
        if not _is_exempt(given):
            heirs.setdefault(who, []).append(at)
    async for who, places in node.desk.paced(heirs.items(), 16):
        if len(heirs) > 1:  # among many, a patient's search may have left the cache
            await node.restricted.words(who)
        found = await _by_origin(node, who, [decided[at] for at in places], goes_back)
        for at, resource in zip(places, found, strict=True):
            decided[at] = decided[at] if isinstance(written[at][1], DecidedResource) else resource
    return decided


async def _by_origin(
    node: RecordAccess, patient: bytes, resources: list[Resource], goes_back: bytes
) -> list[Resource]:
    """One patient's decided ``resources``, each at least as restricted as its origin."""
    if not _may_inherit(node, patient, resources):
        return resources
    referral = goes_back or node.opener.lent_records.way_back(patient)
    found = await node.hooks.inherited_by(patient, resources, referral)
    is_sent = bool(goes_back and node.hooks.referral_restriction(patient, goes_back))
    return [
        _as_heir(each, category, referral)
        if category and (is_sent or _can_seal(node, patient, category))
        else each
        for each, category in zip(resources, found, strict=True)
    ]


def _may_inherit(node: RecordAccess, patient: bytes, resources: Sequence[Resource]) -> bool:
    """A quick test, which spares most writes the opening of the record."""
    if all(each.category in RESTRICTED_CATEGORIES for each in resources):
        return False
    if any(each.category in RESTRICTED_CATEGORIES or b'"order"' in each.raw for each in resources):
        return True
    return any(REFERRAL_TABLE.scan(node.state(), patient)) or node.restricted.has_any(patient)


def answers_restricted(node: RecordAccess, patient: bytes) -> bool:
    """Whether what this facility writes of a patient now answers a restricted referral."""
    referral = node.opener.lent_records.way_back(patient)
    return bool(referral and node.hooks.referral_restriction(patient, referral))


def _can_seal(node: RecordAccess, patient: bytes, category: Category) -> bool:
    """Without the key the entry stays open rather than unwritten, and its writer is told."""
    has_key = sealing_key(node, patient, category, needed=False) is not None
    if not has_key and (call := running_call()):
        call.notes["restriction_unchecked"] = True
    return has_key


def _as_heir(resource: Resource, category: Category, referral: bytes) -> DecidedResource:
    """A diagnosis names the referral that restricts it, or it would pass for somebody's choice."""
    if resource.type == "Condition" and referral:
        origin = replace(
            resource_origin(parse_json(resource.raw, "record")), event="", referral=referral
        )
        resource = replace(resource, raw=with_origin(resource.raw, origin))
    return with_chosen_category(resource, category)


async def _by_content(
    node: RecordAccess, written: Sequence[tuple[bytes, Resource]], beside: Beside
) -> list[Resource]:
    """Decide by the patients' restricted words, and by the orders and panels of findings."""
    undecided = [(who, each) for who, each in written if not isinstance(each, DecidedResource)]
    words = await _words_of(node, undecided)
    if not any(e.words for e in words.values()) and not any(is_linked(e) for _, e in written):
        return [_as_it_is(each) for _, each in written]  # the usual case: there is no context
    stored = await _stored_sources(node, [each for _, each in undecided])

    def find(reference: str, at: int) -> int | Category | None:
        if isinstance(place := beside(reference, at), int):
            return place
        name = _STORED.search(reference.encode(errors="replace"))
        return stored.get(name[1]) if name else None

    return await node.desk.by_size(_searched_bytes(written, words), _judged, written, words, find)


async def _words_of(
    node: RecordAccess, undecided: Sequence[tuple[bytes, Resource]]
) -> dict[bytes, RestrictedWords]:
    patients = dict.fromkeys(who for who, each in undecided if not _is_exempt(each))
    return {
        who: await node.restricted.for_writer(who) async for who in node.desk.paced(patients, 16)
    }


def _searched_bytes(
    written: Sequence[tuple[bytes, Resource]], words: Mapping[bytes, RestrictedWords]
) -> int:
    worded = {who for who, own in words.items() if own.words}
    return sum(len(e.raw) for who, e in written if e.type in FINDINGS or who in worded)


def _judged(
    written: Sequence[tuple[bytes, Resource]],
    words: Mapping[bytes, RestrictedWords],
    find: Callable[[str, int], int | Category | None],
) -> list[Resource]:
    found = [by_words(each, words.get(who, RestrictedWords())) for who, each in written]
    if any(map(is_linked, found)):
        # A panel that is named after a restricted diagnosis restricts its members.
        with RestrictedWords.joined(words.values()).in_force():
            found = as_closed_as_sources(found, find)
    return [
        given if isinstance(given, DecidedResource) else with_chosen_category(given, now.category)
        for (_, given), now in zip(written, found, strict=True)
    ]


async def _with_origins(
    node: RecordAccess, written: Sequence[tuple[bytes, Resource]]
) -> list[tuple[bytes, Resource]]:
    """Let each new diagnosis of a referred patient name the one that it continues, if any.

    That is done here, since every way of writing a resource passes ``decide_categories``.
    """
    found = list[tuple[bytes, Resource]]()
    is_referred = cache(lambda who: any(True for _ in REFERRAL_TABLE.scan(node.state(), who)))
    for who, each in written:
        is_new = each.type == "Condition" and not isinstance(each, DecidedResource)
        if is_new and is_referred(who):
            raw = await node.hooks.with_first_diagnosis(who, each.raw)
            found.append((who, replace(each, raw=raw)))
        else:
            found.append((who, each))
    return found


async def decide_entry_category[ContentsT](
    node: RecordAccess,
    patient: bytes,
    contents: ContentsT,
    *,
    typed: Callable[[ContentsT], Category | None],
    given: Callable[[ContentsT], Category | None] = lambda _: None,
    inherited: Callable[[], Awaitable[Category | None]] | None = None,
) -> DecidedEntry[ContentsT]:
    """Decide the privacy category of non-FHIR patient data, such as a booking or a dispute.

    ``typed`` judges the writer's own words, and ``given`` the rest; both run with the patient's
    restricted words in force. ``inherited`` is asked only if neither restricts the entry.
    ``patient`` is empty if the writer does not know whom it is about.
    """
    await node.consent.turning.before_writing(patient)
    words = await node.restricted.for_writer(patient) if patient else RestrictedWords()
    with words.in_force():
        by_typed = typed(contents)
        category = by_typed or given(contents)
    if category is None and inherited is not None:
        category = await inherited()
    key = sealing_key(node, patient, category, needed=False) if patient else None
    return DecidedEntry(contents=contents, category=category, key=key, is_typed=bool(by_typed))


def _as_it_is(resource: Resource) -> Resource:
    is_decided = isinstance(resource, DecidedResource)
    return resource if is_decided else with_chosen_category(resource, resource.category)


async def _stored_sources(
    node: RecordAccess, resources: Sequence[Resource]
) -> dict[bytes, Category | None]:
    """The category of each stored record that a finding refers to, by its id in hex."""
    findings = (each.raw for each in resources if each.type in FINDINGS)
    names = dict.fromkeys(name for raw in findings for name in _STORED.findall(raw))
    return {
        name: current_category(node, record)
        async for name in node.desk.paced(names, 50)
        if record_row(node.state(), record := bytes.fromhex(name.decode()))
    }


def _is_exempt(resource: Resource) -> bool:
    """Whether no context can restrict it: a patient's details, or the frame of a file."""
    return resource.type == "Patient" or "/" in resource.type


def must_be_decided(resource: Resource, *, always: bool = False) -> None:
    """Raise ``TypeError`` if a resource's access category has not been decided yet.

    ``decide_categories`` and ``with_chosen_category`` decide it.
    A Patient and the types that are not FHIR's need no decision, unless ``always``.
    """
    if not isinstance(resource, DecidedResource) and (always or not _is_exempt(resource)):
        raise TypeError(
            f"a {resource.type} is sealed only after `decide_categories` has given its category"
        )


def record_sealer(
    node: RecordAccess, patient: bytes, ring: KeyRing | None = None, *, moves_stock: bool = False
) -> Callable[[Resource], RecordDraft]:
    """Return a function that encrypts categorised resources for a patient's record.

    That function may run in a thread. It labels or refuses a practice network's Patient.
    ``ring`` has the keys of a patient who is not registered yet. Both raise ``Denied``.
    A record that ``moves_stock`` is padded, so that its length does not tell what was given.
    """
    keys = node.opener.ring(patient) if ring is None else ring
    place, entropy = node.opener.place(patient), node.desk.entropy
    is_practice, least = node.is_practice, DISPENSING_BYTES_MIN if moves_stock else 0

    def seal(resource: Resource) -> RecordDraft:
        must_be_decided(resource)
        if resource.type == "Patient":
            resource = as_registered(resource, practice=is_practice)
        return seal_record(resource, ring=keys, place=place, entropy=entropy, least_bytes=least)

    return seal


def with_category(resource: Resource) -> bytes:
    """Return a resource's FHIR JSON, labelled with its privacy category where necessary.

    It is for encryption under a key such as a referral's.
    Such a key implies no category. The resource's category must have been decided.
    """
    must_be_decided(resource)
    return carrying(resource.raw, resource.category)


def carrying(raw: bytes, category: Category | None) -> bytes:
    """Add a security label to FHIR JSON if its content does not already imply its privacy category.

    ``carried_category`` reads the restriction back.
    Its bytes stay as they came wherever they already say so; else it gets a label.
    """
    members, decided = (
        parse_json(raw, "record"),
        category if category in RESTRICTED_CATEGORIES else None,
    )
    carried = _carried(members)
    if carried is decided or labelled_category(labels_in(members)):
        return raw
    return encode_json(
        with_category_label(members, decided) if decided else with_label(members, LEFT_OPEN)
    )


def carried_category(raw: bytes) -> Category | None:
    """Read the restricted category from a resource's own labels or content, if it has one.

    It is for resources whose key implies no category, and is the inverse of ``carrying``.
    """
    return _carried(parse_json(raw, "record"))


def _carried(members: Mapping[str, Any]) -> Category | None:
    if (labelled := labelled_category(labels_in(members))) or is_left_open(members):
        return labelled
    with with_restriction_choices():  # no reader's choice changes it
        return restricted_category_in(members)
