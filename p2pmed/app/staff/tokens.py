"""``node.tokens``: programs that may use this node over HTTP, and what each may do.

A token is 32 random bytes, told once; the home keeps its digest (``tokens.json``, readable by its
owner). It names the acts that its program may ask for, and the person in whose name it writes.
What it reads is open only while that person, or the home's own keeper, has the node unlocked.

Nobody gives more than they have: a token in another person's name needs that person's PIN, and a
token that a program makes is no wider than the program's own. A token ends with its person, its
maker and the token that made it. Whatever goes on after a request (a stream, a subscription, an
export) belongs to the token's ``id``, and asks ``holds`` before it tells anything.
"""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from fnmatch import fnmatchcase
from hashlib import sha256
from typing import TYPE_CHECKING, Annotated, Final, Protocol, TypeAlias

import msgspec

from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.security_log import SecurityEvent
from p2pmed.app.staff.staff_roles import limits_somebody
from p2pmed.errors import ConfigError, Conflict, Denied, Invalid, NotFound, StorageError
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.key_stretching import CHARS_MAX
from p2pmed.node.functions import functions
from p2pmed.node.roles import require_some_role
from p2pmed.request import FHIR, OpenRequest, changed_request, current_request, opening
from p2pmed.sentences import say
from p2pmed.storage import staff_files
from p2pmed.storage.files import read_file, replace_file
from p2pmed.values import Value, replace

if TYPE_CHECKING:
    from pathlib import Path

    from p2pmed.functions.function import Function
    from p2pmed.node.ports import NodePort

    class _WithFunctions(NodePort, Protocol):
        functions: tuple[Function, ...]


WROTE_KEPT: Final = 65_536
FILE: Final = "tokens.json"
EVENTS: Final = "events"
"""What a token must allow to hear what arrives."""
FHIR_READ: Final = "fhir.read"
FHIR_WRITE: Final = "fhir.write"
"""What it must allow to read and to write resources over FHIR."""
EPCIS_READ: Final = "epcis.read"
EPCIS_WRITE: Final = "epcis.write"
"""The same for supply events over EPCIS."""
COUNTY: Final = ("county.read", "county.bundles")
"""What it must name to read a county's views at a gateway, and to hand in bundles there."""
TOKENS_MAX: Final = 256
SECRET_BYTES: Final = 32
DAY_MS: Final = 86_400_000
LOOK_S: Final = 1.0
"""How soon a silent stream is closed after its token has ended."""


class Token(Value, kw_only=True):
    """A program's right to use this node."""

    name: str
    """The program's name, which ``token revoke`` takes."""
    may: tuple[str, ...]
    """Acts by name, such as ``claim.submit``; ``claim.*`` for all of a function, ``*`` for all."""
    person: bytes
    """In whose name it writes; empty for the device itself."""
    staff: str
    """The member of staff in whose name it acts."""
    until_ms: int
    """When it ends; 0: never."""
    patient: bytes = b""
    """The only one whose record it reads; empty: all whom its person may read."""
    id: str = ""
    """The digest of its secret: a later token of the same name has another."""
    maker: str = ""
    """The member of staff who made it, or whose token did; empty if that is not known."""
    ended: bool = False
    """It has expired, or its person, its maker or the token that made it is gone."""

    def allows(self, operation: str) -> bool:
        """Whether its program may ask for this."""
        return any(fnmatchcase(operation, each) for each in self.may)


class MadeToken(Value, kw_only=True):
    """A new token with its secret, which is told this once."""

    token: Token
    secret: str
    """The secret that a program sends as its bearer token."""


class AllTokens(Value):
    """Every token that was not revoked."""

    tokens: tuple[Token, ...]


