"""Which devices a clinic has admitted, and who stays when their admitter is stolen.

A device that joins a clinic takes its place: ``Member.place`` changes, and the credential does not.
Rows that it wrote before keep its former place, so compare a stored place with ``is_at_facility``.

An admission rests on its admitter. Once that device is revoked as untrusted, all whom it admitted,
directly or not, are *dropped*: they go back to their own places, unless the revoker keeps them.
Implements ``spec/facilities.md``.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.identity.credentials import place_covers
from p2pmed.identity.revocation import may_revoke
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.declarations import refuse_named_patient, transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, always_urgent
from p2pmed.kinds.roles import SUPERVISOR_ROLES, Role
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.expulsions import expulsions_of
from p2pmed.mesh.membership import (
    INVITATION,
    MEMBER_TABLE,
    MOVES,
    Move,
    as_enrolled,
    base_revoke,
    device_incarnations,
    is_distrusted,
    is_revoked,
    member,
    revocation_facts,
    revoke_or_retire,
)
from p2pmed.mesh.successors import with_predecessors
from p2pmed.values import replace
from p2pmed.wire.codec import Bytes32, OptionalId, Text, Wire
from p2pmed.wire.hashing import labelled_digest

SINCE: Final = 11
FACILITY_REQUEST: Final = "facility.ask"
ADMIT: Final = "facility.admit"
JOIN: Final = "facility.join"
KEEP: Final = "facility.keep"
DEVICES_MAX: Final = 64
"""In one decision; also the most admissions that are followed from one device."""
_Devices: TypeAlias = Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=DEVICES_MAX)]


class FacilityAsk(Wire):
    """``facility.ask``: the author wants to belong to the clinic at ``place``."""

    place: Text
    """Empty to withdraw the request."""


class FacilityKeep(Wire):
    """``facility.keep``: which of the devices that ``lost`` admitted stay in their clinic."""

    lost: Bytes32
    staying: _Devices
    leaving: _Devices


class NamedClinic(NewestWinsRow):
    """The clinic that a device named last."""

    place: Text


class Joined(NewestWinsRow):
    """A device's consent to one admission."""

    admitter: Bytes32
    place: Text


class Admission(NewestWinsRow):
    """One answer of a clinic to a device."""

    admitter: Bytes32
    place: Text
    key: OptionalId


class _Decision(NewestWinsRow):
    stays: bool


class _Noted(Wire):
    """The key says it all."""


REQUESTS: Final = Table("facility_request", NamedClinic, b"fR")
"""Key: device (32)."""
ADMISSIONS: Final = Table("facility_admission", Admission, b"fA")
"""Key: device (32) + the transaction (32)."""
JOINED_FACILITY_TABLE: Final = Table("facility_joined", Joined, b"fJ")
"""Key: device (32) + admitter (32)."""
_DECISIONS: Final = Table("facility_kept", _Decision, b"fK")
"""Key: device (32) + lost device (32)."""
_DROPPED: Final = Table("facility_dropped", Joined, b"fD")
"""Key: device (32). The row is its last admission."""
_FORMER: Final = Table("facility_former_place", _Noted, b"fF")
"""Key: digest of the clinic's place (32) + a place from which a device came."""
_POOLED: Final = Table("facility_pooled_key", _Noted, b"fO")
"""Key: digest of the clinic's place (32) + box id of a device that joined it or admitted (16)."""


def note_joined(view: View, device: bytes, row: Joined, *, was_last: bool) -> None:
    """Record that a device has joined a clinic; ``was_last`` hands over its former place too."""
    known = member(view, device)
    assert known is not None  # it wrote the transaction
    put_newest(JOINED_FACILITY_TABLE, view, row, device, row.admitter)
    for each in filter(None, (known, member(view, row.admitter))):
        _POOLED.put(view, _Noted(), _name(row.place), public_key_id(each.box_key))
    if was_last and known.place not in ("", row.place):
        _FORMER.put(view, _Noted(), _name(row.place), known.place.encode())
    settle_places(view)


def settle_places(view: View) -> None:
    """Give each device that joined a clinic that place, or its own again if it was dropped."""
    _drop_unjoined(view)
    for device in _joiners(view):
        known = member(view, device)
        assert known is not None  # only members join
        enrolled = as_enrolled(view, device, known).place
        rows = _valid_joins(view, device)
        place = _last(rows).place if rows else enrolled
        if not rows:
            _DROPPED.put(
                view, _last(row for _, row in JOINED_FACILITY_TABLE.scan(view, device)), device
            )
        elif has_lost_admission(view, device):
            _DROPPED.delete(view, device)
        if place != known.place:
            MEMBER_TABLE.put(view, replace(known, place=place), device)
            if place == enrolled:
                MOVES.delete(view, device)
            else:
                MOVES.put(view, Move(enrolled, place), device)


