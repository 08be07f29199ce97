"""An adopted home has the county's people and the county's start-up passphrase.

Its file ``spare`` holds its own keys, sealed under a secret of the county's device. With that the
county gives it a new passphrase, and a staff file for each of its own people who signs in there.
The county checks what that person typed; the staff file opens only by words that it derives.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.staff_roles import keep_roles, roles_at
from p2pmed.errors import ConfigError, Conflict, DecodeError, Locked
from p2pmed.identity import sealing
from p2pmed.identity.key_stretching import CHEAP, USUAL_STRETCH_COST
from p2pmed.identity.keys import DeviceKeys
from p2pmed.identity.persons import PersonKeys
from p2pmed.identity.staff import (
    OpenedStaff,
    StaffFile,
    make_staff,
    open_staff,
    read_staff,
    with_passphrase,
)
from p2pmed.node.home.enrolled_people import enrolled_at, keep_enrolled
from p2pmed.node.home.setup import load_keys, seal_secret
from p2pmed.storage import staff_files as files
from p2pmed.storage.files import read_file, replace_file
from p2pmed.storage.home import HomeFile
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.sessions import Sessions

SPARE: Final = "spare"


class _Spare(Wire):
    device: bytes
    keeper: bytes
    """The default account's keys; empty, like the rest, if the home has none."""
    boxes: tuple[bytes, ...]
    pin_pepper: bytes


def own_staff(home: Path) -> list[StaffFile]:
    """The named people whom an administrator added to an adopted home itself."""
    from_county = enrolled_at(home).from_county
    named = (e for e, _ in files.every_staff(home) if not e.anonymous and e.name != files.ENVELOPE)
    return [each for each in named if each.person.hex() not in from_county]


class SpareKeys:
    """The county's spare keys to one adopted home. Its methods block."""

    def __init__(self, home: Path, county_seed: bytes) -> None:
        self._home = home
        self._key = sealing.derive_hkdf(county_seed, salt=b"", info=b"p2pmed/1 adopted home")[:32]

    def _read(self) -> _Spare | None:
        with suppress(DecodeError):
            if raw := read_file(self._home / SPARE):
                nonce, sealed = raw[: sealing.NONCE_BYTES], raw[sealing.NONCE_BYTES :]
                return codec.decode(sealing.open_sealed(self._key, nonce, sealed, b""), _Spare)
        return None

    def make(self, passphrase: str) -> None:
        """Keep the spare keys, unless they are there. Raises ``Locked`` for another passphrase."""
        if self._read():
            return
        keys, pepper = load_keys(self._home, passphrase), files.pepper_of(self._home)
        spare = _Spare(keys.to_secret_bytes(), b"", (), b"")
        for raw in (raw for file, raw in files.every_staff(self._home) if file.anonymous):
            with suppress(Locked):
                its = open_staff(raw, passphrase, device=keys.node_id, pepper=pepper)
                spare = _Spare(spare.device, its.keys.to_secret_bytes(), its.boxes, its.pin_pepper)
        nonce = SystemEntropy().token(sealing.NONCE_BYTES)
        sealed = sealing.seal(self._key, nonce, codec.encode(spare), b"")
        replace_file(self._home / SPARE, nonce + sealed)

    def set_passphrase(self, passphrase: str) -> None:
        """Give the home and its default account this passphrase, if there are spare keys."""
        if (spare := self._read()) is None:
            return
        if spare.keeper:
            keys = PersonKeys.from_secret_bytes(spare.keeper)
            opened = OpenedStaff(keys=keys, boxes=spare.boxes, pin_pepper=spare.pin_pepper)
            pepper, entropy = files.pepper_of(self._home), SystemEntropy()
            for raw in [raw for e, raw in files.every_staff(self._home) if e.person == keys.person]:
                made = with_passphrase(
                    raw, passphrase, opened, pepper=pepper, entropy=entropy, cost=USUAL_STRETCH_COST
                )
                files.keep_staff(self._home, made)
        # Last: while the keystore has the old passphrase, the next start does all this again.
        replace_file(self._home / HomeFile.KEYSTORE, seal_secret(spare.device, passphrase))

    def passphrase_for(self, person: bytes) -> str:
        """What opens the staff file that stands for one of the county's people."""
        return sealing.derive_hkdf(self._key, salt=person, info=b"p2pmed/1 county staff")[:32].hex()

    def add(self, person: StaffFile) -> None:
        """Make that staff file. Raises ``ConfigError`` if the spare keys open no records."""
        if (spare := self._read()) is None or not spare.boxes:
            raise ConfigError("this computer has only its own staff")
        made = make_staff(
            person.name,
            self.passphrase_for(person.person),
            boxes=spare.boxes,
            device=DeviceKeys.from_secret_bytes(spare.device).node_id,
            pepper=files.pepper_of(self._home),
            created_ms=SystemClock().wall_ms(),
            entropy=SystemEntropy(),
            cost=CHEAP,  # nobody guesses 256 bits
        )
        enrolled = enrolled_at(self._home)
        enrolled.from_county[read_staff(made).person.hex()] = person.person.hex()
        keep_enrolled(self._home, enrolled)
        files.keep_staff(self._home, made)


