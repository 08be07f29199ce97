"""Who is at the device, and who may be: for whoever has the home itself, and for no program.

Rule: these acts have no route over HTTP. A program's token must not be able to change who opens
records.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Any, Protocol, TypeAlias

from p2pmed.app.staff import formatters as words
from p2pmed.app.staff.accounts import no_role_named
from p2pmed.app.staff.county_staff import own_staff
from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.reset_envelope import change_start, end_envelope, make_envelope
from p2pmed.app.staff.security_log import SecurityEvent
from p2pmed.app.staff.staff_roles import keep_roles, limits_somebody, must_keep_one, roles_at
from p2pmed.app.staff.staff_view import StaffView
from p2pmed.app.staff.takeover_code import check_code, take_over_code
from p2pmed.errors import ConfigError, Conflict, Invalid, NotFound, StorageError
from p2pmed.functions.argument_types import DeviceKey, People
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, StaffRole, covered_by
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.key_stretching import CHARS_MAX
from p2pmed.node.roles import require
from p2pmed.node.status.status_types import SessionStatus
from p2pmed.request import current_request
from p2pmed.storage import staff_files as files
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.app.staff.tokens import Tokens
    from p2pmed.node.ports import NodePort

    class _WithTokens(NodePort, Protocol):
        tokens: Tokens


class Person(Value):
    """A person's key."""

    person: bytes
    roles: tuple[str, ...] = ()
    """The roles that she has."""
    kept_her_roles: bool = False
    """Whether other roles were asked for, and she was on the staff already: use ``staff role``."""


class Safeguards(Value):
    """What ends with a person's keys, and how each is renewed."""

    safeguards: tuple[Mapping[str, Any], ...]
    """Each safeguard that depends on the person: ``what`` it is, a ``text`` for people, whether it
    is ``lost`` without them, and how to renew it (``renewal``)."""


class Ended(Safeguards, kw_only=True):
    """A person whose keys ended."""

    person: bytes
    tokens: tuple[str, ...] = ()
    """Programs whose tokens ended with them."""


class Everybody(Value):
    """Who may unlock this device."""

    staff: tuple[Mapping[str, Any], ...]
    """Each person, with ``name``, the keys ``person`` and ``box_key``, ``created_ms``, ``roles``,
    and the flags ``pin``, ``default``, ``unlocked`` and ``must_change``."""
    others: tuple[Mapping[str, Any], ...] = ()
    """What else acts for a person: each with the person's ``name``, its ``kind`` (``key file``,
    ``token``, ``adopted``) and ``what`` it is called."""
    elsewhere: tuple[Mapping[str, Any], ...] = ()
    """The ``name`` and ``roles`` of each person who signs in only at the clinic's other laptops."""
    laptops: tuple[Mapping[str, Any], ...] = ()
    """The clinic's other laptops: ``device``, ``name``, ``short_id``, whether it ``has_heard`` all
    decisions, whether it ``lacks_administrator`` or ``has_exposed_envelope``, and the ``accounts``
    that it last reported, each with ``name``, the ``roles`` applied there, ``default`` and
    ``is_removed``."""
    questions: tuple[Mapping[str, Any], ...] = ()
    """The people about whom an administrator should decide: ``name``, the ``reason`` (``differs``,
    ``arrived``, ``by-removed``, ``by-stolen``, ``unheard``, ``removed-earlier`` or
    ``last-administrator``), the roles that are
    ``choices``, and each laptop's name with the roles ``applied`` there. With ``unheard``,
    ``changes`` has those that wait: ``by``, ``computer``, ``roles`` and ``is_removal``."""


class TakeOverCode(Value):
    """What lets an administrator make her account on a laptop that has none."""

    code: str
    """For ``staff take-over`` on that laptop. It works once."""


class OneTimePassphrase(Value):
    """Words that are told once."""

    words: str
    """The secret recovery words, for ``staff regain``."""


Name: TypeAlias = Annotated[str, Says(help="the person's name", limit=64)]
NewPassphrase: TypeAlias = Annotated[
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
    OneOrMore[StaffRole], Says(help="what the person does here", option="role")
]
Given: TypeAlias = Annotated[
    bool | None,
    Says(help="the passphrase is temporary, as by default; off if the person has chosen it"),
]
Pin: TypeAlias = Annotated[
    str, Says(name="words", form="secret", file="pin-file", help="the PIN", limit=CHARS_MAX)
]