def _drop_unjoined(view: View) -> None:
    """Drop those that are to leave although their join was refused: they may hold a key.

    That happens when the ledger orders a decision before their admitter's last entries.
    """
    for key, decision in sorted(_DECISIONS.scan(view), key=lambda pair: pair[1].hlc):
        device, lost = key[:32], member(view, key[32:])
        if lost is None or _has_joined(view, device):
            continue
        if not decision.stays:
            _DROPPED.put(view, Joined(decision.hlc, decision.id, key[32:], lost.place), device)
        elif has_lost_admission(view, device):
            _DROPPED.delete(view, device)


def _has_joined(view: Readable, device: bytes) -> bool:
    return any(JOINED_FACILITY_TABLE.scan(view, device))


def is_at_facility(view: Readable, place: str | None, stored: str | None) -> bool:
    """Whether the place in a stored row is the facility at ``place``, or one that moved into it."""
    if not (place and stored):
        return False
    return place == stored or _FORMER.get(view, _name(place), stored.encode()) is not None


def facility_places(view: Readable, place: str) -> list[str]:
    """A facility's place, and then the places of the laptops that have moved into it."""
    return [place, *(name.decode() for name, _ in _FORMER.scan(view, _name(place)))]


def present_place(view: Readable, place: str) -> str:
    """The clinic that the last laptop of ``place`` has joined; else ``place`` itself."""
    clinics = [row.place for _, row in MOVES.scan(view) if is_at_facility(view, row.place, place)]
    if not clinics or any(
        row.place == place and not row.revoked for _, row in MEMBER_TABLE.scan(view)
    ):
        return place
    return clinics[0]


def place_when(view: Readable, device: bytes, hlc: int) -> str:
    """The place at which a device worked when it wrote an entry with this timestamp."""
    if (known := member(view, device)) is None:
        return ""
    earlier = [row for _, row in JOINED_FACILITY_TABLE.scan(view, device) if row.hlc < hlc]
    return known.place if earlier else as_enrolled(view, device, known).place


def is_pooled(view: Readable, place: str, box: bytes) -> bool:
    """Whether the device with this key id shares its rights with the clinic, by an admission."""
    return _POOLED.get(view, _name(place), box) is not None


def has_admission(view: Readable, device: bytes) -> bool:
    """Whether a device or its predecessor joined its clinic, or admitted a device that did."""
    line = filter(None, (member(view, each) for each in with_predecessors(view, device)))
    return any(is_pooled(view, each.place, public_key_id(each.box_key)) for each in line)


def sponsors(view: Readable, device: bytes) -> list[bytes]:
    """A device, the devices that it succeeds, those that admitted any of them, and so on."""
    found, place = [device], getattr(member(view, device), "place", "")
    for each in found:
        admitters = (
            row.admitter for _, row in JOINED_FACILITY_TABLE.scan(view, each) if row.place == place
        )
        earlier = dict.fromkeys((*with_predecessors(view, each), *admitters))
        found += [key for key in earlier if key not in found][: DEVICES_MAX - len(found)]
    return found


def has_lent_role(view: Readable, device: bytes, kind: Kind[Any]) -> bool:
    """Whether an admitted laptop may write a type by a role of its clinic's first laptop.

    That is so in a clinic without a county, whose first laptop is its authority too.
    """
    if (
        not kind.by_colleagues
        or not has_admission(view, device)
        or has_lost_admission(view, device)
    ):
        return False
    above = filter(None, (member(view, each) for each in sponsors(view, device)))
    return any(
        Role.CLINIC in each.roles and not kind.roles.isdisjoint(each.roles) for each in above
    )


def has_role_for(view: Readable, device: bytes, kind: Kind[Any] | None) -> bool:
    """Whether a device has one of the roles that a type asks for, of its own or lent."""
    if kind is None or (own := member(view, device)) is None:
        return False
    is_own = not kind.roles or not kind.roles.isdisjoint(own.roles)
    return is_own or has_lent_role(view, device, kind)


