"""Put right an entry that this place wrote: correct its number, or say that it was an error.

Rule: what stood there stays readable. An entry that was corrected is taken back with all its
versions: without the last alone, the one before it would hold again.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.errors import ConfigError
from p2pmed.medical.care.visits.answers import Corrected
from p2pmed.medical.care.visits.resources import readings_of
from p2pmed.medical.care.visits.usual import Measurement, usual
from p2pmed.medical.patient.timelines.timeline import TimelineItem
from p2pmed.node.node import Node
from p2pmed.web.pages.person import GONE, Person
from p2pmed.web.pages.rights import is_of_here, may_write

__all__ = ["REASONS", "correct", "may_mend", "numbers_of", "take_back"]

REASONS: Final = ("wrong-patient", "written-twice", "never-happened", "typing-error")
"""Why something should not have been written; the template has the words."""
WRITTEN: Final = frozenset({"record.add", "record.amend"})


def may_mend(node: Node, person: Person, item: TimelineItem) -> bool:
    """Whether ``item`` stands, and all its versions were written here."""
    if item.kind == "Patient" or GONE.intersection(item.marks):
        return False
    entries = [node.find(record) for record in _versions(person, item)]
    return may_write(node, "record.retract") and all(
        entry is not None and entry.kind in WRITTEN and is_of_here(node, entry.author)
        for entry in entries
    )


def numbers_of(members: Mapping[str, Any]) -> list[Measurement]:
    """What a visit measured and this entry holds: each can be typed again."""
    held = {each.name for each in readings_of(members)} if "code" in members else set[str]()
    is_measured = members.get("resourceType") == "Observation"
    return [each for each in usual().measurements if is_measured and each.name in held]


async def correct(node: Node, item: TimelineItem, form: Mapping[str, str]) -> Corrected:
    """Put another number in the place of one. Raises ``ConfigError``."""
    name, value = form.get("name", ""), form.get("value", "").strip()
    if not value or name not in {each.name for each in usual().measurements}:
        raise ConfigError("no number was typed", hint="type the right one")
    numbers: Any = {name: value}
    return await node.visits.correct(item.id, sure="sure" in form, **numbers)


async def take_back(node: Node, person: Person, item: TimelineItem, reason: str) -> None:
    """Say that ``item`` should not have been written. Raises ``ConfigError``."""
    if reason not in REASONS:
        raise ConfigError("why was it an error?", hint="choose a reason")
    receipt = await node.patients.take_back(person.patient, item.id, reason=reason)
    if not receipt.verdict.applied:
        raise ConfigError(receipt.meaning)


def _versions(person: Person, item: TimelineItem) -> list[bytes]:
    """The entry and what it took the place of, the newest first."""
    before = {each.id: each.supersedes for each in person.items}
    found = [item.id]
    while (earlier := before.get(found[-1])) and earlier not in found:
        found.append(earlier)
    return found
