"""Which types change, end or open something of a clinic's, and so wait once their author has left.

Every other type is a new fact, and counts. ``mesh/departures.py`` applies these rules from edition
13 on; a later edition that changes the list must keep it for this one.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from operator import attrgetter
from typing import Any, Final

from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.registry import Act, Kind, LeaverRule
from p2pmed.ledger.state import Layer, Readable, View
from p2pmed.medical.record.cards import cards_of
from p2pmed.medical.record.clinic_laptops import SHELF_KEEPERS
from p2pmed.medical.record.consent import (
    EPOCH_KEY_TABLE,
    EPOCHS,
    begin_epoch,
    grant_row,
    patient_grants,
)
from p2pmed.medical.record.facilities import (
    KEY_HOLDER_TABLE,
    facility_keys,
    facility_of_key,
    hide_keys_without,
)
from p2pmed.medical.record.key_authority import own_grants
from p2pmed.medical.record.leaver_titles import TITLES
from p2pmed.medical.record.patients import patient_row
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.expulsions import EXPULSIONS
from p2pmed.mesh.lost_work import is_accepted, is_revived
from p2pmed.values import replace


def _is_clinics(act: Act[Any], view: Readable) -> bool:
    """Whether a change concerns more than its author's own."""
    return _is_shared(act, view) or _changes_earlier_work(act, view)


def _changes_earlier_work(act: Act[Any], view: Readable) -> bool:
    """Whether it came on a late drive, and is not about a patient who came with that drive.

    The lost laptop may have been its clinic's only one: its successor has all the rest now.
    """
    if not is_accepted(view, act.entry):
        return False
    patient = act.entry.envelope.subject
    row = patient_row(view, patient) if patient else None
    return row is None or not is_revived(view, row.entry)


def _is_shared(act: Act[Any], view: Readable) -> bool:
    """Whether the author has had colleagues, and its subject is not a patient of its own alone."""
    keys = facility_keys(view, act.member.place) if act.member.place else []
    given = filter(None, (KEY_HOLDER_TABLE.get(view, row.entry) for row in reversed(keys)))
    if not any(each.holders[1:] for each in given):
        return False
    patient = act.entry.envelope.subject
    row = patient_row(view, patient) if patient else None
    if row is None or row.author != act.entry.author:
        return True
    return any(_is_facilitys(act, view, each.row.grantee) for each in patient_grants(view, patient))


def _before_leaving(act: Act[Any], view: Readable) -> Readable:
    """Hide the author's put-out, and the keys that its clinic has made without it since."""
    layer, own = Layer(view), public_key_id(act.member.box_key)
    for by, _ in EXPULSIONS.scan(view, own):
        EXPULSIONS.delete(layer, own, by)
    hide_keys_without(layer, act.member)
    return layer


def _is_facilitys(act: Act[Any], view: Readable, key: bytes) -> bool:
    return is_at_facility(view, act.member.place, facility_of_key(view, key))


def _opens_to_others(act: Act[Any], view: Readable) -> bool:
    """A grant to the clinic lets new facts arrive, and one by a valid card is the patient's own."""
    if _is_facilitys(act, view, public_key_id(act.body.grantee_key)) or not _is_clinics(act, view):
        return False
    envelope = act.entry.envelope
    cards = (e.entry for e in cards_of(view, envelope.subject).values() if not e.revoked)
    return not act.body.proof or not (act.body.under or any(e in envelope.refs for e in cards))


def _ends_anothers(act: Act[Any], view: Readable) -> bool:
    """A laptop may give up what was granted to itself; its new keys are exposed all the same."""
    row = grant_row(view, act.entry.envelope.subject, act.body.grant)
    is_own = (
        row is not None and row.grantee == public_key_id(act.member.box_key) and not act.body.wraps
    )
    return not is_own and _is_clinics(act, view)


def _keep_keys(act: Act[Any], view: View) -> None:
    """Its later facts are sealed under these keys. It counts as a holder, so the clinic rotates."""
    if act.body.wraps and _had_grant(act, view):
        holders = (*(each.grantee for each in act.body.wraps), public_key_id(act.member.box_key))
        begin_epoch(view, act.entry, act.body.epoch, holders)


def _had_grant(act: Act[Any], view: Readable) -> bool:
    patient = act.entry.envelope.subject
    shared = (_is_facilitys(act, view, each.row.grantee) for each in patient_grants(view, patient))
    return any(shared) or bool(own_grants(view, patient, act.member))