def are_one_facility(
    view: Readable, device: bytes, other: bytes, is_invited: Callable[[bytes], bool]
) -> bool:
    """Whether two devices of one place belong together, by enrolment, admission or succession."""
    if has_lost_admission(view, device) or has_lost_admission(view, other):
        return False
    lines = sponsors(view, device), sponsors(view, other)
    if not set(lines[0]).isdisjoint(lines[1]):
        return True
    return all(_is_enrolled(view, line, is_invited) for line in lines)


def stays_after(view: Readable, device: bytes, lost: bytes) -> bool:
    """Whether a device was of a lost one's clinic, or was named by its revoker, and is not out."""
    if (decision := _DECISIONS.get(view, device, lost)) is not None and decision.stays:
        return True
    return are_one_facility(view, device, lost, lambda _: True) and not is_refused(view, device)


def rightful(
    view: Readable, devices: Collection[bytes], is_invited: Callable[[bytes], bool]
) -> list[bytes]:
    """List the devices that make up a place's facility; none if invited strangers share it."""
    present = [each for each in devices if not has_lost_admission(view, each)]
    if enrolled := [e for e in present if _is_enrolled(view, sponsors(view, e), is_invited)]:
        return _vouched_for(view, present, enrolled)
    present = [each for each in present if not is_applicant(view, each)] or present
    are_one = all(are_one_facility(view, present[0], each, is_invited) for each in present[1:])
    return present if are_one else []


def _vouched_for(view: Readable, devices: list[bytes], enrolled: list[bytes]) -> list[bytes]:
    """The enrolled devices, and the invited ones of a clinic that one of them has joined."""
    trusted = {each for one in enrolled for each in sponsors(view, one)}
    return [each for each in devices if not trusted.isdisjoint(sponsors(view, each))]


def last_answer(view: Readable, device: bytes, place: str) -> Admission | None:
    """The newest admission or refusal of a device by the clinic at ``place``."""
    rows = (row for _, row in ADMISSIONS.scan(view, device) if row.place == place)
    return max(rows, key=lambda row: (row.hlc, row.id), default=None)


def is_refused(view: Readable, device: bytes) -> bool:
    """Whether the clinic at a device's own place has refused it or put it out."""
    if (who := member(view, device)) is None:
        return False
    answer = last_answer(view, device, who.place)
    return bool(answer and not answer.key) or bool(expulsions_of(view, who))


def began(view: Readable, logs: AuthorLogs, device: bytes) -> int:
    """When a device, or the one that it succeeds, opened its first log; by the hybrid clock."""
    rows = (
        row
        for each in with_predecessors(view, device)
        for row in device_incarnations(view, each).values()
    )
    openings = (logs.find(row.opened_by) for row in rows)
    return min((each.envelope.hlc for each in openings if each), default=0)


def first_laptop(view: Readable, logs: AuthorLogs, devices: Collection[bytes]) -> bytes:
    """The one of a place's devices that is its clinic while that has no key; empty if none is.

    It began first, was not refused by an earlier one, and has not asked for admission itself.
    """
    if len(devices) == 1 and not any(ADMISSIONS.scan(view, *devices)):
        return next(iter(devices))
    ranks = {each: (is_applicant(view, each), began(view, logs, each), each) for each in devices}
    accepted = (each for each in devices if not is_refused_by_earlier(view, logs, each))
    return min(accepted, key=ranks.__getitem__, default=b"")


def is_refused_by_earlier(view: Readable, logs: AuthorLogs, device: bytes) -> bool:
    """As ``is_refused``, but a later laptop cannot refuse an earlier one that never asked it.

    Before a clinic has a key, the rules take a refusal from any device of its place.
    """
    answer = last_answer(view, device, getattr(member(view, device), "place", ""))
    if answer is None or answer.key:
        return False
    return is_applicant(view, device) or began(view, logs, answer.admitter) < began(
        view, logs, device
    )


def is_applicant(view: Readable, device: bytes) -> bool:
    """Whether a device has asked the clinic at its own place for admission: it is no rival."""
    request, who = REQUESTS.get(view, device), member(view, device)
    return bool(request and who and request.place == who.place) and not has_admission(view, device)


def _is_enrolled(view: Readable, line: list[bytes], is_invited: Callable[[bytes], bool]) -> bool:
    """Whether a person enrolled one of these devices for the place that it has now."""
    return any(not is_invited(each) and MOVES.get(view, each) is None for each in line)


def admitted_by(view: Readable, device: bytes) -> list[bytes]:
    """The working devices that this one has admitted, directly or through others."""
    found, rows = [device], list(JOINED_FACILITY_TABLE.scan(view))
    for each in found:
        found += [key[:32] for key, row in rows if row.admitter == each and key[:32] not in found]
    return [each for each in found[1:] if not is_revoked(view, each)]


