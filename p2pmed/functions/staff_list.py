"""A clinic's staff: what administrators decided about each person, and what follows from it.

Roles and removals belong to a person, who is a name. An account only lets her sign in on one
laptop. Each decision names those that it replaces, so no clock orders them. Of several that nothing
has replaced, the lesser rights hold. Implements ``spec/facilities.md``, section 4.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from enum import StrEnum
from functools import reduce
from typing import Final

from p2pmed.functions.roles import (
    NO_ROLE,
    HeldRoles,
    StaffRole,
    covered_by,
    lesser,
    manages,
    role_names_text,
)
from p2pmed.values import Value, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Bytes32, OptionalId, Text, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest
from p2pmed.wire.text import nfc_text

_LEAST: Final = (StaffRole.STOREKEEPER,)
"""What is stored for a person who has no role, since no roles are read as all."""
_SEEN: Final = bytes(32)
"""Begins the list of the decisions that a lowering has seen; version 0.9.0 wrote none."""


def person_of(name: str) -> str:
    """The form in which names are compared: capitals and spacing make no other person."""
    return " ".join(nfc_text(name).casefold().split())


def twin_key(name: str) -> str:
    """Equal for names that a colleague could not tell apart, such as "Ma Aye" and "maaye"."""
    return person_of(name).replace(" ", "")


class Account(Wire):
    """One person's key on one laptop. It names who wrote an entry."""

    person: Bytes32
    name: Text
    roles: tuple[StaffRole, ...]
    """Read by ``role_names_text``."""
    changed: TimeMs
    is_removed: bool


class Basis(StrEnum):
    """How a decision about a person's roles came about."""

    FIRST = "first"
    """A new person's first account, or the first one after her removal."""
    DECIDED = "decided"
    BROUGHT = "brought"
    """An account that a laptop had when it joined the clinic."""
    INHERITED = "inherited"
    """An account as an earlier version left it."""


class Decision(Wire, tag=1):
    """One person's roles, or her removal."""

    name: Text
    origin: Basis
    roles: tuple[StaffRole, ...] = ()
    """Read by ``role_names_text``."""
    is_removal: bool = False
    at: TimeMs = 0
    """Later than each decision that it replaces."""
    device: OptionalId = b""
    by: Text = ""
    replaces: tuple[Bytes16, ...] = ()
    keys: tuple[Bytes32, ...] = ()
    """With ``FIRST``: her former accounts, which stay ended. With ``INHERITED``: that account.
    If it ends an administrator's role: ``_SEEN``, and the ids of her decisions in force, padded."""

    @property
    def id(self) -> bytes:
        """A digest of the contents, so that equal decisions are stored once."""
        return labelled_digest("staff decision", codec.encode(self))[:16]


class Applied(Wire):
    """An account with the roles that its laptop applies."""

    person: Bytes32
    name: Text
    roles: tuple[Text, ...]
    """Read by ``role_names_text``."""
    is_fixed: bool
    """No decision reaches it: the default account, or one that follows a county's staff."""


class Report(Wire, tag=2):
    """One laptop's report to its colleagues: its accounts, with the roles that it applies."""

    accounts: tuple[Applied, ...]
    heard: OptionalId
    """``StaffList.digest`` there."""
    secret: OptionalId
    """The codes for taking this laptop over are derived from it."""
    since: OptionalId
    """Changes whenever the laptop joins a clinic, and so needs its list."""
    exposed_envelope: OptionalId = b""
    """The key of its envelope, if a former administrator may know the words."""


class RolesInForce(Value):
    """The roles, or the removal, in force for a person or for one of her accounts."""

    roles: HeldRoles
    is_removed: bool = False


def brought(device: bytes, accounts: Iterable[Applied]) -> list[Decision]:
    """Turn a joining laptop's accounts into decisions, which its clinic can replace beforehand."""
    named = (each for each in accounts if not each.is_fixed and each.roles != NO_ROLE)
    return [Decision(e.name, Basis.BROUGHT, known_roles(e.roles), device=device) for e in named]