class _Kept(Value):
    """One row of the file."""

    digest: str
    name: str
    may: tuple[str, ...]
    person: str = ""
    staff: str = ""
    until_ms: int = 0
    made_ms: int = 0
    """0 in rows of versions that recorded no maker."""
    maker: str = ""
    maker_key: str = ""
    parents: tuple[str, ...] = ()
    """Digests of the token that made it, and of those that made that one."""


May: TypeAlias = Annotated[
    OneOrMore[str],
    Says(
        help="an act such as claim.submit, claim.* for a whole function, or * for all",
        option="may",
        metavar="ACT",
    ),
]


class Tokens:
    """``node.tokens``: access tokens for programs that use the node over HTTP."""

    def __init__(self, node: _WithFunctions) -> None:
        self._node = node
        self._lent: dict[str, Token] = {}
        """Tokens that end with the session, by the digest of their secret."""
        self.around: Callable[[], AbstractContextManager[object]] = contextlib.nullcontext
        """Makes a block in which each request of a program runs."""
        self._wrote: dict[bytes, str] = {}
        """For the newest transactions that programs wrote, the ``id`` of the token."""

    @act(
        ADMIN_ROLES,
        name="create",
        example="'lab program' --may 'claim.*' --staff 'Ma Aye' --pin",
        does="Make",
    )
    async def make(
        self,
        name: Annotated[str, Says(help="the program, for people", limit=64, seen_by="here")],
        *,
        may: May = (),
        staff: Annotated[str, Says(help="the member of staff in whose name it writes")] = "",
        pin: Annotated[
            str, Says(form="secret", help="that person's PIN or passphrase", limit=CHARS_MAX)
        ] = "",
        days: Annotated[int, Says(help="for how long; 0: until it is revoked", limit=3_650)] = 0,
    ) -> MadeToken:
        """Let a program use this computer; its secret is shown once.

        It can do what ``may`` names, as far as the roles of its ``staff`` or its maker allow.
        """
        sessions, token = self._node.sessions, current_request().token
        if token is None and limits_somebody(self._home):
            sessions.must_be_open()  # or locking would be a way around one's roles
        own = token.person if token else sessions.person
        if staff and (person := staff_files.file_of(self._home, staff)[0].person) != own:
            if not pin.strip():
                raise Denied(
                    "a token in another person's name needs that person's PIN or passphrase",
                    hint="let them type it; on the command line, add --pin",
                )
            async with staff_of(sessions).signing(pin.strip(), person.hex()):
                sessions._refuse_another()
        return self.create(name, may=may, staff=staff, days=days)

    def create(
        self, name: str, *, may: tuple[str, ...] = (), staff: str = "", days: int = 0
    ) -> MadeToken:
        """Create an HTTP access token from Python; unlike ``make``, it asks for no PIN."""
        staff_of(self._node.sessions).people.refuse_given(self._node.sessions.person)
        if not may:
            raise Invalid(say("{0}: at least one is needed", "may"), code="required", field="may")
        # Only the device and the keeper, who have no name, let a program work without one.
        kept, staff = self._kept(), staff or self._node.sessions._actor.hex()
        if not name.strip() or any(row.name == name for row in kept):
            raise Conflict(
                "a token of that name is there already, or it has no name",
                code="taken",
                field="name",
            )
        if len(kept) >= TOKENS_MAX:
            raise Conflict(
                say("there are {0} tokens", TOKENS_MAX), hint="revoke one that is not used"
            )
        self._check_operations(may)
        file = staff_files.file_of(self._home, staff)[0] if staff else None
        if file and file.name == staff_files.ENVELOPE:
            raise Denied(
                "the reset words cannot be used to sign in: they set a new passphrase, once"
            )
        secret = secrets.token_urlsafe(SECRET_BYTES)
        now = self._node.desk.clock.wall_ms()
        row = _Kept(
            digest=_digest(secret),
            name=name,
            may=may,
            person=file.person.hex() if file else "",
            staff=file.name if file else "",
            until_ms=now + days * DAY_MS if days else 0,
            made_ms=now,
            maker=self._node.sessions.name,
            maker_key=self._node.sessions.person.hex(),
        )
        if requesting := current_request().token:
            row = self._within(requesting, row, kept)
        self._keep([*kept, row])
        staff_of(self._node.sessions).note(SecurityEvent.TOKEN_MADE, name)
        return MadeToken(token=_token_of(row), secret=secret)

    def _within(self, requesting: Token, row: _Kept, kept: Sequence[_Kept]) -> _Kept:
        """``row`` as a program may make it: it ends no later. Raises ``Denied`` if it is wider."""
        parent = next((each for each in kept if each.digest == requesting.id), None)
        if parent is None or not self._holds(parent, kept):
            raise Denied("this needs a token that holds")
        for name in row.may:
            if not any(_covers(own, name) for own in parent.may):
                raise Denied(say("this token does not allow {0}", name[:64]))
        return replace(
            row,
            until_ms=min(filter(None, (row.until_ms, parent.until_ms)), default=0),
            maker=parent.staff or parent.maker or parent.name,
            maker_key=parent.person or parent.maker_key,
            parents=(parent.digest, *parent.parents),
        )

    @act(ALL_STAFF)
    def list(self) -> AllTokens:
        """Programs that may use this node."""
        kept = self._kept()
        return AllTokens(tuple(_token_of(row, ended=not self._holds(row, kept)) for row in kept))

    @act(ADMIN_ROLES, example="'lab program'", does="Stop")
    def revoke(self, name: Annotated[str, Says(help="the program's")]) -> AllTokens:
        """Revoke a program's token at once."""
        kept = self._kept()
        rest = [row for row in kept if row.name != name]
        if len(rest) == len(kept):
            raise NotFound("no token of that name", hint="see `p2pmed token list`")
        self._keep(rest)
        staff_of(self._node.sessions).note(SecurityEvent.TOKEN_REVOKED, name)
        for row in kept:
            if row.name == name:
                staff_of(self._node.sessions).endings.note(bytes.fromhex(row.digest))
                _report(_depending(kept, row.digest))
        return self.list()

    @property
    def asking(self) -> str:
        """The ``id`` of the token for which this task works; empty if there is none."""
        return token.id if (token := current_request().token) else ""

    def require(self, operation: str) -> None:
        """Raise ``Denied`` if this task works for a token that does not allow ``operation``."""
        if (token := current_request().token) and not token.allows(operation):
            raise Denied(say("this token does not allow {0}", operation))

    def note_written(self, entries: Iterable[bytes]) -> None:
        """Remember that this task's program, if there is one, wrote these transactions."""
        if token := self.asking:
            if len(self._wrote) > WROTE_KEPT:
                self._wrote.clear()
            self._wrote.update(dict.fromkeys(entries, token))

    def is_news(self, entry: bytes) -> bool:
        """Whether this task works for a program that is not known to have written ``entry``."""
        return bool(token := self.asking) and self._wrote.get(entry) != token

    def of(self, secret: str) -> Token | None:
        """The token with this secret, if it is valid now."""
        return self._holding(_digest(secret))

    def holds(self, token_id: str) -> bool:
        """Whether the token with this ``id`` is valid now; none is while the token file
        is damaged.
        """
        try:
            return self._holding(token_id) is not None
        except StorageError:
            return False

    def resuming(self, token_id: str) -> contextlib.AbstractContextManager[None]:
        """As ``using``, for work that outlasts the request of the token with this ``id``."""
        if (token := self._holding(token_id)) is None:
            raise Denied("this needs a token that holds")
        return self.using(token)

    async def ended(self, token_id: str) -> None:
        """Wait until the token with this ``id`` is no longer valid, for whatever reason."""
        while self.holds(token_id):  # noqa: ASYNC110 (a clock and files end it, and tell nobody)
            await asyncio.sleep(LOOK_S)

    @contextlib.contextmanager
    def using(self, token: Token) -> Iterator[None]:
        """Within the block, run this task with the rights of ``token``.

        Raises ``Denied`` if it is no longer valid, or as ``node.sessions._acting``.
        """
        if not self.holds(token.id):
            raise Denied("this needs a token that holds")
        # An operation's route opens a request of its own within this one.
        with (
            opening(OpenRequest(way=FHIR)),
            changed_request(token=token),
            self._node.sessions._acting(token.person),
            self.around(),
        ):
            require_some_role(self._node.sessions)
            yield

    def ending_with(self, person: bytes) -> tuple[str, ...]:
        """Names of the valid tokens that would end if this person were removed or got new keys."""
        try:
            kept = self._kept()
        except StorageError:  # none holds, and that keeps nobody from being removed
            return ()
        ending = _depending(kept, person.hex())
        return tuple(row.name for row in ending if self._holds(row, kept))

    def former_ids(self) -> dict[str, str]:
        """Token ids by name, for subscriptions that older versions bound to a token's name."""
        return {row.name: row.digest for row in self._kept() if not row.made_ms}

    def _holding(self, digest: str) -> Token | None:
        if lent := self._lent.get(digest):
            holds = self._node.desk.clock.wall_ms() < lent.until_ms
            return lent if holds and _is_staff(self._home, lent.person.hex()) else None
        kept = self._kept()
        row = next((each for each in kept if secrets.compare_digest(each.digest, digest)), None)
        return _token_of(row) if row and self._holds(row, kept) else None

    def _holds(self, row: _Kept, kept: Sequence[_Kept]) -> bool:
        return _is_valid(self._home, row, kept, self._node.desk.clock.wall_ms())

    def lend(
        self, name: str, *, may: tuple[str, ...], person: bytes, patient: bytes, seconds: int
    ) -> str:
        """Create a temporary token, kept in memory only, that can read one patient; returns its
        secret.
        """
        now, secret = self._node.desk.clock.wall_ms(), secrets.token_urlsafe(SECRET_BYTES)
        self._lent = {key: each for key, each in self._lent.items() if now < each.until_ms}
        if len(self._lent) >= TOKENS_MAX:
            raise ConfigError("too many programs read here", hint="wait until one has ended")
        self._lent[_digest(secret)] = Token(
            id=_digest(secret),
            name=name,
            may=may,
            person=person,
            staff="",
            until_ms=now + seconds * 1_000,
            patient=patient,
            maker=self._node.desk.staff().get(person, ""),
        )
        return secret

    def _check_operations(self, may: tuple[str, ...]) -> None:
        """Refuse a name that allows nothing: mostly a misspelt one."""
        known = {
            EVENTS,
            FHIR_READ,
            FHIR_WRITE,
            EPCIS_READ,
            EPCIS_WRITE,
            *COUNTY,
            *(
                action.operation
                for each in (*functions(), *self._node.functions)
                for action in each.acts()
            ),
        }
        for name in may:
            if not any(fnmatchcase(each, name) for each in known):
                raise NotFound(
                    say("no act over HTTP is called {0}", name[:64]),
                    hint="GET /v1/openapi.json lists them; 'claim.*' names all of a function",
                )

    @property
    def _home(self) -> Path:
        return self._node.sessions.folder

    def _kept(self) -> tuple[_Kept, ...]:
        return _kept_at(self._home)

    def _keep(self, rows: Iterable[_Kept]) -> None:
        replace_file(self._home / FILE, msgspec.json.encode(tuple(rows)))


