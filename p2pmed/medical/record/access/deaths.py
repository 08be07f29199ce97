"""Whether somebody has died, as far as a device may read it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.medical.fhir.display.stored import describe_person

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


async def died(node: Records, patient: bytes, *, unnamed: bool = False) -> str:
    """When the person of ``patient`` died, as far as this device may read it: a date, ``yes``, or
    nothing. ``unnamed``: the reading is told as a search is, which names nobody to members.
    """
    announced = node.reads.searched if unnamed else node.reads.announced
    for one in dict.fromkeys((patient, *node.linking.person(patient))):
        life = node.people.versions(one)
        async with announced(entry for _, entry in life):
            told = describe_person(node.people.read(life) or b"{}")["died"]
        if told:
            return told
    return ""
