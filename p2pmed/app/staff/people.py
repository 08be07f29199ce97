"""The one list of a device's enrolled people: ``staff_of(node.sessions).people``.

A person is a name that an administrator gave to keys: a staff file, key files, or both. Tokens and
adopted homes work for these people, and end with them. The default account and the envelope are
nobody.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.security_log import SecurityEvent
from p2pmed.errors import Conflict, Denied, Invalid, StorageError
from p2pmed.functions.staff_list import person_of
from p2pmed.node.home.enrolled_people import enrolled_at, keep_enrolled
from p2pmed.sentences import say
from p2pmed.storage import staff_files as files
from p2pmed.wire.text import is_printable

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk
    from p2pmed.node.sessions import Sessions

EARLIER: Final = "earlier key file "
"""Begins the name of a key file from before the list, until an administrator names its owner."""


async def _was_used(desk: NodeDesk, key: bytes, before_ms: int) -> bool:
    """Whether this device wrote a transaction with a person's key before that time."""
    for log_key, end in desk.logs.frontier():
        if log_key.author == desk.key:
            async for entry in desk.paced(desk.logs.entries(log_key, 0, end)):
                if entry.envelope.hlc >> 16 < before_ms and key in entry.raw:
                    return True
    return False


class EnrolledPeople:
    """Says whose a key is, and whether some keys are different people."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions
        self._given: list[str] | None = None
        """As in the file: every submission asks."""

    def key_files(self) -> dict[bytes, str]:
        """The owners of the enrolled key files, by key."""
        found = enrolled_at(self._sessions.folder).key_files
        return {bytes.fromhex(key): name for key, name in found.items()}

    def name_of(self, key: bytes) -> str:
        """The enrolled person whose key it is; empty for any other key."""
        staff = (e for e in self._sessions._staff() if not e.anonymous and e.name != files.ENVELOPE)
        return next((e.name for e in staff if e.person == key), "") or self.key_files().get(key, "")

    def must_be_different(self, keys: Sequence[bytes]) -> None:
        """Raise ``Denied`` unless each key is that of another enrolled person."""
        names = [person_of(self.name_of(key)) for key in keys]
        if all(names) and len(set(names)) == len(names):
            return
        staff_of(self._sessions).note(SecurityEvent.REFUSED, "two people")
        if all(names):
            raise Denied("these keys belong to one person, and two different people are needed")
        raise Denied(
            "nobody has enrolled this key file",
            hint="an administrator does: `p2pmed staff enrol NAME --person FILE`",
            code="not-enrolled",
        )

    def admit(self, key: bytes) -> None:
        """A key file is used. Raises ``Denied`` if its owner was removed."""
        if self._sessions._home is None:
            return
        if name := enrolled_at(self._sessions.folder).ended.get(key.hex()):
            staff_of(self._sessions).note(SecurityEvent.REFUSED, name)
            raise Denied(say("{0} was removed from the staff", name))

    async def carry_over(self, desk: NodeDesk, key: bytes, file: Path) -> None:
        """Enrol, without a name, a key file that was made or used before this home had a list."""
        if (home := self._sessions._home) is None or self.name_of(key):
            return
        if not (updated_ms := enrolled_at(home).updated_ms):
            return
        made_s = (await asyncio.to_thread(file.stat)).st_mtime
        if made_s * 1_000 < updated_ms or await _was_used(desk, key, updated_ms):
            self.enrol(EARLIER + key.hex()[:12], key)

    def count_earlier(self) -> int:
        """How many key files count as people although nobody has named their owners."""
        with suppress(StorageError):
            return sum(name.startswith(EARLIER) for name in self.key_files().values())
        return 0

    def note_unknown(self, keys: Sequence[bytes]) -> None:
        """Log the keys that count as people here although nobody enrolled them."""
        for key in keys if self._sessions._home else ():
            if not self.name_of(key):
                staff_of(self._sessions).note(SecurityEvent.KEY_UNKNOWN, key.hex()[:12])

    def enrol(self, name: str, key: bytes) -> None:
        """Let a key count as the person ``name``, who need not have a staff file."""
        home, name = self._sessions.folder, " ".join(name.split())
        if not is_printable(name) or person_of(name) in ("", files.DEFAULT_NAME, files.ENVELOPE):
            raise Invalid("a personal key file needs its owner's name")
        if (owner := self.name_of(key)) and owner != name and not owner.startswith(EARLIER):
            raise Conflict(say("this key file is registered to {0}", owner))
        enrolled = enrolled_at(home)
        enrolled.key_files[key.hex()] = name
        keep_enrolled(home, enrolled)
        staff_of(self._sessions).note(SecurityEvent.KEY_ENROLLED, name)

    def keys_of(self, name: str) -> list[bytes]:
        """The key files of one person."""
        return [key for key, its in self.key_files().items() if person_of(its) == person_of(name)]

    def end_key_files(self, name: str) -> None:
        """Let no key file of this person count any more."""
        enrolled, keys = enrolled_at(self._sessions.folder), self.keys_of(name)
        for key in keys:
            enrolled.end(key.hex())
        keep_enrolled(self._sessions.folder, enrolled)
        if keys:
            staff_of(self._sessions).endings.note(*keys)

    def must_change(self, person: bytes) -> bool:
        """Whether somebody else chose this person's passphrase."""
        if self._given is None:
            with suppress(StorageError):  # a damaged list must not shut the administrator out
                self._given = enrolled_at(self._sessions.folder).given
        return person.hex() in (self._given or ())

    def updated_ms(self) -> int:
        """When a home of 0.4.0 or earlier was first opened by a later version; else 0."""
        with suppress(StorageError):
            return enrolled_at(home).updated_ms if (home := self._sessions._home) else 0
        return 0

    def refuse_given(self, person: bytes) -> None:
        """Raise ``Denied`` while a person has a passphrase that somebody else chose."""
        if self._sessions._home and person and self.must_change(person):
            staff_of(self._sessions).note(SecurityEvent.REFUSED, "given passphrase")
            raise Denied(
                "somebody else chose this passphrase: change it first",
                hint="sign in on the pages, or run `p2pmed staff passwd`",
                code="must-change",
            )

    def set_given(self, person: bytes, *, is_given: bool) -> None:
        """Record whether somebody else chose this person's passphrase."""
        if is_given != self.must_change(person):
            enrolled, own = enrolled_at(self._sessions.folder), {person.hex()}
            enrolled.given = sorted({*enrolled.given} ^ own)
            keep_enrolled(self._sessions.folder, enrolled)
            self._given = enrolled.given