def _kept_at(home: Path) -> tuple[_Kept, ...]:
    raw = read_file(home / FILE)
    try:
        return msgspec.json.decode(raw, type=tuple[_Kept, ...]) if raw else ()
    except msgspec.DecodeError:
        raise StorageError(
            say("{0} is damaged", FILE), hint="delete it, and make new tokens"
        ) from None


def _is_valid(home: Path, row: _Kept, kept: Sequence[_Kept], now_ms: int) -> bool:
    parents = [each for each in kept if each.digest in row.parents]
    return len(parents) == len(row.parents) and all(
        (not each.until_ms or now_ms < each.until_ms)
        and each.staff != staff_files.ENVELOPE
        and _is_staff(home, each.person)
        and _is_staff(home, each.maker_key)
        for each in (row, *parents)
    )


def _is_staff(home: Path, person: str) -> bool:
    """Whether nobody is named, or somebody who may still unlock."""
    return not person or staff_files.is_staff(home, bytes.fromhex(person))


def valid_tokens(home: Path, now_ms: int) -> list[Token]:
    """The tokens of a stopped home that are valid at ``now_ms``. Raises ``StorageError``."""
    kept = _kept_at(home)
    return [_token_of(row) for row in kept if _is_valid(home, row, kept, now_ms)]


