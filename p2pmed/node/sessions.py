"""Who is signed in, and for whom a task works: ``node.sessions``.

The node gossips, votes and syncs unattended. What opens records is in the application's vault,
which exists from the first sign-in until the last person has left. Several people may be signed in,
each with a vault of their own for what they sign. A person leaves by signing out or by asking for
nothing for a while; everybody does by ``lock``, when the machine was asleep, and with the node.

A request is bound to its person (``serving``), and so is every task that it starts. A command
works for whoever unlocked the terminal. A program's other calls are the device's, and work while
anybody is signed in. Nothing that somebody asked for is carried on in a colleague's name.

What locking cannot do: take plaintext back out of this process's memory. References are dropped
and freed memory is given back, but Python overwrites nothing; the keys themselves were never here.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import secrets
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextvars import ContextVar
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.clock import SystemClock
from p2pmed.aio.loop_yield import next_tick, yield_to_loop
from p2pmed.errors import (
    INPUT_ERRORS,
    Closed,
    ConfigError,
    InvalidArgument,
    Locked,
    NotFound,
    StorageError,
)
from p2pmed.identity.key_stretching import USUAL_STRETCH_COST, Cost
from p2pmed.identity.persons import Countersignature
from p2pmed.identity.staff import StaffFile
from p2pmed.node.home.device_secret import is_device_secret
from p2pmed.node.home.enrolled_people import begin_enrolled
from p2pmed.node.home.last_backup import backed_up
from p2pmed.node.home.recovery_words import were_words_shown
from p2pmed.node.hosting import bundled
from p2pmed.node.python_hints import for_its_caller
from p2pmed.node.vaults import has_died
from p2pmed.request import changed_request, current_request
from p2pmed.sentences import say
from p2pmed.storage import staff_files as files
from p2pmed.system.memory import trim
from p2pmed.system.sleep import slept_s, stood_by

if TYPE_CHECKING:
    from p2pmed.identity.sealing import BoxSecret
    from p2pmed.node.ports import NodePort
    from p2pmed.node.staff_accounts import StaffAccounts
    from p2pmed.node.vaults import SessionVault, VaultHolder


HINT: Final = "a staff member must unlock this computer: `p2pmed unlock`"
HURRY_S: Final = 1.0
"""A page that takes longer waits for something, perhaps for the very work that gives way."""
REDIRECT_S: Final = 0.5
"""A slow computer's browser follows a redirect within this time."""
CLICK_S: Final = 3.0
"""``next_click`` waits no longer for a click that has begun."""
LOOK_S: Final = 1.0
SLEPT_S: Final = 2.0
"""A machine that was suspended longer than this comes back locked."""

_unattended: ContextVar[bool] = ContextVar("unattended", default=False)


class SignedIn:
    """One person, from signing in until leaving."""

    def __init__(self, begun: VaultHolder, vault: SessionVault) -> None:
        self.begun = begun
        self.vault = vault
        self.touched = time.monotonic()
        self.mark = secrets.token_bytes(8)
        """Tells this sign-in from every other, also of the same person."""
        self.on_pages = False
        self.since = self.touched
        self.changes = 0
        """How often passphrase or PIN was replaced since: each time ends the browsers' sign-ins."""


def must_be_sign_in(argument: str, given: object) -> None:
    """Raise ``InvalidArgument`` for anything but what ``sign_in`` returned, such as a name."""
    if not isinstance(given, SignedIn):
        raise InvalidArgument.of(
            argument, "not a valid sign-in", hint="`await node.sessions.sign_in(...)`"
        )


