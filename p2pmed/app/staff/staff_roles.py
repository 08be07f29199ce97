"""Which roles each member of staff has at this device; ``node/roles.py`` checks them.

Roles limit what is changed, shown and carried away; the keys are the same for all. ``roles.json``
has those that this device applies, by name, and an account without an entry has none.
``accounts.py`` keeps it equal to the clinic's decisions, and so restores it if it is deleted.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import Conflict, StorageError
from p2pmed.functions.roles import EVERY_ROLE, NO_ROLE, HeldRoles, StaffRole
from p2pmed.sentences import say
from p2pmed.storage import staff_files
from p2pmed.storage.files import read_file, replace_file

if TYPE_CHECKING:
    from p2pmed.identity.staff import StaffFile

FILE: Final = "roles.json"
COMPLETE: Final = "roles-complete"
"""File of the home: ``FILE`` has been written with every account. Until then, those without an
entry are the home's first person, or were made before 0.10.0, and have all roles."""
Roles = Mapping[str, HeldRoles]
"""By a person's name."""


def roles_of(home: Path, staff: Iterable[StaffFile], person: bytes) -> HeldRoles:
    """The roles of the account with this key. Raises ``StorageError``."""
    accounts = [each for each in staff if each.person == person]
    return _held(home, accounts).get(accounts[0].name, NO_ROLE) if accounts else NO_ROLE


def roles_at(home: Path) -> Roles:
    """The roles of every account. Raises ``StorageError``."""
    return _held(home, [file for file, _ in staff_files.every_staff(home)])


def _held(home: Path, accounts: Iterable[StaffFile]) -> Roles:
    """The stored roles, with those of ``accounts`` that have no entry."""
    unlisted = NO_ROLE if (home / COMPLETE).exists() else EVERY_ROLE
    people = (each for each in accounts if each.name != staff_files.ENVELOPE)
    return {e.name: EVERY_ROLE if e.anonymous else unlisted for e in people} | _stored(home)


def _stored(home: Path) -> dict[str, HeldRoles]:
    raw = read_file(home / FILE)
    try:
        found = {} if raw is None else msgspec.json.decode(raw, type=Roles)
        return {name: _in_order(e) for name, e in found.items()}
    except msgspec.DecodeError, ValueError:
        raise StorageError(
            say("{0} is damaged", FILE),
            hint="delete that file: the next sign-in restores the roles",
        ) from None


def _in_order(roles: Collection[str]) -> HeldRoles:
    """Raises ``ValueError`` for an unknown role."""
    named = {StaffRole(each) for each in roles if each not in NO_ROLE}
    return tuple(each for each in StaffRole if each in named) or NO_ROLE


def keep_roles(home: Path, name: str, roles: Collection[str]) -> None:
    """Give a person these roles and no others; with none, delete her entry."""
    before, is_complete = _stored(home), (home / COMPLETE).exists()
    after = dict(before)
    if not is_complete:
        named = (file.name for file, _ in staff_files.every_staff(home) if file.is_person)
        after = dict.fromkeys(named, EVERY_ROLE) | before
    after.pop(name, None)
    if roles:
        after[name] = _in_order(roles)
    if after != before:
        replace_file(home / FILE, msgspec.json.encode(after))
    if not is_complete:
        replace_file(home / COMPLETE, b"")


def limits_somebody(home: Path) -> bool:
    """Whether any account lacks a role. Raises ``StorageError``."""
    return any(each != EVERY_ROLE for each in roles_at(home).values())


def must_keep_one(home: Path, without: str) -> None:
    """Raises ``Conflict`` unless somebody else may manage the staff."""
    roles = roles_at(home)
    names = {file.name for file, _ in staff_files.every_staff(home)} - {staff_files.ENVELOPE}
    if not any(StaffRole.ADMINISTRATOR in roles[name] for name in names - {without}):
        raise Conflict("the clinic would then have no administrator", hint="add another one first")
