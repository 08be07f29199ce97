"""Work out which devices wait to be admitted to a clinic."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.identity.sealing import box_id
from p2pmed.kinds.registry import Member
from p2pmed.kinds.roles import CARERS
from p2pmed.medical.oversight.facility.rules import last_answer, open_admissions
from p2pmed.medical.record.facilities import HOLDERS, facility_keys
from p2pmed.mesh.colleagues import JOINED, REQUESTS, is_dropped
from p2pmed.mesh.membership import MEMBERS, incarnations, member
from p2pmed.mesh.pharmacies import is_pharmacy_beside_clinic
from p2pmed.mesh.successors import is_or_succeeds

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk


def named_clinic(desk: NodeDesk, device: bytes) -> str:
    """The place of the clinic to which a device wants to belong; empty if it names none.

    A person who enrolled it for a place has named the clinic there.
    """
    state, who = desk.state(), member(desk.state(), device)
    if who is None or who.revoked or CARERS.isdisjoint(who.roles):
        return ""
    if (request := REQUESTS.get(state, device)) is not None:
        return request.place
    return "" if desk.is_invited(device) or is_pharmacy_beside_clinic(state, who) else who.place


def is_waiting(desk: NodeDesk, device: bytes) -> bool:
    """Whether a device has named a clinic, which has neither admitted nor refused it."""
    state, place = desk.state(), named_clinic(desk, device)
    if not place or (who := member(state, device)) is None:
        return False
    request, answer = REQUESTS.get(state, device), last_answer(state, device, place)
    if answer is not None and (request is None or answer.hlc > request.hlc):
        return bool(answer.key) and _is_void(desk, device, answer.admitter)
    if request is not None:  # a successor joins without an answer
        return all(row.hlc < request.hlc for _, row in JOINED.scan(state, device))
    if facility_keys(state, place):
        return not _was_given_key(desk, who)
    return _first_at(desk, place) != device


def refusing_clinic(desk: NodeDesk) -> str:
    """The clinic that has refused this device, until it asks again or withdraws; else empty."""
    place = named_clinic(desk, desk.key)
    answer = last_answer(desk.state(), desk.key, place)
    return place if answer and not answer.key and not is_waiting(desk, desk.key) else ""


def arriving_at(desk: NodeDesk, place: str) -> list[bytes]:
    """The devices of other places that this one has admitted, and that have yet to join."""
    admitted = open_admissions(desk.state(), desk.key, place)
    willing = (each for each in admitted if named_clinic(desk, each) == place)
    return [e for e in willing if desk.describe(e).place != place and not is_waiting(desk, e)]


def _is_void(desk: NodeDesk, device: bytes, admitter: bytes) -> bool:
    """Whether an admission that a device accepted has ended with a theft."""
    state = desk.state()
    return is_dropped(state, device) and JOINED.get(state, device, admitter) is not None


def _was_given_key(desk: NodeDesk, who: Member) -> bool:
    """Whether a device ever held its place's key: one that lost it was left out on purpose."""
    state = desk.state()
    given = [HOLDERS.get(state, row.entry) for row in facility_keys(state, who.place)]
    boxes = {box for row in given if row for box in row.holders}
    working = {box_id(row.box_key) for _, row in MEMBERS.scan(state) if not row.revoked}
    # Early keys have no known holders; and where all holders are lost, nobody could admit it.
    return boxes.isdisjoint(working) or any(is_or_succeeds(state, who, box) for box in boxes)


def _first_at(desk: NodeDesk, place: str) -> bytes:
    """The device that began to work at a place first, of those that were enrolled for it."""

    def began(device: bytes) -> tuple[int, bytes]:
        openings = (desk.find(row.opened_by) for row in incarnations(state, device).values())
        return min((each.envelope.hlc for each in openings if each), default=0), device

    state = desk.state()
    there = (key for key, row in MEMBERS.scan(state) if row.place == place)
    return min((key for key in there if named_clinic(desk, key) == place), key=began)


def waiting_at(desk: NodeDesk, place: str) -> list[bytes]:
    """The other devices that wait to be admitted to the clinic at ``place``."""
    state = desk.state()
    asking = (device for device, row in REQUESTS.scan(state) if row.place == place)
    enrolled = (device for device, row in MEMBERS.scan(state) if row.place == place)
    others = (each for each in dict.fromkeys((*asking, *enrolled)) if each != desk.key)
    return [e for e in others if named_clinic(desk, e) == place and is_waiting(desk, e)]