class Sessions:
    """``node.sessions``: lock and unlock records; several staff members may be signed in."""

    def __init__(
        self,
        node: NodePort,
        *,
        home: Path | None = None,
        vault: Callable[[], SessionVault] | None = None,
        idle_s: float | None = None,
        cost: Cost = USUAL_STRETCH_COST,
    ) -> None:
        self._here: dict[bytes, SignedIn] = {}
        self._first: SignedIn | None = None
        """Whose vault holds the keys of records for everybody; it outlasts that person's stay."""
        self._terminal: SignedIn | None = None
        """For whom commands work."""
        self._hurried: dict[object, tuple[asyncio.Future[None], float]] = {}
        """For each task that makes a page: its completion, and when long work stops waiting."""
        self._page_begun, self._page_ended = asyncio.Event(), asyncio.Event()
        self._redirect_until = 0.0
        self._node = node
        self._home = home
        self._vault_of = vault
        self._cost = cost
        self._changing = asyncio.Lock()
        self._why = "nobody has unlocked it yet"
        self._number = 0
        """How often the locked node was unlocked: what was opened under another number is gone."""
        self._at_lock: list[Callable[[], None]] = []
        """What else is dropped when a session ends: by parts that keep what was opened in it."""
        self._at_sign_in: list[Callable[[], None]] = []
        self._before_work: list[Callable[[], Awaitable[None]]] = []
        """Awaited before a sign-in returns; one may find that the person was removed elsewhere."""
        self._at_sign_out: list[Callable[[bytes], None]] = []
        """Given the key of a person who leaves while others stay."""
        self._closed = False
        """The node has ended, and nobody can unlock it."""
        self._idle_s = idle_s
        """Seconds without a request after which the session ends; ``None``: never."""
        self._is_keeper_lasting = False
        """Whether the default user stays signed in for programs, however long nobody asks."""
        if home is not None:
            with contextlib.suppress(StorageError, OSError):  # the next start tries again
                begin_enrolled(home, updated_ms=SystemClock().wall_ms())

    @property
    def _current(self) -> SignedIn | None:
        """The signed-in staff member on whose behalf the current asyncio task runs, or ``None``."""
        who = self._bound()
        return who if who and self._is_here(who) else None

    def _bound(self) -> SignedIn | None:
        """A program counts as the default user, who is nobody, and never as a named person."""
        request = current_request()
        return request.served or (self._terminal if request.needs_sign_in else self._keeper())

    def _keeper(self) -> SignedIn | None:
        return next((each for each in self._here.values() if each.begun.anonymous), None)

    def _is_here(self, who: SignedIn) -> bool:
        """Whether a staff member's sign-in is still valid."""
        return self._here.get(who.begun.person) is who

    def signed_in(self) -> list[str]:
        """The names of everybody who is signed in."""
        return [each.begun.name for each in self._here.values()]

    def _everybody(self) -> list[SignedIn]:
        """The sign-ins that are valid now."""
        return list(self._here.values())

    @property
    def _actor(self) -> bytes:
        """The key of the person to whom new transactions are attributed; empty for nobody.

        Raises ``Locked`` if that person has left and a colleague has the node unlocked.
        """
        if _unattended.get():
            return b""
        self._refuse_another()
        if (acting := current_request().acting) is not None:
            return acting
        who = self._bound()
        return b"" if who is None or who.begun.anonymous else who.begun.person

    @property
    def person(self) -> bytes:
        """The key of the staff member this task runs for, even the default user; else empty."""
        if who := self._in_person():
            return who.begun.person
        return (self._current and current_request().acting) or b""

    @property
    def name(self) -> str:
        """The name of ``person``; empty for a program that works in nobody's name."""
        if who := self._in_person():
            return who.begun.name
        return self._node.desk.staff().get(self.person, "")

    def _in_person(self) -> SignedIn | None:
        """``current``, unless this task is a program that only uses that person's session.

        A program in nobody's name counts as the default user, who is nobody either.
        """
        who, acting = self._current, current_request().acting
        if who is None or acting in (None, who.begun.person):
            return who
        return who if who.begun.anonymous and not acting else None

    @property
    def _is_attended(self) -> bool:
        """Whether this task serves a person's request, rather than background work."""
        return not _unattended.get()

    @contextlib.contextmanager
    def unattended(self) -> Iterator[None]:
        """Attribute what this task writes in the block to the device, and to no person."""
        token = _unattended.set(True)
        try:
            yield
        finally:
            _unattended.reset(token)

    @contextlib.contextmanager
    def _acting(self, person: bytes) -> Iterator[None]:
        """Attribute what this task does in the block to ``person`` (a key; empty for the device).

        Raises ``Locked`` unless that person, or the node's default user, is signed in.
        """
        who = self._here.get(person) or self._keeper()
        if person and who is None:
            raise Locked("the person this is being done for has not signed in", hint=HINT)
        with changed_request(acting=person, served=who, needs_sign_in=False):
            yield

    @contextlib.contextmanager
    def _serving(self, who: SignedIn | None = None) -> Iterator[None]:
        """Run this task and its child tasks on behalf of ``who``, or of the terminal's user.

        After that person signs out, reads raise ``Locked`` even if a colleague is still signed in.
        """
        with changed_request(
            served=who or current_request().served or self._terminal, needs_sign_in=True
        ):
            yield

    @contextlib.contextmanager
    def _hurrying(self) -> Iterator[None]:
        """Give this block priority over background work, because somebody waits at a screen."""
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        ended: asyncio.Future[None] = loop.create_future()
        self._hurried[task] = ended, loop.time() + HURRY_S
        self._page_begun.set()
        is_redirect = True  # it is raised, as an error is
        try:
            yield
            is_redirect = False
        finally:
            del self._hurried[task]
            self._redirect_until = time.monotonic() + REDIRECT_S * is_redirect
            self._page_ended.set()
            ended.set_result(None)

    def _is_in_click(self) -> bool:
        """Internal: whether a page is being made, or a browser is following a redirect."""
        return bool(self._hurried) or time.monotonic() < self._redirect_until

    async def _next_click(self, seconds: float) -> bool:
        """Internal: wait for the end of the click that is under way, or begins within ``seconds``;
        whether there was one.
        """
        if not self._is_in_click():
            self._page_begun.clear()
            try:
                await asyncio.wait_for(self._page_begun.wait(), seconds)
            except TimeoutError:
                return False
        until = time.monotonic() + CLICK_S
        while self._is_in_click() and time.monotonic() < until:
            self._page_ended.clear()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._page_ended.wait(), REDIRECT_S)
        return True

    def _patience(self, seconds: float) -> float:
        """How long this task may wait for background work: ``seconds``, or 0 in ``hurrying``."""
        return 0 if asyncio.current_task() in self._hurried else seconds

    async def _give_way(self) -> None:
        """Yield between two steps of long work, so that pages and other tasks come first."""
        await yield_to_loop()
        if asyncio.current_task() in self._hurried:
            return
        for ended, until in list(self._hurried.values()):
            if (left := until - asyncio.get_running_loop().time()) > 0:
                await asyncio.wait([ended], timeout=left)

    def _refuse_another(self) -> None:
        """Raise ``Locked`` if this task's user has signed out and somebody else is signed in.

        This keeps a request from continuing under a colleague's name.
        """
        served = current_request().served
        if served and self._here and self._is_attended and served.begun.person not in self._here:
            raise Locked("the person who asked has signed out", hint="sign in again")

    def __repr__(self) -> str:
        return f"<Sessions {'unlocked' if self.unlocked else 'locked'}>"

    @cached_property
    def _device_staff(self) -> StaffAccounts:
        """The staff's accounts. A node without medicine loads them only if it is asked for one."""
        return bundled.staff_accounts(self, self._node)

    # --- now --------------------------------------------------------------------------------

    @property
    def unlocked(self) -> bool:
        """Whether the node is unlocked: at least one staff member is signed in."""
        return self._first is not None

    @property
    def _vault(self) -> SessionVault:
        """The store of the open session's secret keys. Raises ``Locked``."""
        self._refuse_if_closed()
        is_nobody = current_request().needs_sign_in and self._bound() is None
        if self._first is None or (is_nobody and self._is_attended):
            raise self._locked()
        self._refuse_another()
        return self._first.vault

    @property
    def _own_vault(self) -> SessionVault:
        """The store of personal keys of the staff member for whom this task works.

        Raises ``Locked``.
        """
        return self._own().vault

    def _own(self) -> SignedIn:
        self.must_be_open()
        if self._current is None and current_request().needs_sign_in:
            raise self._locked()
        if (who := self._in_person()) is None:
            raise Locked("the person this is being done for has not signed in", hint=HINT)
        return who

    def _locked(self) -> Locked:
        why = say(": {0}", say(self._why)) if self._why else ""
        return for_its_caller(Locked(say("this device is locked{0}", why), hint=HINT))

    def _refuse_if_closed(self) -> None:
        if self._closed:
            raise Closed("the node is closed", hint="open it again")

    def must_be_open(self) -> None:
        """Raise ``Locked`` unless a staff member is signed in."""
        assert self._vault

    def _boxes(self) -> Mapping[bytes, BoxSecret]:
        """The device's secret X25519 keys, by key id. Raises ``Locked``."""
        vault = self._vault
        assert self._first is not None  # ``vault`` has looked
        return vault.kept(self._first.begun.boxes)

    @property
    def _person_box(self) -> bytes:
        """The X25519 public key of the person for whom this task works. Raises ``Locked``."""
        return self._own().begun.person_box

    def _countersign(self, purpose: str, digest: bytes) -> Countersignature:
        """Sign ``digest`` (32 bytes) with the personal key of the current staff member.

        That is whoever made the request that is being served. Raises ``Locked``.
        """
        return self._own_vault.countersign(self._node.network, purpose, digest)

    def _status(self) -> dict[str, Any]:
        """The session's status, such as who is signed in for this task, as plain values."""
        request = current_request()
        is_program = not (request.served or request.needs_sign_in)
        others = (self._terminal, *self._here.values()) if is_program else ()
        return self._status_of(self._current or next(filter(None, others), None))

    def _status_of(self, who: SignedIn | None) -> dict[str, Any]:
        begun, left = who.begun if who else None, None
        if who and self._idle_s is not None:
            left = max(0, int(self._idle_s - (time.monotonic() - who.touched)))
        return {
            "locked": begun is None,
            "staff": begun.name if begun else None,
            "person": begun.person.hex() if begun and not begun.anonymous else None,
            "locks_in_s": left,
            "memory_locked": begun.memory_locked if begun else None,
            "why": "" if begun else self._why,
        }

    def touch(self) -> None:
        """Note this person's activity, which postpones their automatic sign-out."""
        if who := self._current:
            who.touched = time.monotonic()

    @property
    def _recoverable(self) -> bool:
        """Whether a new device could read this one's patients if this one were lost."""
        return self._home is None or were_words_shown(self._home, self._node.key)

    @property
    def _backed_up(self) -> str | None:
        """When the node's data was last backed up, in ISO 8601."""

        return backed_up(self._home) if self._home else None

    # --- beginning and ending ---------------------------------------------------------------

    async def unlock(
        self, passphrase: str, *, name: str = "", by_pin: bool = False
    ) -> dict[str, Any]:
        """Sign in ``name`` as the staff member for commands, replacing any other.

        Users of the web pages stay signed in. Takes 0.1 to 0.5 s. Raises ``Locked`` (a wrong
        passphrase or too many, a PIN that is blocked or needs the passphrase first),
        ``ConfigError`` (nobody of that name). A failed or cancelled call only counts as a try.
        """
        return await self._unlock(passphrase, name, by_pin=by_pin)

    async def _unlock(
        self, passphrase: str, name: str, *, by_pin: bool = False, is_start: bool = False
    ) -> dict[str, Any]:
        async with self._changing:
            staff = self._device_staff
            opening = staff.open_vault if is_start else staff.log_in
            vault, begun = await opening(passphrase, name, by_pin=by_pin)
            if (before := self._terminal) and not before.on_pages:
                self.sign_out(before, "another person takes over")
            who = self._terminal = self._joined(vault, begun)
        if not is_start:
            await self._confirm(who)
        return self._status_of(who)

    async def sign_in(self, passphrase: str, name: str) -> SignedIn:
        """Sign a staff member in by name and passphrase or PIN, for ``node.request(by=...)``.

        Other people stay signed in. If the node was locked, this unlocks it, and commands then run
        as this person too. Raises the same errors as ``unlock``, except that an unknown name raises
        ``Locked``, so that no error reveals the staff's names.
        """
        self._refuse_if_closed()
        async with self._changing:
            try:
                vault, begun = await self._device_staff.open_typed(passphrase, name)
            except (NotFound, ConfigError) as error:
                if error.field != "name":
                    raise
                raise Locked("wrong name or passphrase") from None
            who = self._joined(vault, begun)
            who.on_pages = True
        await self._confirm(who)
        return who

    async def _confirm(self, who: SignedIn) -> None:
        """A locked laptop could not read what its colleagues decided. Raises ``Locked``."""
        for hook in self._before_work:
            with contextlib.suppress(Locked):  # the removal has locked it again
                await hook()
        if not files.is_staff(self.folder, who.begun.person):
            raise Locked("that person was removed from the staff")

    def _joined(self, vault: SessionVault, begun: VaultHolder) -> SignedIn:
        self._drop_dead_vaults()
        if who := self._here.get(begun.person):
            vault.end()
            who.touched = time.monotonic()
            return who
        who = self._here[begun.person] = SignedIn(begun, vault)
        if self._first is None:
            self._first = self._terminal = who
            self._number += 1
            self._node.desk.changes.announce()
        for hook in self._at_sign_in:
            hook()
        return who

    def sign_out(self, who: SignedIn, why: str = "", *, heir: SignedIn | None = None) -> None:
        """Sign one person out; the session ends with the last one. Safe to repeat.

        If commands ran as that person, they run as ``heir`` from now on.
        """
        must_be_sign_in("who", who)
        if not self._is_here(who):
            return
        self._device_staff.note_sign_out(who.begun.name, why)
        if len(self._here) == 1:
            self.lock(why)
            return
        del self._here[who.begun.person]
        for drop in self._at_sign_out:
            drop(who.begun.person)
        if who is self._terminal:
            self._terminal, self._why = heir, why
        if who is self._first:
            with contextlib.suppress(Locked):  # its process has died, and the keys with it
                who.vault.forget_person()
        else:
            who.vault.end()

    async def _unlock_default(self, passphrase: str) -> bool:
        """Unlock as the default user, created with the node, if ``passphrase`` fits; returns
        whether it did.
        """
        known = files.every_staff(self.folder)
        first = next((file for file, _ in known if file.anonymous), None)
        if first is None or is_device_secret(passphrase):
            return False
        try:
            await self._unlock(passphrase, first.person.hex(), is_start=True)
        except (*INPUT_ERRORS, Locked) as error:  # the node serves its peers all the same
            self._why = str(error)
        return self.unlocked

    def lock(self, why: str = "") -> None:
        """Sign everybody out, and drop all decrypted keys and data from memory. Safe to repeat."""
        first, here = self._first, self._here
        self._first, self._terminal, self._here, self._why = None, None, {}, why
        if first is None:
            return
        for who in {first, *here.values()}:
            who.vault.end()
        for drop in self._at_lock:
            drop()
        gc.collect()
        trim()

    async def _watch(self, *, look_s: float = LOOK_S) -> None:
        """Background task: lock after inactivity or sleep; runs until it is cancelled."""
        slept = slept_s()
        while True:
            looked = time.monotonic()
            await next_tick(look_s)
            slept, before = slept_s(), slept
            if slept - before > SLEPT_S or stood_by(looked):
                self.lock("the machine was asleep")
            self._drop_dead_vaults()
            for who in list(self._here.values()):
                is_idle = self._idle_s is not None and time.monotonic() - who.touched > self._idle_s
                if is_idle and not (self._is_keeper_lasting and who.begun.anonymous):
                    self.sign_out(who, "nobody has used it for a while")

    def _drop_dead_vaults(self) -> None:
        """Sign out those whose keys are lost, so that their next sign-in opens a new vault."""
        if self._first and has_died(self._first.vault):
            self.lock()
        for who in [each for each in self._here.values() if has_died(each.vault)]:
            self.sign_out(who)

    # --- people -----------------------------------------------------------------------------

    def _staff(self) -> list[StaffFile]:
        """The staff members who may unlock this device."""
        return [file for file, _ in files.every_staff(self.folder)]

    @property
    def folder(self) -> Path:
        """The node's data folder. Raises ``ConfigError`` if this node has none."""
        if self._home is None:
            raise ConfigError("this node has no home in which staff could be")
        return self._home
