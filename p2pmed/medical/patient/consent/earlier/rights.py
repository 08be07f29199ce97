"""Rights that earlier versions made, and that no update can make as safe as new ones."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.rights import is_void_grant
from p2pmed.medical.record.cards import PIN_COST, CardIssue, cards_of
from p2pmed.medical.record.consent import active_grants
from p2pmed.medical.record.facilities import KEY_HOLDER_TABLE, facility_keys
from p2pmed.medical.record.patients import SOURCES, patient_row
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.sentences import say
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


_GRANTS: Final = ("access.grant", "access.delegate")
_BY_A_PARTY: Final = (
    *("facility.key", "facility.policy", "access.revoke", "access.rotate"),
    *("referral.accept", "referral.close", "result.return"),
    *("record.amend", "record.reseal", "record.shred", "emergency.close"),
)
"""The types, besides grants, for which edition 8 changed who may write them."""


class VoidChange(Redacted, kw_only=True):
    """A transaction that does not count because its author had no right to it."""

    id: bytes
    type: str
    """Its transaction type."""
    device: str
    """Its author's name."""
    patient: bytes | None


class EarlierRights(Redacted, kw_only=True):
    """What an administrator should renew, of the patients whom this device registered."""

    has_old_rules: bool
    """The mesh's rules record no sources, so that this holds for new grants too."""
    patients: tuple[bytes, ...]
    """Those with a grant that a card or another reader gave, and that will not end with it."""
    cards: int
    """Valid cards whose PIN may be short, and is cheaper to guess."""
    has_old_facility_key: bool
    """The ledger does not know who holds it, so any device of the place can replace it."""
    void_grants: tuple[bytes, ...] = ()
    """Patients with a grant that the rules refuse, shorten or end, though it may have been
    shown as valid. Also those to whose record this device gave it, or that it read by it."""
    void_changes: tuple[VoidChange, ...] = ()
    """The same for other types, where they concern this place."""


async def earlier_rights(node: Records) -> EarlierRights:
    """Look through the patients whom this device registered."""
    patients, cards = [], 0
    async for patient in node.desk.paced(lookups.known(node)):
        state = node.state()
        if (row := patient_row(state, patient)) is None or row.author != node.key:
            continue
        now = node.desk.now_ms()
        given = (
            e
            for e in active_grants(state, patient, now)
            if e.row.proven or e.row.author != node.key
        )
        if any(SOURCES.get(state, patient, each.id) is None for each in given):
            patients.append(patient)
        for card in (each for each in cards_of(state, patient).values() if not each.revoked):
            issue = node.body(entry) if (entry := node.find(card.entry)) else None
            cards += isinstance(issue, CardIssue) and issue.pin not in (None, PIN_COST)
    void_grants, void_changes = await _void_rights(node)
    newest = facility_keys(state := node.state(), own_place(node.desk))[-1:]
    return EarlierRights(
        has_old_rules=not records_sources(node),
        patients=tuple(patients),
        cards=cards,
        void_grants=void_grants,
        void_changes=void_changes,
        has_old_facility_key=any(
            KEY_HOLDER_TABLE.get(state, each.entry) is None for each in newest
        ),
    )


async def _void_rights(node: Records) -> tuple[tuple[bytes, ...], tuple[VoidChange, ...]]:
    """The patients with a void grant, and the void changes; all logs are read once for both."""
    patients, changes = set[bytes](), list[VoidChange]()
    shared = facility_keys(node.state(), own_place(node.desk))
    own = {node.keys.box_public, *(each.public for each in shared)}
    async for entry in lookups.of_kinds(node, (*_GRANTS, *_BY_A_PARTY)):
        if entry.kind not in _GRANTS:
            changes += _void_change(node, entry)
        elif _is_our_grant(node, entry, own) and is_void_grant(node, entry):
            patients.add(entry.envelope.subject)
    return tuple(sorted(patients)), tuple(changes)


