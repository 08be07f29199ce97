"""A clinic's list of staff accounts, which any of its laptops may change.

A person has one account, with its own key and passphrase, on each laptop. A decision about a name
holds for all accounts of that name that are known at the time. So two laptops that come together
change nothing of each other's namesakes, until an administrator next decides about that name.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from p2pmed.functions.roles import StaffRole
from p2pmed.values import replace
from p2pmed.wire.codec import Bytes32, Text, TimeMs, Wire


class Account(Wire):
    """One person's key on one laptop."""

    person: Bytes32
    name: Text
    roles: tuple[StaffRole, ...]
    """Empty means all, as on the laptop itself."""
    changed: TimeMs
    is_removed: bool


class StaffList:
    """The accounts by key. Lists that have merged the same accounts are equal, in any order."""

    def __init__(self, accounts: Iterable[Account] = ()) -> None:
        self.accounts = {each.person: each for each in accounts}

    def merge(self, accounts: Iterable[Account]) -> None:
        """Take in a colleague's accounts: a removal is final, and otherwise the newest counts."""
        for new in accounts:
            both = new, self.accounts.get(new.person, new)
            self.accounts[new.person] = max(both, key=lambda e: (e.is_removed, e.changed, e.roles))

    def note_present(self, local: Account) -> None:
        """Record that a local account is new, or has other roles than were recorded."""
        known = self.accounts.get(local.person)
        if known is not None and (known.is_removed or known.roles == local.roles):
            return
        namesakes = self._called(local.name)
        if known is None and namesakes and not local.roles:
            # A nurse who gets an account on a second laptop must not gain every right by that.
            local = replace(local, roles=max(namesakes, key=lambda each: each.changed).roles)
        for each in (*namesakes, known or local):
            changed = max(local.changed, each.changed + 1)
            self.accounts[each.person] = replace(each, roles=local.roles, changed=changed)

    def note_ended(self, ended: Mapping[bytes, str], still_here: Iterable[str]) -> None:
        """Record the local keys that have ended. A name that is still here only got new keys."""
        staying = set(still_here)
        for person, name in ended.items():
            known = self.accounts.setdefault(person, Account(person, name, (), 0, is_removed=True))
            if not known.is_removed:
                gone = [known] if name in staying else self._called(name)
                self.merge(replace(each, is_removed=True) for each in gone)

    def _called(self, name: str) -> list[Account]:
        return [
            each for each in self.accounts.values() if each.name == name and not each.is_removed
        ]
