"""Who is at the device: patients' records open only while a staff member has unlocked it.

Rule of this file: the node gossips, votes and syncs unattended; what opens records is in a vault
(``node/vault``) that exists only between ``unlock`` and ``lock``. A session ends by command, when
nobody has asked for anything for a while, when the machine was asleep, and with the node. The
next person gets a vault of their own. ``node.sessions``.

What locking cannot do: take plaintext back out of this process's memory. References are dropped
and freed memory is given back, but Python overwrites nothing; the keys themselves were never here.

Rule of this file: one person has the device at a time, and tasks take time. What somebody asked for
is never carried on in the name of whoever comes next.
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import gc
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextvars import ContextVar
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.hardening import slept_s
from p2pmed.errors import ConfigError, Locked, counted
from p2pmed.identity.persons import Countersignature
from p2pmed.identity.staff import StaffFile
from p2pmed.identity.stretching import USUAL, Cost
from p2pmed.medical.record.vault.face import KeptBox, Vault
from p2pmed.medical.record.vault.messages import Begun
from p2pmed.node.home import staff_files as files
from p2pmed.node.home.backup import backed_up
from p2pmed.node.recovery import were_told

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


HINT: Final = "a staff member must unlock it: `p2pmed unlock`"
HURRY_S: Final = 1.0
"""A page that takes longer waits for something, perhaps for the very work that gives way."""

_unattended: ContextVar[bool] = ContextVar("unattended", default=False)
_acting: ContextVar[bytes | None] = ContextVar("acting", default=None)
_served: ContextVar[bytes] = ContextVar("served", default=b"")


IDLE_S: Final = 300.0
"""Five minutes: a nurse called away locks without thinking of it."""
LOOK_S: Final = 1.0
SLEPT_S: Final = 2.0
"""A machine that was suspended longer than this comes back locked."""


class Sessions:
    """``node.sessions``: lock and unlock records; one staff member is signed in at a time."""

    def __init__(
        self,
        node: Records,
        *,
        home: Path | None = None,
        vault: Callable[[], Vault] | None = None,
        idle_s: float | None = None,
        cost: Cost = USUAL,
    ) -> None:
        self._begun: Begun | None = None
        """Whoever is at the device."""
        self._hurrying: dict[object, tuple[asyncio.Future[None], float]] = {}
        """For each task that makes a page: its completion, and when long work stops waiting."""
        self._node = node
        self._home = home
        self._vault_of = vault
        self._cost = cost
        self._vault: Vault | None = None
        self._pin_peppers: dict[bytes, bytes] = {}
        self._changing = asyncio.Lock()
        self._touched = time.monotonic()
        self._why = "nobody has unlocked it yet"
        self.number = 0
        """How many sessions there have been: another number is another person, or a later time."""
        self.at_lock: list[Callable[[], None]] = []
        """What else is dropped when a session ends: by parts that keep what was opened in it."""
        self.closed = False
        """The node has ended, and nobody can unlock it."""
        self.idle_s = idle_s
        """Seconds without a request after which the session ends; ``None``: never."""

    @property
    def actor(self) -> bytes:
        """The key of the person to whom new transactions are attributed; empty for nobody.

        Raises ``Locked`` if the task was ``serving`` somebody else.
        """
        begun = self._begun
        if begun is None or _unattended.get():
            return b""
        self.refuse_another()
        if (acting := _acting.get()) is not None:
            return acting
        return b"" if begun.anonymous else begun.person

    @property
    def person(self) -> bytes:
        """The key of the person who is signed in, ``keeper`` included; empty while locked."""
        return self._begun.person if self._begun else b""

    @property
    def is_attended(self) -> bool:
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
    def acting(self, person: bytes) -> Iterator[None]:
        """Attribute what this task does in the block to ``person`` (a key; empty for the device).

        Raises ``Locked`` unless that person, or the home's own keeper, has the node unlocked: what
        it reads is open by their keys.
        """
        begun = self._begun
        if person and not (begun and (begun.anonymous or begun.person == person)):
            raise Locked("the person in whose name this is done has not unlocked it", hint=HINT)
        token = _acting.set(person)
        try:
            with self.serving():
                yield
        finally:
            _acting.reset(token)

    @contextlib.contextmanager
    def serving(self) -> Iterator[None]:
        """Bind this task to the person who is signed in.

        Once somebody else signs in, it can no longer read or write in that person's name
        (``Locked``).
        """
        token = _served.set(self._begun.person if self._begun else b"")
        try:
            yield
        finally:
            _served.reset(token)

    @contextlib.contextmanager
    def hurrying(self) -> Iterator[None]:
        """Give this block priority over background work, because somebody waits at a screen."""
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        ended: asyncio.Future[None] = loop.create_future()
        self._hurrying[task] = ended, loop.time() + HURRY_S
        try:
            yield
        finally:
            del self._hurrying[task]
            ended.set_result(None)

    def patience(self, seconds: float) -> float:
        """How long this task waits for long work: not at all while that gives way to it."""
        return 0 if asyncio.current_task() in self._hurrying else seconds

    async def give_way(self) -> None:
        """Yield between two steps of long work, so that pages and other tasks come first."""
        await asyncio.sleep(0)
        if asyncio.current_task() in self._hurrying:
            return
        for ended, until in list(self._hurrying.values()):
            if (left := until - asyncio.get_running_loop().time()) > 0:
                await asyncio.wait([ended], timeout=left)

    def refuse_another(self) -> None:
        """Raise ``Locked`` if this task began for another person than is signed in now."""
        begun, served = self._begun, _served.get()
        if begun and served and served != begun.person and self.is_attended:
            raise Locked("another person has taken over this device", hint="unlock it again")

    def __repr__(self) -> str:
        return f"<Sessions {'unlocked' if self.unlocked else 'locked'}>"

    # --- now --------------------------------------------------------------------------------

    @property
    def unlocked(self) -> bool:
        """Whether somebody's session is open."""
        return self._vault is not None

    @property
    def vault(self) -> Vault:
        """The store of the open session's secret keys. Raises ``Locked``."""
        self._refuse_if_closed()
        if self._vault is None:
            why = f": {self._why}" if self._why else ""
            raise Locked(f"this device is locked{why}", hint=HINT)
        self.refuse_another()
        return self._vault

    def _refuse_if_closed(self) -> None:
        if self.closed:
            raise Locked("the node is closed", hint="open it again")

    def must_be_open(self) -> None:
        """Raises ``Locked`` unless somebody's session is open."""
        assert self.vault

    def boxes(self) -> dict[bytes, KeptBox]:
        """The device's secret X25519 keys by ``box_id``. Raises ``Locked``."""
        vault, begun = self.vault, self._begun
        assert begun is not None  # set and cleared with the vault
        return vault.kept(begun.boxes)

    @property
    def person_box(self) -> bytes:
        """The X25519 public key of whoever is at the device. Raises ``Locked``."""
        self.must_be_open()
        assert self._begun is not None
        return self._begun.person_box

    def countersign(self, purpose: str, digest: bytes) -> Countersignature:
        """Sign ``digest`` (32 bytes) as the person who is signed in. Raises ``Locked``."""
        return self.vault.countersign(self._node.network, purpose, digest)

    def status(self) -> dict[str, Any]:
        """Who is unlocked, as plain values."""
        begun, now = self._begun, time.monotonic()
        left = None if self.idle_s is None else max(0, int(self.idle_s - (now - self._touched)))
        return {
            "locked": begun is None,
            "staff": begun.name if begun else None,
            "person": begun.person.hex() if begun and not begun.anonymous else None,
            "locks_in_s": left if begun else None,
            "memory_locked": begun.memory_locked if begun else None,
            "why": "" if begun else self._why,
        }

    def touch(self) -> None:
        """Note activity, which postpones the automatic lock."""
        self._touched = time.monotonic()

    @property
    def recoverable(self) -> bool:
        """Whether a new device could read this one's patients if this one were lost."""
        return self._home is None or were_told(self._home, self._node.key)

    @property
    def backed_up(self) -> str | None:
        """When the home was last backed up, by ISO 8601."""
        return backed_up(self._home) if self._home else None

    # --- beginning and ending ---------------------------------------------------------------

    async def unlock(self, words: str, *, name: str = "", by_pin: bool = False) -> dict[str, Any]:
        """Begin the session of the staff member ``name``, in the place of any other.

        Takes 0.1 to 0.5 s. Raises ``Locked`` (other words, or a PIN that is shut or needs the
        passphrase first), ``ConfigError`` (nobody of that name). A failed or cancelled call
        leaves the earlier session as it was.
        """
        async with self._changing:
            vault, begun = await self._opened(words, name, by_pin=by_pin)
            self.lock("another person takes over")
            self._vault, self._begun = vault, begun
            self.number += 1
            self.touch()
        return self.status()

    async def _opened(self, words: str, name: str, *, by_pin: bool) -> tuple[Vault, Begun]:
        """A new vault, opened by somebody's words."""
        self._refuse_if_closed()
        home = self.folder
        file, raw = files.file_of(home, name)
        pepper = files.pepper_of(home)
        if by_pin:
            held = self._pin_peppers.get(file.person)
            if held is None:
                raise Locked(
                    "a PIN needs the passphrase once after each start",
                    hint="unlock by passphrase first",
                )
            pepper = held
            left = files.next_try(home, file.person)
        try:
            vault, begun = await asyncio.to_thread(self._open, raw, words, pepper, by_pin)
        except Locked as locked:
            if by_pin:
                raise Locked(str(locked), hint=f"{counted(left, 'try', 'tries')} left") from None
            raise
        files.forget_tries(home, file.person)
        if begun.pin_pepper:
            self._pin_peppers[begun.person] = begun.pin_pepper
        return vault, begun

    @contextlib.asynccontextmanager
    async def signing(self, words: str, name: str) -> AsyncIterator[StaffSigner]:
        """Another member of staff who signs at this device, by PIN or passphrase, while the block
        runs; the session stays whose it is. Raises as ``unlock``.
        """
        async with self._changing:
            vault, begun = await self._opened(words, name, by_pin=self.is_pin(words, name))
        try:
            yield StaffSigner(begun.person, vault)
        finally:
            vault.end()

    def is_pin(self, words: str, name: str) -> bool:
        """Whether somebody who has a PIN typed digits only."""
        file, _ = files.file_of(self.folder, name)
        return file.pin is not None and words.strip().isdecimal()

    async def unlock_default(self, passphrase: str) -> bool:
        """Unlock whoever was made with the home, if ``passphrase`` opens it; whether it did."""
        known = files.every_staff(self.folder)
        first = next((file for file, _ in known if file.anonymous), None)
        if first is None:
            return False
        try:
            await self.unlock(passphrase, name=first.person.hex())
        except (Locked, ConfigError) as error:  # the node serves its peers all the same
            self._why = str(error)
        return self.unlocked

    def _open(self, raw: bytes, words: str, pepper: bytes, by_pin: bool) -> tuple[Vault, Begun]:
        assert self._vault_of is not None  # ``folder`` has looked
        vault = self._vault_of()
        try:
            begun = vault.begin(raw, words, device=self._node.key, pepper=pepper, by_pin=by_pin)
        except BaseException:
            vault.end()
            raise
        return vault, begun

    def lock(self, why: str = "") -> None:
        """End the session: the vault is gone, and what was open is dropped. Safe to repeat."""
        vault, self._vault, self._begun = self._vault, None, None
        self._why = why
        if vault is None:
            return
        vault.end()
        self._node.opener.forget()
        self._node.search.forget_keys()
        self._node.visits.forget()
        for drop in self.at_lock:
            drop()
        gc.collect()
        _trim()

    async def watch(self, *, look_s: float = LOOK_S) -> None:
        """Background task: lock after inactivity or sleep; runs until it is cancelled."""
        slept = slept_s()
        while True:
            await asyncio.sleep(look_s)
            slept, before = slept_s(), slept
            if slept - before > SLEPT_S:
                self.lock("the machine was asleep")
            elif self.unlocked and self._is_idle():
                self.lock("nobody has used it for a while")

    def _is_idle(self) -> bool:
        return self.idle_s is not None and time.monotonic() - self._touched > self.idle_s

    # --- people -----------------------------------------------------------------------------

    def staff(self) -> list[StaffFile]:
        """Who may unlock this device."""
        return [file for file, _ in files.every_staff(self.folder)]

    async def add(self, name: str, words: str) -> bytes:
        """Let another person unlock this device; their new key (32 bytes).

        It must be unlocked: an unlocked session hands the device's secret on.
        Raises ``Locked`` or ``ConfigError``.
        """
        home, vault = self.folder, self.vault
        raw = await asyncio.to_thread(
            vault.add_staff,
            name,
            words,
            pepper=files.pepper_of(home),
            created_ms=self._node.desk.clock.wall_ms(),
            cost=self._cost,
        )
        return files.keep_staff(home, raw).person

    async def reset(self, name: str, words: str) -> bytes:
        """New keys for a person who forgot the passphrase; the new key (32 bytes).

        What the device may read the person may read again. Their own signature is another one:
        whoever qualified the old key qualifies the new one. Raises ``Locked``, ``ConfigError``.
        """
        home, vault = self.folder, self.vault
        old, _ = files.file_of(home, name)
        if self._begun is not None and old.person == self._begun.person:
            raise ConfigError("that is who is unlocked", hint="use `p2pmed staff passwd`")
        raw = await asyncio.to_thread(
            vault.add_staff,
            old.name,
            words,
            pepper=files.pepper_of(home),
            created_ms=self._node.desk.clock.wall_ms(),
            cost=self._cost,
        )
        file = files.keep_staff(home, raw, former=old.person)
        self._pin_peppers.pop(old.person, None)
        return file.person

    def remove(self, name: str) -> bytes:
        """No longer let a person unlock; whose key it was. Raises ``Locked`` or ``ConfigError``.

        Anybody who had the device's secret may have copied it: after a quarrel, enrol the device
        again.
        """
        self.must_be_open()
        home = self.folder
        file, _ = files.file_of(home, name)
        if all(each.name in (files.ENVELOPE, file.name) for each in self.staff()):
            raise ConfigError(
                "the last staff member cannot be removed", hint="add another one first"
            )
        files.remove_staff(home, file.person)
        self._pin_peppers.pop(file.person, None)
        if self._begun is not None and self._begun.person == file.person:
            self.lock("that person was removed")
        return file.person

    async def new_words(self, words: str) -> None:
        """Change the passphrase of the person who is signed in.

        Raises ``Locked``, ``ConfigError``.
        """
        home, vault = self.folder, self.vault
        raw = await asyncio.to_thread(
            vault.new_words, words, pepper=files.pepper_of(home), cost=self._cost
        )
        files.keep_staff(home, raw)

    async def new_pin(self, pin: str) -> None:
        """Set the PIN of the person who is signed in; empty removes it.

        Raises ``Locked``, ``ConfigError``.
        """
        home, vault = self.folder, self.vault
        raw = await asyncio.to_thread(vault.new_pin, pin, cost=self._cost)
        file = files.keep_staff(home, raw)
        files.forget_tries(home, file.person)

    @property
    def folder(self) -> Path:
        """The node's data folder. Raises ``ConfigError`` if this node has none."""
        if self._home is None or self._vault_of is None:
            raise ConfigError("this node has no home in which staff could be")
        return self._home


def _trim() -> None:
    """Give freed memory back to the kernel, where the C library can."""
    with contextlib.suppress(OSError, AttributeError):
        ctypes.CDLL(None).malloc_trim(0)


class StaffSigner:
    """A member of staff who signs: ``identity/persons.py``, ``Signer``."""

    def __init__(self, person: bytes, vault: Vault) -> None:
        self.person = person
        self._vault = vault

    def countersign(self, network: bytes, purpose: str, digest: bytes) -> Countersignature:
        """As ``PersonKeys.countersign``."""
        return self._vault.countersign(network, purpose, digest)
