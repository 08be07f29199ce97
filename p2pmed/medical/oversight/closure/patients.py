"""Which patients a closing clinic hands over, and which of their categories.

The successor gets what a reader gets who is named at the registration desk. It never gets a closed
category, one behind a passphrase, or a patient who objects. A card keeps those open to her.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Denied, NotFound
from p2pmed.functions.local import LocalTable
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.oversight.closure.holdings import Readership, keys_of
from p2pmed.medical.record.cards import CardKind, cards_of
from p2pmed.medical.record.consent import Grant
from p2pmed.medical.record.facilities import current_facility_key
from p2pmed.medical.record.keys.category_keys import EVERY_CATEGORY
from p2pmed.medical.record.keys.keyring import Category, KeyRing
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES, Audience
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.mesh.membership import member

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

WITHHELD: Final = LocalTable(b"closure withheld ", erased="patient")
"""Before the pseudonym, in a row of this device alone."""


@dataclass(slots=True, repr=False)
class Patients:
    """The patients whom only those who leave can read, by what becomes of them."""

    grants: dict[bytes, tuple[Category, ...]] = field(default_factory=dict)
    objecting: int = 0
    closed: list[bytes] = field(default_factory=list)
    """Those with entries that would lose their last reader."""
    elsewhere: int = 0
    """Those whom only another device of the facility reads."""


def reader_key(node: Records, to: bytes) -> bytes:
    """The key of the successor's facility if the successor has it, else the successor's own."""
    row = member(node.state(), to)
    assert row is not None  # it was checked
    shared = current_facility_key(node.state(), row.place) if row.place else None
    return shared if shared and public_key_id(shared) in keys_of(node.desk, (to,)) else row.box_key


async def sort_patients(node: Records, leaving: Collection[bytes], to: bytes) -> Patients:
    """Decrypts no record. Raises ``Locked``."""
    policy, theirs = node.consent.facility.policy(), keys_of(node.desk, (to,))
    usual = [
        c
        for c in EVERY_CATEGORY
        if c not in RESTRICTED_CATEGORIES and Audience.READERS in policy[c]
    ]
    readership, found = Readership(node.desk, leaving), Patients()
    async for patient, every, others in readership.patients():
        await yield_to_loop()
        try:
            ring = node.opener.ring(patient)
        except Denied, NotFound:
            found.elsewhere += not others
            continue
        scopes = {each.grant: each.categories for each in node.consent.known_readers(patient)}
        reported = [scopes.get(grant.id) for grant in others]
        read = {each for scope in reported for each in (usual if scope is None else scope)}
        alone = {key.category for key in ring} - read - {Category.CONSENT}
        wanted = tuple(each for each in usual if each in alone and each not in ring.locks)
        ended = (each for each in every if each.row.revoked and each.row.grantee in theirs)
        objects = _objects(node, readership, patient, ended if wanted else ())
        if not objects and _loses_last_reader(node, ring, alone.difference(wanted)):
            found.closed.append(patient)
        if wanted and objects:
            found.objecting += 1
        elif wanted:
            held = {key.category for key in ring}.difference(ring.locks)
            found.grants[patient] = tuple(each for each in usual if each in held)
    return found


def _objects(node: Records, readership: Readership, patient: bytes, ended: Iterable[Grant]) -> bool:
    """Whether she was withheld, or has ``ended`` a grant to the successor herself."""
    is_withheld = WITHHELD.get(node.desk.disk, patient) is not None
    return is_withheld or not all(readership.came_with_referral(patient, each) for each in ended)


def _loses_last_reader(node: Records, ring: KeyRing, categories: Collection[Category]) -> bool:
    """Whether she has entries in these ``categories``, and no card that opens them."""
    cards = cards_of(node.state(), ring.patient).values()
    if any(each.kind == CardKind.PATIENT and not each.revoked for each in cards):
        return False
    keys = {key.key_id for key in ring if key.category in categories}
    bodies = map(node.body, node.desk.about(ring.patient) if keys else ())
    sealed = (getattr(body, "sealed", None) for body in bodies)
    return any(isinstance(each, SealedContent) and each.key_id in keys for each in sealed)