def has_lost_admission(view: Readable, device: bytes) -> bool:
    """Whether a working device was admitted only by a stolen one, and nobody has kept it."""
    return _DROPPED.get(view, device) is not None


def dropped_devices(view: Readable) -> Iterator[tuple[bytes, str]]:
    """Yield each device that lost its admission with a stolen laptop, and that clinic's place."""
    return ((device, row.place) for device, row in _DROPPED.scan(view))


def _last(rows: Iterable[Joined]) -> Joined:
    return max(rows, key=lambda row: (row.hlc, row.id))


def _joiners(view: Readable) -> list[bytes]:
    return list(dict.fromkeys(key[:32] for key, _ in JOINED_FACILITY_TABLE.scan(view)))


def _valid_joins(view: Readable, device: bytes) -> list[Joined]:
    rows = [row for _, row in JOINED_FACILITY_TABLE.scan(view, device)]
    if not rows or is_revoked(view, device):  # its past work stays the clinic's
        return rows
    return [row for row in rows if _holds(view, device, row, (), {device})]


def _holds(
    view: Readable, device: bytes, row: Joined, excused: tuple[bytes, ...], seen: set[bytes]
) -> bool:
    """Whether a chain of admissions leads from ``row`` to a founder, past no stolen device.

    ``excused`` are the stolen devices whose revoker has kept somebody earlier in the chain.
    """
    for lost, decision in _DECISIONS.scan(view, device):
        if decision.stays:
            excused = (*excused, lost)
        elif decision.hlc > row.hlc and lost not in excused:
            return False
    admitter = row.admitter
    if is_distrusted(view, admitter):
        return admitter in excused
    if admitter in seen or len(seen) >= DEVICES_MAX:  # friends cannot vouch for each other
        return False
    seen.add(admitter)
    above = [each for _, each in JOINED_FACILITY_TABLE.scan(view, admitter)]
    return not above or any(_holds(view, admitter, each, excused, seen) for each in above)


def _name(place: str) -> bytes:
    return labelled_digest("colleagues", place.encode())


def _check_keep(act: Act[FacilityKeep], view: View) -> Checked:
    body, author = act.body, act.entry.author
    if refuse_named_patient(act, view):
        return Rejection.MALFORMED
    # Each of these may be in the thief's hands.
    if author in (body.lost, *body.staying) or act.member.name == INVITATION:
        return Rejection.ISSUER_NOT_ABOVE
    lost = member(view, body.lost)
    if lost is None:  # a village knows few of the county's devices
        may = not SUPERVISOR_ROLES.isdisjoint(act.member.roles)
    else:
        enrolled = revocation_facts(body.lost, as_enrolled(view, body.lost, lost))
        may = may_revoke(revocation_facts(author, act.member), enrolled)
    named = filter(None, (member(view, each) for each in (*body.staying, *body.leaving)))
    is_within = all(place_covers(act.member.place, e.place) or e.issuer == author for e in named)
    return None if may and is_within else Rejection.ISSUER_NOT_ABOVE


@transaction(
    KEEP,
    FacilityKeep,
    _check_keep,
    urgent=always_urgent,
    everywhere=True,
    since=SINCE,
    traits=(TransactionTrait.AUTOMATIC,),
)
def _keep(act: Act[FacilityKeep], view: View) -> None:
    """Refused `issuer_not_above` unless its author may revoke the lost device and is above the
    named ones; never may that device, an invitation, or one that is to stay. The newest counts.
    """
    body, entry = act.body, act.entry
    leaving = (each for each in body.leaving if _may_drop(act, view, each))
    for device in (*leaving, *body.staying):
        row = _Decision(entry.envelope.hlc, entry.id, device in body.staying)
        put_newest(_DECISIONS, view, row, device, body.lost)
    settle_places(view)


def _may_drop(act: Act[FacilityKeep], view: Readable, device: bytes) -> bool:
    """A device that has not joined, such as a founder, goes only if the author could revoke it."""
    if (who := member(view, device)) is None or _has_joined(view, device):
        return True
    return may_revoke(revocation_facts(act.entry.author, act.member), revocation_facts(device, who))


def _revoke_and_drop(act: Act[Any], view: View) -> None:
    revoke_or_retire(act, view)
    settle_places(view)


KINDS: Final[tuple[Kind[Any], ...]] = (
    _keep,
    replace(base_revoke, apply=_revoke_and_drop, since=SINCE),
)
