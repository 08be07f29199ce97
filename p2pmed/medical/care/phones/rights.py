"""Who answers for a list on a phone: its lender, the lender's token, and its carrier.

Rule of this file: all but ``rights_for`` works while the device is locked.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Invalid
from p2pmed.identity.sealing import pad
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.care.phones.carried import CarriedPerson
from p2pmed.medical.care.phones.lists import RIGHTS, Rights
from p2pmed.medical.record.envelope import Envelope
from p2pmed.medical.record.keyring import Category
from p2pmed.medical.record.reads import BY_PHONE, CARRIER_DOMAIN
from p2pmed.medical.record.searches import SEARCHES, AuditSearch
from p2pmed.values import replace
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

NAME_PAD: Final = 64


def carrier_of(node: Records, by: str) -> bytes:
    """The key of the staff member called ``by``, or else of the lender; empty if there is none.

    Raises ``ConfigError`` if that person's roles show no records.
    """
    if not by:
        return node.sessions.actor
    staff = node.desk.staff()
    exact = [key for key, name in staff.items() if name == by]
    found = exact or [key for key, name in staff.items() if _plain(name) == _plain(by)]
    if found and not _may_carry(node, found[0]):
        raise Invalid(
            "that person's roles show no records", hint="choose another person to carry the phone"
        )
    return found[0] if found else b""


def rights_for(
    node: Records, carrier: bytes, name: str, people: Iterable[tuple[bytes, CarriedPerson]]
) -> Rights:
    """The rights of a list that this task makes for ``carrier``, who is called ``name``."""
    lines = [(patient, each) for patient, one in people for each in _categories(one)]
    padded = pad(name.encode(), NAME_PAD)
    return Rights(
        lender=node.sessions.person,
        token=node.tokens.asking,
        carrier=carrier,
        readings=tuple(map(codec.encode, node.reader.searches_of(lines))),
        name=Envelope(CARRIER_DOMAIN, (node.network,)).wrap(node.keys.box_public, padded),
    )


def still_hold(node: Records, rights: Rights | None) -> bool:
    """Whether lender and carrier may still see records, and the token is still valid."""
    if rights is None:
        return True
    people = filter(None, (rights.lender, rights.carrier))
    is_valid = not rights.token or node.tokens.holds(rights.token)
    return is_valid and all(_may_carry(node, each) for each in people)


async def audit_carrier(node: Records, name: bytes, rights: Rights | None) -> None:
    """Write the carrier's audit entries, once; durable on return."""
    if rights is None or not rights.readings:
        return
    bodies = (codec.decode(each, AuditSearch) for each in rights.readings)
    written = RIGHTS.row(name, codec.encode(replace(rights, readings=())))
    with node.sessions.unattended():
        await node.submit_drafts(
            [Draft(body=each, subject=SEARCHES, actor=rights.carrier) for each in bodies],
            local=lambda ids: [written, *(BY_PHONE.row(each, rights.name) for each in ids)],
        )


def _may_carry(node: Records, person: bytes) -> bool:
    return node.sessions.may(person, "phone.lend")


def _categories(one: CarriedPerson) -> Iterator[Category]:
    yield from (Category.DEMOGRAPHICS, Category.GENERAL)
    if one.medicines:
        yield Category.MEDICATION
    if one.vaccines:
        yield Category.IMMUNIZATION


def _plain(name: str) -> list[str]:
    return name.casefold().split()
