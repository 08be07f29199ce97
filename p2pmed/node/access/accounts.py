"""Compare this laptop's staff with the clinic's list, and apply what colleagues decided."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.errors import ConfigError
from p2pmed.functions.roles import StaffRole
from p2pmed.functions.staff_list import Account, StaffList
from p2pmed.node.access.security_log import Event
from p2pmed.node.access.staff_roles import FILE, keep_roles, must_keep_one, roles_at
from p2pmed.node.home.staff_files import DEFAULT_NAME, ENVELOPE
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.node.access.sessions import Sessions


class LocalAccounts:
    """``node.sessions.accounts``: the staff files and roles of this home."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions

    def note_in(self, staff: StaffList, now: int) -> list[Account]:
        """Enter what was decided here into ``staff``; return the local accounts."""
        home = self._sessions.folder
        roles, files = roles_at(home), self._sessions.staff()
        named = (each for each in files if not each.anonymous and each.name != ENVELOPE)
        local = [
            Account(e.person, e.name, roles.get(e.name, ()), now, is_removed=False) for e in named
        ]
        for each in local:
            # Deleting a damaged file of roles is no decision to give everybody every right.
            if each.person not in staff.accounts or (home / FILE).exists():
                staff.note_present(each)
        former = self._sessions.former_names().items()
        ended = {key: name for key, name in former if name not in ("", DEFAULT_NAME, ENVELOPE)}
        staff.note_ended(ended, (each.name for each in local))
        return local

    def apply(self, local: Account, decided: Account) -> Account:
        """Apply a colleague's removal or change of roles here; return the resulting account."""
        sessions, name, roles = self._sessions, local.name, decided.roles
        if not decided.is_removed and roles == local.roles:
            return decided
        # Else a mistake, or a thief, at one laptop could lock everybody out of the others.
        if self._is_last_administrator(local):
            roles = _with_administrator(decided)
        elif decided.is_removed:
            sessions.people.end_key_files(name)
            sessions.expel(local.person)
            sessions.endings.note(local.person)
            keep_roles(sessions.folder, name, ())
            return decided
        if roles != local.roles:
            keep_roles(sessions.folder, name, roles)
            sessions.changed(Event.ROLES_CHANGED, name, ", ".join(roles) or "all", by="")
        return replace(decided, roles=roles)

    def _is_last_administrator(self, local: Account) -> bool:
        try:
            must_keep_one(self._sessions.folder, local.name)
        except ConfigError:
            return not local.roles or StaffRole.ADMINISTRATOR in local.roles
        return False


def _with_administrator(account: Account) -> tuple[StaffRole, ...]:
    if account.is_removed:
        return (StaffRole.ADMINISTRATOR,)
    kept = {*account.roles, StaffRole.ADMINISTRATOR} if account.roles else ()
    return tuple(each for each in StaffRole if each in kept)
