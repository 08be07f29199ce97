"""Who does qualified work today without a qualification: told before the first one is issued.

Rule of this file: from a network's first qualification on, every act is asked for one
(``mesh/competence.py``), everybody's and at once. So whoever issues it is shown the people
and devices whose work it stops or marks, by what they wrote lately.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from p2pmed.functions.desk import Desk
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.emergency import EMERGENCY_SCOPE, EmergencyKey
from p2pmed.mesh.membership import member
from p2pmed.mesh.qualifications import ANY_SCOPE, is_registered
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

ENTRIES_MAX: Final = 2_000
"""Of each log: the newest, which tell whose devices work now."""


class Unqualified(Value, kw_only=True):
    """Somebody whose work a network's first qualification stops or marks."""

    holder: bytes
    """The person's key, or that of a device which acts for nobody in person."""
    name: str
    """The person's, where this device knows it, or the device's."""
    place: str
    scopes: tuple[str, ...]
    """What the acts of late need."""


def stopped_by_the_first(node: Records, holder: bytes, scopes: Iterable[str]) -> list[Unqualified]:
    """Whom a first qualification of ``holder`` for ``scopes`` would stop, by name.

    Empty where there are qualifications already.
    """
    state, scopes_of = node.state(), node.desk.scopes
    if is_registered(state):
        return []
    needed: dict[bytes, set[str]] = {}
    seen_at: dict[bytes, bytes] = {}
    logs = node.desk.logs
    for lane, end in logs.frontier():
        for entry in logs.entries(lane, max(0, end - ENTRIES_MAX), end):
            for person, scope in _acts(node.desk, entry, scopes_of):
                needed.setdefault(person, set()).add(scope)
                seen_at[person] = entry.author
    given = frozenset(scopes)
    if ANY_SCOPE in given:
        needed.pop(holder, None)
    staff = {file.person: file.name for file in node.sessions.staff() if not file.anonymous}
    for person in staff:
        if person != holder:
            needed.setdefault(person, set())
    found = []
    for who, wanted in needed.items():
        lacking = wanted - given if who == holder else wanted
        device = member(state, seen_at.get(who, node.key))
        if lacking or who != holder:
            found.append(
                Unqualified(
                    holder=who,
                    name=staff.get(who) or (device.name if device and who in seen_at else ""),
                    place=device.place if device else "",
                    scopes=tuple(sorted(lacking)),
                )
            )
    return sorted(found, key=lambda each: (each.place, each.name, each.holder))


def _acts(desk: Desk, entry: Entry, scopes: Mapping[str, str]) -> Iterator[tuple[bytes, str]]:
    """Who needs which scope, as ``entry`` shows."""
    if scope := scopes.get(entry.kind):
        yield entry.envelope.actor or entry.author, scope
    body = desk.body(entry) if entry.kind == "emergency.key" else None
    for holder in body.holders if isinstance(body, EmergencyKey) else ():
        yield holder.person, EMERGENCY_SCOPE