class Session:
    """``node.service("session")``: the acts of ``node.sessions``."""

    def __init__(self, node: NodePort) -> None:
        self._node = node

    @act(ALL_STAFF, alone=True, example='--as "Ma Aye"', words=words.session)
    async def unlock(
        self,
        *,
        words: Annotated[Pin, Says(help="the PIN; without --pin or its file, the passphrase")],
        name: Annotated[str, Says(option="as", help="who, if there are several")] = "",
        by_pin: Annotated[
            bool, Says(option="pin", help="by PIN instead of the passphrase")
        ] = False,
    ) -> SessionStatus:
        """Open patients' records on a running node, as a staff member."""
        return SessionStatus(await self._node.sessions.unlock(words, name=name, by_pin=by_pin))

    @act(ALL_STAFF, alone=True, words=words.session)
    def lock(self) -> SessionStatus:
        """Close patients' records on a running node."""
        self._node.sessions.lock()
        return SessionStatus(self._node.sessions._status())


class Staff:
    """``node.staff``: the people of ``node.sessions``."""

    def __init__(self, node: _WithTokens) -> None:
        self._node = node

    @act(ALL_STAFF, words=words.people)
    def list(self) -> Everybody:
        """Who may unlock this device."""
        here, view = self._node.sessions.signed_in(), self._view()
        roles = roles_at(self._node.sessions.folder)
        others = tuple(dict(zip(("name", "kind", "what"), e, strict=True)) for e in self._others())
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
                    "must_change": staff_of(self._node.sessions).people.must_change(file.person),
                    "roles": [*map(str, roles.get(file.name, ()))],
                }
                for file in self._node.sessions._staff()
            ),
            others,
            view.elsewhere(),
            view.laptops(),
            view.questions(),
        )

    def _view(self) -> StaffView:
        return staff_of(self._node.sessions).accounts.view()

    def _others(self) -> Iterator[tuple[str, str, str]]:
        sessions = self._node.sessions
        with suppress(StorageError):  # a damaged file hides no staff
            for key, name in staff_of(sessions).people.key_files().items():
                yield name, "key file", key.hex()[:12]
        with suppress(StorageError):
            tokens = self._node.tokens.list().tokens
            yield from ((e.staff or e.maker, "token", e.name) for e in tokens if not e.ended)
        for home in self._node.inner.adoptions.homes():
            yield from ((each.name, "adopted", home.name) for each in own_staff(home))

    @act(ADMIN_ROLES, example="Aye --role nurse")
    async def add(
        self, name: Name, *, words: NewPassphrase, roles: Roles = (), given: Given = None
    ) -> Person:
        """Let another person unlock this device.

        Somebody new needs ``roles``; a person of the clinic's staff keeps hers. A name that differs
        from a colleague's only in case or spaces is refused. The passphrase must be changed at the
        first sign-in, unless ``given`` is off, or a program adds the account in nobody's name.
        """
        sessions = self._node.sessions
        if given is None:
            # Whoever adds a colleague knows her passphrase. The device only passes it on.
            given = current_request().needs_sign_in or current_request().served is not None
        if name.strip() == files.ENVELOPE:
            raise Conflict(
                "a staff member with that name already exists", code="taken", field="name"
            )
        person = await staff_of(sessions).add(name, words, roles=roles)
        name = files.file_of(sessions.folder, person.hex())[0].name
        held = roles_at(sessions.folder).get(name, ())
        staff_of(sessions).people.set_given(person, is_given=given)
        staff_of(sessions).note_change(SecurityEvent.ROLES_CHANGED, name, ", ".join(held))
        is_kept = bool(roles) and covered_by(held) != covered_by(roles)
        return Person(person, (*map(str, held),), kept_her_roles=is_kept)

    @act(ADMIN_ROLES, example="'Dr Hla' 'Mu clinic, desk'")
    def code(self, name: Name, device: DeviceKey) -> TakeOverCode:
        """Get the code with which an administrator takes over another laptop of the clinic."""
        self._node.sessions.must_be_open()
        return TakeOverCode(take_over_code(staff_of(self._node.sessions).accounts, name, device))

    @act(ALL_STAFF, name="take-over", example="'Dr Hla' 7G2K-M9QD-X4TB-R8WC")
    async def take_over(
        self,
        name: Name,
        code: Annotated[str, Says(help="from `staff code` on another laptop", limit=64)],
        *,
        words: NewPassphrase,
    ) -> Person:
        """Give an administrator of the clinic an account on this laptop, which has none left."""
        sessions = self._node.sessions
        sessions.must_be_open()
        name = check_code(sessions, name, code)
        person = await staff_of(sessions).add(name, words)
        staff_of(sessions).accounts.renew_secret()
        end_envelope(self._node)  # with its words, the leaver could reset this very account
        return Person(person, (*map(str, roles_at(sessions.folder).get(name, ())),))

    @act(ADMIN_ROLES, example="Aye --person aye.keys", words=words.people)
    def enrol(
        self, name: Name, *, people: Annotated[People, Says(help="the key file", items=1)]
    ) -> Everybody:
        """Let a key file count as a person, such as one of the two who erase a record."""
        self._node.sessions.must_be_open()
        if not people:
            raise Invalid(
                "which personal key file?",
                hint="that person's signing key file is needed (--person FILE)",
            )
        staff_of(self._node.sessions).people.enrol(name, people[0].person)
        return self.list()

    @act(ADMIN_ROLES, example="Aye --role nurse --role pharmacist", words=words.people)
    def role(self, name: Name, *, roles: Roles = ()) -> Everybody:
        """Say what a person may do, on all laptops of the clinic."""
        sessions = self._node.sessions
        sessions.must_be_open()
        if not roles:
            raise no_role_named()
        staff_of(sessions).accounts.update()
        view = self._view()
        if view.is_removed(name):  # else a page that was left open would bring her back
            raise NotFound("this person was removed", hint="add her again")
        if not view.is_only_elsewhere(name):
            name = self._set_local_roles(name, roles)
        staff_of(sessions).accounts.decide(name, roles)
        staff_of(sessions).note_change(SecurityEvent.ROLES_CHANGED, name, ", ".join(roles))
        return self.list()

    def _set_local_roles(self, name: str, roles: Roles) -> str:
        """Return the person's name, of which ``name`` may be the key."""
        home = self._node.sessions.folder
        file, _ = files.file_of(home, name)
        if file.anonymous or file.name == files.ENVELOPE:
            raise ConfigError("only staff with their own named account can have roles")
        if StaffRole.ADMINISTRATOR not in roles:
            must_keep_one(home, file.name)
        keep_roles(home, file.name, roles)
        return file.name

    @act(ADMIN_ROLES, typed=False, words=words.safeguards)
    def safeguards(self, name: Name) -> Safeguards:
        """What ends with the keys of a person who is to be removed, or to get new ones."""
        if self._has_no_account(name):
            return Safeguards(())
        file, _ = files.file_of(self._node.sessions.folder, name)
        applications = self._node.applications
        return Safeguards(tuple(row for each in applications for row in each.safeguards(file)))

    @act(ADMIN_ROLES, example="Aye", words=words.ended, confirm="safeguards")
    async def reset(self, name: Name, *, words: NewPassphrase) -> Ended:
        """New keys for a person who forgot the passphrase, who must change the new one at once."""
        hanging = self.safeguards(name).safeguards
        file, _ = files.file_of(self._node.sessions.folder, name)
        tokens = self._node.tokens.ending_with(file.person)
        person = await staff_of(self._node.sessions).reset(name, words)
        staff_of(self._node.sessions).people.set_given(person, is_given=True)
        return Ended(hanging, person=person, tokens=tokens)

    def _has_no_account(self, name: str) -> bool:
        """Whether a person cannot sign in here, and has a key file or is known at other laptops."""
        if name in self._node.desk.staff().values():
            return False
        return bool(
            staff_of(self._node.sessions).people.keys_of(name)
        ) or self._view().is_only_elsewhere(name)

    @act(ADMIN_ROLES, example="Aye", words=words.ended, confirm="safeguards")
    def remove(self, name: Name) -> Ended:
        """Remove a person from all laptops of the clinic; their key files and tokens end too."""
        sessions = self._node.sessions
        if self._has_no_account(name):
            sessions.must_be_open()
            keys = [
                *staff_of(sessions).people.keys_of(name),
                *staff_of(sessions).accounts.stored().keys_of(name),
                b"",
            ]
            if self._view().is_only_elsewhere(name):
                staff_of(sessions).accounts.decide(name, is_removal=True)
            staff_of(sessions).people.end_key_files(name)
            staff_of(sessions).note_change(SecurityEvent.STAFF_REMOVED, name)
            return Ended((), person=keys[0])
        hanging = self.safeguards(name).safeguards
        home = self._node.sessions.folder
        file, _ = files.file_of(home, name)
        if limits_somebody(home):
            must_keep_one(home, file.name)
        tokens = self._node.tokens.ending_with(file.person)
        person = staff_of(self._node.sessions).remove(name)
        keep_roles(home, file.name, ())
        return Ended(hanging, person=person, tokens=tokens)

    @act(ALL_STAFF, words=words.session)
    async def passwd(
        self,
        *,
        words: NewPassphrase,
        start: Annotated[bool, Says(help="the one that starts the node, instead")] = False,
    ) -> SessionStatus:
        """Change the passphrase of whoever is unlocked."""
        if start:
            require(self._node.sessions, "staff.reset")
            await change_start(self._node, words)
        else:
            await staff_of(self._node.sessions).change_passphrase(words)
        return SessionStatus(self._node.sessions._status())

    @act(ALL_STAFF, words=words.session)
    async def pin(self, *, words: Pin = "") -> SessionStatus:
        """Set the PIN of whoever is unlocked, or take it away."""
        await staff_of(self._node.sessions).change_pin(words)
        return SessionStatus(self._node.sessions._status())

    @act(ADMIN_ROLES, words=words.envelope)
    async def envelope(self) -> OneTimePassphrase:
        """Words for a sealed envelope: the way back when nobody remembers a passphrase."""
        return OneTimePassphrase(await make_envelope(self._node))