class CountyStaff:
    """``staff_of(sessions).county`` of an adopted home: lets the county's people in, and ends with
    them."""

    def __init__(
        self, own: Sessions, county: Sessions, spare: SpareKeys, passphrase: Callable[[], str]
    ) -> None:
        self._own, self._county, self._spare, self._passphrase = own, county, spare, passphrase

    def names(self) -> list[str]:
        """Who may sign in here."""
        return sorted({e.name for e in (*self._county._staff(), *own_staff(self._own.folder))})

    def is_own(self, name: str) -> bool:
        """Whether a name, or a key in hex, is that of one of the home's own staff."""
        return any(name in (each.name, each.person.hex()) for each in own_staff(self._own.folder))

    async def admit(self, passphrase: str, name: str) -> str:
        """Check a secret at the county; returns what opens that person's file here.

        Empty for one of the home's own staff. Raises ``Locked`` or ``Conflict``.
        """
        if self.is_own(name):
            return ""
        name = next((e.name for e in self._own._staff() if e.person.hex() == name), name)
        person, _ = files.file_of(self._county.folder, name)
        async with staff_of(self._county).signing(
            passphrase, person.person.hex(), may_be_given=True
        ):
            if staff_of(self._county).people.must_change(person.person):
                raise Locked("change your passphrase at the county's pages first")
        if person.anonymous:
            return self._passphrase()
        self.follow()
        if all(each.name != person.name for each in self._own._staff()):
            await asyncio.to_thread(self._spare.add, person)
            self.follow()
        return self._spare.passphrase_for(person.person)

    def follow(self, changed: str = "") -> None:
        """Take over the county's removals and roles, and lock the browsers of who ``changed``."""
        home, county = self._own.folder, {each.person.hex(): each for each in self._county._staff()}
        stands_for, roles = enrolled_at(home).from_county, roles_at(self._county.folder)
        has_left = changed and all(each.name != changed for each in county.values())
        for file in self._own._staff():
            person = stands_for.get(file.person.hex())
            if person in county:
                keep_roles(home, file.name, roles[county[person].name])
            elif person or (has_left and file.name == changed and not file.anonymous):
                with suppress(Conflict):  # a home must keep one staff file
                    staff_of(self._own).expel(file.person)
        for who in self._own._everybody():
            who.changes += who.begun.name == changed


@contextmanager
def sharing_staff(
    office: Sessions, county: Sessions, spare: SpareKeys, passphrase: Callable[[], str]
) -> Iterator[None]:
    """Within the block, the county's people sign in at an adopted home too."""
    staff = staff_of(office).county = CountyStaff(office, county, spare, passphrase)
    staff.follow()
    staff_of(county).at_change.append(staff.follow)
    try:
        yield
    finally:
        staff_of(county).at_change.remove(staff.follow)