def known_roles(roles: Collection[str]) -> tuple[StaffRole, ...]:
    """Roles as an account or a decision can store them, which have no way to say "none"."""
    return tuple(each for each in StaffRole if each in roles) or (_LEAST if roles else ())


class StaffList:
    """A clinic's decisions about its staff, and their accounts. Merging works in any order."""

    def __init__(self, accounts: Iterable[Account] = (), decisions: Iterable[Decision] = ()):
        self.accounts = {each.person: each for each in accounts}
        self.decisions: dict[bytes, Decision] = {}
        self._about: dict[str, dict[bytes, Decision]] = {}
        self.note(decisions)

    def note(self, decisions: Iterable[Decision]) -> None:
        """Add decisions of this laptop or of a colleague to the list."""
        for each in decisions:
            self.decisions[key := each.id] = each
            self._about.setdefault(person_of(each.name), {})[key] = each

    def merge(self, accounts: Iterable[Account]) -> None:
        """Take in a colleague's accounts: an ended key stays so, and else the newest counts."""
        for new in accounts:
            both = new, self.accounts.get(new.person, new)
            self.accounts[new.person] = max(both, key=lambda e: (e.is_removed, e.changed, e.roles))

    def digest(self) -> bytes:
        """A digest of the list; it is equal on two laptops that have the same decisions."""
        return labelled_digest("staff list", b"".join(sorted(self.decisions)))

    def names(self) -> list[str]:
        """The name of everybody about whom there is a decision, in its newest spelling."""
        return sorted(self.in_force(each)[-1].name for each in self._about)

    def administrators(self) -> list[str]:
        """The names of everybody who may manage the clinic's staff."""
        return [e for e in self.names() if (found := self.standing(e)) and manages(found.roles)]

    def in_force(self, name: str) -> list[Decision]:
        """The decisions about a person that count and that nothing has replaced, oldest first."""
        about, silent = self._about.get(person_of(name), {}), self.unheard(name)
        about = {key: each for key, each in about.items() if each not in silent}
        replaced = {key for each in about.values() for key in each.replaces} | _outdated(about)
        found = sorted((each.at, key) for key, each in about.items() if key not in replaced)
        return [about[key] for _, key in found]

    def unheard(self, name: str) -> list[Decision]:
        """The decisions about a person that wait: whoever lowered their author had not seen them.

        One that a counting decision replaces is settled, and a person's only ones count.
        """
        about = self._about.get(person_of(name), {})
        found, settled = list[Decision](), set[bytes]()
        for key, each in sorted(about.items(), key=lambda pair: (-pair[1].at, pair[0])):
            if key not in settled and self._is_silent(key, each):
                found.append(each)
            else:
                settled.update(each.replaces)
        return found if len(found) < len(about) else []

    def _is_silent(self, key: bytes, decision: Decision) -> bool:
        if decision.origin is not Basis.DECIDED:
            return False
        hers = self._about.get(person_of(decision.by), {}).values()
        for lowering in (each for each in hers if each.keys[:1] == (_SEEN,)):
            # Of two who lowered each other, both lose the role.
            is_mutual = _SEEN in decision.keys and person_of(lowering.by) == person_of(
                decision.name
            )
            is_back = any(
                lowering.at < each.at < decision.at and _gives_management(each) for each in hers
            )
            is_seen = lowering is decision or key.ljust(32, b"\0") in lowering.keys
            if not (is_seen or is_mutual or is_back):
                return True
        return False

    def decide(self, decision: Decision) -> None:
        """Add a decision that replaces all known ones about that person."""
        before = [*self.in_force(decision.name), *self.unheard(decision.name)]
        at = max([decision.at, *(each.at + 1 for each in before)])
        was_manager = any(map(_gives_management, self.in_force(decision.name)))
        if was_manager and decision.origin is Basis.DECIDED and not _gives_management(decision):
            decision = replace(decision, keys=(_SEEN, *self._made_by(decision.name)))
        self.note([replace(decision, at=at, replaces=tuple(each.id for each in before))])

    def _made_by(self, name: str) -> list[bytes]:
        every = (each for person in self._about for each in self.in_force(person))
        return sorted(e.id.ljust(32, b"\0") for e in every if person_of(e.by) == person_of(name))

    def keys_of(self, name: str) -> list[bytes]:
        """The keys of all accounts that a person has or had."""
        return sorted(k for k, e in self.accounts.items() if person_of(e.name) == person_of(name))

    def standing(self, name: str, key: bytes = b"") -> RolesInForce | None:
        """The roles in force for a person, or for her account ``key``; ``None`` if unknown."""
        if not (found := self._counting(name, key)):
            return None
        returns = (e for e in self._about[person_of(name)].values() if e.origin is Basis.FIRST)
        if any(each.is_removal for each in found) or any(key in each.keys for each in returns):
            return RolesInForce(NO_ROLE, is_removed=True)
        return RolesInForce(reduce(lesser, (role_names_text(each.roles) for each in found)))

    def _counting(self, name: str, key: bytes) -> list[Decision]:
        """An update lowers nobody: an inherited account goes by no other inherited one.

        Two about one account differ if 0.8.0 kept her as her laptop's last administrator.
        """
        found = self.in_force(name)
        own = [each for each in found if each.origin is Basis.INHERITED and key in each.keys]
        if not own or any(each.origin is Basis.BROUGHT for each in found):
            return found
        held = max(own, key=lambda each: len(covered_by(role_names_text(each.roles))))
        return [held, *(each for each in found if each.origin is not Basis.INHERITED)]

    def due(self, account: Applied, last_administrator: str = "") -> RolesInForce:
        """The roles, or the removal, that a laptop must apply to an account."""
        found = None if account.is_fixed else self.standing(account.name, account.person)
        if found is None:
            return RolesInForce(role_names_text(account.roles))
        if person_of(account.name) != last_administrator or manages(found.roles):
            return found
        return RolesInForce(known_roles({*found.roles, StaffRole.ADMINISTRATOR}))

    def last_administrator(self, accounts: Sequence[Applied]) -> str:
        """Who stays an administrator against the decisions, since the clinic would have none.

        It is the one who lost that role last, of those who still have it on some laptop.
        """
        if any(manages(self.due(each).roles) for each in accounts):
            return ""
        names = (person_of(each.name) for each in accounts if manages(role_names_text(each.roles)))
        return max(names, key=lambda name: (self.in_force(name)[-1].at, name), default="")

    def open_question(self, name: str) -> str:
        """Why an administrator should decide about a person; empty if nobody need."""
        found = self.in_force(name)
        if any(self.would_change(each) for each in self.unheard(name)):
            return "unheard"
        if all(
            self.standing(name, key) == RolesInForce(NO_ROLE, True) for key in _inherited(found)
        ):
            return ""
        if any(each.is_removal for each in found):
            return "removed-earlier"
        if len({covered_by(role_names_text(each.roles)) for each in found}) > 1:
            return "differs"
        if all(each.origin is Basis.BROUGHT for each in found):
            return "arrived"
        return "by-removed" if any(map(self._is_by_removed, found)) else ""

    def would_change(self, decision: Decision) -> bool:
        """Whether a decision that does not count differs from what holds for a listed person."""
        now = self.standing(decision.name)
        if now is None or now.is_removed:
            return False
        return decision.is_removal or covered_by(role_names_text(decision.roles)) != covered_by(
            now.roles
        )

    def _is_by_removed(self, decision: Decision) -> bool:
        """Whether its author was removed, and her laptop had not heard of it yet."""
        removals = (e for e in self.in_force(decision.by) if e.origin is Basis.DECIDED)
        return any(each.is_removal and each.at < decision.at for each in removals)

    def inherit(self, accounts: Iterable[Account]) -> None:
        """Turn an earlier version's accounts into decisions; a person without any is removed."""
        accounts = list(accounts)
        staying = {person_of(each.name) for each in accounts if not each.is_removed}
        for each in accounts:
            decision = Decision(each.name, Basis.INHERITED)
            if not each.is_removed:
                self.note(
                    [replace(decision, roles=each.roles, at=each.changed, keys=(each.person,))]
                )
            elif person_of(each.name) not in staying:
                self.note([replace(decision, is_removal=True)])

    def merge_older(self, accounts: Iterable[Account], device: bytes) -> None:
        """Take in the list that a laptop stored under 0.8.0, and what was decided there."""
        theirs = StaffList()
        theirs.merge(accounts)
        for name in sorted({person_of(each.name) for each in theirs.accounts.values()}):
            self._read_older([theirs.accounts[key] for key in theirs.keys_of(name)], device)
        self.merge(theirs.accounts.values())

    def _read_older(self, accounts: Sequence[Account], device: bytes) -> None:
        """Work out from one person's accounts what 0.8.0 did with her."""
        news = [each for each in accounts if self._is_news(each)]
        if not news:
            return
        last = max(news, key=lambda each: (not each.is_removed, each.changed))
        decision = Decision(last.name, Basis.DECIDED, last.roles, at=last.changed, device=device)
        state = {(each.is_removal, each.device) for each in self.in_force(last.name)}
        if all(each.is_removed for each in accounts):
            self.decide(replace(decision, is_removal=True))
        elif last.is_removed:
            return  # she only got new keys
        elif state == {(True, device)}:  # it had removed her itself
            self.decide(replace(decision, origin=Basis.FIRST, keys=(*self.keys_of(last.name),)))
        elif self._is_plain_change(news):
            self.decide(decision)
        else:
            self.inherit(each for each in news if not each.is_removed)

    def _is_news(self, account: Account) -> bool:
        if (known := self.accounts.get(account.person)) is None:
            return not account.is_removed
        is_changed = account.changed > known.changed and account.roles != known.roles
        return not known.is_removed and (account.is_removed or is_changed)

    def _is_plain_change(self, news: Sequence[Account]) -> bool:
        """With a new account, 0.8.0 stamps the roles that it knows as new, however old they are."""
        is_known = all(each.person in self.accounts for each in news)
        return is_known and not any(each.is_removal for each in self.in_force(news[0].name))

    def follow_decisions(self) -> None:
        """Update each stored account to the roles, or the removal, in force for it."""
        for key, each in self.accounts.items():
            if each.is_removed or (found := self.standing(each.name, key)) is None:
                continue
            if found.is_removed:
                self.accounts[key] = replace(each, is_removed=True)
            elif (roles := known_roles(found.roles)) != role_names_text(each.roles):
                changed = max(each.changed + 1, self.in_force(each.name)[-1].at)
                self.accounts[key] = replace(each, roles=roles, changed=changed)


def _gives_management(decision: Decision) -> bool:
    return not decision.is_removal and manages(role_names_text(decision.roles))


def _outdated(about: Mapping[bytes, Decision]) -> set[bytes]:
    """The inherited decisions about an account of which another laptop had a newer state."""
    inherited = {key: each for key, each in about.items() if each.origin is Basis.INHERITED}
    newest = {each.keys: each.at for each in sorted(inherited.values(), key=lambda e: e.at)}
    return {key for key, each in inherited.items() if each.at < newest[each.keys]}


def _inherited(decisions: Iterable[Decision]) -> list[bytes]:
    """No account, and then each that has a standing of its own."""
    return [b"", *(key for e in decisions if e.origin is Basis.INHERITED for key in e.keys)]