def _takes_goods_away(body: Any) -> bool:
    """A write-off or a transfer empties the shelf as a count does; a hand-over is a fact."""
    ends = {(each.source.kind.name, each.target.kind.name) for each in body.moves}
    is_hand_over = any(target == "PATIENT" for _, target in ends)
    return not is_hand_over and any(a in _SHELVES and b not in _SHELVES for a, b in ends)


def _only_if(is_change: Callable[[Any], object]) -> LeaverRule:
    """The rule of a type whose other bodies are new facts."""
    return replace(
        _CHANGE, applies=lambda act, view: bool(is_change(act.body)) and _is_clinics(act, view)
    )


_SHELVES: Final = ("STORE", "TEAM", "WARD")
_CHANGE: Final = LeaverRule(applies=_is_clinics, before_leaving=_before_leaving)
_ANEW: Final = replace(_CHANGE, is_agreeable=False)
_KEYS: Final = replace(
    _CHANGE, meanwhile=_keep_keys, lasting=(EPOCHS.prefix, EPOCH_KEY_TABLE.prefix)
)
_BOOKING: Final = replace(_CHANGE, lasting=(SHELF_KEEPERS.prefix,))
"""Any booking may write that mark, so a waiting one would clash with the laptop's later ones."""
_CHANGES: Final = """
    record.amend record.retract record.refile dispute.answer patient.link patient.unlink
    card.issue card.revoke card.release card.request certificate.notice
    referral.send referral.close consult.request consult.close consult.withdraw consult.invite
    teaching.case teaching.end case.open arbitration.open arbitration.submit scheme.show
    emergency.key emergency.second emergency.close emergency.review facility.policy
    prescription.end prescription.void prescription.undo vaccine.withdrawal vaccine.count
    stock.undo stock.strike stock.level stock.norms stock.packs stock.shop stock.item
    drug.count drug.destroy drug.redate drug.settle lot.release recall.called
    cold.decide cold.limits cold.withdraw device.release waste.settle gift.decide gift.allocate
    cashier.cancel claim.withdraw claim.adjudicate scheme.withdraw scheme.agree product.approve
    price.list price.loose price.mistake payments.account
    medicine.list medicine.rules medicine.facts starter.adopt formula.set
    catalogue.define catalogue.seal exam.windows tables.withdraw
    patient.asked gap.asked gap.answer resource.need resource.cancel report.sign feedback.account
    qual.issue qual.suspend qual.revoke discrepancy.resolve
"""
RULES: Final[Mapping[str, LeaverRule]] = {
    **dict.fromkeys(_CHANGES.split(), _CHANGE),
    **dict.fromkeys(("record.shred", "name.shred"), replace(_ANEW, destroys=True)),
    "attachment.drop": replace(_CHANGE, destroys=True),
    # A card that came with such a key was refused, so the key alone would lock the patient out.
    **dict.fromkeys(("patient.rekey", "patient.custody"), _ANEW),
    **dict.fromkeys(
        ("access.grant", "access.delegate"), replace(_CHANGE, applies=_opens_to_others)
    ),
    "access.revoke": replace(_KEYS, applies=_ends_anothers),
    "access.rotate": _KEYS,
    "emergency.ask": _ANEW,
    # It must stay on the patient's audit, and be reviewed.
    "emergency.open": replace(_CHANGE, has_happened=True),
    "cold.read": _only_if(attrgetter("ended")),
    "medicine.recall": _only_if(attrgetter("lifted")),
    "outbreak.alert": _only_if(lambda body: body.step in ("false", "unknown")),
    "scheme.member": _only_if(attrgetter("leaves")),
    "slot.note": _only_if(lambda body: body.what not in ("arrived", "done", "missed")),
    "stock.move": replace(_only_if(_takes_goods_away), lasting=_BOOKING.lasting),
    **dict.fromkeys(("stock.count", "stock.settle"), _BOOKING),
}
_ANSWERS: Final[Mapping[str, Callable[[Any], bytes]]] = {
    **dict.fromkeys(("referral.accept", "result.return"), attrgetter("referral")),
    "consult.reply": attrgetter("consult"),
}


def with_leaver_rule(kind: Kind[Any]) -> Kind[Any]:
    """A type with its rule for laptops that have left, if it has one."""
    rule, answers = RULES.get(kind.name), _ANSWERS.get(kind.name)
    if kind.until or not (rule or answers):
        return kind
    title = kind.title or TITLES.get(kind.name, "")
    return replace(kind, after_leaving=rule, answers=answers, title=title)
