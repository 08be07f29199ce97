"""Who is at the device, and who may be: for whoever has the home itself, and for no program.

Rule: these acts have no route over HTTP. A program's token must not be able to change who opens
records.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

from p2pmed.errors import ConfigError
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMINISTRATOR, ANYBODY, StaffRole
from p2pmed.identity.stretching import CHARS_MAX
from p2pmed.node.access import staff_words as words
from p2pmed.node.access.staff_roles import keep_roles, must_keep_one, require, roles_at
from p2pmed.node.home import staff_files as files
from p2pmed.node.home.envelope import change_start, make_envelope
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.node.ports import Machine


class Person(Value):
    """A person's key."""

    person: bytes


class Safeguards(Value):
    """What ends with a person's keys, and how each is renewed."""

    safeguards: tuple[Mapping[str, Any], ...]


class Ended(Safeguards, kw_only=True):
    """A person whose keys ended."""

    person: bytes
    tokens: tuple[str, ...] = ()
    """Programs whose tokens ended with them."""


class Everybody(Value):
    """Who may unlock this device."""

    staff: tuple[Mapping[str, Any], ...]


class Words(Value):
    """Words that are told once."""

    words: str


Name: TypeAlias = Annotated[str, Says(help="the person's name", limit=64)]
NewWords: TypeAlias = Annotated[
    str,
    Says(
        name="words",
        form="secret",
        file="new-passphrase-file",
        help="the person's new passphrase",
        limit=CHARS_MAX,
    ),
]
Roles: TypeAlias = Annotated[
    tuple[StaffRole, ...], Says(help="what the person does here; left out: all", option="role")
]
Pin: TypeAlias = Annotated[
    str, Says(name="words", form="secret", file="pin-file", help="the PIN", limit=CHARS_MAX)
]


class Session:
    """``node.service("session")``: the acts of ``node.sessions``."""

    def __init__(self, node: Machine) -> None:
        self._node = node

    @act(ANYBODY, alone=True, example='--as "Ma Aye"', words=words.session)
    async def unlock(
        self,
        *,
        words: Pin,
        name: Annotated[str, Says(option="as", help="who, if there are several")] = "",
        by_pin: Annotated[
            bool, Says(option="pin", help="by PIN instead of the passphrase")
        ] = False,
    ) -> dict[str, Any]:
        """Open patients' records on a running node, as a staff member."""
        return await self._node.sessions.unlock(words, name=name, by_pin=by_pin)

    @act(ANYBODY, alone=True, words=words.session)
    def lock(self) -> dict[str, Any]:
        """Close patients' records on a running node."""
        self._node.sessions.lock()
        return self._node.sessions.status()


class Staff:
    """``node.service("staff")``: the people of ``node.sessions``."""

    def __init__(self, node: Machine) -> None:
        self._node = node

    @act(ANYBODY, words=words.people)
    def list(self) -> Everybody:
        """Who may unlock this device."""
        here = self._node.sessions.signed_in()
        roles = roles_at(self._node.sessions.folder)
        return Everybody(
            tuple(
                {
                    "name": file.name,
                    "person": file.person,
                    "box_key": file.box_key,
                    "created_ms": file.created_ms,
                    "pin": file.pin is not None,
                    "default": file.anonymous and file.name == files.DEFAULT_NAME,
                    "unlocked": file.name in here,
                    "roles": [each.value for each in roles.get(file.name, ())],
                }
                for file in self._node.sessions.staff()
            )
        )

    @act(ADMINISTRATOR, example="Aye")
    async def add(self, name: Name, *, words: NewWords, roles: Roles = ()) -> Person:
        """Let another person unlock this device."""
        home = self._node.sessions.folder
        person = await self._node.sessions.add(name, words)
        keep_roles(home, files.file_of(home, person.hex())[0].name, roles)
        return Person(person)

    @act(ADMINISTRATOR, example="Aye --role nurse --role pharmacist", words=words.people)
    def role(self, name: Name, *, roles: Roles = ()) -> Everybody:
        """Say what a person may do at this device."""
        self._node.sessions.must_be_open()
        home = self._node.sessions.folder
        file, _ = files.file_of(home, name)
        if file.anonymous or file.name == files.ENVELOPE:
            raise ConfigError("only a named person has roles")
        if roles and StaffRole.ADMINISTRATOR not in roles:
            must_keep_one(home, file.name)
        keep_roles(home, file.name, roles)
        return self.list()

    @act(ADMINISTRATOR, typed=False, words=words.safeguards)
    def safeguards(self, name: Name) -> Safeguards:
        """What ends with the keys of a person who is to be removed, or to get new ones."""
        file, _ = files.file_of(self._node.sessions.folder, name)
        applications = self._node.applications
        return Safeguards(tuple(row for each in applications for row in each.safeguards(file)))

    @act(ADMINISTRATOR, example="Aye", words=words.ended, confirm="safeguards")
    async def reset(self, name: Name, *, words: NewWords) -> Ended:
        """New keys for a person who forgot the passphrase."""
        hanging = self.safeguards(name).safeguards
        file, _ = files.file_of(self._node.sessions.folder, name)
        tokens = self._node.tokens.ending_with(file.person)
        return Ended(hanging, person=await self._node.sessions.reset(name, words), tokens=tokens)

    @act(ADMINISTRATOR, example="Aye", words=words.ended, confirm="safeguards")
    def remove(self, name: Name) -> Ended:
        """No longer let a person unlock this device."""
        hanging = self.safeguards(name).safeguards
        home = self._node.sessions.folder
        file, _ = files.file_of(home, name)
        if roles_at(home):
            must_keep_one(home, file.name)
        tokens = self._node.tokens.ending_with(file.person)
        person = self._node.sessions.remove(name)
        keep_roles(home, file.name, ())
        return Ended(hanging, person=person, tokens=tokens)

    @act(ANYBODY, words=words.session)
    async def passwd(
        self,
        *,
        words: NewWords,
        start: Annotated[bool, Says(help="the one that starts the node, instead")] = False,
    ) -> dict[str, Any]:
        """Change the passphrase of whoever is unlocked."""
        if start:
            require(self._node.sessions, "staff.reset")
            await change_start(self._node, words)
        else:
            await self._node.sessions.new_words(words)
        return self._node.sessions.status()

    @act(ANYBODY, words=words.session)
    async def pin(self, *, words: Pin = "") -> dict[str, Any]:
        """Set the PIN of whoever is unlocked, or take it away."""
        await self._node.sessions.new_pin(words)
        return self._node.sessions.status()

    @act(ADMINISTRATOR, words=words.envelope)
    async def envelope(self) -> Words:
        """Words for a sealed envelope: the way back when nobody remembers a passphrase."""
        return Words(await make_envelope(self._node))
