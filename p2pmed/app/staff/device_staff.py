"""A device's staff accounts: signing in by a secret, changing accounts, and the security log.

``node.sessions`` knows who is signed in, and asks this class for all that needs an account.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Collection
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.app.staff.accounts import LocalAccounts
from p2pmed.app.staff.endings import Endings
from p2pmed.app.staff.guesses import Guesses
from p2pmed.app.staff.people import EnrolledPeople
from p2pmed.app.staff.security_log import SecurityEvent, SecurityLog
from p2pmed.app.staff.staff_roles import roles_at, roles_of
from p2pmed.app.staff.tokens import ended_with
from p2pmed.errors import (
    INPUT_ERRORS,
    ConfigError,
    Conflict,
    Invalid,
    Locked,
    NotFound,
    P2pmedError,
)
from p2pmed.functions.roles import HeldRoles, StaffRole
from p2pmed.functions.staff_list import Account, person_of
from p2pmed.identity import chosen_secrets
from p2pmed.identity.persons import Countersignature
from p2pmed.identity.staff import StaffFile
from p2pmed.node.admin.lookup import open_person
from p2pmed.node.roles import allowed
from p2pmed.storage import staff_files as files
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.app.staff.county_staff import CountyStaff
    from p2pmed.identity.persons import PersonKeys
    from p2pmed.node.ports import NodePort
    from p2pmed.node.sessions import Sessions, SignedIn
    from p2pmed.node.vaults import SessionVault, VaultHolder


FORMER: Final = b"staff.f"
"""Local rows: a key that no longer unlocks, and the name of its person."""
LOGGED: Final = b"security."
"""Local rows: for each of this device's logs, how many events the security log had."""