def _is_our_grant(node: Records, entry: Entry, own_keys: Container[bytes]) -> bool:
    if (row := patient_row(node.state(), entry.envelope.subject)) is None:
        return False
    is_by_us = node.key in (row.author, entry.author)
    return is_by_us or getattr(node.body(entry), "grantee_key", b"") in own_keys


def _void_change(node: Records, entry: Entry) -> Iterator[VoidChange]:
    desk = node.desk
    if desk.verdict_of(entry).code != Rejection.NOT_THE_PARTY:
        return
    author, patient = desk.describe(entry.author), entry.envelope.subject
    places = {author.place}
    if patient and (row := patient_row(node.state(), patient)):
        places.add(desk.describe(row.author).place)
        for _, sent in REFERRAL_TABLE.scan(node.state(), patient):
            places |= {sent.place, sent.to}
    if own_place(desk) in places:
        name = author.name or ""
        yield VoidChange(id=entry.id, type=entry.kind, device=name, patient=patient or None)


def records_sources(node: Records) -> bool:
    """Whether the mesh goes by edition 8 of the rules, or a later one."""
    return (kind := node.desk.kind("access.grant", 1)) is not None and kind.since >= 8


def earlier_lines(answer: Mapping[str, Any]) -> list[str]:
    """The advice, and the ids that commands take."""
    patients = [f"  {each[:12]}" for each in answer.get("void_grants", ())]
    changes = [f"  {e['id'][:12]}  {e['type']}" for e in answer.get("void_changes", ())]
    named = [say("Patients, for `p2pmed patient reads`:"), *patients] if patients else []
    shown = [say("Entries, for `p2pmed show`:"), *changes] if changes else []
    return [*(line for line, _ in earlier_advice(answer)), *named, *shown]


def earlier_advice(answer: Mapping[str, Any]) -> list[tuple[str, Sequence[Any]]]:
    """Each weakness with its remedy, and the patients whom it concerns."""
    found: list[tuple[str, Sequence[Any]]] = []
    if answer["has_old_rules"]:
        line = say(
            "Update every computer: until then, access given with a card does not end when the "
            "card is blocked."
        )
        found.append((line, ()))
    if patients := answer["patients"]:
        line = say(
            "Patients with older access that continues after the card or person that gave it is "
            "blocked: {0}. Review with each patient who can read the record, and end any access "
            "they do not recognise.",
            len(patients),
        )
        found.append((line, patients))
    if void := answer.get("void_grants"):
        line = say(
            "Patients for whom more access was given than the card or person giving it was "
            "allowed to give: {0}. That access is now shorter or has ended. Give it again if the "
            "patient wishes.",
            len(void),
        )
        found.append((line, void))
    changes: dict[tuple[bool, str], list[Any]] = {}
    for each in answer.get("void_changes", ()):
        is_referral = each["type"].startswith(("referral.", "result."))
        changes.setdefault((is_referral, each["device"]), []).append(each["patient"])
    for (is_referral, device), whose in changes.items():
        line = _void_line(device, len(whose), is_referral=is_referral)
        found.append((line, list(dict.fromkeys(filter(None, whose)))))
    if cards := answer["cards"]:
        line = say(
            "Older cards that may have a short PIN: {0}. If one is lost, replace it at once.", cards
        )
        found.append((line, ()))
    if answer["has_old_facility_key"]:
        line = say("Any computer here can replace this facility's key: `p2pmed patient facility`.")
        found.append((line, ()))
    return found or [(say("Nothing from earlier versions needs attention."), ())]


def _void_line(device: str, count: int, *, is_referral: bool) -> str:
    if is_referral:
        return say(
            "Referrals that {0} answered or closed without being the sender or receiver: {1}. "
            "Those actions are ignored: check the referrals again.",
            device,
            count,
        )
    return say(
        "Changes to access or records that {0} made without permission, and that are ignored: {1}.",
        device,
        count,
    )
