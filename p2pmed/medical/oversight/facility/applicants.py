"""Work out which devices wait to be admitted to a clinic."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import REQUEST_ERRORS
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.medical.oversight.facility.rules import open_admissions
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.parties import devices_at
from p2pmed.mesh.colleagues import JOINED_FACILITY_TABLE, REQUESTS, has_lost_admission, last_answer
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.pharmacies import is_pharmacy_beside_clinic

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk


def named_clinic(desk: NodeDesk, device: bytes) -> str:
    """The place of the clinic to which a device wants to belong; empty if it names none.

    A person who enrolled it for a place has named the clinic there.
    """
    state, who = desk.state(), member(desk.state(), device)
    if who is None or who.revoked or CARE_ROLES.isdisjoint(who.roles):
        return ""
    if (request := REQUESTS.get(state, device)) is not None:
        return request.place
    return "" if desk.is_invited(device) or is_pharmacy_beside_clinic(state, who) else who.place


def is_waiting(desk: NodeDesk, device: bytes) -> bool:
    """Whether a device has named a clinic, which has neither admitted nor refused it."""
    state, place = desk.state(), named_clinic(desk, device)
    if not place:
        return False
    request, answer = REQUESTS.get(state, device), last_answer(state, device, place)
    if answer is not None and (request is None or answer.hlc > request.hlc):
        return bool(answer.key) and _is_void(desk, device, answer.admitter)
    if request is not None:  # a successor joins without an answer
        return all(row.hlc < request.hlc for _, row in JOINED_FACILITY_TABLE.scan(state, device))
    return clinic_of(desk, device).needs_admission


def is_unanswered(desk: NodeDesk, device: bytes) -> bool:
    """Whether a device's newest request has had neither an admission nor a refusal."""
    if (request := REQUESTS.get(desk.state(), device)) is None:
        return False
    answer = last_answer(desk.state(), device, request.place)
    return answer is None or answer.hlc < request.hlc


def is_last_dropped(desk: NodeDesk) -> bool:
    """Whether this device lost its admission with a theft, and its clinic has no other."""
    if not (has_lost_admission(desk.state(), desk.key) and is_waiting(desk, desk.key)):
        return False
    with suppress(*REQUEST_ERRORS):  # several claim that place
        return not devices_at(desk, named_clinic(desk, desk.key))
    return False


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
    return (
        has_lost_admission(state, device)
        and JOINED_FACILITY_TABLE.get(state, device, admitter) is not None
    )


def waiting_at(desk: NodeDesk, place: str) -> list[bytes]:
    """The other devices that wait to be admitted to the clinic at ``place``."""
    state = desk.state()
    applicant = (device for device, row in REQUESTS.scan(state) if row.place == place)
    enrolled = (device for device, row in MEMBER_TABLE.scan(state) if row.place == place)
    others = (each for each in dict.fromkeys((*applicant, *enrolled)) if each != desk.key)
    return [e for e in others if named_clinic(desk, e) == place and is_waiting(desk, e)]