class DeviceStaff:
    """The ``StaffAccounts`` of a node's sessions."""

    def __init__(self, sessions: Sessions, node: NodePort) -> None:
        self._sessions, self._node = sessions, node
        self._pin_peppers: dict[bytes, bytes] = {}
        self.accounts = LocalAccounts(sessions, node)
        self.endings = Endings(node)
        """What keeps removed staff and revoked tokens ended after a restore."""
        self.guesses = Guesses()
        """Counts wrong PINs and passphrases, wherever this node takes one."""
        self.people = EnrolledPeople(sessions)
        self.weak: dict[tuple[bytes, bool], str] = {}
        """Names of those who typed a weak secret, by key and whether it is their PIN. It is not
        stored: the disk must not tell a thief where to begin."""
        self.county: CountyStaff | None = None
        """In an adopted home: the county's people, who sign in here too."""
        self.at_change: list[Callable[[str], None]] = []
        """Given the name of a person whose rights or secrets changed."""

    def roles_of(self, person: bytes) -> HeldRoles:
        """The roles of the account with this key; none if there is no such account."""
        return roles_of(self._sessions.folder, self._sessions._staff(), person)

    def refuse_given(self, person: bytes) -> None:
        """Raise ``Denied`` while ``person`` has a passphrase that somebody else chose."""
        self.people.refuse_given(person)

    def note_refusal(self, needed: Collection[StaffRole]) -> None:
        self.note(SecurityEvent.REFUSED, ", ".join(each for each in StaffRole if each in needed))

    def note_sign_out(self, name: str, why: str) -> None:
        self.note(SecurityEvent.SIGNED_OUT, why, who=name)

    async def open_key_file(self, path: Path, passphrase: str) -> PersonKeys:
        """Open a person's key file, and count a wrong passphrase."""
        async with self.guesses.passphrase(await asyncio.to_thread(path.resolve)):
            keys = await asyncio.to_thread(open_person, path, passphrase)
        self.people.admit(keys.person)
        await self.people.carry_over(self._node.desk, keys.person, path)
        return keys

    @cached_property
    def log(self) -> SecurityLog:
        """This device's security log. Raises ``ConfigError`` if it has no data folder."""
        node, desk = self._node, self._node.desk

        def count(number: int) -> None:
            with contextlib.suppress(P2pmedError):  # a full disk, or the node has closed
                row = LOGGED + desk.own_log.incarnation
                desk.disk.stage(Space.LOCAL, row, number.to_bytes(8, "big"))

        return SecurityLog(
            self._sessions.folder,
            lambda: node.keys.signing_seed,
            desk.clock.wall_ms,
            self._logged,
            count,
        )

    def _logged(self) -> int:
        """How many events the security log must have; a restored home begins anew."""
        desk = self._node.desk
        with contextlib.suppress(P2pmedError):
            raw = desk.disk.get(Space.LOCAL, LOGGED + desk.own_log.incarnation)
            return int.from_bytes(raw or b"", "big")
        return 0

    def note(self, event: SecurityEvent | str, about: str = "", *, who: str | None = None) -> None:
        """Write an event into the security log; by default in the current user's name."""
        if self._sessions._home is not None and not self._sessions._closed:
            self.log.note(SecurityEvent(event), self._sessions.name if who is None else who, about)

    def note_change(
        self, event: SecurityEvent, name: str, what: str = "", *, by: str | None = None
    ) -> None:
        """Log a change to the rights or secrets of the person ``name``, and pass it on."""
        self.note(event, f"{name}: {what}" if what else name, who=by)
        for follow in self.at_change:
            follow(name)

    async def judge_secret(
        self, secret: str, *names: str, is_pin: bool = False, field: str = "words"
    ) -> None:
        """Raise ``Invalid`` for a weak new passphrase or PIN; ``field`` is its argument."""
        known = (*names, self._node.desk.describe(self._node.key).name or "")
        await asyncio.to_thread(
            chosen_secrets.check_chosen_secret, secret, is_pin=is_pin, names=known, field=field
        )

    async def open_typed(
        self, passphrase: str, name: str, *, signs_in: bool = True
    ) -> tuple[SessionVault, VaultHolder]:
        """A new vault, opened by the PIN or passphrase that a person typed."""
        if self.county is not None and (own := await self.county.admit(passphrase, name)):
            self.note(SecurityEvent.SIGNED_IN, "county", who=name)
            return await self.open_vault(own, name, by_pin=False)
        return await self.log_in(
            passphrase, name, by_pin=self._is_pin(passphrase, name), signs_in=signs_in
        )

    def _signing_in(self, name: str) -> StaffFile:
        """The file of somebody who signs in. An unknown name is not logged: it may be a secret."""
        try:
            return files.file_of(self._sessions.folder, name)[0]
        except NotFound:
            if (
                len(
                    alike := [
                        e for e in self._sessions._staff() if person_of(e.name) == person_of(name)
                    ]
                )
                == 1
            ):
                return alike[0]
            self.note(SecurityEvent.SIGN_IN_FAILED, "unknown name", who="")
            raise

    async def log_in(
        self, passphrase: str, name: str, *, by_pin: bool, signs_in: bool = True
    ) -> tuple[SessionVault, VaultHolder]:
        how = "PIN" if by_pin else "passphrase"
        known = self._signing_in(name).name
        try:
            opened = await self.open_vault(passphrase, known, by_pin=by_pin)
        except (*INPUT_ERRORS, Locked):
            self.note(SecurityEvent.SIGN_IN_FAILED, how, who=known)
            raise
        if signs_in:
            self.note(SecurityEvent.SIGNED_IN, how, who=known)
        return opened

    async def open_vault(
        self, passphrase: str, name: str, *, by_pin: bool
    ) -> tuple[SessionVault, VaultHolder]:
        """A new vault, opened by somebody's words."""
        self._sessions._refuse_if_closed()
        home = self._sessions.folder
        file, raw = files.file_of(home, name)
        if file.name == files.ENVELOPE:
            raise Locked(
                "the reset words cannot be used to sign in: they set a new passphrase, once",
                hint="use the reset words on the sign-in page, or run `p2pmed staff regain`",
            )
        pepper = files.pepper_of(home)
        if by_pin:
            held = self._pin_peppers.get(file.person)
            if held is None:
                raise Locked(
                    "after each restart, enter the passphrase once before using a PIN",
                    hint="unlock with the passphrase first",
                )
            pepper = held
        async with self.guesses.staff(home, file.person, by_pin=by_pin):
            is_weak = await asyncio.to_thread(chosen_secrets.is_weak, passphrase, by_pin, file.name)
            vault, begun = await asyncio.to_thread(self._open, raw, passphrase, pepper, by_pin)
        if is_weak:
            self.weak[file.person, by_pin] = file.name
        if begun.pin_pepper:
            self._pin_peppers[begun.person] = begun.pin_pepper
        return vault, begun

    @contextlib.asynccontextmanager
    async def signing(
        self, passphrase: str, name: str, *, may_be_given: bool = False
    ) -> AsyncIterator[StaffSigner]:
        """Let a second staff member sign within the block, by PIN or passphrase, without changing
        who is signed in. Raises as ``unlock``, and ``Denied`` for a passphrase that somebody else
        chose, unless it ``may_be_given``.
        """
        async with self._sessions._changing:
            # Whoever repeats her own secret is signed in already.
            vault, begun = await self.open_typed(
                passphrase, name, signs_in=name != self._sessions.name
            )
        try:
            if not may_be_given:
                self.people.refuse_given(begun.person)
            yield StaffSigner(begun.person, vault)
        finally:
            vault.end()

    @contextlib.asynccontextmanager
    async def visiting(self, passphrase: str, name: str) -> AsyncIterator[None]:
        """Within the block, act as a colleague who has typed their PIN at this screen.

        Raises as ``unlock``.
        """
        self._sessions.must_be_open()
        async with self._sessions._changing:
            who = self._sessions._joined(*await self.open_typed(passphrase, name))
        try:
            with self._sessions._serving(who):
                yield
        finally:
            if not who.on_pages and who is not self._sessions._terminal:
                self._sessions.sign_out(who)

    def _is_pin(self, passphrase: str, name: str) -> bool:
        """Whether the typed secret is to be read as a PIN: it is all digits, and the person has
        one.
        """
        return self._signing_in(name).pin is not None and passphrase.strip().isdecimal()

    def _open(
        self, raw: bytes, passphrase: str, pepper: bytes, by_pin: bool
    ) -> tuple[SessionVault, VaultHolder]:
        if self._sessions._vault_of is None:
            raise ConfigError("this node runs without medicine")
        vault = self._sessions._vault_of()
        try:
            begun = vault.begin(
                raw, passphrase, device=self._node.key, pepper=pepper, by_pin=by_pin
            )
        except BaseException:
            vault.end()
            raise
        return vault, begun

    def colleagues(self, needed: Collection[str]) -> list[StaffFile]:
        """Who could sign beside the current user with one of these roles."""
        roles = roles_at(self._sessions.folder)
        return [
            each
            for each in self._sessions._staff()
            if each.person != self._sessions.person and each.name != files.ENVELOPE
            if any(role in needed for role in roles[each.name])
        ]

    def may(self, person: bytes, operation: str) -> bool:
        """Whether ``person`` is on the staff, with a role for an act that changes something."""
        if (name := self._node.desk.staff().get(person)) is None:
            return False
        return not allowed(operation).isdisjoint(roles_at(self._sessions.folder).get(name, ()))

    def clinic_accounts(self) -> list[Account]:
        """The accounts that the laptops of this clinic have or had."""
        return self.accounts.stored_accounts()

    def names(self) -> dict[bytes, str]:
        """The names of the clinic's present and former staff, by key."""
        clinics = {each.person: each.name for each in self.clinic_accounts()}
        return clinics | self.former_names() | self._node.desk.staff()

    def former_names(self) -> dict[bytes, str]:
        """The names behind this device's ended keys: of people who left, or got new keys."""
        former = rows_under(self._node.desk.disk, Space.LOCAL, FORMER)
        return {key: name.decode() for key, name in former}

    def _any_vault(self) -> SessionVault:
        """Any person's has the device's secrets, which a new account needs."""
        self._sessions.must_be_open()
        return (self._sessions._current or self._sessions._everybody()[0]).vault

    async def add(self, name: str, words: str, *, roles: Collection[str] = ()) -> bytes:
        """Add a staff member who may unlock this device; returns their new key (32 bytes).

        The node must be unlocked, because the new member needs the device's secret. ``roles``
        are needed, and count, only if she is new to the clinic. Raises ``Locked`` or ``Invalid``.
        """
        home, vault = self._sessions.folder, self._any_vault()
        self.people.refuse_given(self._sessions.person)
        await self.judge_secret(words, name)
        raw = await asyncio.to_thread(
            vault.add_staff,
            name,
            words,
            pepper=files.pepper_of(home),
            created_ms=self._node.desk.clock.wall_ms(),
            cost=self._sessions._cost,
        )
        file = self.accounts.keep_new(raw, roles)
        if file.name != files.ENVELOPE:
            self.note_change(SecurityEvent.STAFF_ADDED, file.name)
        return file.person

    async def reset(self, name: str, words: str) -> bytes:
        """Give new keys to a person who forgot the passphrase; returns the public key (32 bytes).

        The person can again read what the device can. Their signing key changes, so their
        qualifications must be issued again. Raises ``Locked``, ``NotFound`` or ``Conflict``.
        """
        home, vault = self._sessions.folder, self._any_vault()
        self.people.refuse_given(self._sessions.person)
        old, _ = files.file_of(home, name)
        if old.person == self._sessions.person:
            raise Conflict(
                "that person is the one who is signed in", hint="use `p2pmed staff passwd`"
            )
        await self.judge_secret(words, old.name)
        raw = await asyncio.to_thread(
            vault.add_staff,
            old.name,
            words,
            pepper=files.pepper_of(home),
            created_ms=self._node.desk.clock.wall_ms(),
            cost=self._sessions._cost,
        )
        file = files.keep_staff(home, raw, former=old.person)
        if file.name != files.ENVELOPE:
            self.note_change(SecurityEvent.STAFF_RESET, file.name)
        await self.end_former_keys(old)
        return file.person

    async def end_former_keys(self, old: StaffFile) -> None:
        """End what a person's former keys began: the person stays, their tokens do not."""
        self.endings.note(*self._end_keys(old.person, old.name, "that person got new keys"))
        await self._node.desk.flush()

    def remove(self, name: str) -> bytes:
        """Remove a staff member's access to this device; returns their key.

        Raises ``Locked`` or ``Conflict``.

        Anybody who had the device's secret may have copied it: if they are not trusted, enrol the
        device again.
        """
        self._sessions.must_be_open()
        self.people.refuse_given(self._sessions.person)
        home = self._sessions.folder
        file, _ = files.file_of(home, name)
        if all(each.name in (files.ENVELOPE, file.name) for each in self._sessions._staff()):
            raise Conflict("the last staff member cannot be removed", hint="add another one first")
        self.people.end_key_files(file.name)
        self.expel(file.person)
        self.endings.note(file.person)
        self.accounts.note_removed(file)
        return file.person

    def expel(self, person: bytes) -> None:
        """Delete a person's keys and sign them out; unlike ``remove``, also while locked."""
        name = self._node.desk.staff().get(person, "")
        files.remove_staff(self._sessions.folder, person)
        self.note_change(SecurityEvent.STAFF_REMOVED, name)
        self._end_keys(person, name, "that person was removed from the staff")

    def _end_keys(self, person: bytes, name: str, why: str) -> list[bytes]:
        """End what a person's deleted keys began; returns the ids of the tokens among it."""
        self._pin_peppers.pop(person, None)
        self.weak = {key: its for key, its in self.weak.items() if key[0] != person}
        self.people.set_given(person, is_given=False)
        if who := self._sessions._here.get(person):
            self._sessions.sign_out(who, why)
        self._node.desk.disk.stage(Space.LOCAL, FORMER + person, name.encode())
        return ended_with(self._sessions.folder, person)

    async def change_passphrase(self, passphrase: str) -> None:
        """Change the passphrase of the person who is signed in, and lock that person's browsers.

        Raises ``Invalid``, ``Locked``, ``NotFound`` or ``Conflict``.
        """
        who = self._sessions._own()
        await self.judge_secret(passphrase, who.begun.name)
        home = self._sessions.folder
        raw, pepper = files.file_of(home, who.begun.name)[1], files.pepper_of(home)
        with contextlib.suppress(Locked):  # other words do not open her file
            (await asyncio.to_thread(self._open, raw, passphrase, pepper, False))[0].end()
            raise Invalid(
                "the new passphrase must differ from your current one",
                code="same-secret",
                field="words",
            )
        await self.set_passphrase(who, passphrase)
        self.people.set_given(who.begun.person, is_given=False)
        self.note_change(SecurityEvent.SECRET_CHANGED, who.begun.name, "passphrase")

    async def set_passphrase(self, who: SignedIn, passphrase: str) -> None:
        """Give somebody who is signed in another passphrase, without judging it."""
        async with self._sessions._changing:
            raw = await asyncio.to_thread(
                who.vault.new_passphrase,
                passphrase,
                pepper=files.pepper_of(self._sessions.folder),
                cost=self._sessions._cost,
            )
            files.keep_staff(self._sessions.folder, raw)
            who.changes += 1
        self.weak.pop((who.begun.person, False), None)

    async def change_pin(self, pin: str) -> None:
        """Set the PIN of the person who is signed in; empty removes it.

        If there was one before, that person's browsers lock. Raises ``Locked``, ``Conflict``.
        """
        home, who = self._sessions.folder, self._sessions._own()
        self.people.refuse_given(who.begun.person)
        if pin:
            await self.judge_secret(pin, who.begun.name, is_pin=True)
        async with self._sessions._changing:
            had_one = any(
                e.pin is not None for e in self._sessions._staff() if e.person == who.begun.person
            )
            raw = await asyncio.to_thread(who.vault.new_pin, pin, cost=self._sessions._cost)
            file = files.keep_staff(home, raw)
            who.changes += had_one
        files.forget_tries(home, file.person)
        self.weak.pop((file.person, True), None)
        self.note_change(SecurityEvent.SECRET_CHANGED, file.name, "PIN")


class StaffSigner:
    """A member of staff who signs: ``identity/persons.py``, ``Signer``."""

    def __init__(self, person: bytes, vault: SessionVault) -> None:
        self.person = person
        self._vault = vault

    def countersign(self, network: bytes, purpose: str, digest: bytes) -> Countersignature:
        """As ``PersonKeys.countersign``."""
        return self._vault.countersign(network, purpose, digest)