def is_for_gateways(token: Token) -> bool:
    """Whether a token names what gateways offer: ``*`` does not."""
    return any(name.startswith("county.") for name in token.may)


def _depending(kept: Sequence[_Kept], right: str) -> list[_Kept]:
    """The rows that end with a token's digest or a person's key."""
    own = {row.digest for row in kept if right in (row.digest, row.person, row.maker_key)}
    return [row for row in kept if not own.isdisjoint((row.digest, *row.parents))]


@contextlib.contextmanager
def collecting_ended() -> Iterator[list[Token]]:
    """Collect the tokens that this task ends within the block, by whatever act."""
    ended: list[Token] = []
    with changed_request(ended_tokens=ended):
        yield ended


def _report(rows: Iterable[_Kept]) -> None:
    if (ended := current_request().ended_tokens) is not None:
        ended.extend(map(_token_of, rows))


def ended_with(home: Path, person: bytes) -> list[bytes]:
    """Report the tokens of a person whose keys have ended to ``collecting_ended``; their ids."""
    try:
        rows = _depending(_kept_at(home), person.hex())
    except StorageError:  # none holds
        return []
    _report(rows)
    return [bytes.fromhex(row.digest) for row in rows]


def drop_tokens(home: Path, has_ended: Callable[[bytes], bool]) -> list[str]:
    """Delete the tokens whose digest, person, maker or parent ``has_ended``; their names."""
    kept = _kept_at(home)
    rights = ((row, (row.digest, row.person, row.maker_key, *row.parents)) for row in kept)
    gone = [row for row, own in rights if any(has_ended(bytes.fromhex(e)) for e in own if e)]
    if gone:
        replace_file(home / FILE, msgspec.json.encode([row for row in kept if row not in gone]))
    return [row.name for row in gone]


def calling_program() -> bytes:
    """The token for which this task works, as ``BY_PROGRAM`` keeps it; empty if there is none."""
    token = current_request().token
    return msgspec.json.encode((token.name, token.maker, bool(token.patient))) if token else b""


def _digest(secret: str) -> str:
    """Of a random secret: a plain hash is enough."""
    return sha256(secret.encode("utf-8", "replace")).hexdigest()


def _covers(own: str, requested: str) -> bool:
    """Whether the pattern ``own`` allows all that ``requested`` does, also acts of later
    versions."""
    if not _is_pattern(requested):
        return fnmatchcase(requested, own)
    start = own.removesuffix("*")
    return own == requested or (
        own != start and not _is_pattern(start) and requested.startswith(start)
    )


def _is_pattern(name: str) -> bool:
    return any(each in name for each in "*?[")


def _token_of(row: _Kept, *, ended: bool = False) -> Token:
    return Token(
        id=row.digest,
        maker=row.maker,
        ended=ended,
        name=row.name,
        may=row.may,
        person=bytes.fromhex(row.person),
        staff=row.staff,
        until_ms=row.until_ms,
    )
